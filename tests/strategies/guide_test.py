"""Runs the `sh` blocks of the guides to a flooded queue and to scripts."""
import os
import re
import subprocess
import sys
import unittest
from pathlib import Path

from harness.broker import Broker
from support.waiting import eventually

ROOT = Path(__file__).resolve().parents[2]
GUIDE = (ROOT / "docs/strategies/flood.md").read_text()
SCRIPTS = (ROOT / "docs/strategies/scripts.md").read_text()
CUSTOMERS = ["cust-1", "cust-2", "cust-3", "cust-4"]


def blocks(language, guide=GUIDE):
    return re.findall(rf"^```{language}\n(.*?)^```", guide, re.M | re.S)


class Guide(unittest.TestCase):
    def setUp(self):
        self.broker = Broker()
        self.addCleanup(self.broker.close)
        (self.broker.folder / "examples").symlink_to(ROOT / "examples")
        (self.broker.folder / "build").symlink_to(".")
        programs = [Path(sys.executable).parent, Path(os.environ["QUEEN_BENCH"]).parent]
        self.terminal = {"cwd": self.broker.folder, "text": True, "env": {
            **os.environ, "QUEEN_URL": self.broker.url, "PYTHONUNBUFFERED": "1",
            "PYTHONPATH": f"{ROOT}/clients/python/src:{ROOT}/examples/flood",
            "PATH": os.pathsep.join([*map(str, programs), os.environ["PATH"]])}}

    def enter(self, commands):
        result = subprocess.run(["bash", "-euc", commands], capture_output=True, check=False, **self.terminal)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        return result.stdout

    def start_worker(self):
        command = re.search(r"^    (python3 -m queen_broker .*)", GUIDE, re.M)[1]
        with (self.broker.folder / "worker.log").open("w") as log:
            worker = subprocess.Popen(command.split(), stdout=log, stderr=log, **self.terminal)
        self.addCleanup(worker.wait)
        self.addCleanup(worker.kill)

    def test_the_commands_show_the_flood_predict_a_change_and_make_it(self):
        see, ask, apply, again = blocks("sh")
        self.start_worker()
        eventually(lambda: self.broker.call("workers")["workers"])
        self.assertEqual(re.findall(r"(\S+) waited", self.enter(see)), CUSTOMERS)

        report = self.enter(ask)
        print(report)
        self.assertIn("saw 180 of 180 deliveries", report)
        self.assertIn("The workers have 20 slots", report)
        self.assertEqual(re.findall(r"^(\S+) +\d+ +now ", report, re.M), CUSTOMERS)

        check, predict, reload = blocks("sh", SCRIPTS)
        self.assertRegex(self.enter(check), r"passed (\d+) of \1 checks")
        self.assertIn("source=build/policy.lua", self.enter(predict))
        (self.broker.folder / "queen.yaml").write_text(blocks("yaml", SCRIPTS)[1])
        self.assertIn("not enough data", self.enter(reload))

        self.enter(apply)
        self.assertEqual(self.broker.options("exports")["maxInFlight"], 15)
        self.assertEqual(re.findall(r"(\S+) waited", self.enter(again)), CUSTOMERS)

    def test_the_recipes_are_the_shipped_ones(self):
        self.assertCountEqual(blocks("lua", SCRIPTS), map(Path.read_text, (ROOT / "examples/scripts").glob("*.lua")))
