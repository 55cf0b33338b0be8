"""tests/released/run skips only what a later release repeats, in a repository of its own."""
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

RELEASED = Path(__file__).resolve().parents[1] / "released"
SUITE = """import unittest
class Case(unittest.TestCase):
    def test_it(self):
        print("ran", __name__)  # first
"""
FILES = {
    "package.json": "", "clients/python/library": "", "clients/typescript/library": "",
    "docs/read.md": "", "docs/unread.md": "", "examples/app.py": "",
    "tests/clients/drivers/driver.py": 'PAGE = "docs/read.md"  # first\n',
    "tests/clients/a.py": SUITE, "tests/clients/b.py": SUITE,
    "tests/clients/c.mjs": "import { it } from 'node:test';\nexport default () => {\n"
                           "  it('ran c', () => {});\n};\n",
    "tests/clients/run": """#!/bin/sh -e
[ "$2" != build ] || exit 0
/usr/bin/python3 -B -m unittest -v a b
node -e "import(process.argv[1]).then((suite) => suite.default())" ./tests/clients/*.mjs
""",
}
EXCEPTION = '[[exception]]\nreason = "r"\nfile = "tests/clients/{}"\nold = "first"\nnew = "next"\n'


class Repeats(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="queen-repeats-")))
        shutil.copytree(RELEASED, self.root / "tests/released",
                        ignore=shutil.ignore_patterns("*.toml", "consumers"))
        self.call("git", "init")
        self.release("1.0.0", {})

    def call(self, *command: str) -> str:
        result = subprocess.run(command, cwd=self.root, text=True, capture_output=True)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        return result.stdout + result.stderr

    def release(self, version: str, changes: dict[str, str], exceptions: str = "") -> None:
        for name, text in (FILES | changes).items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)
        (self.root / "tests/clients/run").chmod(0o755)
        self.call("git", "add", *FILES)
        self.call("git", "-c", "user.name=test", "-c", "user.email=test@example.com",
                  "commit", "--allow-empty", "--message=release")
        commit = self.call("git", "rev-parse", "HEAD").strip()
        (self.root / f"tests/released/{version}.toml").write_text(
            f'commit = "{commit}"\n{exceptions}')

    def ran(self, version: str = "1.0.0") -> str:
        self.call("tests/released/run", "build", version, "build")
        self.output = self.call("tests/released/run", "build", version, "python")
        return "".join(sorted(set(re.findall(r"\bran (\w)", self.output))))

    def test_the_newest_release_runs_whole_and_an_older_one_runs_what_differs(self) -> None:
        self.release("1.0.1", {"tests/clients/a.py": SUITE + "#", "docs/unread.md": "changed"})
        self.assertEqual(self.ran("1.0.1"), "abc")
        self.assertEqual(self.ran(), "a")
        self.assertEqual(self.output.count("release 1.0.1 repeats this suite"), 2)

    def test_everything_runs_if_a_driver_an_example_or_a_page_differs(self) -> None:
        for file in ("tests/clients/drivers/driver.py", "examples/app.py", "docs/read.md"):
            with self.subTest(file):
                self.release("1.0.1", {file: FILES[file] + "#"})
                self.assertEqual(self.ran(), "abc")

    def test_an_imported_suite_is_support_code(self) -> None:
        importing = {"tests/clients/b.py": "import a\n" + SUITE}
        self.release("1.0.0", importing)
        self.release("1.0.1", importing | {"tests/clients/a.py": SUITE + "#"})
        self.assertEqual(self.ran(), "abc")

    def test_a_file_with_an_exception_in_the_later_release_covers_nothing(self) -> None:
        self.release("1.0.1", {}, EXCEPTION.format("drivers/driver.py"))
        self.assertEqual(self.ran(), "abc")
        for version in ("1.0.0", "1.0.1"):
            self.release(version, {}, EXCEPTION.format("b.py"))
        self.assertEqual(self.ran(), "b")

    def test_a_release_that_git_lacks_covers_nothing(self) -> None:
        (self.root / "tests/released/1.0.1.toml").write_text(f'commit = "{"1" * 40}"')
        self.assertEqual(self.ran(), "abc")
