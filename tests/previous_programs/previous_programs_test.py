"""The previous release's printed programs and examples run, after the changelog's edits."""
import os
import re
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Callable
from pathlib import Path

import checkers
from public_names import python_names, typescript_names
from release import BUILT, ROOT, Release, read_edits
from support.broker import reserve_port
from support.runner import slow

LANGUAGES = ("python", "typescript")


def newest_changes() -> str:
    """The changelog's first section."""
    return (ROOT / "CHANGELOG.md").read_text().split("\n## ")[1]


def public_names(root: Path) -> dict[str, set[str]]:
    return {"python": python_names(root / "clients/python/src/queen_broker"),
            "typescript": typescript_names(root / "clients/typescript/src")}


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.release = Release(self.new_folder())

    def new_folder(self) -> Path:
        return Path(self.enterContext(tempfile.TemporaryDirectory()))


class Changelog(Case):
    def test_each_edit_is_listed_and_changes_a_program(self) -> None:
        for edit in read_edits():
            with self.subTest(edit.old):
                self.assertTrue(edit.changelog and edit.changelog in newest_changes(),
                                f"the changelog's first section lacks: {edit.changelog}")
                self.assertTrue(self.release.apply(edit), "no printed program or example has this")

    def test_each_deleted_name_of_the_references_is_listed(self) -> None:
        before, now = public_names(self.release.folder), public_names(ROOT)
        listed = set(re.findall(r"\w+", " ".join(re.findall(r"`(.*?)`", newest_changes()))))
        for language in LANGUAGES:
            reference = (self.release.folder / f"docs/reference/{language}.md").read_text()
            deleted = before[language] - now[language]
            # The members of a deleted class need no entries of their own.
            names = {name.split(".")[-1] for name in deleted
                     if name.rpartition(".")[0] not in deleted}
            with self.subTest(language):
                self.assertEqual((names & set(re.findall(r"\w+", reference))) - listed, set())


class Fragments(Case):
    def assert_no_new_errors(self, check: Callable[[Release, Path], checkers.Errors]) -> None:
        before = check(self.release, self.new_folder())
        self.release.upgrade()
        after = check(self.release, self.new_folder())
        new = [message for kind, messages in after.items()
               if len(messages) > len(before.get(kind, [])) for message in messages]
        self.assertFalse(bool(new), "\n".join(["the upgrade has added errors:", *new]))

    def test_python(self) -> None:
        self.assert_no_new_errors(checkers.mypy)

    def test_typescript(self) -> None:
        self.assert_no_new_errors(checkers.tsc)

    def test_queue_options(self) -> None:
        """`app.queue` takes any option, so only a call shows that one is unknown."""
        self.release.upgrade()
        url = f"http://127.0.0.1:{self.enterContext(reserve_port()).getsockname()[1]}"
        for fence, command, header, new_app in (
            ("python", [sys.executable, "-c"], "from queen_broker import *", f"app = App('{url}')"),
            ("js", ["node", "-e"], "const { App } = require('.');", f"app = new App('{url}');"),
        ):
            calls = [call for _, code in self.release.blocks(fence)
                     for call in re.findall(r"^app\.queue\(.*", code, re.M)]
            self.assertNotEqual(calls, [])
            program = "\n".join([header, *(f"{new_app}\n{call}" for call in calls)])
            result = subprocess.run([*command, program], cwd=BUILT, capture_output=True, text=True)
            self.assertEqual((result.returncode, result.stdout + result.stderr), (0, ""))


class Programs(Case):
    """Runs the release's own tests of its manual and its examples."""

    def setUp(self) -> None:
        super().setUp()
        self.release.upgrade()
        self.work = self.new_folder()
        # clients.build has installed the packages and compiled the library already.
        (self.work / "typescript").mkdir()
        (self.work / "typescript/node_modules").symlink_to(BUILT / "node_modules")
        (self.release.folder / "clients/typescript/build.mjs").write_text(
            "import { cpSync } from 'node:fs';\n"
            f"cpSync({str(BUILT / 'dist')!r}, 'dist', {{ recursive: true }});\n")
        self.step("build")

    def call(self, *command: str | Path) -> None:
        folders = ("clients/python/src", "tests", "tests/clients", "tests/examples",
                   "tests/strategies")
        variables = {"QUEEN_CLIENTS_WORK": str(self.work),
                     "PYTHONPATH": ":".join(str(self.release.folder / each) for each in folders)}
        with self.subTest(" ".join(map(str, command))):
            result = subprocess.run(command, cwd=self.release.folder, env=os.environ | variables,
                                    text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
            print(result.stdout, flush=True)
            self.assertEqual(result.returncode, 0)
            self.assertNotIn("Ran 0 tests", result.stdout)

    def step(self, name: str, *arguments: str) -> None:
        self.call("tests/clients/run", self.work, name, *arguments)

    def scenarios(self, step: str, *patterns: str) -> None:
        for language in LANGUAGES:
            self.step(f"{language}_{step}", *(f"-k{pattern}" for pattern in patterns))

    def modules(self, *names: str) -> None:
        self.call(sys.executable, "-m", "support.runner", *names)

    def test_the_examples_of_workflows(self) -> None:
        self.scenarios("steps", "example_scenarios")

    @slow
    def test_the_guides(self) -> None:
        self.scenarios("streams", "stream_example_scenarios", "batch_outage_scenarios.Guide")
        self.scenarios("entities", "entity_guide_scenarios")
        self.scenarios("workers", "recipe_scenarios", "output_guide_scenarios")
        self.scenarios("workflows", "workflows.recipes")
        self.step("packages")  # with examples/workers

    @slow
    def test_the_other_examples(self) -> None:
        self.step("typescript_library", "example")  # examples/fastify
        self.step("handlers", "--all", "-kforeign_handlers.Examples")
        self.modules("django_example", "testing_example")
        self.modules("guide_test")  # examples/flood
        self.call("tests/strategies/lint")  # the types of examples/caches
