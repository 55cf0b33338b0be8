"""Runs a job that may have crashed an earlier worker without the other jobs of its queue.

If the job crashes this worker too, it takes no other job along. The suspects are a job on its last
delivery, and the jobs of a batch that has lost its lease several times. A worker with child
processes needs none of this, because a crash there ends only one call.
"""
import asyncio
from contextlib import suppress

from ..batches.plan import Plan
from ..batches.suspects import CRASHED_ALONE
from ..common.delivery import Delivery, Sequence
from ..common.logs import worker_logger
from ..common.state import WorkerState
from .pool import Pool

log = worker_logger("pool")

_MAX_WAIT = 10  # seconds for the other jobs to end, before a suspect starts anyway; a guess


class Isolation:
    """Serves all pools of a worker."""

    def __init__(self, state: WorkerState) -> None:
        self._state = state
        self._last_delivery_runs = False
        """Two last deliveries never run together, or one could make the other a dead letter."""

    def screen(self, pool: Pool, jobs: list[Delivery], sequences: list[Sequence]) -> bool:
        """Returns whether a pop has suspects. It then runs those, and releases the other jobs.

        `jobs` and `sequences` both have all jobs of the pop, the latter grouped by their order.
        """
        if suspect := next((job for job in jobs if job.last_delivery), None):
            pool.acks.release(job for job in jobs if job is not suspect)
            log.warning("%s is on its last delivery and will run alone", suspect)
            alone = self._run_job(pool, suspect)
        # `suspects.screen` returns the calls for the suspects as a `Plan`, and releases the other
        # jobs itself. It returns None if there are no suspects.
        elif pool.subscription.has_batches and (plan := pool.batches.suspects.screen(sequences)):
            alone = self._run_batch(pool, plan)
        else:
            return False
        pool.scheduler.is_isolating = True  # the pool now pops nothing, and accepts no other job
        pool.scheduler.release_waiting()
        self._state.spawn(alone)
        return True

    async def _run_job(self, pool: Pool, job: Delivery) -> None:
        """Runs a job on its last delivery, and then lets the pool go on."""
        state, scheduler = self._state, pool.scheduler
        await self._let_others_end(pool)
        await state.until(
            lambda: state.stopped or (scheduler.room > 0 and not self._last_delivery_runs))
        if state.stopped:
            pool.acks.release([job])
        else:
            self._last_delivery_runs = True
            call = pool.start([job])  # None if the job ends without a call, as when it has expired
            await state.until(lambda: call not in pool.slots.running)
            await self._confirm_acks(pool)
            self._last_delivery_runs = False
        scheduler.is_isolating = False
        scheduler.offer_slots()
        state.notify()

    async def _run_batch(self, pool: Pool, plan: Plan) -> None:
        """Makes the calls for the suspects of a batch, one at a time, and lets the pool go on."""
        state, scheduler, batches = self._state, pool.scheduler, pool.batches
        # `plan.parts` has the jobs of each remaining call, with the next call last. Only a job that
        # has already crashed in a call of its own waits for the running jobs to end.
        if plan.parts and batches.suspects.excess_losses(job := plan.parts[-1][0]) >= CRASHED_ALONE:
            log.warning("%s keeps losing its lease and will run alone", job)
            await self._let_others_end(pool)
        while True:
            await self._confirm_acks(pool)  # a crash in the next call would lose the unsent acks
            if state.stopped or not plan.parts:
                break
            # The plan waits in `batches.plans` for a slot, and then runs one call.
            batches.resume(plan)
            scheduler.offer_slots()
            await state.until(lambda: plan not in batches.plans and all(
                call.plan is not plan for call in pool.slots.running))
        scheduler.is_isolating = plan.is_isolated = False
        scheduler.continue_batch(plan)  # releases the rest of the plan if the worker has stopped
        scheduler.offer_slots()
        state.notify()

    async def _let_others_end(self, pool: Pool) -> None:
        state = self._state
        with suppress(asyncio.TimeoutError):
            await asyncio.wait_for(state.until(
                lambda: state.stopped or not (pool.slots.running or pool.acks.pending)), _MAX_WAIT)

    async def _confirm_acks(self, pool: Pool) -> None:
        await self._state.until(lambda: self._state.stopped or not pool.acks.pending)
