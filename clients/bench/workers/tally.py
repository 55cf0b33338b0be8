"""The body of every job, and the events that measure.py reads. tally.mjs is the same for Node."""
import itertools
import json
import os
from time import monotonic


def emit(event: str, **fields: object) -> None:
    os.write(1, json.dumps({"event": event, "time": monotonic(), **fields}).encode() + b"\n")


class Tally:
    """Takes no lock, because each job has a byte of its own."""

    def __init__(self, jobs: int) -> None:
        self._runs = bytearray(jobs)
        self._tenth = jobs // 10
        self._totals = itertools.count(1)

    def count(self, n: int) -> None:
        self._runs[n] += 1
        if (total := next(self._totals)) == 1:
            emit("first")
        if total % self._tenth == 0:
            emit("tenth")

    def report(self) -> None:
        emit("report", once=self._runs.count(1))
