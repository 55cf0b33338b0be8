"""Defines `Worker`, the part of a worker that lives in the application's thread and event loop.

`App` and the command line create it. It runs the start and stop hooks, handles signals, and starts
the *control loop*: an event loop in a thread of its own, in which `Control` pops, schedules and
acknowledges the jobs. Async handlers stay in the application's loop.
"""
import asyncio
import os
import sys
import threading
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from contextlib import AsyncExitStack, nullcontext, suppress
from dataclasses import replace
from time import monotonic
from typing import Any

from ..base import greenlets
from ..base.background import close_loop, new_loop, start_loop
from ..errors import describe
from ..jobs.registry import Registry, Subscription
from ..protocol.brokers import Brokers
from ..protocol.transport import Transport
from .common.logs import worker_logger
from .common.options import WorkerOptions
from .common.signals import default_signals_in_forks, stop_on_signal
from .common.state import WorkerState
from .control import Control
from .health import Probes
from .processes.supervisor import Supervisor
from .report.steps import StepRequests
from .run.local import local_runner
from .run.runner import CLEANUP_TIME, Runner

log = worker_logger("host")


class Worker:
    """A worker. It runs during an `async with`, whose end raises the error that stopped it."""

    def __init__(
        self, brokers: Brokers, registry: Registry, options: WorkerOptions,
        in_test_mode: Callable[[], bool] = lambda: False,
    ) -> None:
        # A subscription that runs failure hooks pops a queue of notices. The options refer to it by
        # its `source`, which is the queue whose jobs have failed.
        known = {each.source or each.queue for each in registry.subscriptions}
        if unknown := set(options.queue_order or ()) - known:
            raise ValueError(f"queue {min(unknown)} of the queue order has no task or consumer")
        self._in_test_mode = in_test_mode
        self._brokers = brokers
        self._registry = registry
        self._options = options
        self._state: WorkerState | None = None
        self._stop_requested = False
        self._is_main = False
        self._ended: Future[None] = Future()
        self._cleanup = AsyncExitStack()

    @property
    def healthy(self) -> bool:
        """False once an error has stopped the worker. An outage of the brokers is not an error."""
        return not self._ended.done() and not (self._state and self._state.failure)

    @property
    def concurrency(self) -> int:
        """Of each queue that declares none of its own. Any thread may change it at any time."""
        return self._options.concurrency

    @concurrency.setter
    def concurrency(self, value: int) -> None:
        self._options = replace(self._options, concurrency=value)
        if self._state:
            self._state.options = self._options
            with suppress(RuntimeError):  # the worker has ended
                self._state.loop.call_soon_threadsafe(self._state.notify)

    def stop(self) -> None:
        """Begins the grace period. Any thread, and a signal handler, may call this."""
        self._stop_requested = True
        if self._state:
            with suppress(RuntimeError):  # the worker has ended
                self._state.loop.call_soon_threadsafe(self._state.stop)

    def run(self) -> None:
        """Runs the worker as the main activity of the process."""
        self._is_main = True
        resumed = threading.Event()

        async def work() -> None:
            async with self:
                threading.Thread(target=self._exit_unless, args=[resumed], daemon=True).start()
                try:
                    await self._join()
                finally:
                    resumed.set()

        with stop_on_signal(self.stop, share=False):
            run_as_main(work())

    async def run_async(self, stop: asyncio.Event | None) -> None:
        """Like `run`, in the caller's event loop. If `stop` is given, it replaces the signals."""
        with nullcontext() if stop is not None else stop_on_signal(self.stop, share=True):
            async with self:
                stopping = asyncio.create_task((asyncio.Event() if stop is None else stop).wait())
                stopping.add_done_callback(lambda _: self.stop())
                try:
                    await self._join()
                finally:
                    stopping.cancel()

    async def __aenter__(self) -> "Worker":
        started_at, probes = monotonic(), Probes(self._options)
        async with AsyncExitStack() as stack:
            try:
                subscriptions = _select(self._registry.subscriptions, self._options)
                stack.enter_context(default_signals_in_forks())
                loop = new_loop()
                start_loop(loop, "queen-worker")
                stack.callback(loop.call_soon_threadsafe, loop.stop)
                if probes.are_wanted and not self._in_test_mode():
                    stack.push_async_callback(_call_in, loop, probes.close)
                    await _call_in(loop, probes.open)
                # Entering the local runner calls the start hooks. With `processes`, each child
                # calls them instead, and `_control` creates the runner.
                runner = None if self._options.processes else await stack.enter_async_context(
                    local_runner(self._registry, loop))
                _check_gevent(self._options)
            except Exception as error:
                log.error("the worker cannot start: %s", describe(error))
                raise
            # While this count is positive, the App warns of declarations that come too late.
            self._registry.workers += 1
            control = self._control(subscriptions, runner, probes, self._in_test_mode(), started_at)
            self._ended = asyncio.run_coroutine_threadsafe(control, loop)
            # The start has succeeded, so the clean-up moves from this block to `__aexit__`.
            self._cleanup = stack.pop_all()
        return self

    async def __aexit__(self, *_: object) -> None:
        async with self._cleanup:
            self._registry.workers -= 1
            self.stop()
            await self._join()
        self._ended.result()

    async def _join(self) -> None:
        """Waits until the control loop has ended. Cancelling this wait does not stop that loop."""
        ended = asyncio.wrap_future(self._ended)
        # Retrieve the error, or asyncio would log it as unnoticed. `__aexit__` raises it.
        ended.add_done_callback(lambda _: ended.cancelled() or ended.exception())
        await asyncio.wait([ended])

    async def _control(
        self, subscriptions: list[Subscription], runner: Runner | None, probes: Probes,
        in_test_mode: bool, started_at: float,
    ) -> None:
        """Runs in the control loop for the worker's whole life. Raises the error that stops it."""
        self._state = state = WorkerState(
            Transport(self._brokers), self._options, started_at, self._is_main)
        steps = StepRequests(state)
        if self._stop_requested:
            state.stop()
        async with AsyncExitStack() as stack:
            stack.push_async_callback(state.close)
            stack.callback(steps.close)
            stack.push_async_callback(probes.close)
            # A test that starts a web server also starts the worker that is embedded in it. That
            # worker must not reach a broker, so it idles until its stop. A drain ends at once.
            if in_test_mode:
                log.warning("the worker takes no jobs, because it has started in the test mode")
                return await state.until(lambda: state.stopped or state.options.drain)
            runner = runner or await stack.enter_async_context(
                Supervisor(state, self._registry, steps.link))
            assert runner
            probes.follow(control := Control(state, steps, runner, self._registry, subscriptions))
            await control.run()
        if state.failure:
            raise state.failure

    def _exit_unless(self, resumed: threading.Event) -> None:
        """Ends the process if `run` has not set `resumed` soon after the control loop has ended.

        That happens if a handler blocks the application's loop, so this has a thread of its own.
        """
        failure = self._ended.exception()  # waits for the end of the control loop
        if not resumed.wait(CLEANUP_TIME):
            log.error("exiting at once, because a handler blocks the event loop")
            exit_now(1 if failure else 0)


