"""Decides what the recorded results mean for the checked-out commit."""

import hashlib
from dataclasses import dataclass, replace
from enum import Enum
from pathlib import Path

from . import record
from .inputs import Inputs
from .record import Entry
from .running import Outcome
from .skips import AcceptedSkips, find_skips

DIGEST_LENGTH = 16
CHANGES_SHOWN = 3


def abridged(names: list[str], shown: int) -> str:
    more = f" and {len(names) - shown} more" if len(names) > shown else ""
    return ", ".join(names[:shown]) + more


class State(Enum):
    PASSED = "passed"
    OLDER = "passed on older inputs"
    FAILED = "failed"
    MISSING = "missing"


@dataclass(frozen=True)
class Result:
    state: State
    detail: str = ""


class Results:
    """A test is named CHECK/TEST. The entry CHECK of a ctest check is its build and listing.

    Each change is on disk when its method returns.
    """

    def __init__(self, file: Path, logs: Path, inputs: Inputs, accepted: AcceptedSkips) -> None:
        self._file, self._logs, self._inputs, self._accepted = file, logs, inputs, accepted
        self._entries = record.read(file)

    def tests(self, check: str) -> list[str]:
        return sorted(name for name in self._entries if name.startswith(f"{check}/"))

    def entry(self, name: str) -> Entry:
        return self._entries.get(name, Entry())

    def record_listing(self, check: str, tests: list[str], seconds: int) -> None:
        if self.get(check).state is State.PASSED:  # a resumed run has nothing left to build
            seconds = max(seconds, self.entry(check).seconds)
        former = {name: self._entries.pop(name) for name in self.tests(check)}
        self._entries |= {name: former.get(name, Entry()) for name in tests}
        self._entries[check] = Entry(self._inputs.tree, "passed", seconds, seconds)
        record.write(self._file, self._entries)

    def record(self, outcome: Outcome, elapsed: int) -> None:
        self._entries[outcome.name] = Entry(
            self._inputs.tree, "passed" if outcome.passed else "failed",
            round(outcome.seconds), elapsed, tuple(find_skips(outcome.log)))
        self._logs.mkdir(parents=True, exist_ok=True)
        self._log(outcome.name).write_text(outcome.log)
        record.write(self._file, self._entries)

    def record_failure(self, names: set[str], log: str) -> None:
        """A command has failed. Unless one of its tests did, none of them counts as passed."""
        if all(self.entry(name).status != "failed" for name in names):
            for name in names:
                self._entries[name] = replace(self.entry(name), status="failed")
                self._logs.mkdir(parents=True, exist_ok=True)
                self._log(name).write_text(log)
            record.write(self._file, self._entries)

    def get(self, name: str) -> Result:
        entry = self.entry(name)
        if entry.status == "missing":
            return Result(State.MISSING)
        if entry.status != "passed":
            log = self._log(name)
            return Result(State.FAILED, f"see {log}" if log.exists() else "its log is not here")
        if unlisted := [each for each in entry.skips if not self._accepted.explains(name, each)]:
            return Result(State.FAILED, f"skips.toml has no reason for {unlisted}")
        if (changes := self._inputs.changes(name, entry.tree)) is None:
            return Result(State.OLDER, "this repository lacks those inputs")
        if changes:
            return Result(State.OLDER, f"changed since: {abridged(changes, CHANGES_SHOWN)}")
        return Result(State.PASSED)

    def _log(self, name: str) -> Path:
        """The name of a parameterized test can be too long for a file."""
        digest = hashlib.sha256(name.encode()).hexdigest()[:DIGEST_LENGTH]
        return self._logs / f"{digest}.{self.entry(name).status}.log"
