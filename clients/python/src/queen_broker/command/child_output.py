"""Sends the lines and values of a child process to its supervisor, in bounded memory."""
import asyncio
import threading
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from contextvars import Context

from ..jobs.job import Job
from ..worker.processes.channel import Channel
from ..worker.report.output import MAX_LOG

_Entry = tuple[Job, str]


class ChildOutput:
    """A handler can log faster than the supervisor reads.

    The oldest waiting lines are then dropped, as the broker would drop them. Values never are.
    """

    def __init__(self, channel: Channel, is_running: Callable[[Job], bool]) -> None:
        self._channel = channel
        self._is_running = is_running
        self._loop = asyncio.get_running_loop()
        self._lock = threading.RLock()  # a signal's handler may log
        self._lines: deque[_Entry] = deque()
        self._size = 0
        self._values: deque[_Entry] = deque()
        self._is_due = False
        self._sending: asyncio.Task[None] | None = None

    def add(self, job: Job, kind: str, text: str) -> None:
        """Takes a "line" or a "value" of a `Link`. Any thread may call it."""
        with self._lock:
            if kind == "line":
                self._lines.append((job, text))
                self._size += len(text)
                while self._size > MAX_LOG:
                    self._size -= len(self._lines.popleft()[1])
            else:
                self._values.append((job, text))
            was_due, self._is_due = self._is_due, True
        if not was_due:
            with suppress(RuntimeError):  # the process is ending, and the loop is closed
                self._loop.call_soon_threadsafe(self._start_sending, context=Context())

    def flush(self) -> None:
        """Sends what waits, which must precede the save of a step, and the job's outcome."""
        with self._lock:
            waiting = {"line": self._lines, "value": self._values}
            self._lines, self._values, self._size = deque(), deque(), 0
        for kind, entries in waiting.items():
            for job, text in entries:
                if self._is_running(job):  # a thread or a task may outlive its handler
                    self._channel.send((None, kind, text))

    def _start_sending(self) -> None:
        # A task needs another turn of the loop, before which the handler may hang or crash.
        if self._channel.is_behind:
            self._sending = self._loop.create_task(self._send_when_drained())
        else:
            self._send()

    async def _send_when_drained(self) -> None:
        await self._channel.drain()
        self._send()

    def _send(self) -> None:
        self._is_due = False
        self.flush()
