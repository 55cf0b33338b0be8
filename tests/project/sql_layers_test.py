"""The folders of sql/functions call one another only as sql/README.md declares."""

import re
import unittest
from pathlib import Path

SQL = Path(__file__).resolve().parents[2] / "sql"
README = (SQL / "README.md").read_text()
LAYERS = {folder: int(layer)
          for layer, folder in re.findall(r"^\| (\d+) \| `(\w+)` \|", README, re.MULTILINE)}
EXCEPTIONS = set(re.findall(r"^\| `(\w+)` \| `(\w+)` \| \w", README, re.MULTILINE))


def read_functions():
    """Yields the folder, the name and the called names of each function."""
    for path in (SQL / "functions").rglob("*.sql"):
        code = re.sub(r"(^|\s)-- .*", "", path.read_text())
        for definition in code.split("CREATE OR REPLACE FUNCTION ")[1:]:
            name, *calls = re.findall(r"queen\.(\w+)\s*\(", definition)
            yield path.parent.relative_to(SQL / "functions"), name, set(calls)


FUNCTIONS = list(read_functions())
FOLDERS = {name: folder for folder, name, _ in FUNCTIONS}
CALLS = [(folder, name, FOLDERS[called], called)
         for folder, name, calls in FUNCTIONS for called in calls if called in FOLDERS]


class SqlLayers(unittest.TestCase):
    def test_each_folder_has_a_layer(self):
        self.assertEqual({folder.parts[0] for folder in FOLDERS.values()}, set(LAYERS))

    def test_only_the_listed_calls_do_not_point_down(self):
        self.assertEqual({(name, called) for source, name, target, called in CALLS
                          if source.parts[0] != target.parts[0]
                          and LAYERS[source.parts[0]] <= LAYERS[target.parts[0]]},
                         EXCEPTIONS)

    def test_the_cumulative_and_individual_parts_do_not_call_each_other(self):
        self.assertEqual([(name, called) for source, name, target, called in CALLS
                          if {source.name, target.name} == {"cumulative", "individual"}], [])

    def test_one_function_chooses_the_path_of_a_pop(self):
        self.assertEqual({name for source, name, target, _ in CALLS
                          if target.parent == Path("claim") and source != target}, {"_claim_pops"})
