"""Runs the command of a check, and turns its output into outcomes."""

import os
import re
import shlex
import signal
import subprocess
import time
from collections import Counter, defaultdict
from collections.abc import Generator, Iterator
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path

LISTED = re.compile(r" *Test +#(\d+): (.+?)(?: \(Disabled\))?$")
OUTPUT = re.compile(r"(\d+): (.*\n)")
# If the output lacks a required pattern, ctest prints that, and the time on a later line.
ENDED = re.compile(r" *\d+/\d+ Test +#(\d+): (.+?) \.*(?:   |\*\*\*)(\w.*?) +"
                   r"(?:([\d.]+) sec|Regex=\[.*)$")
# The log of a test includes this status, so a skip is later found like any other.
NOT_FAILED = ("Passed", "Skipped", "Not Run (Disabled)")


@dataclass(frozen=True)
class Outcome:
    name: str
    passed: bool
    seconds: float
    log: str


class CommandFailed(Exception):
    pass


def kill_tree(pid: int) -> None:
    """Tests start servers in sessions of their own, which a signal to the group would miss."""
    with suppress(ProcessLookupError):
        os.kill(pid, signal.SIGSTOP)  # it then starts no further child
        for child in subprocess.getoutput(f"pgrep --parent {pid}").split():
            kill_tree(int(child))
        os.kill(pid, signal.SIGKILL)


@dataclass(frozen=True)
class Check:
    name: str
    log: Path
    command: str
    ctest: bool = False

    def run_whole(self) -> Outcome:
        start, passed = time.monotonic(), False
        with suppress(CommandFailed):
            list(self._lines())
            passed = True
        return Outcome(self.name, passed, time.monotonic() - start, self.log.read_text())

    def list_tests(self) -> dict[str, str]:
        """Builds the tests, and returns the names of their results by ctest's numbers."""
        lines = self._lines("--show-only", "--fixture-exclude-any", ".*")
        tests = {found[1]: f"{self.name}/{found[2]}" for found in map(LISTED.match, lines) if found}
        if not tests:
            raise CommandFailed(f"{self.name}: `{self.command}` has no tests; see {self.log}")
        if (most := Counter(tests.values()).most_common(1)[0])[1] > 1:
            raise CommandFailed(f"several tests have the name {most[0]}")
        return tests

    def run_tests(self, tests: dict[str, str], wanted: set[str]) -> Iterator[Outcome]:
        """Yields each outcome as soon as its test has ended."""
        # -I counts only the tests that the command has selected, and begins with an empty range.
        places = [str(place) for place, name in enumerate(tests.values(), 1) if name in wanted]
        logs = defaultdict(list)
        with closing(self._lines("--verbose", "-I", ",".join(["0,0,0", *places]))) as lines:
            for line in lines:
                if output := OUTPUT.match(line):
                    logs[output[1]].append(output[2])
                elif ended := ENDED.match(line):
                    number, test, status, seconds = ended.groups()
                    if tests.get(number) == f"{self.name}/{test}":  # not a fixture or nested run
                        yield Outcome(tests[number], status in NOT_FAILED, float(seconds or 0),
                                      "".join([*logs.pop(number, []), line]))

    def _lines(self, *arguments: str) -> Generator[str, None, None]:
        # In CI, ./test leaves out no test for lack of a package.
        with self.log.open("w", buffering=1) as log, subprocess.Popen(
                [*shlex.split(self.command), *arguments], env={**os.environ, "CI": "true"},
                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                errors="replace") as process:
            assert process.stdout
            try:
                for line in process.stdout:
                    log.write(line)
                    yield line
            except BaseException:
                kill_tree(process.pid)
                raise
        if process.returncode:
            raise CommandFailed(f"{self.name}: `{self.command}` failed; see {self.log}")
