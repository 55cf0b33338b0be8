"""Follows docs/workers/testing.md with a copy of examples/testing."""
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
EXAMPLE = ROOT / "examples/testing"


class WithBroker(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.folder.chmod(0o755)
        self.application = shutil.copytree(EXAMPLE, self.folder / "application")

    def with_broker(self, *command: str, status: int = 0) -> str:
        """Returns the output, and checks that no data is left."""
        environment = {
            "PATH": f"{self.application}:{Path(os.environ['QUEEND']).parent}:{os.environ['PATH']}",
            "PYTHONPATH": str(ROOT / "clients/python/src"),
            "TMPDIR": str(self.folder),
            "PG_HOST": str(self.folder / "no-server"),
        }
        result = subprocess.run(
            ["./with-broker", *command], cwd=self.application, env=os.environ | environment,
            text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(result.returncode, status, result.stdout)
        self.assertEqual(list(self.folder.glob("tmp.*")), [])
        return result.stdout

    def test_both_tests_pass_and_the_status_is_that_of_the_command(self) -> None:
        (self.application / "node_modules").mkdir()
        (self.application / "node_modules/queen-broker").symlink_to(
            Path(os.environ["QUEEN_CLIENTS_WORK"], "typescript"))
        commands = f"{sys.executable} -B -m unittest && node --test && exit 7"
        output = self.with_broker("sh", "-c", commands, status=7)
        self.assertIn("Ran 1 test", output)
        self.assertIn("pass 1", output)

    def test_a_broker_that_cannot_start_shows_its_log(self) -> None:
        broken = self.application / "queend"
        broken.write_text("#!/bin/sh\necho no room >&2\nexit 1\n")
        broken.chmod(0o755)
        self.assertEqual(self.with_broker("echo", "ran", status=1), "no room\n")

    def test_the_page_quotes_the_tests(self) -> None:
        page = (ROOT / "docs/workers/testing.md").read_text().split("## Test with a real broker")[1]
        for language, file in ("python", "test_reports.py"), ("js", "reports.test.mjs"):
            [code] = re.findall(f"```{language}\n(.*?)```", page, re.S)
            self.assertIn(code, (EXAMPLE / file).read_text())
