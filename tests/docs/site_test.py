"""Tests tools/manual on small checkouts, and builds the real site. tools/ is on PYTHONPATH."""

import html
import json
import re
import subprocess
import tempfile
import unittest
from collections.abc import Iterator
from pathlib import Path

from mkdocs.exceptions import PluginError

from manual import http_reference, navigation
from manual.contents import Contents, address

ROOT = Path(__file__).resolve().parents[2]
MARKUP = "<b>a</b> | *b* [c](d) `e` &amp; {{ f }} \\ g"
API = {"info": {"description": MARKUP}, "paths": {},
       "components": {"schemas": {"Item": {"properties": {MARKUP: {"description": MARKUP}}}}}}


def text_of(page: str) -> str:
    return html.unescape(re.sub("<.*?>", "", page))


def descriptions(value: object) -> Iterator[str]:
    if isinstance(value, dict):
        if isinstance(value.get("description"), str):
            yield value["description"]
        value = list(value.values())
    if isinstance(value, list):
        for item in value:
            yield from descriptions(item)


class SmallCheckout(unittest.TestCase):
    def contents(self, index: str, files: dict[str, str]) -> Contents:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        index = f"# Manual\n\n[HTTP](../{http_reference.SOURCE})\n\n{index}"
        files = {navigation.INDEX: index, http_reference.SOURCE: json.dumps(API), **files}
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
        self.assertEqual(navigation.read(contents.pages)[2:], [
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
                         ["Manual", "HTTP", "A", "Task<T>"])
        self.assertIn(MARKUP, self.shown(contents, http_reference.SOURCE))
        schemas = self.shown(contents, f"{http_reference.FOLDER}/schemas.md")
        self.assertEqual(schemas.count(MARKUP), 2)


class Site(unittest.TestCase):
    def setUp(self) -> None:
        self.site = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.command = [ROOT / "tools/build-manual", self.site]

    def test_the_site_has_every_route_and_description_of_openapi(self) -> None:
        subprocess.check_call(self.command)
        shown = "".join(text_of(page.read_text()) for page in self.site.glob("reference/http/*"))
        api = json.loads((ROOT / http_reference.SOURCE).read_text())
        texts = {*descriptions([api["paths"], api["components"]["schemas"]])}
        texts |= {f"{verb.upper()} {path}" for path in api["paths"] for verb in api["paths"][path]}
        self.assertEqual([text for text in texts if " ".join(text.split()) not in shown], [])

    def test_a_folder_with_files_is_left_alone(self) -> None:
        (self.site / "mine").touch()
        self.assertEqual(subprocess.run(self.command, capture_output=True).returncode, 1)
        self.assertEqual([file.name for file in self.site.iterdir()], ["mine"])
