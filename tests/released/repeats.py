"""Finds the suites that a later release repeats; see README.md. As a program, it counts them."""

import io
import re
import subprocess
import tarfile
from pathlib import Path, PurePath

from releases import RELEASES, ROOT, Release, apply_exception

TESTS = "tests/clients/"
USED = (TESTS, "tests/support/", "tests/packaging/", "examples/", "clients/bench/")
SUITE = re.compile(r"^    def test_|^export default (?s:.*)^  it\(", re.MULTILINE)
PAGE = re.compile(r"[\w/-]+\.md\b(?=[\"'`])")


class Sources:
    """The suites of a release, and the files that any of them could use, with its exceptions."""

    def __init__(self, release: Release) -> None:
        files = read_commit(release.commit)
        for exception in release.exceptions:
            files[exception["file"]] = apply_exception(exception, files[exception["file"]])
        tests = {path: text for path, text in files.items()
                 if path.startswith(TESTS) and not path.endswith(".md")}
        code = "\n".join(tests.values())
        imported = set(re.findall(r"[\w-]+", " ".join(
            re.findall(r"(?m)^.*(?:\bimport\b(?: \([^)]*)?|\bfrom ['\"]).*", code))))
        self.suites = {path: text for path, text in tests.items()
                       if SUITE.search(text) and PurePath(path).stem not in imported}
        pages = {page.lstrip("/") for page in PAGE.findall(code)}
        self.shared = {path: text for path, text in files.items()
                       if path in pages or (path.startswith(USED) and path not in self.suites)}


def read_commit(commit: str) -> dict[str, str]:
    content = subprocess.check_output(["git", "-C", ROOT, "archive", commit])
    with tarfile.open(fileobj=io.BytesIO(content)) as archive:
        return {member.name: file.read().decode(errors="surrogateescape")
                for member in archive if (file := archive.extractfile(member))}


def repeated(release: Release, releases: list[Release]) -> dict[str, str]:
    """Maps each suite that need not run to the latest release that repeats it."""
    own, found = Sources(release), {}
    for later in releases[releases.index(release) + 1:]:
        if not later.is_missing() and (other := Sources(later)).shared == own.shared:
            excepted = {exception["file"] for exception in later.exceptions}
            found.update({path: later.version for path, text in own.suites.items()
                          if other.suites.get(path) == text and path not in excepted})
    return found


def skip(suite: Path, version: str) -> None:
    reason = f"release {version} repeats this suite"
    if suite.suffix == ".py":  # its classes stay, because a step may select one by name
        suite.write_text(f"""{suite.read_text()}

def load_tests(*_):
    import unittest
    test = unittest.FunctionTestCase(lambda: test.skipTest({reason!r}), description=__name__)
    return test
""")
    else:
        suite.write_text("import { it } from 'node:test';\n"
                         f"export default () => void it('all', {{ skip: {reason!r} }});\n")


if __name__ == "__main__":
    for each in RELEASES:
        if not each.is_missing():
            count = len(Sources(each).suites)
            print(f"{each.version}: {count - len(repeated(each, RELEASES))} of {count} suites run")
