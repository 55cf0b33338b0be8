"""The results of the release checks, each with the git tree that it tested."""

import json
import sqlite3
from dataclasses import dataclass
from enum import Enum
from pathlib import Path

from .skips import AcceptedSkips, find_skips

SCHEMA = """
create table if not exists listings (check_name text, tree text, names text);
create table if not exists results (
    id integer primary key, name text, tree text, passed integer, skips text, seconds real);
create index if not exists results_by_name on results (name);
"""


class State(Enum):
    PASSED = "passed"
    OLDER = "passed on an older tree"
    FAILED = "failed"
    MISSING = "missing"


@dataclass(frozen=True)
class Result:
    state: State
    detail: str = ""


class Results:
    """What is known about one tree. Each record is on disk when its method returns."""

    def __init__(self, folder: Path, tree: str, accepted: AcceptedSkips) -> None:
        self.folder, self.tree, self._accepted = folder, tree, accepted
        (folder / "logs").mkdir(parents=True, exist_ok=True)
        self._database = sqlite3.connect(folder / "results.sqlite", isolation_level=None)
        self._database.executescript(SCHEMA)

    def record_names(self, check: str, names: list[str]) -> None:
        self._database.execute("insert into listings values (?, ?, ?)",
                               (check, self.tree, json.dumps(names)))

    def names(self, check: str) -> list[str]:
        """The results that a check needs. Until it has listed its tests, that is its own name."""
        row = self._database.execute(
            "select names from listings where check_name = ? order by tree = ? desc, rowid desc",
            (check, self.tree)).fetchone()
        return list(json.loads(row[0])) if row else [check]

    def record(self, name: str, passed: bool, seconds: float, log: str) -> None:
        number = self._database.execute(
            "insert into results values (null, ?, ?, ?, ?, ?)",
            (name, self.tree, passed, json.dumps(find_skips(log)), seconds)).lastrowid
        assert number is not None
        self._log(number).write_text(log)

    def get(self, name: str) -> Result:
        """The last result on this tree, or else the last on any tree."""
        row = self._database.execute(
            "select id, tree, passed, skips from results where name = ? "
            "order by tree = ? desc, id desc", (name, self.tree)).fetchone()
        if not row:
            return Result(State.MISSING)
        number, tree, passed, skips = row
        if not passed:
            return Result(State.FAILED, f"see {self._log(number)}")
        unlisted = [each for each in json.loads(skips) if not self._accepted.explains(name, each)]
        if unlisted:
            return Result(State.FAILED, f"skips.toml has no reason for {unlisted}")
        if tree != self.tree:
            return Result(State.OLDER, f"tree {tree[:12]}")
        return Result(State.PASSED)

    def _log(self, number: int) -> Path:
        return self.folder / "logs" / f"{number}.log"
