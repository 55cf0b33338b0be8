"""The broker's rules for the log and the values of one job, in memory."""
import itertools
import json
from collections.abc import Container
from datetime import datetime, timezone
from typing import Any

from ..client.output import LogLine

_offsets = itertools.count(1)


class StoredOutput:
    def __init__(self) -> None:
        self.lines: list[LogLine] = []
        self.entries: list[Any] = []
        self.run = 0
        self._bytes_of: dict[str | None, int] = {}  # of the values that are not discarded

    def add(self, kind: str, text: str, attempt: int) -> None:
        """Takes a "line" or a "value" of a `Link`."""
        if kind == "line":
            line = json.loads(text)
            at = datetime.fromtimestamp(line["at"] / 1000, timezone.utc)
            return self.lines.append(LogLine(at, line["level"], line.get("step"), attempt,
                                             line["text"], None, line.get("event")))
        name, _, value = text.partition("\n")
        if (step := json.loads(name)) not in self._bytes_of or not value:
            self._start(step, attempt)
        if value:
            self._bytes_of[step] += len(value.encode())
            self._append("value", json.loads(value), step, attempt)

    def discard_unsaved(self, saved: Container[str | None], attempt: int) -> None:
        for step, size in list(self._bytes_of.items()):
            if size and step not in saved:
                self._start(step, attempt)

    def end_run(self) -> None:
        self.run += 1
        self._bytes_of.clear()

    def facts(self) -> dict[str, object]:
        """For the listing of the job's steps."""
        return {"hasLog": bool(self.lines), "outputBytes": sum(self._bytes_of.values())}

    def _start(self, step: str | None, attempt: int) -> None:
        self._bytes_of[step] = 0
        self._append("start", None, step, attempt)

    def _append(self, kind: str, value: object, step: str | None, attempt: int) -> None:
        self.entries.append({"offset": next(_offsets), "kind": kind, "value": value, "step": step,
                             "attempt": attempt, "run": self.run})
