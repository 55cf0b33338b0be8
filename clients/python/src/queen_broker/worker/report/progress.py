"""Writes the progress of jobs in the background, so that no handler has to wait for the broker.

`StepRequests` passes each progress report here, and sends the writes that result. `Acks` calls
`flush` before a job's ack.
"""
import asyncio
from collections.abc import Callable, Iterable
from concurrent.futures import Future
from typing import Any

from ...jobs.steps.journal import new_response
from ..common.delivery import Delivery
from ..common.logs import worker_logger
from ..common.state import WorkerState

log = worker_logger("progress")

# The most seconds for which an ack waits for its job's progress. A guess.
_FLUSH_TIMEOUT = 2


def is_progress(write: str) -> bool:
    """Whether a write to a job's steps, given as JSON, is a progress report."""
    return write.startswith('{"op":"progress"')


class Progress:
    """Keeps at most one write in flight for each job.

    Each report overwrites the one before. If several arrive during a write, only the last is sent.
    """

    def __init__(
        self, state: WorkerState, send: Callable[[Delivery, str, Future[Any]], None]
    ) -> None:
        """`send` submits a job's write, and puts the broker's response into the future."""
        self._state = state
        self._send = send
        self._unsent: dict[Delivery, str] = {}
        self._waiters: dict[Delivery, list[Future[Any]]] = {}
        self._writers: dict[Delivery, asyncio.Task[None]] = {}
        self._last_error: str | None = None

    def add(self, job: Delivery, write: str, waiter: Future[Any] | None = None) -> None:
        """Queues a report. `waiter` receives its response, or that of a report that replaces it."""
        self._unsent[job] = write
        if waiter:
            self._waiters.setdefault(job, []).append(waiter)
        if job not in self._writers:
            self._writers[job] = self._state.spawn(self._write_all(job))

    async def flush(self, jobs: Iterable[Delivery]) -> None:
        """Waits briefly for these jobs' progress, which the broker would drop after their acks."""
        # `writers` has the tasks of those jobs that still have a report to send.
        if self._writers and (writers := list(filter(None, map(self._writers.get, jobs)))):
            await asyncio.wait(writers, timeout=_FLUSH_TIMEOUT)

    async def _write_all(self, job: Delivery) -> None:
        """Sends a job's reports until none is left. Logs an error that no waiter receives."""
        while write := self._unsent.pop(job, None):
            waiters = self._waiters.pop(job, [])
            self._send(job, write, request := new_response())
            response = await asyncio.wrap_future(request)
            for waiter in waiters:
                waiter.set_result(response)
            if not waiters and (error := response.get("error")) and error != self._last_error:
                self._last_error = error
                log.warning("cannot write the progress of %s: %s", job, error)
        del self._writers[job]
