"""Records the types that a step's value loses in JSON, and restores them for the handler.

The values and keys of the JSON text are numbered from 0, in their order. The record maps the name
of a type to its positions, each as the distance from the one before. For `{7: (1, 2)}`, it is
`{"key": [1], "tuple": [2]}`. docs/internals/worker-contract.md has the format.
"""
import dataclasses
import itertools
import json
from collections import Counter, OrderedDict, defaultdict
from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from functools import partial
from pathlib import Path, PurePosixPath, PureWindowsPath
from typing import Any
from uuid import UUID
from zoneinfo import ZoneInfo

from ...base.arguments import PARSERS, decoder, result_hint, to_plain
from ...base.round_trip import SCALARS, Shape

Types = dict[str, list[int]]

_KEY = "key"
"""Marks a key that JSON has turned into a string, such as a number."""


class _StableOrder:
    """The order of a set differs between processes, and a replay must see the same."""

    def __iter__(self) -> Iterator[Any]:
        return iter(sorted(super().__iter__(), key=repr))  # type: ignore[misc]


class StableSet(_StableOrder, set[Any]):
    pass


class StableFrozenSet(_StableOrder, frozenset[Any]):
    pass


# A class comes before its base class. Its name is stored.
_MAKERS: dict[type, Callable[[Any], object]] = {
    **{kind: PARSERS[kind] for kind in (datetime, date, time, timedelta, Decimal, UUID, bytes)},
    **{kind: kind for kind in (tuple, Counter, OrderedDict, Path, PurePosixPath, PureWindowsPath)},
    set: StableSet, frozenset: StableFrozenSet}
_BY_NAME = {kind.__name__: make for kind, make in _MAKERS.items()}


def types_of(value: object) -> Types:
    """Returns the record for a value that JSON can hold. Raises ValueError if it loses a key."""
    positions = defaultdict[str, list[int]](list)
    counter = itertools.count()

    def note(each: object) -> int:
        position = next(counter)
        if type(each) not in SCALARS and (name := _name_of(each)):
            positions[name].append(position)
        return position

    def visit(each: Any) -> None:
        note(each)
        if isinstance(contents := _contents_of(each), dict):
            texts = set()
            for key, part in contents.items():
                position = note(key)
                if not isinstance(text := key if type(key) is str else to_plain(key), str):
                    positions[_KEY].append(position)
                    text = json.dumps(text)
                texts.add(text)
                visit(part)
            if len(texts) < len(contents):
                raise ValueError("two keys of a dictionary are the same in JSON")
        elif isinstance(contents, (list, tuple, set, frozenset)):
            for part in contents:
                visit(part)

    if not _is_json([value]):
        visit(value)
    return {name: [later - earlier for earlier, later in zip([0, *found], found)]
            for name, found in positions.items()}


def to_value(entry: Any, function: Callable[[], Any], returns: Any) -> Any:
    """Returns the value of a step's entry for the handler. Raises ValidationError.

    The type `returns` converts it, or else the function's return annotation. The recorded types
    apply to the parts that this leaves open.
    """
    value, hint = entry["value"], result_hint(function) if returns is None else returns
    if types := entry.get("types"):
        value = _restore(value, types, Shape(hint))
    if hint is Any or value is None and returns is None:
        return value
    return decode(value, "the result") if (decode := decoder(hint)) else value


def _is_json(container: Any) -> bool:
    """Visits every part of most values, so it makes no call for a scalar."""
    if type(container) is dict:
        if any(type(key) is not str for key in container):
            return False
        container = container.values()
    elif type(container) is not list:
        return False
    for each in container:
        if type(each) not in SCALARS and not _is_json(each):
            return False
    return True


def _name_of(value: object) -> str | None:
    if isinstance(value, Enum):
        return f"Enum {type(value).__module__}:{type(value).__qualname__}"
    if isinstance(value, datetime) and isinstance(value.tzinfo, ZoneInfo) and value.tzinfo.key:
        return f"datetime {value.tzinfo.key}"
    return next((kind.__name__ for kind in _MAKERS if isinstance(value, kind)), None)


def _contents_of(value: Any) -> Any:
    """Returns a value with the structure of its JSON, and if possible with its own parts."""
    if type(value) in SCALARS or (
            isinstance(value, (dict, list, tuple, set, frozenset)) and not isinstance(value, Enum)):
        return value
    if dataclasses.is_dataclass(value) and not isinstance(value, Enum):
        return {each.name: getattr(value, each.name)
                for each in dataclasses.fields(value) if each.init}
    return to_plain(value)


def _restore(plain: Any, types: Types, root: Shape) -> Any:
    keys = set(itertools.accumulate(types.get(_KEY, ())))
    makers = {position: make for name, distances in types.items() if (make := _maker_of(name))
              for position in itertools.accumulate(distances)}
    counter = itertools.count()

    def visit(value: Any, shape: Shape) -> Any:
        position, (shape, is_open) = next(counter), shape.match(value)
        if isinstance(value, dict):
            value = {visit(key, shape.of_keys()): visit(part, shape.of_part(key))
                     for key, part in value.items()}
        elif isinstance(value, list):
            value = [visit(part, shape.of_part(index)) for index, part in enumerate(value)]
        if is_open and position in keys:
            value = json.loads(value)
        return makers[position](value) if is_open and position in makers else value

    return visit(plain, root)


def _maker_of(name: str) -> Callable[[Any], object] | None:
    """Returns None for an unknown type, such as an enum that a deploy has removed."""
    kind, _, detail = name.partition(" ")
    if kind == "Enum":
        found = _find_enum(*detail.split(":"))
        return partial(_to_member, found) if found else None
    if kind == "datetime" and detail:
        return lambda text: datetime.fromisoformat(text).astimezone(ZoneInfo(detail))
    return _BY_NAME.get(kind)


def _find_enum(module: str, name: str) -> type[Enum] | None:
    """Imports nothing. The class may have moved to another module."""
    loaded: list[type[Enum]] = [Enum]
    for each in loaded:
        loaded += each.__subclasses__()
    named = {each.__module__: each for each in loaded if each.__qualname__ == name}
    return named.get(module) or (named.popitem()[1] if len(named) == 1 else None)


def _to_member(kind: type[Enum], plain: object) -> object:
    """A member that no longer exists stays JSON."""
    with suppress(ValueError):
        return kind(plain)
    return next((each for each in kind if to_plain(each) == plain), plain)
