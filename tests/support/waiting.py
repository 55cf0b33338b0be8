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

T = TypeVar("T")


def eventually(probe: Callable[[], T | None], timeout: float = TIMEOUT) -> T:
    """Repeats `probe` until it returns something. The deadline can only fail a test."""
    deadline, pause = time.monotonic() + timeout, _FIRST_PAUSE
    while not (result := probe()):
        if time.monotonic() > deadline:
            caller = traceback.extract_stack(limit=2)[0]
            raise AssertionError(f"the condition never held: {caller.line}")
        time.sleep(pause)
        pause = min(pause * _GROWTH, _LONGEST_PAUSE)
    return result
