"""Runs the branches of a plain handler's race in threads, of which only one runs at a time."""
import threading
from collections.abc import Awaitable, Callable
from contextvars import copy_context

from .line import Line

_current = threading.local()


class Lockstep:
    """Each thread runs until it has to wait, so every attempt sees the same order of events."""

    def __init__(self, owner: object, line: Line) -> None:
        self.owner = owner
        self.line = line
        """Of the replay, for the paused operations of all branches."""
        self._waiting: dict[threading.Semaphore, Callable[[], bool]] = {}
        self._idle = threading.Semaphore(0)
        self._is_abandoned = False

    @staticmethod
    def current(owner: object) -> "Lockstep | None":
        """Returns the one whose thread is calling. In the test mode, a step can run another job."""
        found: Lockstep | None = getattr(_current, "lockstep", None)
        return found if found and found.owner is owner else None

    def start(self, function: Callable[[], object]) -> None:
        def run() -> None:
            _current.lockstep = self
            turn.acquire()
            try:
                function()
            finally:
                self._idle.release()

        turn = threading.Semaphore(0)
        self._waiting[turn] = lambda: True
        threading.Thread(target=copy_context().run, args=[run], daemon=True).start()

    def wait_until(self, condition: Callable[[], bool]) -> None:
        """Lets the other branches run meanwhile. After `abandon`, it returns at once."""
        turn = threading.Semaphore(0)
        self._waiting[turn] = condition
        self._idle.release()
        if not self._is_abandoned:
            turn.acquire()

    async def run(self, when_all_wait: Callable[[], Awaitable[None]]) -> None:
        """Blocks until every thread has ended."""
        while self._waiting:
            if turn := next((each for each, is_due in self._waiting.items() if is_due()), None):
                del self._waiting[turn]
                turn.release()
                self._idle.acquire()
            else:
                await when_all_wait()

    def abandon(self) -> None:
        """Frees the threads after an exception in `run`."""
        self._is_abandoned = True
        for turn in list(self._waiting):
            turn.release()
