"""Type-checks the frozen consumer of each release. The arguments are those of unittest."""

import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from checkers import Checker, Mypy, Tsc
from releases import RELEASES, ROOT, SKIPPED, Release, report_missing


def problems(checker: Checker, releases: list[Release]) -> str:
    """Exactly the lines that name a conflict of one of these releases must have an error."""
    sources = checker.sources(releases)
    conflicts = {name for release in releases for name in release.conflicts}
    expected = {(file, number) for file, text in sources.items()
                for number, line in enumerate(text.splitlines(), 1)
                if line.partition(" conflict: ")[2] in conflicts}
    errors = checker.errors(list(sources))
    unexpected = [text for place, text in errors.items() if place not in expected]
    stale = [f"{file}:{number}: this line names a conflict, but has no error\n"
             for file, number in sorted(expected - errors.keys())]
    return "".join(unexpected + stale)


class Case(unittest.TestCase):
    def folder(self) -> Path:
        return Path(self.enterContext(tempfile.TemporaryDirectory(prefix="queen-types-")))

    def assert_compiles(self, checker: Checker, releases: list[Release]) -> None:
        if found := problems(checker, releases):
            self.fail(f"in tests/released/consumers:\n{found}")


class CurrentLibraries(Case):
    def test_the_python_consumers_compile(self) -> None:
        self.assert_compiles(Mypy(self.folder(), ROOT / "clients"), RELEASES)

    def test_the_typescript_consumers_compile(self) -> None:
        self.assert_compiles(Tsc(self.folder(), ROOT / "clients"), RELEASES)


class ReleasedLibraries(Case):
    def check_out(self, release: Release) -> Path:
        archive = subprocess.check_output(["git", "-C", ROOT, "archive", release.commit, "clients"])
        subprocess.run(["tar", "-x", "-C", folder := self.folder()], input=archive, check=True)
        return folder / "clients"

    def test_each_consumer_compiles_with_its_own_release_and_uses_every_export(self) -> None:
        for count, release in enumerate(RELEASES, 1):
            clients = self.check_out(release)
            for checker in (Mypy(self.folder(), clients), Tsc(self.folder(), clients)):
                with self.subTest(version=release.version, language=checker.language):
                    self.assert_compiles(checker, RELEASES[:count])
                    text = "".join(checker.sources(RELEASES[:count]).values())
                    used = set(re.findall(r"\bqueen\.(\w+)", text))
                    self.assertEqual(checker.exports() - used, set())

    def test_a_widened_a_required_and_a_removed_field_are_reported(self) -> None:
        clients = self.check_out(RELEASES[-1])
        # Each change has a file, its old and new text, and a pattern for the error.
        changes = {
            Mypy(self.folder(), clients): [
                ("limits.py", "burst: int", "burst: bytes | int", "incompatible type.*bytes"),
                ("message.py", "duplicate: bool", "duplicate: bool; added: int", "Missing.*added"),
                ("client/handle.py", "hook_ran: bool = False", "", 'no attribute "hook_ran"')],
            Tsc(self.folder(), clients): [
                ("worker/worker.ts", "drain?: boolean", "drain?: boolean | 1", "property 'drain'"),
                ("status.ts", "hookRan: boolean", "hookRan: boolean; added: 1", "'added' is miss"),
                ("queue-state.ts", "readonly pid?: number;", "", "'pid' is missing")],
        }
        for checker, edits in changes.items():
            for name, old, new, _ in edits:
                [file] = checker.library.rglob(name)
                self.assertIn(old, text := file.read_text())
                file.write_text(text.replace(old, new, 1))
            found = problems(checker, RELEASES)
            for *_, error in edits:
                self.assertRegex(found, error)


if __name__ == "__main__":
    if sys.argv[1:2] != ["CurrentLibraries"] and report_missing(RELEASES):
        sys.exit(SKIPPED)
    unittest.main()
