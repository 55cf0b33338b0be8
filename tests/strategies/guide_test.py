"""Runs the `sh` blocks of the guide to a flooded queue."""
import os
import re
import subprocess
import sys
import unittest
from collections import Counter
from pathlib import Path

from support.broker import Broker, eventually

ROOT = Path(__file__).resolve().parents[2]
GUIDE = (ROOT / "docs/strategies/flood.md").read_text()
JOBS = Counter({"cust-1": 40, "cust-2": 2, "cust-3": 2, "cust-4": 2})


def blocks(language):
    return re.findall(rf"^```{language}\n(.*?)^```", GUIDE, re.M | re.S)


class Guide(unittest.TestCase):
    def setUp(self):
        self.broker = Broker()
        self.addCleanup(self.broker.close)
        (self.broker.folder / "examples").symlink_to(ROOT / "examples")
        (self.broker.folder / "build").symlink_to(".")  # where the broker's queen.yaml is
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

    def finished_jobs(self):
        eventually(lambda: self.broker.depth("exports") == (0, 0))
        return Counter(re.findall(r"(cust-\d) waited", (self.broker.folder / "worker.log").read_text()))

    def test_the_commands_show_the_flood_compare_sources_and_switch(self):
        self.assertEqual(blocks("yaml"), [(ROOT / "examples/flood/limits.yaml").read_text()])
        see, compare, switch = blocks("sh")
        self.start_worker()
        self.assertRegex(self.enter(see), r"cust-1 +\d+")
        self.assertEqual(self.finished_jobs(), JOBS)

        report = self.enter(compare)
        print(report)
        for customer in JOBS:
            self.assertRegex(report, rf"{customer}( +[\d.,]+){{8}}\n")

        self.assertRegex(self.enter(switch), r"exports +any +limits")
        self.assertEqual(self.finished_jobs(), JOBS + JOBS)
        self.assertRegex(self.enter("queenctl candidates"), rf"\nlimits +{JOBS.total()} ")
