"""The pages of errors, metrics and routes are current, and their check notices a change."""
import json
import re
import shutil
import subprocess
import tempfile
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
HANDLER = "core/http/traces/traces_handler.cpp"
OPENAPI = "core/http/system/openapi.json"
FUNCTIONS = "sql/functions/traces/traces.sql"

# The page, a file, a line to add to it, and the expected complaint.
CHANGES = (
    ("errors", HANDLER, 'error_reply(410, "surprise", text);', "lacks surprise"),
    ("errors", HANDLER, 'out.key("code").string("surprise");', "lacks surprise"),
    ("errors", HANDLER, 'error_reply(410, "conflict", text);', "lacks the status 410 of conflict"),
    ("errors", "core/http/kv/lock_reader.cpp", 'reject_as("bad_luck", text);', "locks_bad_luck"),
    ("errors", "core/sqs/protocol/error.hpp", 'QUEEN_SQS_ERROR(New, "New");', "lacks New"),
    ("errors", FUNCTIONS, "RAISE EXCEPTION 'no' USING ERRCODE = 'QNEW0';", "lacks QNEW0"),
    ("errors", FUNCTIONS, "RAISE division_by_zero;", "lacks division_by_zero"),
    ("errors", "tools/reference/errors.toml", 'QOLD0 = "Gone."', "QOLD0, which the source"),
    ("errors", "docs/reference/errors.md", "An edit.", "errors.md is stale"),
    ("metrics", "core/metrics/families.hpp", 'Family kNew{"queen_new", Kind::gauge, "", ""};',
     "queen_new needs a meaning"),
    ("metrics", "core/metrics/families.cpp", "&kNew,", "differ in `kNew`"),
    ("metrics", "plugins/mesh/mesh.cpp", 'out.add("new", 1);', "meaning of `queen_mesh_new`"),
    ("metrics", "docs/reference/metrics.md", "An edit.", "metrics.md is stale"),
    ("http", "docs/reference/http/steps.md", "An edit.", "http/steps.md is stale"),
)


def check(root: Path, *pages: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([root / "tools/update-reference", "--check", *pages], text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def objects(value: object) -> Iterator[dict[str, Any]]:
    if isinstance(value, dict):
        yield value
        value = list(value.values())
    if isinstance(value, list):
        for item in value:
            yield from objects(item)


def without_targets(text: str) -> str:
    return re.sub(r"\]\(.*?\)", "]", text)


class GeneratedPages(unittest.TestCase):
    def test_they_are_current(self) -> None:
        result = check(ROOT, "errors", "metrics", "http")
        self.assertEqual(result.returncode, 0, result.stdout)

    def test_an_undocumented_change_fails_the_check(self) -> None:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder in ("core", "docs/reference", "plugins", "sdk", "sql/functions", "tools"):
            shutil.copytree(ROOT / folder, root / folder)
        for page, name, line, complaint in CHANGES:
            with self.subTest(complaint):
                (root / name).write_text(f"{(ROOT / name).read_text()}{line}\n")
                result = check(root, page)
                shutil.copy(ROOT / name, root / name)
                self.assertNotEqual(result.returncode, 0)
                self.assertIn(complaint, result.stdout)


class HttpReference(unittest.TestCase):
    def setUp(self) -> None:
        self.api = json.loads((ROOT / OPENAPI).read_text())

    def test_it_has_every_route_and_description(self) -> None:
        shown = "".join(page.read_text() for page in ROOT.glob("docs/reference/http/*.md"))
        paths = self.api["paths"]
        texts = {f"## {method.upper()} {path}\n" for path in paths for method in paths[path]}
        described = [self.api["tags"], paths, self.api["components"]["schemas"]]
        # The descriptions of responses have content, and mostly say "Success".
        texts |= {without_targets(each["description"]) for each in objects(described)
                  if isinstance(each.get("description"), str) and "content" not in each}
        shown = without_targets(shown)
        self.assertEqual([text for text in texts - {"Success"} if text not in shown], [])

    def test_every_field_and_query_parameter_has_a_description(self) -> None:
        named = []
        for each in objects(self.api):
            named += each.get("properties", {}).items()
            if each.get("in") == "query":
                named.append((each["name"], each))
        self.assertEqual([name for name, field in named
                          if not field.keys() & {"description", "$ref"}], [])

    def test_a_stray_page_is_removed_and_a_broken_document_is_rejected(self) -> None:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder in ("core/http/system", "docs/reference", "tools"):
            shutil.copytree(ROOT / folder, root / folder)
        stray = root / "docs/reference/http/old.md"
        stray.write_text("# Old\n")
        self.assertIn("old.md is stale", check(root, "http").stdout)
        subprocess.check_call([root / "tools/update-reference", "http"])
        self.assertFalse(stray.exists())

        for text, complaint in (("", "needs a description"), ("[A](#gone)", "links to #gone")):
            self.api["paths"]["/api/v1/push"]["post"]["description"] = text
            (root / OPENAPI).write_text(json.dumps(self.api))
            result = check(root, "http")
            self.assertNotEqual(result.returncode, 0)
            self.assertIn(complaint, result.stdout)
