"""Holds what all parts of the control loop share, and lets them wait for each other.

A part waits for a condition with `until`, and a part that changes something calls `notify`. The
parts therefore need not know who waits for them. Background tasks start with `spawn`, so that an
error in any of them stops the worker.
"""
import asyncio
import itertools
import os
import socket
from collections.abc import Callable, Coroutine
from typing import Any

from ...errors import QueenError, describe
from ...protocol.transport import Transport
from ...protocol.version_check import BrokerVersionError
from .logs import worker_logger
from .options import WorkerOptions

log = worker_logger("state")

LEASE_PAUSE = 1
"""The longest pause, in seconds, before a request that depends on a lease is repeated. It also caps
a response's Retry-After, because the lease could expire during a longer pause.
"""

_numbers = itertools.count(1)


class WorkerState:
    """The state of one running worker. Create it in the control loop."""

    def __init__(
        self, transport: Transport, options: WorkerOptions, started_at: float, is_main: bool
    ) -> None:
        """`is_main` says whether the worker is the main activity of its process."""
        suffix = f":{number}" if (number := next(_numbers)) > 1 else ""
        self.id = f"{socket.gethostname()}:{os.getpid()}{suffix}"
        """The worker's name in pops and heartbeats. Further workers of a process add a number."""
        self.transport = transport
        self.options = options
        self.started_at = started_at
        """The monotonic time at which the worker began to start, before its start hooks."""
        self.loop = asyncio.get_running_loop()
        self.loop.set_exception_handler(self._on_loop_error)
        self.stopped = False
        """Whether the shutdown has begun. Jobs may still be running."""
        self.failure: BaseException | None = None
        """The first error that has stopped the worker, if any."""
        self._is_main = is_main
        self._waiters: dict[asyncio.Future[None], Callable[[], object]] = {}
        self._notifying = False
        self._tasks: set[asyncio.Task[None]] = set()

    def stop(self) -> None:
        self.stopped = True
        self.notify()

    def fail(self, error: BaseException) -> None:
        """Stops the worker, which then raises the error."""
        if self.failure is None:
            self.failure = error
            # The error is also logged, because running jobs delay it, and an embedded worker raises
            # it only at the application's end. No job runs before the check of the version.
            if not (self._is_main and isinstance(error, BrokerVersionError)):
                log.error("the worker has failed: %s", describe(error),
                          exc_info=None if isinstance(error, QueenError) else error)
        self.stop()

    async def until(self, condition: Callable[[], object]) -> None:
        """Waits until `condition` holds. Whoever changes one of its inputs must call `notify`."""
        while not condition():
            waiter = self.loop.create_future()
            self._waiters[waiter] = condition
            try:
                await waiter
            finally:
                del self._waiters[waiter]

    def notify(self) -> None:
        """Schedules a check of the conditions of `until`. Calls before that check share it."""
        if not self._notifying:
            self._notifying = True
            self.loop.call_soon(self._check)

    def spawn(self, coroutine: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Starts a task that ends with the worker at the latest. Its error stops the worker."""
        task = self.loop.create_task(coroutine)
        self._tasks.add(task)
        task.add_done_callback(self._ended)
        return task

    async def close(self) -> None:
        """Cancels the spawned tasks, waits for them, and closes the connections to the broker."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await self.transport.close()

    def _check(self) -> None:
        self._notifying = False
        for waiter, condition in self._waiters.items():
            if not waiter.done() and condition():
                waiter.set_result(None)

    def _ended(self, task: asyncio.Task[None]) -> None:
        self._tasks.discard(task)
        if not task.cancelled() and (error := task.exception()):
            self.fail(error)

    def _on_loop_error(self, loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """Stops the worker after an error in a callback, which asyncio would only log."""
        if "handle" in context and "exception" in context:  # a callback has raised
            self.fail(context["exception"])
        else:
            loop.default_exception_handler(context)
