"""The libraries import in one direction, by the layers of clients/README.md."""
import os
import re
import unittest
from collections.abc import Iterator
from graphlib import TopologicalSorter
from pathlib import Path

CLIENTS = Path(__file__).resolve().parents[2] / "clients"
PYTHON, TYPESCRIPT = CLIENTS / "python/src/queen_broker", CLIENTS / "typescript/src"
README = (CLIENTS / "README.md").read_text()
LAYERS = {subject: int(number)
          for number, subjects in re.findall(r"(?m)^\| (\d+) \| (.*?) \|", README)
          for subject in re.findall(r"`(\w+)`", subjects)}
Import = tuple[Path, Path, bool]
"""A file, the file that it imports, and whether only a type checker does so."""


def python_imports() -> Iterator[Import]:
    for file in PYTHON.rglob("*.py"):
        for indent, dots, module, names in re.findall(
                r"(?m)^( *)from (\.+)(\S*) import (.*)", file.read_text()):
            base = file.parents[len(dots) - 1] / module.replace(".", "/")
            for name in names.split(", "):
                files = [base / f"{name.split()[0]}.py", base / "__init__.py",
                         base.with_suffix(".py")]
                yield file, next(filter(Path.exists, files)), bool(indent)


def typescript_imports() -> Iterator[Import]:
    for file in TYPESCRIPT.rglob("*.ts"):
        for is_type, path in re.findall(
                r"(?m)^(?:im|ex)port (type )?[^;]*? from '(\..*)\.js'", file.read_text()):
            yield file, Path(os.path.normpath(file.parent / f"{path}.ts")), bool(is_type)


class Layers(unittest.TestCase):
    def check(self, root: Path, imports: list[Import]) -> None:
        def layer(file: Path) -> int:
            return LAYERS[file.relative_to(root).with_suffix("").parts[0]]

        self.assertGreater(len(imports), 100)
        self.assertEqual([f"{a} imports {b}" for a, b, _ in imports if layer(a) < layer(b)], [])
        order = TopologicalSorter[Path]()
        for file, imported, is_type in imports:
            order.add(file, *([] if is_type else [imported]))
        order.prepare()  # raises if files import each other at run time

    def test_python(self) -> None:
        self.check(PYTHON, list(python_imports()))

    def test_typescript(self) -> None:
        self.check(TYPESCRIPT, list(typescript_imports()))
