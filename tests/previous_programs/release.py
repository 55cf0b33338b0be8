"""A copy of the previous release, which is upgraded as a user upgrades an application."""
import os
import re
import shutil
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass
from fnmatch import fnmatch
from pathlib import Path

import previous

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
BUILT = Path(os.environ["QUEEN_CLIENTS_WORK"], "typescript").resolve()  # by clients.build
BLOCK = re.compile(r"^```(\w+)\n(.*?)^```$", re.M | re.S)
GENERATED = ("docs/reference/python.md", "docs/reference/typescript.md")
SOURCES = (".py", ".mjs", ".ts")


@dataclass(frozen=True)
class Edit:
    """One replacement of an entry in edits.toml."""

    changelog: str
    files: str
    old: str
    new: str

    def apply(self, file: Path) -> bool:
        """Returns whether the file has changed. In a page, only the blocks can change."""
        before = file.read_text()
        if file.suffix == ".md":
            after = BLOCK.sub(lambda block: re.sub(self.old, self.new, block[0]), before)
        else:
            after = re.sub(self.old, self.new, before)
        file.write_text(after)
        return after != before


def read_edits() -> list[Edit]:
    entries = tomllib.loads((HERE / "edits.toml").read_text()).get("edit", [])
    return [Edit(entry["changelog"], entry.get("files", "*"), old, new)
            for entry in entries for old, new in entry["replace"]]


class Release:
    def __init__(self, folder: Path) -> None:
        """Raises SkipTest if git lacks the release's commit."""
        self.folder = folder
        previous.export(folder, "README.md", "clients", "docs", "examples", "tests")

    def pages(self) -> list[Path]:
        """The hand-written pages for users."""
        found = [self.folder / "README.md", *self._files("docs", ".md"),
                 *self._files("examples", ".md")]
        return [page for page in found if self._name(page) not in GENERATED]

    def blocks(self, *languages: str) -> Iterator[tuple[str, str]]:
        """Yields a name for each printed block, such as docs_workers_jobs_3, and its code."""
        for page in self.pages():
            name = re.sub(r"\W", "_", self._name(page.with_suffix("")))
            for number, (language, code) in enumerate(BLOCK.findall(page.read_text()), 1):
                if language in languages:
                    yield f"{name}_{number}", code

    def apply(self, edit: Edit) -> bool:
        """Returns whether the edit has changed a printed program, an example or a test it names."""
        programs = self.pages() + self._files("examples", *SOURCES)
        tests = self._files("tests", *SOURCES)  # they supply what a fragment leaves out
        changed = {file for file in programs + tests
                   if fnmatch(self._name(file), edit.files) and edit.apply(file)}
        return not changed.isdisjoint(tests if edit.files.startswith("tests/") else programs)

    def upgrade(self) -> None:
        """Installs today's libraries, and makes the changelog's edits."""
        built = shutil.ignore_patterns("node_modules", "build", "dist", "*.egg-info", "__pycache__")
        for library in ("clients/python", "clients/typescript"):
            shutil.rmtree(self.folder / library)
            shutil.copytree(ROOT / library, self.folder / library, ignore=built)
        for edit in read_edits():
            self.apply(edit)

    def _files(self, folder: str, *suffixes: str) -> list[Path]:
        return sorted(file for file in (self.folder / folder).rglob("*") if file.suffix in suffixes)

    def _name(self, file: Path) -> str:
        return file.relative_to(self.folder).as_posix()
