"""`./test LABEL` works in a clean checkout. A full build would hide a missing dependency."""
import collections
import functools
import os
import re
import subprocess
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BUILD = Path(os.environ["QUEEN_BUILD_DIR"])
DECLARATION = re.compile(r"^(?:add_test|set_tests_properties)\((\S+) (.*)", re.MULTILINE)


def built_by(*targets):
    graph = subprocess.check_output(["ninja", "-C", BUILD, "-t", "graph", *targets], text=True)
    return set(re.findall(r'label="(.*?)"', graph))


@functools.cache
def built_for(label):
    command = ["bash", "-c", 'source "$0" && label_targets "$1"', ROOT / "tools/lib.sh", label]
    return built_by(*subprocess.check_output(command, text=True).split())


def declarations(folder):
    """Returns the command and properties of each test, as text.

    `ctest --show-only` cannot be used, because it omits a command whose program is not built.
    """
    text = (folder / "CTestTestfile.cmake").read_text()
    tests = collections.defaultdict(str)
    for name, rest in DECLARATION.findall(text):
        tests[name] += rest
    for child in re.findall(r'^subdirs\("(.*)"\)', text, re.MULTILINE):
        tests.update(declarations(folder / child))
    return tests


class Labels(unittest.TestCase):
    def test_a_label_builds_every_program_and_plugin_that_its_tests_name(self):
        outputs = built_by("all")
        needs = []
        for name, text in declarations(BUILD / "tests").items():
            labels = re.search(r'LABELS "(.*?)"', text)
            self.assertIsNotNone(labels, f"{name} has no label")
            paths = outputs.intersection(re.findall(re.escape(f"{BUILD}/") + r"([\w./+-]+)", text))
            needs += [(label, name, path) for label in labels[1].split(";") for path in paths]
        self.assertIn("bin/queend", {path for _, _, path in needs})
        missing = [(label, name, path) for label, name, path in needs
                   if path not in built_for(label)]
        self.assertEqual(missing, [], "add these targets to their labels with queen_label_program")
