"""The libraries import by the layers of clients/README.md. They and the console have no cycles."""
import math
import os
import re
import unittest
from collections.abc import Callable, Iterator
from graphlib import TopologicalSorter
from pathlib import Path

CLIENTS = Path(__file__).resolve().parents[2] / "clients"
PYTHON, TYPESCRIPT = CLIENTS / "python/src/queen_broker", CLIENTS / "typescript/src"
CONSOLE = CLIENTS.parent / "console/src"
README = (CLIENTS / "README.md").read_text()


def layers_in(text: str) -> dict[str, int]:
    return {subject: int(number)
            for number, subjects in re.findall(r"(?m)^\| (\d+) \| (.*?) \|", text)
            for subject in re.findall(r"`(\w+)`", subjects)}


LAYERS, WORKER_LAYERS = map(layers_in, README.split("## The worker"))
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


def typescript_imports(root: Path) -> Iterator[Import]:
    for file in root.rglob("*.ts*"):
        for is_type, path in re.findall(
                r"(?m)^(?:im|ex)port (type )?[^;]*? from '(\..*?)(?:\.js)?'", file.read_text()):
            base = os.path.normpath(file.parent / path)
            files = [Path(f"{base}.ts"), Path(f"{base}.tsx")]
            yield file, next(filter(Path.exists, files)), bool(is_type)


def inside(folder: Path, imports: list[Import]) -> list[Import]:
    return [each for each in imports if folder in each[0].parents and folder in each[1].parents]


class Layers(unittest.TestCase):
    def check(self, root: Path, imports: list[Import]) -> None:
        def layer(file: Path) -> int:
            return LAYERS[file.relative_to(root).with_suffix("").parts[0]]

        self.check_order(imports, layer)
        self.check_no_cycles([each for each in imports if not each[2]])
        for subject in ("jobs", "worker"):
            self.check_no_cycles(inside(root / subject, imports))
        self.check_no_cycles(inside(root / "protocol", imports), more_than=5)

        def worker_layer(file: Path) -> float:
            folder, *rest = file.relative_to(root / "worker").parts
            return WORKER_LAYERS[folder] if rest else math.inf

        self.check_order(inside(root / "worker", imports), worker_layer)

    def check_order(self, imports: list[Import], layer: Callable[[Path], float]) -> None:
        self.assertEqual([f"{a} imports {b}" for a, b, _ in imports if layer(a) < layer(b)], [])

    def check_no_cycles(self, imports: list[Import], more_than: int = 100) -> None:
        """`more_than` imports must have been found, or the search for them is broken."""
        self.assertGreater(len(imports), more_than)
        order = TopologicalSorter[Path]()
        for file, imported, _ in imports:
            order.add(file, imported)
        order.prepare()  # raises if files import each other

    def test_python(self) -> None:
        self.check(PYTHON, list(python_imports()))

    def test_typescript(self) -> None:
        self.check(TYPESCRIPT, list(typescript_imports(TYPESCRIPT)))

    def test_console(self) -> None:
        self.check_no_cycles([each for each in typescript_imports(CONSOLE) if not each[2]])
