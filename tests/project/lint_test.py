"""Runs tools/tidy and tools/lint on small checkouts, and compares the files that they report."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path
from unittest import mock

ROOT = Path(__file__).resolve().parents[2]
PROJECT = f"""
cmake_minimum_required(VERSION 4.4)
project(small CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
include("{ROOT}/cmake/QueenUnity.cmake")
include_directories(core sdk/include)
add_library(small core/first.cpp core/second.cpp core/own_flags.cpp tests/user.cpp tests/exempt.cpp)
set_source_files_properties(core/own_flags.cpp PROPERTIES COMPILE_DEFINITIONS OWN)
queen_make_units(small)
"""
SOURCES = {
    "core/alone.hpp": "",
    "core/first.cpp": '#include "base/outer.hpp"\n',
    "core/base/outer.hpp": "#include <queen/inner.hpp>\n",
    "sdk/include/queen/inner.hpp": "",
    "core/in_no_target.cpp": "",
    "core/own_flags.cpp": "static_assert(OWN);\n",
    "core/second.cpp": "",
    "tests/exempt.cpp": '#include "of_exempt.hpp"\n',
    "tests/included.hpp": "",
    "tests/of_exempt.hpp": "",
    "tests/user.cpp": '#include "included.hpp"\n',
}


class Checkout(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.git("init")
        self.append(".gitignore", "/build/\n")

    def git(self, *arguments: str) -> None:
        identity = ["-c", "user.name=test", "-c", "user.email=test@example.com"]
        subprocess.run(["git", *identity, "-c", "commit.gpgsign=false", *arguments],
                       cwd=self.folder, check=True, capture_output=True)

    def commit(self) -> None:
        self.git("add", ".")
        self.git("commit", "--allow-empty", "--message=Change")

    def append(self, name: str, text: str) -> None:
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        with (self.folder / name).open("a") as file:
            file.write(text)

    def copy(self, *names: str) -> None:
        for name in names:
            (self.folder / name).parent.mkdir(exist_ok=True)
            shutil.copy(ROOT / name, self.folder / name)

    def call(self, *command: str | Path, fails: bool) -> str:
        result = subprocess.run(command, cwd=self.folder, text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(result.returncode != 0, fails, result.stdout)
        return result.stdout.replace(f"{self.folder}/", "")


class Tidy(Checkout):
    def setUp(self) -> None:
        super().setUp()
        self.copy(".clang-tidy", "CMakePresets.json", ".ci/run", ".ci/first-failures",
                  "tools/lib.sh", "tools/tidy", "tools/tidy_cache.py", "tools/tidy_files.py",
                  "tools/tidy_run.py", "tools/tidy_units.py")
        cache = self.enterContext(tempfile.TemporaryDirectory())
        self.enterContext(mock.patch.dict(os.environ, XDG_CACHE_HOME=cache))
        self.append("tools/lib.sh", "ensure_packages() { :; }\n")  # install nothing
        self.append("tools/tidy-exempt.txt", "tests/exempt.cpp\n")
        self.append("CMakeLists.txt", PROJECT)
        for name, text in SOURCES.items():
            self.append(name, text)
        self.commit()
        self.commit()

    def add_finding(self, name: str) -> None:
        self.append(name, f"inline int {Path(name).stem}() {{ return sizeof(sizeof(int)); }}\n")

    def assert_reports(self, command: str, names: set[str]) -> str:
        output = self.call(*command.split(), fails=bool(names))
        self.assertNotIn("clang-diagnostic-error", output)
        self.assertEqual(set(re.findall(r"(?m)^(\S+):\d+:\d+: error: ", output)), names, output)
        return output

    def test_every_file_that_is_not_exempt_is_reported(self) -> None:
        for name in SOURCES:
            self.add_finding(name)
        names = set(SOURCES) - {"tests/exempt.cpp"}
        self.assertIn("7 files, in 7 runs", self.assert_reports("tools/tidy", names))
        self.assertIn("7 files, in 5 runs", self.assert_reports("tools/tidy --units", names))

    def assert_reuses(self, runs: int, names: set[str]) -> None:
        self.assertIn(f"{runs} of these runs", self.assert_reports("tools/tidy --units", names))

    def test_another_checkout_parses_only_what_differs(self) -> None:
        self.assert_reuses(0, set())
        other = self.enterContext(tempfile.TemporaryDirectory())
        self.git("clone", ".", other)
        self.folder = Path(other)
        self.assert_reuses(5, set())
        self.add_finding("sdk/include/queen/inner.hpp")
        for _ in range(2):
            self.assert_reuses(4, {"sdk/include/queen/inner.hpp"})

    def test_a_result_depends_on_the_checks_the_flags_and_the_exemptions(self) -> None:
        self.append("core/second.cpp", "#ifdef LATER\n")
        self.add_finding("core/second.cpp")
        self.append("core/second.cpp", "#endif\n")
        self.add_finding("tests/included.hpp")
        self.append("tools/tidy-exempt.txt", "tests/included.hpp\n")
        self.assert_reuses(0, set())
        (self.folder / "tools/tidy-exempt.txt").write_text("tests/exempt.cpp\n")
        self.assert_reuses(4, {"tests/included.hpp"})
        self.append(".clang-tidy", "UseColor: false\n")
        self.append("tools/tidy-exempt.txt", "tests/included.hpp\n")
        self.assert_reuses(0, set())
        self.append("CMakeLists.txt", "target_compile_definitions(small PRIVATE LATER)\n")
        self.assert_reuses(0, {"core/second.cpp"})

    def test_a_changed_header_selects_the_files_that_include_it(self) -> None:
        self.add_finding("sdk/include/queen/inner.hpp")
        self.assert_reports("tools/tidy --changed", {"sdk/include/queen/inner.hpp"})
        selected = self.call("/usr/bin/python3", "tools/tidy_files.py", "--since=HEAD", fails=False)
        self.assertEqual(selected, "core/first.cpp\n")

    def test_new_files_and_headers_without_a_checked_user_count_as_changes(self) -> None:
        names = {"core/untracked.cpp", "core/alone.hpp", "tests/of_exempt.hpp"}
        for name in names:
            self.add_finding(name)
        self.assert_reports("tools/tidy --changed", names)

    def test_deleted_and_exempt_files_are_not_selected(self) -> None:
        (self.folder / "core/alone.hpp").unlink()
        self.add_finding("tests/exempt.cpp")
        self.assertIn("nothing changed", self.assert_reports("tools/tidy --changed", set()))

    def test_ci_reports_a_header_that_changed_before_a_release(self) -> None:
        (self.folder / "test").symlink_to("/bin/true")
        self.assert_reports(".ci/run", set())
        self.add_finding("core/base/outer.hpp")
        self.commit()
        self.append("packaging/last-release.json", "{}")
        self.commit()
        self.assert_reports(".ci/run", {"core/base/outer.hpp"})


class Lint(Checkout):
    def setUp(self) -> None:
        super().setUp()
        self.copy(".flake8", ".shellcheckrc")

    def test_every_kind_of_script_in_a_new_folder_is_reported(self) -> None:
        scripts = {
            "new/module.py": "import os\n",
            "new/python-program": "#!/usr/bin/python3 -B\nimport os\n",
            "new/library.bash": "echo $1\n",
            "new/shell-program": "#!/usr/bin/env bash\necho $1\n",
            "new/module.mjs": "missing();\n",
            "new/page.tsx": "const unused: number = 1;\n",
        }
        for name, text in scripts.items():
            self.append(name, text)
        output = self.call(ROOT / "tools/lint", fails=True)
        self.assertEqual(set(re.findall(r"(?m)^new/[\w.-]+", output)), set(scripts))
        self.assertIn("flake8, shellcheck, eslint failed", output)

    def test_ignored_files_are_not_checked(self) -> None:
        self.append("build/generated.py", "import os\n")
        self.assertIn("flake8 on 0 files", self.call(ROOT / "tools/lint", fails=False))

    def test_the_nearest_configuration_applies(self) -> None:
        self.append("wide/.flake8", "[flake8]\nmax-line-length = 120\n")
        for name in ("wide/below/module.py", "narrow/module.py"):
            self.append(name, f"TEXT = '{'x' * 100}'\n")
        self.call(ROOT / "tools/lint", "wide", fails=False)
        self.assertIn("narrow/module.py:1:101: E501", self.call(ROOT / "tools/lint", fails=True))


class FirstFailures(Checkout):
    def summary(self, *command: str) -> str:
        self.append("log", self.call(*command, fails=True))
        return self.call(ROOT / ".ci/first-failures", "log", fails=False)

    def test_a_nested_node_test_is_named_without_its_suites(self) -> None:
        self.append("suite.mjs", "import { describe, it } from 'node:test';\n"
                    "describe('outer', () => describe('inner', () => {\n"
                    "  it('passes', () => {});\n"
                    "  it('breaks', () => Promise.reject(new Error('first\\nsecond')));\n"
                    "}));\n")
        self.assertRegex(self.summary("node", "--test-reporter=tap", "suite.mjs"),
                         r"\Anot ok 2 - breaks\n( +location: .*\n)? +first\n +second\n\Z")

    def test_only_the_first_python_tests_are_named(self) -> None:
        self.append("suite.py", "import unittest\n"
                    "class Case(unittest.TestCase):\n"
                    "  def test_breaks(self):\n"
                    "    for n in range(12):\n"
                    "      with self.subTest(n): self.fail(f'reason {n}')\n")
        summary = self.summary("/usr/bin/python3", "-m", "unittest", "-v", "suite")
        self.assertRegex(summary,
                         r"\AFAIL: test_breaks .*\n.*line 5.*\n.*\n.*Error: reason 0\nFAIL")
        self.assertTrue(summary.endswith("reason 9\nand 2 more\n"), summary)
