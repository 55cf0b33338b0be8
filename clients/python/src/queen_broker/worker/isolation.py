"""Runs a job on its last delivery while the worker holds no other job, in any queue.

An earlier worker died with this job. If it was the cause, it now takes no other job along; if not,
nothing else can kill it.
"""
import logging

from .delivery import Delivery
from .pool import Pool
from .state import WorkerState

log = logging.getLogger(__name__)


def isolate(state: WorkerState, pools: list[Pool], owner: Pool, job: Delivery) -> None:
    log.warning("%s is on its last delivery and will run alone", job)
    state.isolating = True
    for pool in pools:
        pool.release_waiting()
    state.spawn(_run_when_idle(state, pools, owner, job))


async def _run_when_idle(state: WorkerState, pools: list[Pool], owner: Pool, job: Delivery) -> None:
    await state.until(lambda: state.stopped or all(pool.idle for pool in pools))
    if state.stopped:
        owner.acks.release([job])
    else:
        await owner.run_alone(job)
    await state.until(lambda: state.stopped or owner.idle)
    state.isolating = False
    state.notify()
