"""main.py [--slow] ARGUMENT...: unittest for the tests with the mark `slow`, or for the others."""
import sys
import unittest

SLOW = "--slow" in sys.argv


class Loader(unittest.TestLoader):
    def getTestCaseNames(self, case):
        return [name for name in super().getTestCaseNames(case)
                if SLOW == (hasattr(case, "slow") or hasattr(getattr(case, name), "slow"))]


if __name__ == "__main__":
    arguments = [each for each in sys.argv if each != "--slow"]
    unittest.main(module=None, argv=arguments, testLoader=Loader(), verbosity=2)
