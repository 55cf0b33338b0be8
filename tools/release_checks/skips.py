"""Finds skipped tests in a log, and compares them with skips.toml."""

import re
import tomllib
from fnmatch import fnmatchcase
from pathlib import Path

PATTERNS = (
    r"\[  SKIPPED \] (.+) \(\d+ ms\)$",  # GoogleTest
    r"\bskipped ['\"](.*)['\"]$",  # unittest, if it is verbose
    r"\bok \d+ .*# SKIP ?(.*)$",  # Node.js before version 23
    r"﹣ .*\) # (.*)$",  # later versions
    r"Test +#\d+: (.+?) \.*\*\*\*(?:Skipped|Not Run \(Disabled\))",  # ctest
)
UNITTEST = PATTERNS[1]


def find_skips(log: str) -> list[str]:
    """Returns the message of each skip, or the test's name where the runner prints that."""
    found = {pattern: re.findall(pattern, log, re.MULTILINE) for pattern in PATTERNS}
    messages = {message for messages in found.values() for message in messages}
    if sum(map(int, re.findall(r"\bOK \(skipped=(\d+)", log))) > len(found[UNITTEST]):
        messages.add("tests that unittest does not name; run it with -v")
    return sorted(messages)


class AcceptedSkips:
    def __init__(self, file: Path) -> None:
        self._rows = tomllib.loads(file.read_text()).get("skip", [])

    def explains(self, result: str, message: str) -> bool:
        return any(row.get("reason") and matches(result, row["results"])
                   and matches(message, row["messages"]) for row in self._rows)


def matches(text: str, patterns: list[str]) -> bool:
    if not isinstance(patterns, list):  # one of a string's characters could match everything
        raise SystemExit(f"{patterns!r} must be a list of patterns")
    return any(fnmatchcase(text, pattern) for pattern in patterns)
