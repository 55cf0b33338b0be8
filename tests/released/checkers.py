"""Runs a language's type checker on the frozen consumers and one version of the library."""

import ast
import os
import re
import shutil
import subprocess
import sys
from abc import ABC, abstractmethod
from collections import defaultdict
from pathlib import Path

from releases import HERE, Release

Place = tuple[str, int]


class Checker(ABC):
    """Works in `folder`, on copies of the consumers and of the library's source."""

    language: str
    suffix: str

    def __init__(self, folder: Path, clients: Path) -> None:
        self.folder = shutil.copytree(HERE / "consumers", folder / "consumers")
        self.library = folder / "library"
        self.original = clients / self.language
        shutil.copytree(self.original / "src", self.library / "src")

    def sources(self, releases: list[Release]) -> dict[str, str]:
        files = [f"{release.consumer}/{name}{self.suffix}"
                 for release in releases for name in ("calls", "types")]
        return {file: (self.folder / file).read_text() for file in files}

    def errors(self, files: list[str]) -> dict[Place, str]:
        result = self.run(files)
        errors: dict[Place, str] = defaultdict(str)
        for match in re.finditer(r"^(\S+?)[:(](\d+)\S* error.*\n(?: .*\n)*", result.stdout, re.M):
            errors[match[1], int(match[2])] += match[0]
        if result.returncode and not errors:
            raise RuntimeError(f"the type checker failed:\n{result.stdout}")
        return errors

    @abstractmethod
    def run(self, files: list[str]) -> subprocess.CompletedProcess[str]:
        """Runs the type checker."""

    @abstractmethod
    def exports(self) -> set[str]:
        """Returns the names that the library's main module exports."""


class Mypy(Checker):
    language, suffix = "python", ".py"

    def run(self, files: list[str]) -> subprocess.CompletedProcess[str]:
        # The library's dependencies are not part of its API, and take most of the time.
        options = ["--strict", "--python-version=3.10", "--follow-imports=silent",
                   "--no-site-packages", "--explicit-package-bases", f"--cache-dir={os.devnull}"]
        return subprocess.run(
            [sys.executable, "-m", "mypy", *options, *files], cwd=self.folder, text=True,
            stdout=subprocess.PIPE, env={**os.environ, "MYPYPATH": str(self.library / "src")})

    def exports(self) -> set[str]:
        source = (self.library / "src/queen_broker/__init__.py").read_text()
        return set(ast.literal_eval(re.findall(r"__all__ = (\[.*?\])", source, re.S)[0]))


class Tsc(Checker):
    language, suffix = "typescript", ".ts"

    def run(self, files: list[str]) -> subprocess.CompletedProcess[str]:
        modules = Path(os.environ["QUEEN_CLIENTS_WORK"], "typescript/node_modules").resolve()
        tsc = modules / ".bin/tsc"
        (self.folder.parent / "node_modules").symlink_to(modules)
        for name in ("package.json", "tsconfig.json"):
            shutil.copy(self.original / name, self.library)
        subprocess.check_call([tsc, "--emitDeclarationOnly", "--noCheck"], cwd=self.library)

        (self.folder / "package.json").write_text('{"type": "module"}')
        (self.folder / "node_modules").mkdir()
        (self.folder / "node_modules/queen-broker").symlink_to(self.library)
        options = ["--strict", "--noEmit", "--skipLibCheck", "--module", "nodenext",
                   "--target", "es2022", "--lib", "es2022", "--types", "node"]
        return subprocess.run(
            [tsc, *options, *files], cwd=self.folder, text=True, stdout=subprocess.PIPE)

    def exports(self) -> set[str]:
        lists = re.findall(r"\{(.*?)\}", (self.library / "src/index.ts").read_text(), re.S)
        return set(re.findall(r"\w+", " ".join(lists))) - {"type"}
