"""tidy_units.py UNITS FOLDER FILE...: groups the files for `tools/tidy --units`.

UNITS is the units.txt of a build. This writes a source for each unit into FOLDER, adds its command
to FOLDER/compile_commands.json, and prints the inputs for clang-tidy, the largest first. Every FILE
is either printed or included by a printed file.
"""

import json
import re
import shlex
import sys
from collections import Counter, defaultdict
from pathlib import Path


def main(units: Path, folder: Path, files: list[Path]) -> None:
    database = folder / "compile_commands.json"
    entries = json.loads(database.read_text())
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
    numbers: Counter[str] = Counter()
    for (unit, directory, *flags), sources in groups.items():
        source = sources[0]
        if len(sources) > 1:
            numbers[unit] += 1
            source = folder / f"{unit}.{numbers[unit]}.cxx"
            source.write_text("".join(f'#include "{each}"\n' for each in sources))
            command = shlex.join([*flags, str(source)])
            entries.append({"directory": directory, "file": str(source), "command": command})
        inputs[source] = sum(each.stat().st_size for each in sources)
    database.write_text(json.dumps(entries))
    print(*sorted(inputs, key=lambda source: (-inputs[source], source)), sep="\n")


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]), [Path(name).resolve() for name in sys.argv[3:]])
