"""Tests tools/manual on small checkouts, and builds the real site. tools/ is on PYTHONPATH."""

import html
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

from mkdocs.exceptions import PluginError

from manual import navigation
from manual.contents import Contents, address

ROOT = Path(__file__).resolve().parents[2]
MARKUP = "<b>a</b> | *b* [c](d) `e` &amp; {{ f }} \\ g"


def text_of(page: str) -> str:
    return html.unescape(re.sub("<.*?>", "", page))


class SmallCheckout(unittest.TestCase):
    def contents(self, index: str, files: dict[str, str]) -> Contents:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        files = {navigation.INDEX: f"# Manual\n\n{index}", **files}
        for name, text in files.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text)
        return Contents(root)

    def shown(self, contents: Contents, path: str) -> str:
        return text_of(contents.pages[path].render(lambda link: address(link.path)))

    def test_the_index_gives_the_navigation(self) -> None:
        contents = self.contents(
            "See [this](a/README.md).\n## Part\n| Page | Contents |\n|---|---|\n"
            "| [The `a`](a/README.md) | About a |\n",
            {"docs/a/README.md": "[b](b.md)", "docs/a/b.md": ""})
        self.assertEqual(navigation.read(contents.pages)[1:], [
            navigation.Entry("Part", "The a", "docs/a/README.md", "About a", ["docs/a/b.md"])])

    def test_a_page_that_is_not_listed_is_an_error(self) -> None:
        with self.assertRaisesRegex(PluginError, "does not list docs/new.md"):
            navigation.read(self.contents("", {"docs/new.md": "# New"}).pages)

    def test_a_broken_link_is_an_error(self) -> None:
        for target, error in (("../gone.md", "gone.md is not a file"), ("#gone", "no heading")):
            with self.assertRaisesRegex(PluginError, error):
                self.contents(f"[link]({target})", {})

    def test_linked_files_outside_docs_become_pages(self) -> None:
        text = f"```\n{MARKUP}\n"
        contents = self.contents("[a](../a/README.md)", {"a/README.md": "[b](b)", "a/b": text})
        self.assertIn(text, self.shown(contents, "a/b"))

    def test_text_stays_text(self) -> None:
        contents = self.contents("<!-- Generated -->\n\nA Task<T>", {})
        self.assertEqual(self.shown(contents, navigation.INDEX).split(),
                         ["Manual", "A", "Task<T>"])


class Site(unittest.TestCase):
    def setUp(self) -> None:
        self.site = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.command = [ROOT / "tools/build-manual", self.site]

    def test_the_site_builds_with_the_http_reference(self) -> None:
        subprocess.check_call(self.command)
        shown = text_of((self.site / "reference/http/messages.html").read_text())
        self.assertIn("POST /api/v1/push", shown)

    def test_a_folder_with_files_is_left_alone(self) -> None:
        (self.site / "mine").touch()
        self.assertEqual(subprocess.run(self.command, capture_output=True).returncode, 1)
        self.assertEqual([file.name for file in self.site.iterdir()], ["mine"])
