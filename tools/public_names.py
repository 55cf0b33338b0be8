"""The public names of the client libraries, with the members of their classes and types."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

Index = dict[str, set[str]]  # by the name of a class or type

# A top-level class, interface or type as Prettier prints it: its name, its heading and its body.
DECLARATION = re.compile(
    r"^(?:export )?(?:abstract )?(?:class|interface|type) (\w+)([^;{]*)\{\n(.*?)^\}", re.M | re.S)
MEMBER = re.compile(
    r"^  (?:(?:readonly|static|async|abstract|override|get|set) )*\*?(\w+)(?:[?!(:<;]| =)", re.M)


def with_members(names: set[str], members: Index, bases: Index) -> set[str]:
    result = set(names)
    for name in names:
        family = [name]
        for relative in family:
            family += bases.get(relative, set()) - set(family)
            result |= {f"{name}.{member}" for member in members.get(relative, ())}
    return result


def defined_in(body: list[ast.stmt]) -> Iterator[str]:
    """The names that a module or class defines, and its parameters as `function.parameter`."""
    for node in body:
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            yield node.name
            if any(ast.unparse(each).endswith(".setter") for each in node.decorator_list):
                continue  # an assignment does not name the parameter
            for parameter in node.args.args + node.args.kwonlyargs:
                if parameter.arg not in ("self", "cls"):
                    yield f"{node.name}.{parameter.arg}"
        elif isinstance(node, ast.ClassDef):
            yield node.name
        elif isinstance(node, ast.AnnAssign):
            yield ast.unparse(node.target)
        elif isinstance(node, ast.Assign):
            yield ast.unparse(node.targets[0])


def public(body: list[ast.stmt]) -> set[str]:
    return {name for name in defined_in(body) if re.match(r"[^_]|__init__\.", name)}


def exports(module: ast.Module) -> set[str]:
    for node in module.body:
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "__all__":
            return set(ast.literal_eval(node.value))
    return public(module.body)


def python_names(package: Path) -> set[str]:
    names: set[str] = set()
    members: Index = {}
    bases: Index = {}
    for path in package.rglob("*.py"):
        module = ast.parse(path.read_text())
        name = path.relative_to(package).as_posix().removesuffix(".py").removesuffix("/__init__")
        if name in ("__init__", "testing", "django"):
            names |= exports(module)
        for node in module.body:
            if isinstance(node, ast.ClassDef):
                members.setdefault(node.name, set()).update(public(node.body))
                bases[node.name] = {ast.unparse(base).partition("[")[0] for base in node.bases}
    return with_members(names, members, bases)


def typescript_names(source: Path) -> set[str]:
    names: set[str] = set()
    members: Index = {}
    bases: Index = {}
    for path in source.rglob("*.ts"):
        text = path.read_text()
        if path in (source / "index.ts", source / "testing.ts"):
            names.update(re.findall(r"^export (?:async )?\w+ (\w+)", text, re.M))
            for items in re.findall(r"^export (?:type )?\{(.*?)\}", text, re.M | re.S):
                names.update(item.split()[-1] for item in items.split(",") if item.strip())
        for name, heading, body in DECLARATION.findall(text):
            members.setdefault(name, set()).update(MEMBER.findall(body))
            bases[name] = set(re.findall(r"\w+", heading))
    return with_members(names, members, bases)
