"""Prints the files that tools/tidy parses. Run it in the root of the checkout.

A header is checked through the files that include it, because they instantiate its templates. It is
printed only if no such file is checked.
"""

import argparse
import os
import re
import subprocess
from pathlib import Path

HEADERS = (".hpp", ".h")
PATTERNS = ("*.cpp", "*.c", "*.hpp", "*.h")
INCLUDE = re.compile(r'^#include ["<](.+?)[">]', re.MULTILINE)
INCLUDE_PATH = (
    "core", "sdk/include", "sdk/conformance", "plugins", "tests", "bench", "compare", ".")


def git_names(command: str, *options: str) -> set[str]:
    names = subprocess.check_output(["git", command, "-z", *options, "--", *PATTERNS], text=True)
    return set(filter(os.path.isfile, names.split("\0")))


def direct_includes(file: str, known: set[str]) -> set[str]:
    found = set()
    for name in INCLUDE.findall(Path(file).read_text()):
        places = [os.path.normpath(Path(folder, name))
                  for folder in (os.path.dirname(file), *INCLUDE_PATH)]
        found.update([place for place in places if place in known][:1])
    return found


def all_includes(file: str, direct: dict[str, set[str]]) -> set[str]:
    found: set[str] = set()
    pending = [file]
    while pending:
        new = direct[pending.pop()] - found
        found |= new
        pending += new
    return found - {file}


def select(base: str | None) -> set[str]:
    untracked = git_names("ls-files", "--others", "--exclude-standard")
    known = git_names("ls-files") | untracked
    exempt = set(Path("tools/tidy-exempt.txt").read_text().splitlines())
    direct = {file: direct_includes(file, known) for file in known}
    includes = {file: all_includes(file, direct) for file in known - exempt}
    changed = git_names("diff", "--name-only", base) | untracked if base else known

    affected = {file for file in includes if file in changed or includes[file] & changed}
    included = {header for file in affected if not file.endswith(HEADERS)
                for header in includes[file] if header.endswith(HEADERS)}
    return affected - included


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--since", metavar="COMMIT",
                        help="select the files that differ from it, or include one that does")
    for selected in sorted(select(parser.parse_args().since)):
        print(selected)
