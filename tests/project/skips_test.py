"""tools/check-skips, with the real ctest and test runners."""
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

TOOL = Path(__file__).resolve().parents[2] / "tools/check-skips"
TESTS = """
add_test(a sh a.sh)
add_test(b true)
set_tests_properties(a PROPERTIES SKIP_RETURN_CODE 77)
"""
SKIPPING = """import unittest
class Case(unittest.TestCase):
    def test(self):
        self.skipTest("it's raining")
unittest.main()
"""


class Skips(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="skipped tests ")))
        for folder in ("tools", "tests"):
            (self.root / folder).mkdir()
        self.tool = shutil.copy(TOOL, self.root / "tools")
        (self.root / "CTestTestfile.cmake").write_text(TESTS)
        (self.root / "skipping.py").write_text(SKIPPING)

    def run_tests(self, script):
        (self.root / "a.sh").write_text(script)
        subprocess.run(["ctest", "--output-junit", "report.xml", "--test-output-size-passed",
                        "100000"], cwd=self.root, check=True, capture_output=True)

    def check(self, row):
        (self.root / "tests/skips.toml").write_text(f"[[skip]]\n{row}\n")
        return subprocess.run([self.tool, self.root / "report.xml"], text=True, capture_output=True)

    def test_a_skip_fails_until_the_list_gives_its_reason(self):
        for script, message in {
            "exit 77": "the whole entry",
            "/usr/bin/python3 skipping.py -v": "it's raining",
            "/usr/bin/python3 skipping.py": "tests that unittest does not name*",
            "node -e \"require('node:test')('x', {skip: 'no IPv6'})\"": "no IPv6",
            r"printf '\033\377\0\n[  SKIPPED ] Disk.IsFull (0 ms)\n'": "Disk.IsFull",
            "echo '1/1 Test #1: nested ....***Skipped   0.00 sec'": "nested",
        }.items():
            self.run_tests(script)
            for entry, reason, status in (("b", "known", 1), ("a", "", 1), ("a", "known", 0)):
                with self.subTest(script=script, entry=entry, reason=reason):
                    result = self.check(
                        f'entries = ["{entry}"]\nmessages = ["{message}"]\nreason = "{reason}"')
                    self.assertEqual(result.returncode, status, result.stderr)
                    self.assertEqual("gives no reason" in result.stdout, bool(status))

    def test_a_pattern_outside_a_list_is_an_error(self):
        self.run_tests("exit 77")
        result = self.check('entries = "b*"\nmessages = ["*"]\nreason = "known"')
        self.assertIn("must be a list", result.stderr)
