"""Reads and writes the committed file that has the latest result of each check and test."""

import json
import os
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path

HEADER = """\
# Written by tools/check-release. A line `inputs` has the git tree on which the next results ran.
# Columns: status, seconds, seconds by which it prolonged its check, name, and any skips.
"""


@dataclass(frozen=True)
class Entry:
    """The default is a test that is listed, and has not run."""

    tree: str = "none"
    status: str = "missing"
    seconds: int = 0
    # Tests run in parallel, so their own durations add up to more than their check takes.
    elapsed: int = 0
    skips: tuple[str, ...] = ()


def read(file: Path) -> dict[str, Entry]:
    entries, tree = {}, Entry.tree
    for number, line in enumerate(file.read_text().splitlines() if file.exists() else [], 1):
        try:
            if line.startswith("inputs\t"):
                _, tree = line.split("\t")
            elif not line.startswith("#"):
                status, seconds, elapsed, name, *skips = line.split("\t")
                entries[name] = Entry(tree, status, int(seconds), int(elapsed),
                                      tuple(map(json.loads, skips)))
        except ValueError:
            raise SystemExit(f"{file}:{number}: this line is not a valid result") from None
    return entries


def write(file: Path, entries: dict[str, Entry]) -> None:
    """Replaces the file atomically. Adjacent results share a tree, which keeps a diff short."""
    with (draft := file.with_suffix(".new")).open("w") as output:
        output.write(HEADER)
        for tree, group in groupby(sorted(entries.items()), lambda item: item[1].tree):
            output.write(f"inputs\t{tree}\n")
            for name, entry in group:
                print(entry.status, entry.seconds, entry.elapsed, name,
                      *map(json.dumps, entry.skips), sep="\t", file=output)
        output.flush()
        os.fsync(output.fileno())
    draft.replace(file)
