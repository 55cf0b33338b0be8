"""The seeds of random tests. QUEEN_SEEDS=27, or QUEEN_SEEDS=27:40 for a range, replaces them."""
import functools
import os
import sys
from collections.abc import Callable, Sequence
from typing import Any


def _chosen() -> range | None:
    if not (text := os.environ.get("QUEEN_SEEDS")):
        return None
    first, _, end = text.partition(":")
    return range(int(first), int(end or int(first) + 1))


SEED = (_chosen() or [1])[0]
"""For a test that runs only one."""

SeededTest = Callable[[Any, Sequence[int]], None]


def seeded(few: Sequence[int],
           many: Sequence[int]) -> Callable[[SeededTest], Callable[[Any], None]]:
    """Passes `few` seeds to a test. It also runs among the slow tests, and there gets `many`."""
    def decorate(test: SeededTest) -> Callable[[Any], None]:
        @functools.wraps(test)
        def run(case: Any) -> None:
            test(case, _chosen() or (many if {"--slow", "--all"} & {*sys.argv} else few))

        setattr(run, "seeded", True)
        return run

    return decorate
