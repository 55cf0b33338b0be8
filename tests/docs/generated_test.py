"""The generated lists of errors and metrics are current, and their check notices a change."""
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
HANDLER = "core/http/traces/traces_handler.cpp"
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
)


def check(root: Path, *pages: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([root / "tools/update-reference", "--check", *pages], text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


class GeneratedPages(unittest.TestCase):
    def test_they_are_current(self) -> None:
        result = check(ROOT, "errors", "metrics")
        self.assertEqual(result.returncode, 0, result.stdout)

    def test_an_undocumented_change_fails_the_check(self) -> None:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder in ("core", "docs/reference", "plugins", "sql/functions", "tools"):
            shutil.copytree(ROOT / folder, root / folder)
        for page, name, line, complaint in CHANGES:
            with self.subTest(complaint):
                (root / name).write_text(f"{(ROOT / name).read_text()}{line}\n")
                result = check(root, page)
                shutil.copy(ROOT / name, root / name)
                self.assertNotEqual(result.returncode, 0)
                self.assertIn(complaint, result.stdout)
