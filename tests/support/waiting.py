"""Waits for a condition."""
import os
import time
import traceback
from collections.abc import Callable
from typing import TypeVar

TIMEOUT = float(os.environ.get("QUEEN_TEST_TIMEOUT", 90))  # seconds, for anything to happen

# Seconds; all are guesses. Most probes are requests, so the pause grows quickly.
_FIRST_PAUSE = 0.001
_GROWTH = 4
_LONGEST_PAUSE = 0.05
_COSTLY_PAUSE = 0.15

T = TypeVar("T")


def eventually(probe: Callable[[], T | None], timeout: float = TIMEOUT, costly: bool = False) -> T:
    """Repeats `probe` until it returns something. The deadline can only fail a test.

    A `costly` probe is repeated less often, so its condition must stay true once it holds.
    """
    deadline, pause = time.monotonic() + timeout, _FIRST_PAUSE
    while True:
        started = time.monotonic()
        if result := probe():
            return result
        now = time.monotonic()
        if now > deadline:
            caller = traceback.extract_stack(limit=2)[0]
            raise AssertionError(f"the condition never held: {caller.line}")
        # A slow probe skips the short pauses, which would keep a core busy.
        pause = min(max(pause, _GROWTH * (now - started)), _LONGEST_PAUSE)
        time.sleep(_COSTLY_PAUSE if costly else pause)
        pause *= _GROWTH
