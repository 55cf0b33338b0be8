"""What ./run builds before and after the broker's start, with stand-ins for the tools."""
import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from support.waiting import eventually

ROOT = Path(__file__).resolve().parents[2]
STAND_INS = {
    "dpkg-query": 'printf "%s installed\\n" "${@:4}"',
    "cmake": "[[ $1 == --version ]] && echo 4.4 || touch build/release/build.ninja",
    # Each program that it makes prints its arguments, and the targets that have been built.
    "ninja": """
        cd "$2" && mkdir -p bin
        for target in "${@:5}"; do
            while [[ $target == queenctl && -e ../../hold ]]; do touch ../../held; sleep 0.02; done
            [[ $target != queenctl || ! -e ../../fail ]] || exit 1
            [[ $target != queenctl || ! -e ../../skip ]] || continue
            printf '#!/bin/sh\\necho "$@"; ls "%s/bin"' "$PWD" >new
            chmod +x new && mv new "bin/$target"
        done""",
}


class FirstStart(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="a checkout ")))
        tools = self.root / "tools"
        tools.mkdir()
        shutil.copy(ROOT / "run", self.root)
        shutil.copy(ROOT / "tools/lib.sh", tools)
        for name, body in STAND_INS.items():
            (tools / name).write_text(f"#!/bin/bash\n{body}\n")
            (tools / name).chmod(0o755)
        self.environment = {**os.environ, "PATH": f"{tools}:{os.environ['PATH']}"}

    def start(self, program, *arguments):
        return subprocess.Popen([self.root / program, *arguments], env=self.environment, text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def start_broker_and_queenctl(self):
        """Returns what the broker has found, and a queenctl that waits for the held build."""
        (self.root / "hold").touch()
        found = self.start("run").communicate()[0].split()
        eventually((self.root / "held").exists)
        queenctl = self.start("build/release/bin/queenctl", "queues", "list")
        self.assertIn("waiting for another build", queenctl.stderr.readline())
        return found, queenctl

    def test_the_broker_starts_with_its_own_plugins_and_queenctl_waits_for_the_others(self):
        found, queenctl = self.start_broker_and_queenctl()
        configured = re.findall(r"path: (\w+)\.so", (ROOT / "config/queen.yaml").read_text())
        self.assertCountEqual(found, ["queend", "queenctl", "fairshare", *configured])
        (self.root / "hold").unlink()
        self.assertRegex(queenctl.communicate()[0], r"(?s)^queues list\n.*shipped_plugins")

    def test_queenctl_reports_a_failed_build_and_tries_again(self):
        _, queenctl = self.start_broker_and_queenctl()
        (self.root / "hold").rename(self.root / "fail")
        self.assertIn("the build failed", queenctl.communicate()[1])
        self.assertEqual(queenctl.returncode, 1)
        (self.root / "fail").unlink()
        self.assertIn("shipped_plugins", self.start("build/release/bin/queenctl").communicate()[0])

    def test_queenctl_gives_up_if_the_build_does_not_make_it(self):
        _, queenctl = self.start_broker_and_queenctl()
        (self.root / "hold").rename(self.root / "skip")
        self.assertIn("the build has not replaced", queenctl.communicate()[1])

    def test_a_configuration_file_has_every_plugin_at_the_start(self):
        output, messages = self.start("run", "--config=queen.yaml").communicate()
        self.assertIn("shipped_plugins", output)
        self.assertNotIn("background", messages)
