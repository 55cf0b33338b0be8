"""A new option must not make a released abbreviation ambiguous."""
import argparse
import re
import unittest

from queen_broker.command import add_worker_arguments

ADDED = {
    "0.1.0": "help concurrency queue grace drain processes max-memory health-file health-port "
             "health-host log-level",
    "0.2.0": "recycle-memory max-jobs kill-after",
    "0.3.0": "log-jobs no-log-jobs",
    "0.4.0": "slots queue-order label",
    "0.5.0": "gather",
    "0.6.0": "ready-path",
}
VALUES = {"drain": [], "log-jobs": [], "no-log-jobs": [], "log-level": ["debug"]}


class Abbreviations(unittest.TestCase):
    def test_each_keeps_its_meaning(self):
        parser = argparse.ArgumentParser()
        add_worker_arguments(parser)
        options = []
        for added in ADDED.values():
            options += added.split()
            for option in options[1:]:
                values = VALUES.get(option, ["7"])
                for prefix in (option[:end] for end in range(1, len(option))):
                    if sum(each.startswith(prefix) for each in options) == 1:
                        self.assertEqual(parser.parse_args([f"--{prefix}", *values]),
                                         parser.parse_args([f"--{option}", *values]))
        self.assertCountEqual(re.findall(r"--([a-z-]+)", parser.format_usage()), options[1:])
