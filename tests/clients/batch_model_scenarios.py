"""The rule for failing calls, in virtual time. batch_model/README.md has the method."""
import json
import statistics
import subprocess
import sys
import unittest
from pathlib import Path

from harness.scenario import LANGUAGE, WORK

FOLDER = Path(__file__).with_name("batch_model")
CASES, SEEDS = FOLDER / "cases.json", "3"
COMMANDS = {"python": [sys.executable, FOLDER / "model.py", SEEDS],
            "typescript": ["node", WORK / "typescript/tests/model.mjs", SEEDS, CASES]}


class Model(unittest.TestCase):
    def test_each_case_keeps_its_bounds(self):
        results = json.loads(subprocess.check_output(COMMANDS[LANGUAGE]))
        for name, case in json.loads(CASES.read_text()).items():
            for result, bound in case["atMost"].items():
                with self.subTest(name, result=result):
                    median = statistics.median(each[result] for each in results[name])
                    self.assertLessEqual(median, bound)
