"""python3 -m support.runner [--slow | --all] ARGUMENT...

Runs unittest with the arguments, by default without the tests marked `@slow`.
"""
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
            is_slow = hasattr(case, "slow") or hasattr(getattr(case, name), "slow")
            return "--all" in sys.argv or is_slow == ("--slow" in sys.argv)

        return list(filter(is_selected, super().getTestCaseNames(case)))


if __name__ == "__main__":
    arguments = [each for each in sys.argv if each not in ("--slow", "--all")]
    unittest.main(module=None, argv=arguments, testLoader=_Loader(), verbosity=2)
