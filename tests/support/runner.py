"""python3 -m support.runner [--slow | --all] ARGUMENT...

Runs unittest with the arguments, by default without the tests marked `@slow`. QUEEN_TEST_NAME
selects one test. After a failure, it prints the command that repeats it, from QUEEN_TEST_COMMAND.
"""
import os
import re
import sys
import unittest
from typing import TypeVar

Test = TypeVar("Test")


def slow(test: Test) -> Test:
    """Moves a test, or a class of tests, to the ctest entry that passes --slow or --all."""
    setattr(test, "slow", True)
    return test


class _Loader(unittest.TestLoader):
    def getTestCaseNames(self, case: type[unittest.TestCase]) -> list[str]:
        def is_selected(name: str) -> bool:
            test, full_name = getattr(case, name), f"{case.__module__}.{case.__name__}.{name}"
            if os.environ.get("QUEEN_TEST_NAME", full_name) != full_name:
                return False
            is_slow = hasattr(case, "slow") or hasattr(test, "slow")
            if "--slow" in sys.argv:
                return is_slow or hasattr(test, "seeded")
            return "--all" in sys.argv or not is_slow

        return list(filter(is_selected, super().getTestCaseNames(case)))


def _repetition(test: unittest.TestCase, command: str) -> str:
    """The id of a subtest ends with its parameters. That of `setUpClass` names no test."""
    name, _, parameters = test.id().partition(" ")
    seed = re.search(r"\bseed=(\d+)", parameters)
    seeds = seed[1] if seed else os.environ.get("QUEEN_SEEDS")
    words = [seeds and f"QUEEN_SEEDS={seeds}", "." in name and f"QUEEN_TEST_NAME={name}", command]
    return " ".join(word for word in words if word)


def main() -> int:
    arguments = [each for each in sys.argv if each not in ("--slow", "--all")]
    result = unittest.main(module=None, argv=arguments, testLoader=_Loader(), verbosity=2,
                           exit=False).result
    if command := os.environ.get("QUEEN_TEST_COMMAND"):
        for test, _ in result.errors + result.failures:
            print("To repeat it:", _repetition(test, command), file=sys.stderr)
    return 0 if result.wasSuccessful() else 1


if __name__ == "__main__":
    sys.exit(main())
