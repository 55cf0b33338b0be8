"""A mutant or a lint exemption is reported when the code that it names is gone."""

import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PROJECT = rf"""
cmake_minimum_required(VERSION 4.4)
project(small NONE)
include("{ROOT}/cmake/QueenBrokenCopy.cmake")
queen_broken_copy(mutant SOURCE code.cpp FROM "\nf(a[b[0]], \"\${{x}}\\n\"); g();" TO "")
"""
CODE = '\nf(a[b[0]], "${x}\\n"); g();'


class Stale(unittest.TestCase):
    def test_every_file_that_is_exempt_from_clang_tidy_exists(self) -> None:
        lines = (ROOT / "tools/tidy-exempt.txt").read_text().splitlines()
        names = [line for line in lines if line and not line.startswith("#")]
        self.assertEqual([name for name in names if not (ROOT / name).is_file()], [],
                         "update or remove these lines of tools/tidy-exempt.txt")

    def test_an_ordinary_build_checks_the_text_of_a_mutant(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "CMakeLists.txt").write_text(PROJECT)
        source = folder / "core/code.cpp"
        source.parent.mkdir()
        source.write_text(CODE)
        subprocess.check_output(["cmake", "-G", "Ninja", "-B", "build"], cwd=folder)

        def errors() -> str:
            result = subprocess.run(["cmake", "-P", "build/check_broken_copies.cmake"], cwd=folder,
                                    text=True, capture_output=True)
            self.assertEqual(bool(result.returncode), bool(result.stderr))
            return " ".join(result.stderr.split())

        self.assertEqual(errors(), "")
        source.write_text(CODE.replace("g()", "h()"))
        self.assertRegex(errors(), "broken copy mutant: .* is not in .*code.cpp")
        source.unlink()
        self.assertRegex(errors(), "broken copy mutant: .*code.cpp does not exist")
