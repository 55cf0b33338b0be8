"""tools/check-release, in a repository of its own and with the real ctest and test runners."""
import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

TOOLS = Path(__file__).resolve().parents[2] / "tools"
CHECKS = """
[tests]
command = "ctest -L wanted --output-on-failure"
ctest = true

[whole]
command = "sh whole.sh"
"""
TESTS = """
foreach(name IN ITEMS unwanted fixture a b c)
  add_test(${name} sh ${name}.sh)
endforeach()
set_tests_properties(fixture PROPERTIES FIXTURES_SETUP built)
set_tests_properties(a b c PROPERTIES LABELS wanted SKIP_RETURN_CODE 77)
set_tests_properties(c PROPERTIES FIXTURES_REQUIRED built DEPENDS b)
"""
SKIPPING = """import unittest
class Case(unittest.TestCase):
    def test(self):
        self.skipTest("it's raining")
unittest.main()
"""
INPUTS = """
[[unread]]
paths = ["docs"]
results = ["tests", "tests/*", "whole"]
except = ["tests/a"]
"""
RECORD = "tools/release_checks/record.tsv"
ALL = ["a", "b", "c", "fixture", "whole"]


class CheckRelease(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="release checks ")))
        # If tools/check-release runs this test, its temporary file can vanish during the copy.
        shutil.copytree(TOOLS / "release_checks", self.root / "tools/release_checks",
                        ignore=shutil.ignore_patterns("record.new"))
        self.command = shutil.copy(TOOLS / "check-release", self.root / "tools")
        (self.root / "build").mkdir()
        self.git("init", "--quiet")
        self.commit({".gitignore": "build\nTesting\n", "CTestTestfile.cmake": TESTS,
                     "tools/release_checks/checks.toml": CHECKS, "skipping.py": SKIPPING,
                     "tools/release_checks/inputs.toml": INPUTS, RECORD: ""})
        self.scripts(**dict.fromkeys(["unwanted", *ALL], ""))

    def git(self, *arguments):
        subprocess.check_call(["git", "-c", "user.name=test", "-c", "user.email=test@example.com",
                               *arguments], cwd=self.root)

    def commit(self, files):
        for name, text in files.items():
            (self.root / name).parent.mkdir(exist_ok=True)
            (self.root / name).write_text(text)
        self.git("add", "--all")
        self.git("commit", "--quiet", "--allow-empty", "--message=change")

    def scripts(self, **bodies):
        self.commit({f"{name}.sh": f"echo {name} >>build/ran\n{body}\n"
                     for name, body in bodies.items()})

    def check(self, *arguments, status=0, ran=None):
        record = self.root / "build/ran"
        record.write_text("")
        result = subprocess.run([self.command, *arguments], text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(result.returncode, status, result.stdout)
        if ran is not None:
            self.assertCountEqual(record.read_text().split(), ran, result.stdout)
        return result.stdout

    def test_a_result_counts_for_its_inputs_whatever_the_commit(self):
        self.assertIn("missing: whole", self.check("--status", status=1, ran=[]))
        self.assertIn("tests: 3 passed\n", self.check(ran=ALL))
        self.commit({})
        self.check(ran=[])
        self.commit({"README": "another tree"})
        self.assertIn("tests: 3 passed on older inputs", self.check("--status", status=1))
        self.check(ran=ALL)

    def test_a_change_repeats_only_the_results_that_read_it(self) -> None:
        self.check(ran=ALL)
        self.commit({"docs/page.md": "text"})
        self.check(ran=["a"])
        self.commit({"docs-new/page.md": "a folder that no list names"})
        self.check(ran=ALL)

    def test_a_changed_row_applies_to_earlier_results(self) -> None:
        self.check(ran=ALL)
        itself = '[[unread]]\npaths = ["tools/release_checks/inputs.toml"]\nresults = ["*"]\n'
        notes = '[[unread]]\npaths = ["notes"]\nresults = ["tests", "tests/*"]\n'
        self.commit({"notes": "text", "tools/release_checks/inputs.toml": itself + notes})
        self.check(ran=["whole"])
        self.commit({"tools/release_checks/inputs.toml": itself})
        self.check(ran=["a", "b", "c", "fixture"])

    def test_a_removed_file_or_a_new_mode_is_a_change(self) -> None:
        self.check(ran=ALL)
        (self.root / "a.sh").chmod(0o755)
        (self.root / "docs").mkdir()
        (self.root / "skipping.py").rename(self.root / "docs/skipping.py")
        self.commit({})
        self.assertIn("whole; changed since: a.sh, skipping.py\n",
                      self.check("--status", status=1))

    def test_a_result_is_older_if_git_lacks_its_inputs(self) -> None:
        self.commit({RECORD: f"inputs\t{'1' * 40}\npassed\t1\t1\twhole\n"})
        self.assertIn("whole; this repository lacks", self.check("whole", "--status", status=1))
        self.check("whole", ran=["whole"])

    def test_the_committed_record_is_all_that_another_machine_needs(self) -> None:
        self.scripts(whole="test -e build/repaired")
        self.check(status=1, ran=ALL)
        self.commit({})
        self.git("clean", "--quiet", "-dfx")
        (self.root / "build").mkdir()
        self.assertIn("failed: whole; its log is not here", self.check("--status", status=1))
        (self.root / "build/repaired").touch()
        self.assertNotIn("=== tests", self.check(ran=["whole"]))  # it is not even built

    def test_only_the_record_may_be_committed_during_a_run(self) -> None:
        commit = "git -c user.name=test -c user.email=test@example.com commit -qam change"
        self.scripts(whole=commit)
        self.check(ran=ALL)
        self.scripts(whole=f"echo >>a.sh; {commit}")
        self.assertIn("changed during the run:\na.sh", self.check("whole", status=1))

    def test_a_new_test_has_to_run_and_a_removed_one_leaves_the_record(self) -> None:
        self.check(ran=ALL)
        self.commit({"CTestTestfile.cmake": TESTS.replace("(a b c", "(unwanted b c")})
        self.assertIn("may lack new ones", self.check("--status", "--accept-older", status=1))
        self.check("tests/b", ran=["b"])
        self.assertIn("missing: tests/unwanted", self.check("--status", "--accept-older", status=1))
        self.check("--accept-older", ran=["unwanted"])
        self.assertEqual(re.findall(r"tests/(\w+)", (self.root / RECORD).read_text()),
                         ["b", "c", "unwanted"])

    def test_the_total_counts_parallel_tests_once_and_names_what_it_lacks(self) -> None:
        tests = "passed\t60\t60\ttests\npassed\t100\t100\ttests/a\npassed\t120\t20\ttests/b\n"
        self.commit({RECORD: tests})
        output = self.check("--status", status=1)
        self.assertIn("0:03:00  tests; longest: b 120 s, a 100 s, the build 60 s\n", output)
        self.assertIn("0:03:00  total, without the missing results of whole\n", output)
        self.commit({RECORD: tests + "passed\t3600\t3600\twhole\n"})
        self.assertIn("1:03:00  total\n", self.check("--status", status=1))

    def test_a_damaged_record_is_an_error(self) -> None:
        self.commit({RECORD: "<<<<<<< HEAD\n"})
        self.assertIn("record.tsv:1: ", self.check(status=1, ran=[]))

    def test_only_a_failed_test_runs_again_and_its_log_is_kept(self):
        self.scripts(b="echo the cause; test -e build/repaired")
        output = self.check(status=1, ran=ALL)
        log = self.root / output.partition("failed: tests/b; see ")[2].split()[0]
        (self.root / "build/repaired").touch()
        self.check(ran=["b"])
        self.assertIn("the cause", log.read_text())

    def test_output_without_a_required_pattern_is_a_failure(self):
        required = "set_tests_properties(a PROPERTIES PASS_REGULAR_EXPRESSION caught)"
        self.commit({"CTestTestfile.cmake": TESTS + required})
        self.assertIn("failed: tests/a", self.check(status=1))

    def test_after_a_fix_the_report_names_the_older_results(self):
        self.scripts(whole="false")
        self.check(status=1)
        self.scripts(whole="")
        self.check("tests/[c]", ran=["c", "fixture"])
        self.assertIn("passed on older inputs: tests/a, tests/b; changed since: whole.sh\n",
                      self.check("--accept-older", ran=["whole"]))

    def test_an_interrupted_run_stops_its_servers_and_continues_later(self):
        os.mkfifo(pipe := self.root / "build/pipe")
        self.scripts(b="test ! -e build/pipe || setsid --wait tail -f /dev/null >build/pipe")
        with subprocess.Popen([self.command], text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT) as run, pipe.open() as server:
            try:
                next(line for line in run.stdout if "tests/a" in line)
                self.assertIn("already running", self.check(status=1, ran=[]))
            finally:
                run.terminate()
            self.assertIn("interrupted", run.stdout.read())
            self.assertEqual(server.read(), "")  # it returns when the server has ended
        pipe.unlink()
        self.assertIn("missing: tests/b, tests/c", self.check("--status", status=1))
        self.check(ran=["b", "c", "fixture", "whole"])

    def test_a_skip_fails_until_the_list_gives_its_reason(self):
        for script, message in {
            "exit 77": "a",
            "/usr/bin/python3 skipping.py -v": "it's raining",
            "/usr/bin/python3 skipping.py": "tests that unittest does not name*",
            "node -e \"require('node:test')('x', {skip: 'no IPv6'})\"": "no IPv6",
            "echo '[  SKIPPED ] Disk.IsFull (0 ms)'": "Disk.IsFull",
        }.items():
            self.scripts(a=script)
            for result, reason, status in (("b", "known", 1), ("a", "", 1), ("a", "known", 0)):
                with self.subTest(script=script, result=result, reason=reason):
                    self.commit({"tools/release_checks/skips.toml":
                                 f'[[skip]]\nresults = ["tests/{result}"]\n'
                                 f'messages = ["{message}"]\nreason = "{reason}"\n'})
                    output = self.check("tests/a", status=status)
                    self.assertEqual("has no reason" in output, bool(status))

    def test_a_failed_fixture_or_build_is_not_a_pass(self):
        self.scripts(fixture="false")
        self.assertIn("failed: tests/c", self.check(status=1))
        self.commit({"tools/release_checks/checks.toml": CHECKS.replace("ctest -L", "false")})
        self.check("tests/a", "--accept-older", status=1, ran=[])

    def test_a_command_that_fails_after_its_tests_is_not_a_pass(self):
        self.commit({"tools/release_checks/checks.toml": CHECKS.replace("ctest -L", "sh run.sh -L"),
                     "run.sh": 'ctest "$@" && test ! -s build/ran -o -e build/repaired'})
        self.check(status=1, ran=ALL)
        self.assertIn("tests: 3 failed", self.check("--status", status=1))
        (self.root / "build/repaired").touch()
        self.check(ran=["a", "b", "c", "fixture"])

    def test_a_mistake_in_a_pattern_or_a_name_is_not_a_pass(self):
        self.assertIn("no test matches tests/typo", self.check("tests/a", "tests/typo", status=1))
        self.commit({"CTestTestfile.cmake": "add_test(a false)" + TESTS})
        self.assertIn("several tests have the name tests/a", self.check("tests", status=1, ran=[]))
        self.commit({"tools/release_checks/inputs.toml": '[[unread]]\npaths = []\nresults = "a*"'})
        self.assertIn("must be a list", self.check(status=1))

    def test_a_check_without_separate_tests_takes_no_pattern(self):
        self.assertIn("no separate tests", self.check("whole/a", status=2, ran=[]))

    def test_no_result_is_recorded_for_files_that_are_not_committed(self):
        self.scripts(whole="touch stray")
        self.assertIn("stray", self.check("whole", status=1, ran=["whole"]))
        self.assertIn("stray", self.check(status=1, ran=[]))
        (self.root / "stray").unlink()
        self.assertIn("missing: whole", self.check("--status", status=1))

    def test_a_name_that_selects_nothing_is_an_error(self):
        self.assertIn("there is no check 'test'", self.check("test", status=2, ran=[]))
        self.assertIn("no test matches", self.check("tests/z", status=1, ran=[]))


class Readers(unittest.TestCase):
    """inputs.toml relies on these lists of the tests that read a part of the project."""

    def check(self, folder: str, pattern: bytes, *readers: str) -> None:
        tests = TOOLS.parent / "tests"
        found = [str(file.relative_to(tests)) for file in (tests / folder).rglob("*")
                 if file.is_file() and file.suffix not in (".md", ".pyc")
                 and "node_modules" not in file.parts and re.search(pattern, file.read_bytes())]
        self.assertTrue(found)
        self.assertEqual([name for name in found if not name.startswith(readers)], [],
                         "remove its results from inputs.toml, and then add it to this test")

    def test_of_the_manual(self) -> None:
        self.check(".", rb"""["'/](docs/|(README|CHANGELOG|CONTRIBUTING|SECURITY)\.md)""",
                   "clients/", "docs/", "project/", "examples/testing_example.py",
                   "jobs/states_test.py", "packaging/procedures_test.py",
                   "postgresql/logical_replication_test.cpp", "strategies/guide_test.py")

    def test_of_the_libraries(self) -> None:
        self.check(".", rb"clients/(python|typescript)|QUEEN_CLIENTS_WORK|BROKER LIBRARIES"
                        rb"|(from|import) '?queen[_-]broker",
                   "clients/", "examples/", "packaging/", "project/", "released/", "strategies/",
                   "console/CMakeLists.txt", "console/run", "console/search.test", "console/shop/")

    def test_of_the_other_language(self) -> None:
        self.check("clients", rb'language="typescript"',
                   "clients/job_scenarios.py", "clients/producing_scenarios.py")
