"""Runs clang-tidy on the inputs that have not yet passed. Run it in the root of the checkout.

FOLDER has compile_commands.json, and reported.txt, which lists the files whose findings count.
"""

import argparse
import json
import os
import re
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tidy_cache import Cache

OPTIONS = ("--quiet", "--config-file=.clang-tidy")
NOISE = re.compile(r"^.*(warnings? generated|Suppressed|Use -header-filter).*\n", re.MULTILINE)


class Tidy:
    def __init__(self, program: str, folder: Path) -> None:
        self._program = program
        self._folder = folder
        self._database = folder / "compile_commands.json"
        self._entries: list[dict[str, str]] = json.loads(self._database.read_text())
        self._reported = set((folder / "reported.txt").read_text().splitlines())
        self._cache = Cache(self._reported)
        version = subprocess.check_output([program, "--version"], text=True)
        self._settings = [re.sub(r"Host CPU: .*", "", version), Path(".clang-tidy").read_text(),
                          *OPTIONS]

    def pending(self, inputs: list[Path]) -> dict[Path, str]:
        """Returns the inputs that have to be checked, with their keys in the cache."""
        keys = {source: self._key(source) for source in inputs}
        return {source: key for source, key in keys.items() if not self._cache.has_passed(key)}

    def precompile(self, inputs: list[Path]) -> None:
        """Builds the precompiled headers of the inputs, and makes the commands use those."""
        needed = [entry for source in inputs for entry in self._commands(source)]
        builds: list[subprocess.Popen[bytes]] = []
        for entry in self._entries:
            if "-emit-pch" not in entry["command"]:
                continue
            words = shlex.split(entry["command"])
            output = words.index("-o") + 1
            original = str(Path(entry["directory"], words[output]))
            words[output] = str(self._folder / f"{len(builds)}.pch")
            if users := [each for each in needed if original in each["command"]]:
                builds.append(subprocess.Popen(words, cwd=entry["directory"]))
            for user in users:
                user["command"] = user["command"].replace(original, words[output])
        if any([build.wait() for build in builds]):
            sys.exit("cannot precompile the headers")
        self._database.write_text(json.dumps(self._entries))

    def check(self, source: Path, key: str) -> bool:
        # clang-tidy drops the options for a dependency file, but not these, which list the headers.
        listing = self._folder / f"{abs(hash(source))}.headers"
        listed = ("-header-include-file", listing, "-sys-header-deps")
        result = subprocess.run(
            [self._program, *OPTIONS, "-p", self._folder, source,
             f"--line-filter={json.dumps([{'name': name} for name in self._reported])}",
             *(f"--extra-arg={word}" for option in listed for word in ("-Xclang", option))],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
        print(NOISE.sub("", result.stdout), end="", flush=True)
        if result.returncode == 0:
            directory = self._commands(source)[0]["directory"]
            read = {Path(directory, name).resolve()
                    for name in (str(source), *listing.read_text().splitlines())}
            self._cache.add(key, sorted(each for each in read if each.parent != self._folder))
        return result.returncode == 0

    def _commands(self, source: Path) -> list[dict[str, str]]:
        """A file without a command borrows any of the others."""
        return [entry for entry in self._entries if entry["file"] == str(source)] or self._entries

    def _key(self, source: Path) -> str:
        commands = [entry["command"] for entry in self._commands(source)]
        text = "\n".join([*self._settings, *commands, str(source), source.read_text()])
        return text.replace(str(self._folder), "FOLDER").replace(str(Path.cwd()), "ROOT")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="clang-tidy")
    parser.add_argument("folder", type=Path)
    parser.add_argument("inputs", type=Path, nargs="+")
    options = parser.parse_args()
    tidy = Tidy(options.program, options.folder.resolve())
    pending = tidy.pending([source.resolve() for source in options.inputs])
    print(f"{len(options.inputs) - len(pending)} of these runs have passed before", file=sys.stderr)
    tidy.precompile(list(pending))
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        return 0 if all(list(pool.map(tidy.check, pending, pending.values()))) else 1


if __name__ == "__main__":
    sys.exit(main())
