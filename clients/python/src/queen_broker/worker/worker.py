"""Starts and stops a worker: one fetcher and one pool for each subscription."""
import asyncio
import logging
import signal
from collections.abc import Collection, Iterator
from contextlib import contextmanager, nullcontext, suppress
from functools import partial

from ..job import Subscription
from ..queues import load_settings
from ..schedules import register
from ..task import TaskQueue
from ..transport import Brokers, Transport
from .fetcher import Fetcher
from .isolation import isolate
from .pool import Pool
from .state import WorkerState

log = logging.getLogger(__name__)

DEFAULT_CONCURRENCY = 10
DEFAULT_GRACE = 20
# The jobs in the response to a cancelled pop stay leased, so a pop that is not waiting gets this
# many seconds to end. A guess.
_POP_LINGER = 0.5
# How long a stopping worker tries to send its last acks. With the default grace period, this stays
# within 30 s.
_FLUSH_TIMEOUT = 5


async def run_worker(
    brokers: Brokers,
    subscriptions: list[Subscription],
    concurrency: int,
    queues: Collection[str] | None,
    grace: float,
    drain: bool,
    stop: asyncio.Event | None,
) -> None:
    """See `App.work_async`."""
    if concurrency < 1:
        raise ValueError(f"concurrency must be positive, not {concurrency}")
    if not grace >= 0:
        raise ValueError(f"grace must be a number of seconds, not {grace}")
    selected = _select(subscriptions, queues)
    with nullcontext(stop) if stop else _stop_on_signal() as stop_requested:
        state = WorkerState(Transport(brokers))
        try:
            pools = [Pool(state, subscription, concurrency) for subscription in selected]
            await _Worker(state, pools, drain).run(stop_requested, grace)
        finally:
            await state.close()


class _Worker:
    def __init__(self, state: WorkerState, pools: list[Pool], drain: bool) -> None:
        self._state = state
        self._pools = pools
        self._drain = drain
        self._failure: BaseException | None = None

    async def run(self, stop_requested: asyncio.Event, grace: float) -> None:
        state = self._state
        serving = [self._start(pool) for pool in self._pools]
        state.spawn(self._stop_after(stop_requested))
        try:
            await state.until(lambda: state.stopped or all(task.done() for task in serving))
        finally:
            await self._shut_down(serving, grace)
        if self._failure:
            raise self._failure

    def _start(self, pool: Pool) -> asyncio.Task[None]:
        task = self._state.spawn(self._serve(pool))
        task.add_done_callback(self._ended)
        return task

    async def _serve(self, pool: Pool) -> None:
        state, queue = self._state, pool.subscription.queue
        tasks = pool.subscription if isinstance(pool.subscription, TaskQueue) else None
        settings = await load_settings(state.transport, queue, create=tasks is not None)
        if tasks and settings.ordered:
            log.warning("queue %s is ordered, so each of its partitions runs one job at a time",
                        queue)
        for schedule in tasks.schedules.values() if tasks else ():
            state.spawn(register(state.transport, queue, schedule)).add_done_callback(self._ended)
        log.info("consuming queue %s", queue)
        fetcher = Fetcher(state, pool, settings, partial(isolate, state, self._pools, pool))
        await fetcher.run(self._drain)

    def _ended(self, task: asyncio.Task[None]) -> None:
        if not task.cancelled() and (failure := task.exception()):
            self._failure = self._failure or failure
            self._stop()
        self._state.notify()

    async def _stop_after(self, stop_requested: asyncio.Event) -> None:
        await stop_requested.wait()
        self._stop()

    def _stop(self) -> None:
        self._state.stopped = True
        for pool in self._pools:
            pool.release_waiting()
        self._state.notify()

    async def _shut_down(self, serving: list[asyncio.Task[None]], grace: float) -> None:
        state, pools = self._state, self._pools
        self._stop()
        log.info("stopping; running jobs have %g s to finish", grace)
        timers = [state.loop.call_later(_POP_LINGER, task.cancel) for task in serving]
        timers += [state.loop.call_later(grace, pool.abandon_running) for pool in pools]
        await asyncio.wait(serving)
        await state.until(lambda: not state.isolating and not any(pool.busy for pool in pools))
        with suppress(asyncio.TimeoutError):
            flushed = state.until(lambda: all(pool.idle for pool in pools))
            await asyncio.wait_for(flushed, _FLUSH_TIMEOUT)
        for pool in pools:
            if pool.acks.pending:
                log.error("%d jobs of queue %s were not acknowledged and will return",
                          pool.acks.pending, pool.subscription.queue)
        for timer in timers:
            timer.cancel()


def _select(
    subscriptions: list[Subscription], queues: Collection[str] | None
) -> list[Subscription]:
    for queue in queues or ():
        if all(subscription.queue != queue for subscription in subscriptions):
            raise ValueError(f"queue {queue} has no task or consumer")
    selected = [each for each in subscriptions if queues is None or each.queue in queues]
    if not selected:
        raise ValueError("the worker has no task or consumer")
    keys = [(each.queue, each.group or None) for each in selected]
    for key in keys:
        if keys.count(key) > 1:
            raise ValueError(f"queue {key[0]} has two consumers in the same group")
    return selected


@contextmanager
def _stop_on_signal() -> Iterator[asyncio.Event]:
    """Yields an event that SIGTERM and SIGINT set. A second signal has its default effect."""
    loop = asyncio.get_running_loop()
    received = asyncio.Event()
    signals = (signal.SIGTERM, signal.SIGINT)

    def stop_listening() -> None:
        for number in signals:
            loop.remove_signal_handler(number)

    def on_signal() -> None:
        stop_listening()
        received.set()

    for number in signals:
        loop.add_signal_handler(number, on_signal)
    try:
        yield received
    finally:
        stop_listening()
