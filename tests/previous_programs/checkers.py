"""Runs mypy or tsc on the printed blocks of a release, with the library in its folder.

Most blocks are fragments, so they have errors with any library. The caller compares two results.
"""
import os
import re
import shutil
import subprocess
import sys
from collections import defaultdict
from pathlib import Path
from textwrap import indent

from public_names import typescript_names
from release import BUILT, Release

Errors = dict[tuple[str, str], list[str]]  # the messages, by block and error code

MYPY_ERROR = re.compile(r"^(?P<block>\w+)\.py:\d+: error: .*\[(?P<code>[\w-]+)\]$", re.M)
TSC_ERROR = re.compile(r"^(?P<block>\w+)\.mts\S+ error (?P<code>TS\d+):.*(?:\n .*)*", re.M)
TASK = re.compile(r"(?<![\w.])(\w+)\.(?:call|enqueue|enqueue_async|options|schedules?)\b")

# The names that fragments take for granted. They also get the library's exports, and their tasks.
PYTHON_CONTEXT = """
from typing import Any
from queen_broker import *
app: App
job: Job
handle: JobHandle[Any]
"""
TYPESCRIPT_CONTEXT = """
const app: import('queen-broker').App;
const job: import('queen-broker').WorkflowJob;
const handle: import('queen-broker').JobHandle;
"""


def mypy(release: Release, folder: Path) -> Errors:
    blocks = dict(release.blocks("python"))
    context = [f"{task}: Task[..., Any, Any]\n" for task in _tasks(blocks)]
    (folder / "context.py").write_text(PYTHON_CONTEXT + "".join(context))
    for name, code in blocks.items():
        (folder / f"{name}.py").write_text(
            f"from context import *\nasync def fragment() -> None:\n{indent(code, '    ')}")
    # The library's dependencies are not part of its API, and would take most of the time.
    options = ["--check-untyped-defs", "--follow-imports=silent", "--no-site-packages",
               f"--cache-dir={release.folder}/mypy"]
    return _errors(MYPY_ERROR, [sys.executable, "-m", "mypy", *options, "."], folder,
                   MYPYPATH=str(release.folder / "clients/python/src"))


def tsc(release: Release, folder: Path) -> Errors:
    program = str(BUILT / "node_modules/.bin/tsc")
    library = shutil.copytree(release.folder / "clients/typescript",
                              folder / "node_modules/queen-broker")
    (folder / "node_modules/@types").symlink_to(BUILT / "node_modules/@types")
    subprocess.run([program, "--emitDeclarationOnly", "--noCheck"], cwd=library, check=True)

    blocks = dict(release.blocks("js", "ts"))
    context = [f"const {task}: import('queen-broker').Task<any>;\n"
               for task in _tasks(blocks)]
    context += [f"const {name}: typeof import('queen-broker').{name};\n"
                for name in typescript_names(library / "src") if "." not in name]
    (folder / "context.d.mts").write_text(
        f"export {{}};\ndeclare global {{{TYPESCRIPT_CONTEXT}{''.join(context)}}}\n")
    for name, code in blocks.items():
        (folder / f"{name}.mts").write_text(code)
    options = ["--noEmit", "--skipLibCheck", "--strictNullChecks", "--module", "nodenext",
               "--target", "es2022", "--lib", "es2022", "--types", "node"]
    return _errors(TSC_ERROR, [program, *options, *map(str, folder.glob("*.mts"))], folder)


def _tasks(blocks: dict[str, str]) -> set[str]:
    return {task for code in blocks.values() for task in TASK.findall(code)}


def _errors(pattern: re.Pattern[str], command: list[str], folder: Path, **variables: str) -> Errors:
    output = subprocess.run(command, cwd=folder, env=os.environ | variables, text=True,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout
    errors: Errors = defaultdict(list)
    for error in pattern.finditer(output):
        errors[error["block"], error["code"]].append(error[0])
    # After a syntax error, neither checker reports anything else.
    if not {"name-defined", "TS2304"} & {code for _, code in errors}:
        raise RuntimeError(f"the types were not checked:\n{output}")
    return errors
