"""tools/check-release, in a repository of its own whose ./test runs the real ctest."""
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

TOOLS = Path(__file__).resolve().parents[2] / "tools"
SLOW = {
    "upgrade": ["packaging.previous_broker", "packaging.procedures", "previous_programs_slow",
                "sql_on_postgresql_18"],
    "slow": ["http_stress", "packaging.shards"],
    "files": ["project.each_file_compiles", "project.tidy_finds_nothing"],
    "image": ["container_image"],
}
TEST = """#!/bin/sh
echo "./test $*"
[ "$1" = slow ] || exit 0
shift 2
exec ctest "$@"
"""
ENTRY = """add_test({0} sh -c "echo {0} >>build/ran; test ! -e build/{0} || . build/{0}")\n"""


class CheckRelease(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="release checks ")))
        for folder in ("build", "tools"):
            (self.root / folder).mkdir(parents=True)
        for name in ("check-release", "lib.sh"):
            shutil.copy(TOOLS / name, self.root / "tools")
        entries = "".join(ENTRY.format(name) for names in SLOW.values() for name in names)
        for name, text in {"test": TEST, "CTestTestfile.cmake": entries,
                           ".gitignore": "build\nTesting\n"}.items():
            (self.root / name).write_text(text)
        (self.root / "test").chmod(0o755)
        for arguments in (["init"], ["config", "user.name", "test"],
                          ["config", "user.email", "test@example.com"], ["add", "."],
                          ["commit", "--message=First"]):
            self.git(*arguments)

    def git(self, *arguments):
        return subprocess.check_output(["git", *arguments], cwd=self.root, text=True,
                                       stderr=subprocess.STDOUT)

    def check(self, *stages, status=0):
        """Returns the table's rows."""
        (self.root / "build/ran").write_text("")
        result = subprocess.run([self.root / "tools/check-release", *stages], text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.output = result.stdout
        self.assertEqual(result.returncode, status, self.output)
        self.ran = sorted((self.root / "build/ran").read_text().split())
        return re.findall(r"(?m)^(\w+) +(passed|FAILED) +\d+:\d\d$", self.output)

    def test_each_slow_test_belongs_to_one_stage(self):
        for stage, names in SLOW.items():
            self.assertEqual(self.check(stage), [(stage, "passed")])
            self.assertEqual(self.ran, names)

    def test_the_default_stages_go_on_after_a_failure_and_store_nothing(self):
        (self.root / "build/sql_on_postgresql_18").write_text("false")
        self.assertEqual(self.check(status=1),
                         [("upgrade", "FAILED"), ("slow", "passed"), ("tsan", "passed")])
        self.assertEqual(self.ran, sorted(SLOW["upgrade"] + SLOW["slow"]))
        self.assertIn("./test --preset tsan unit property", self.output)
        self.assertIn("***Failed", (self.root / "build/release-checks/upgrade.log").read_text())
        self.assertEqual(self.git("status", "--porcelain"), "")

    def test_no_stage_passes_for_files_other_than_the_commit(self):
        for change in ("git commit --allow-empty --message=Second", "touch stray"):
            (self.root / "build/container_image").write_text(change)
            self.assertEqual(self.check("image", "files", status=1),
                             [("image", "FAILED"), ("files", "FAILED")])
        self.assertEqual(self.check(status=1), [])
        self.assertIn("stray", self.output)

    def test_an_unknown_stage_runs_nothing(self):
        self.check("image", "typo", status=2)
        self.assertIn("there is no stage typo", self.output)
        self.assertEqual(self.ran, [])
