"""Remembers the inputs in which clang-tidy has found nothing, by the content that it read."""

import hashlib
import json
import os
import time
from contextlib import suppress
from pathlib import Path

KEPT_SECONDS = 30 * 24 * 3600  # since the last use


def digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


class Cache:
    """A file for each run that has passed, with the state of every file that the run has read.

    Its name begins with the run's key. Paths in the checkout are relative, so checkouts share it.
    """

    def __init__(self, reported: set[str]) -> None:
        """`reported` has the files whose findings count."""
        home = os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache"
        self._folder = Path(home, "queen/tidy")
        self._reported = reported
        self._states: dict[str, str] = {}
        self._start = time.time()
        for record in self._folder.glob("*"):
            with suppress(OSError):
                if record.stat().st_mtime < self._start - KEPT_SECONDS:
                    record.unlink()

    def has_passed(self, key: str) -> bool:
        for record in self._folder.glob(f"{digest(key)}.*"):
            with suppress(OSError, ValueError):  # another process may be writing it
                states = json.loads(record.read_text())
                if all(self._state(name) == state for name, state in states.items()):
                    record.touch()
                    return True
        return False

    def add(self, key: str, read: list[Path]) -> None:
        root = Path.cwd()
        names = [str(path).removeprefix(f"{root}/") for path in read]
        with suppress(OSError):  # the cache only saves time
            text = json.dumps({name: self._state(name) for name in names})
            if all(path.stat().st_mtime < self._start for path in read):  # not edited meanwhile
                self._folder.mkdir(parents=True, exist_ok=True)
                (self._folder / f"{digest(key)}.{digest(text)}").write_text(text)

    def _state(self, name: str) -> str:
        if name not in self._states:
            content = hashlib.sha256(Path(name).read_bytes()).hexdigest()
            self._states[name] = f"{content} reported" if name in self._reported else content
        return self._states[name]
