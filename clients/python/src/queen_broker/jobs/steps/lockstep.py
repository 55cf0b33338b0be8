"""Runs the branches of a plain handler in threads, of which only one runs at a time.

A plain function cannot be suspended, so each branch of `Job.race` or `Job.all` needs a thread.
Threads that ran freely would make a replay unpredictable. `fork` therefore starts them through a
`Lockstep`, and `Replay.pause` switches to another thread whenever a branch has to wait.
"""
import threading
from collections.abc import Awaitable, Callable
from contextvars import copy_context

from .line import Line

_current = threading.local()


class Lockstep:
    """A cooperative scheduler for threads.

    Each thread runs until it has to wait, so every attempt sees the same order of events.
    """

    def __init__(self, owner: object, line: Line) -> None:
        self.owner = owner
        """The `Replay` of the job whose branches these are."""
        self.line = line
        """The paused operations of all branches."""
        self._waiting: dict[threading.Semaphore, Callable[[], bool]] = {}
        """For each waiting thread, the semaphore that wakes it and the condition for doing so."""
        self._idle = threading.Semaphore(0)
        """Released when the running thread waits or ends, which lets `run` choose the next."""
        self._is_abandoned = False

    @staticmethod
    def current(owner: object) -> "Lockstep | None":
        """Returns the Lockstep that runs the calling thread, if it belongs to `owner`.

        The owner may differ in the test mode, where a step can run another job in its thread.
        """
        found: Lockstep | None = getattr(_current, "lockstep", None)
        return found if found and found.owner is owner else None

    def start(self, function: Callable[[], object]) -> None:
        """Creates a thread for a function, which begins when `run` chooses it."""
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
        """Blocks the calling thread, and lets the others run, until the condition holds.

        After `abandon`, it returns at once.
        """
        turn = threading.Semaphore(0)
        self._waiting[turn] = condition
        self._idle.release()  # `run` may now choose the next thread
        if not self._is_abandoned:
            turn.acquire()

    async def run(self, when_all_wait: Callable[[], Awaitable[None]]) -> None:
        """Runs the threads in turn, and blocks until all have ended.

        When no thread can go on, it calls `when_all_wait`, which must eventually let one do so.
        """
        while self._waiting:
            if turn := next((each for each, is_due in self._waiting.items() if is_due()), None):
                del self._waiting[turn]
                turn.release()
                self._idle.acquire()  # blocks until that thread waits again or ends
            else:
                await when_all_wait()

    def abandon(self) -> None:
        """Lets all threads run freely after an exception in `run`, so that they can end."""
        self._is_abandoned = True
        for turn in list(self._waiting):
            turn.release()
