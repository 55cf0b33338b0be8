"""Identifies the committed files that each result depends on; see inputs.toml."""

import hashlib
import subprocess
import tomllib
from pathlib import Path

from .skips import matches

KEY_LENGTH = 16


class Inputs:
    """The files of the checked-out commit, without the record."""

    def __init__(self, file: Path, record: Path) -> None:
        self._rows = tomllib.loads(file.read_text()).get("unread", [])
        self._record = record
        self._files = _git("ls-tree", "-r", "-z", "HEAD").split("\0")
        self._commit = _git("rev-parse", "HEAD").strip()
        self._keys: dict[tuple[str, ...], str] = {}

    def key(self, result: str) -> str:
        """A hash of the path, mode and object id of each file that this result depends on."""
        paths = [path for row in self._rows
                 if matches(result, row["results"]) and not matches(result, row.get("except", []))
                 for path in row["paths"]]
        unread = tuple(f"{Path(path)}/" for path in (self._record, *paths))
        if unread not in self._keys:
            read = [entry for entry in self._files
                    if not (entry.partition("\t")[2] + "/").startswith(unread)]
            self._keys[unread] = hashlib.sha256("\0".join(read).encode()).hexdigest()[:KEY_LENGTH]
        return self._keys[unread]

    def uncommitted(self) -> str:
        return self._without_record("status", "--porcelain", "--untracked-files=normal")

    def committed_since(self) -> str:
        """The files that later commits have changed."""
        return self._without_record("diff-tree", "-r", "--name-only", self._commit, "HEAD")

    def _without_record(self, *arguments: str) -> str:
        return _git(*arguments, "--", f":!{self._record}").rstrip()


def _git(*arguments: str) -> str:
    return subprocess.check_output(["git", *arguments], text=True)
