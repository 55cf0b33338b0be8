"""The version of this tree, and proofs on a copy that `tools/version --check` can fail."""
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
COPIED = ["CHANGELOG.md", "CMakeLists.txt", "LICENSE", "package.json", "sql/revision",
          "packaging/last-release.json", "tools/version", "tools/public_names.py"]
PYTHON = "clients/python/src/queen_broker/"
TYPESCRIPT = "clients/typescript/src/"


def version(root, *arguments):
    return subprocess.run([root / "tools/version", *arguments], capture_output=True, text=True)


class ThisTree(unittest.TestCase):
    def test_the_version_is_consistent_and_new_if_anything_public_changed(self):
        result = version(ROOT, "--check")
        self.assertEqual(result.returncode, 0, result.stderr)


class AfterARelease(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in COPIED:
            (self.root / name).parent.mkdir(exist_ok=True)
            shutil.copy(ROOT / name, self.root / name)
        shutil.copytree(ROOT / "clients", self.root / "clients",
                        ignore=shutil.ignore_patterns("node_modules", "bench", "dist", "build"))
        self.write(PYTHON + "sample.py", "class QueenError:\n    def a(self): pass\n")
        self.write(TYPESCRIPT + "sample.ts",
                   "interface Base {\n  a: 1;\n}\ninterface Sample extends Base {\n  b(): 1;\n}\n")
        self.append(TYPESCRIPT + "index.ts", "export type { Sample } from './sample.js';\n")
        self.start_version("90.0.0")
        self.assertEqual(version(self.root, "--record").stderr, "")

    def write(self, name, text):
        (self.root / name).write_text(text)

    def append(self, name, text):
        self.write(name, (self.root / name).read_text() + text)

    def start_version(self, number):
        self.assertEqual(version(self.root, number).stderr, "")
        self.append("CHANGELOG.md", f"\n## {number}\n")

    def check_with(self, name, old, new):
        """Returns the error of the check while a file is changed."""
        text = (self.root / name).read_text()
        self.assertIn(old, text)
        self.write(name, text.replace(old, new, 1))
        result = version(self.root, "--check")
        self.write(name, text)
        self.assertEqual(result.returncode, 1 if result.stderr else 0)
        return result.stderr

    def test_a_public_change_fails(self):
        for subject, *change in [
            ("the schema", "sql/revision", " ", "0 "),
            ("the Python names", PYTHON + "__init__.py", "__all__ = [", '__all__ = ["Added",'),
            ("the Python names", PYTHON + "sample.py", "def a", "def b"),
            ("the Python names", PYTHON + "sample.py", "self", "self, *, option"),
            ("the TypeScript names", TYPESCRIPT + "index.ts", "{ Sample", "{ Base, Sample"),
            ("the TypeScript names", TYPESCRIPT + "sample.ts", "b()", "c()"),
            ("the TypeScript names", TYPESCRIPT + "sample.ts", "a:", "readonly inherited?:"),
        ]:
            with self.subTest(change):
                self.assertIn(f"{subject} changed after", self.check_with(*change))

    def test_a_private_change_passes(self):
        self.assertEqual(self.check_with(PYTHON + "sample.py", "pass", "pass\n    _b = 1"), "")
        self.assertEqual(self.check_with(TYPESCRIPT + "sample.ts", "  b", "  #c = 1;\n  b"), "")

    def test_only_a_new_version_allows_a_public_change(self):
        self.write("sql/revision", "1000 0")
        self.assertIn("the schema changed", version(self.root, "--record").stderr)
        self.start_version("90.0.1")
        self.assertEqual(version(self.root, "--check").stderr, "")
        self.assertEqual(version(self.root).stdout, "90.0.1\n")

    def test_a_copy_that_differs_fails(self):
        for name, old in [("package.json", "90.0.0"), (PYTHON + "version.py", "90.0.0"),
                          (TYPESCRIPT + "version.ts", "90.0.0"),
                          ("clients/typescript/package-lock.json", "90.0.0"),
                          ("clients/python/LICENSE", "Apache")]:
            with self.subTest(name):
                self.assertIn(f"{name} is out of date", self.check_with(name, old, "1.0.0"))

    def test_a_version_must_be_valid_newer_and_in_the_changelog(self):
        self.assertIn("is not a version", version(self.root, "91").stderr)
        self.assertIn("no section", self.check_with("CHANGELOG.md", "## 90.0.0", ""))
        self.start_version("9.0.0")
        self.assertIn("older than the last release", version(self.root, "--check").stderr)
