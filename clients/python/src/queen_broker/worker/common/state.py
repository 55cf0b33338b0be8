"""What the parts of the control loop share, and a way to wait for a change in any of them."""
import asyncio
import itertools
import os
import socket
from collections.abc import Callable, Coroutine
from typing import Any

from ...errors import QueenError, describe
from ...protocol.transport import Transport
from .logs import worker_logger
from .options import WorkerOptions

log = worker_logger("state")

LEASE_PAUSE = 1
"""The longest Retry-After that acks and renewals obey, and their pause after a rejection."""

_numbers = itertools.count(1)


class WorkerState:
    def __init__(self, transport: Transport, options: WorkerOptions, started_at: float) -> None:
        suffix = f":{number}" if (number := next(_numbers)) > 1 else ""
        self.id = f"{socket.gethostname()}:{os.getpid()}{suffix}"
        self.transport = transport
        self.options = options
        self.started_at = started_at
        """Before the start hooks, as a reading of `time.monotonic`."""
        self.loop = asyncio.get_running_loop()
        self.loop.set_exception_handler(self._on_loop_error)
        self.stopped = False
        self.failure: BaseException | None = None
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
        """The calls in one iteration of the event loop share one check of the conditions."""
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
        if "handle" in context and "exception" in context:  # a callback has raised
            self.fail(context["exception"])
        else:
            loop.default_exception_handler(context)
