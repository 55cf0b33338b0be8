"""Threads for plain handlers.

ThreadPoolExecutor is not suitable: a handler that never returns would occupy one of its fixed
number of threads, and would keep the process from exiting.
"""
import threading
from collections.abc import Callable
from queue import SimpleQueue


class Threads:
    """Has a thread for every call in progress. Only the event loop may use it."""

    def __init__(self) -> None:
        self._calls: SimpleQueue[Callable[[], None] | None] = SimpleQueue()
        self._threads = 0
        self._busy = 0

    def start(self, call: Callable[[], None]) -> None:
        """Runs `call`, which must not raise. The caller reports its end with `finished`."""
        if self._busy == self._threads:
            threading.Thread(target=self._serve, name="queen-handler", daemon=True).start()
            self._threads += 1
        self._busy += 1
        self._calls.put(call)

    def finished(self) -> None:
        self._busy -= 1

    def close(self) -> None:
        for _ in range(self._threads):
            self._calls.put(None)

    def _serve(self) -> None:
        while call := self._calls.get():
            call()
