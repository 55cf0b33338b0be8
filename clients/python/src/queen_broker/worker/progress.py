"""Writes the progress of jobs in the background, so that no handler waits for the broker."""
import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterable
from typing import Any

from .delivery import Delivery
from .state import WorkerState

log = logging.getLogger(__name__)

_FLUSH_TIMEOUT = 2  # seconds for which an ack waits; a guess


def is_progress(write: str) -> bool:
    return write.startswith('{"op":"progress"')


class Progress:
    """A job has one write in flight. Of the values that follow meanwhile, only the last is sent."""

    def __init__(self, state: WorkerState, send: Callable[[Delivery, str], Awaitable[Any]]) -> None:
        self._state = state
        self._send = send
        self._unsent: dict[Delivery, str] = {}
        self._writers: dict[Delivery, asyncio.Task[None]] = {}
        self._last_error: str | None = None

    def add(self, job: Delivery, write: str) -> None:
        self._unsent[job] = write
        if job not in self._writers:
            self._writers[job] = self._state.spawn(self._write_all(job))

    async def flush(self, jobs: Iterable[Delivery]) -> None:
        """The broker drops progress that arrives after its job's ack."""
        if self._writers and (writers := list(filter(None, map(self._writers.get, jobs)))):
            await asyncio.wait(writers, timeout=_FLUSH_TIMEOUT)

    async def _write_all(self, job: Delivery) -> None:
        while write := self._unsent.pop(job, None):
            error = (await self._send(job, write)).get("error")
            if error and error != self._last_error:
                self._last_error = error
                log.warning("cannot write the progress of %s: %s", job, error)
        del self._writers[job]
