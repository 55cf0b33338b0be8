"""tidy_units.py UNITS FOLDER COMPILER FILE...: groups the files for `tools/tidy --units`.

UNITS is the units.txt of a build. This writes a source for each unit into FOLDER, adds its command
to FOLDER/compile_commands.json, and prints the inputs for clang-tidy, the largest first. Every FILE
is either printed or included by a printed file. COMPILER builds the precompiled headers that the
commands use.
"""

import json
import re
import shlex
import subprocess
import sys
from collections import defaultdict
from pathlib import Path


def precompile(entries: list[dict[str, str]], folder: Path, compiler: str) -> None:
    """Builds the precompiled headers in `folder`, and makes the commands use those."""
    builds: list[subprocess.Popen[bytes]] = []
    for entry in entries:
        words = shlex.split(entry["command"])
        if "-emit-pch" not in words:
            continue
        output = words.index("-o") + 1
        original = str(Path(entry["directory"], words[output]))
        words[output] = str(folder / f"{len(builds)}.pch")
        if users := [each for each in entries if original in each["command"]]:
            builds.append(subprocess.Popen([compiler, *words[1:], "-w"], cwd=entry["directory"]))
        for user in users:
            user["command"] = user["command"].replace(original, words[output])
    if any([build.wait() for build in builds]):
        sys.exit("cannot precompile the headers")


def main(units: Path, folder: Path, compiler: str, files: list[Path]) -> None:
    database = folder / "compile_commands.json"
    entries = json.loads(database.read_text())
    precompile(entries, folder, compiler)
    lines = (line.split(" ", 1) for line in units.read_text().splitlines())
    unit_of = {(unit.rpartition(".")[0], source): unit for unit, source in lines}
    remaining = set(files)

    # A file with flags of its own gets a group of its own.
    groups: dict[tuple[str, ...], list[Path]] = defaultdict(list)
    for entry in entries:
        source = Path(entry["file"]).resolve()
        words = shlex.split(entry["command"])
        output = words.index("-o")
        target = re.search(r"CMakeFiles/([^/]+)\.dir/", words[output + 1])
        unit = target and unit_of.get((target[1], entry["file"]))
        if unit and source in remaining:
            remaining.remove(source)
            flags = words[:output] + words[output + 2:-1]
            groups[(unit, entry["directory"], *flags)].append(source)

    inputs = {file: file.stat().st_size for file in remaining}
    for number, ((unit, directory, *flags), sources) in enumerate(groups.items()):
        source = sources[0]
        if len(sources) > 1:
            source = folder / f"{unit}.{number}.cxx"
            source.write_text("".join(f'#include "{each}"\n' for each in sources))
            arguments = [*flags, str(source)]
            entries.append({"directory": directory, "file": str(source), "arguments": arguments})
        inputs[source] = sum(each.stat().st_size for each in sources)
    database.write_text(json.dumps(entries))
    print(*sorted(inputs, key=lambda source: (-inputs[source], source)), sep="\n")


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]), sys.argv[3],
         [Path(name).resolve() for name in sys.argv[4:]])
