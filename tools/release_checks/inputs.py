"""Finds the changed files that a result depends on; see inputs.toml."""

import subprocess
import tomllib
from contextlib import suppress
from functools import cache
from pathlib import Path

from .skips import matches


class Inputs:
    """The files of the checked-out commit, without the record."""

    def __init__(self, file: Path, record: Path) -> None:
        self._rows = tomllib.loads(file.read_text()).get("unread", [])
        self._record = record
        # Unlike a commit's id, this stays the same when a message or a date is changed.
        self.tree = _git("rev-parse", "HEAD^{tree}").strip()

    def changes(self, result: str, tree: str) -> list[str] | None:
        """This result's files that differ from `tree`, or None if git lacks that tree."""
        paths = [path for row in self._rows
                 if matches(result, row["results"]) and not matches(result, row.get("except", []))
                 for path in row["paths"]]
        unread = tuple(f"{Path(path)}/" for path in (self._record, *paths))
        if (files := _difference(tree, self.tree)) is None:
            return None
        return [file for file in files if not f"{file}/".startswith(unread)]

    def uncommitted(self) -> str:
        return self._without_record("status", "--porcelain", "--untracked-files=normal")

    def committed_since(self) -> str:
        """The files that later commits have changed."""
        return self._without_record("diff-tree", "-r", "--name-only", self.tree, "HEAD")

    def _without_record(self, *arguments: str) -> str:
        return _git(*arguments, "--", f":!{self._record}").rstrip()


@cache
def _difference(old: str, new: str) -> list[str] | None:
    with suppress(subprocess.CalledProcessError):
        return _git("diff-tree", "-r", "-z", "--name-only", "--end-of-options", old, new, "--",
                    stderr=subprocess.DEVNULL).split("\0")[:-1]
    return None


def _git(*arguments: str, stderr: int | None = None) -> str:
    return subprocess.check_output(["git", *arguments], stderr=stderr, text=True)
