"""The releases that the TOML files in this folder describe. As a program, it names missing ones."""

import subprocess
import tomllib
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
SKIPPED = 77


class Release:
    def __init__(self, file: Path) -> None:
        content = tomllib.loads(file.read_text())
        self.version = file.stem
        self.commit: str = content["commit"]
        self.exceptions: list[dict[str, str]] = content.get("exception", [])
        self.conflicts: dict[str, str] = content.get("conflicts", {})
        self.consumer = "v" + self.version.replace(".", "_")

    def is_missing(self) -> bool:
        return subprocess.call(["git", "-C", ROOT, "cat-file", "-e", self.commit],
                               stderr=subprocess.DEVNULL) != 0


RELEASES = sorted(map(Release, HERE.glob("*.toml")),
                  key=lambda release: [int(part) for part in release.version.split(".")])


def apply_exception(exception: dict[str, str], text: str) -> str:
    if text.count(old := exception["old"]) != 1:
        raise SystemExit(f"{exception['file']} must contain this text exactly once:\n{old}")
    return text.replace(old, exception["new"])


def report_missing(releases: list[Release]) -> bool:
    """Prints a note for each release whose commit git lacks, and returns whether there is one."""
    missing = [release for release in releases if release.is_missing()]
    for release in missing:
        print(f"skipped the tests that need the code of {release.version}, because git lacks "
              f"commit {release.commit[:8]}; in a shallow clone, run `git fetch --unshallow`")
    return bool(missing)


if __name__ == "__main__":
    report_missing(RELEASES)