def run_as_main(coroutine: Coroutine[Any, Any, None]) -> None:
    """Runs a coroutine in a new event loop, as the main activity of a process.

    Unlike `asyncio.run`, this does not wait for the tasks and threads that handlers have left
    behind.
    """
    loop = new_loop()
    asyncio.set_event_loop(loop)
    main = loop.create_task(coroutine)
    try:
        while not main.done():
            # A SystemExit in a handler's task escapes from the loop. The loop is resumed, so that
            # the code that awaits the task gets the error.
            with suppress(SystemExit):
                loop.run_until_complete(main)
        main.result()
    finally:
        close_loop(loop)
        asyncio.set_event_loop(None)


def exit_now(status: int) -> None:
    """Ends the process without waiting for threads or running exit handlers."""
    for stream in (sys.stdout, sys.stderr):
        with suppress(Exception):
            stream.flush()
    os._exit(status)


async def _call_in(
    loop: asyncio.AbstractEventLoop, function: Callable[[], Coroutine[Any, Any, None]]
) -> None:
    """Runs a coroutine function in another thread's event loop, and waits for it."""
    await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(function(), loop))


def _check_gevent(options: WorkerOptions) -> None:
    """Warns if gevent has patched threading. With child processes, that is a ValueError."""
    if greenlets.is_patched():
        if options.processes:
            raise ValueError("--processes does not work after gevent has patched threading; "
                             "omit the option, or patch only in your web server")
        log.warning("gevent has patched threading, so a handler that does not yield keeps the "
                    "worker from renewing its leases")
        greenlets.load_gevent()  # a start hook may have patched, after the control thread began


def _select(subscriptions: list[Subscription], options: WorkerOptions) -> list[Subscription]:
    """Returns the subscriptions of the queues in the option `queues`, with their failure hooks.

    Raises ValueError if a queue or the whole worker would have no handler, or if two consumers of a
    queue have the same group.
    """
    queues = options.queues
    for queue in queues or ():
        if all((each.source or each.queue) != queue for each in subscriptions):
            raise ValueError(f"queue {queue} has no task or consumer")
    selected = [each for each in subscriptions
                if queues is None or (each.source or each.queue) in queues]
    if not selected:
        raise ValueError("the worker has no task or consumer")
    keys = [(each.queue, each.group or None) for each in selected]
    for key in keys:
        if keys.count(key) > 1:
            raise ValueError(f"queue {key[0]} has two consumers in the same group")
    return selected
