"""Finds the defaults that a conversion generates, such as a random id, and puts them back.

A workflow saves them as its first step, so that every attempt sees the same arguments.
"""
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from copy import deepcopy
from typing import Any

from ..base.arguments import to_json
from .steps.runner import MAX_VALUE

DEFAULTS = "$defaults"
"""The name of that step. Its value is a list of paths, each with its JSON value."""

Default = tuple[list[str | int], Any]

_DATE = re.compile(r"\d{4}-\d\d-\d\d")
_LEAST_TIME = 10**9  # of a number that may be the present, in seconds or milliseconds since 1970


def filled(given: Any, converted: Any, path: tuple[str | int, ...] = ()) -> Iterator[Default]:
    """Yields the members that only `converted` has. Both are JSON."""
    if isinstance(given, dict) and isinstance(converted, dict):
        for key, each in converted.items():
            if key in given:
                yield from filled(given[key], each, (*path, key))
            elif each not in (None, [], {}):
                yield [*path, key], each
    elif isinstance(given, list) and isinstance(converted, list) and len(given) == len(converted):
        for index, pair in enumerate(zip(given, converted)):
            yield from filled(*pair, (*path, index))


def generated(first: list[Default], second: list[Default]) -> list[Default]:
    """Those of `first` that a second conversion has not repeated, or that may be the present."""
    repeated = {tuple(path): value for path, value in second}
    return [(path, value) for path, value in first
            if repeated.get(tuple(path)) != value or _may_be_time(value)]


def restored(saved: list[Default], converted: list[Default]) -> list[Default]:
    """Those of `saved` that a conversion has left as they were, if a step can hold them."""
    values = {tuple(path): value for path, value in converted}
    kept = [(path, value) for path, value in saved if values.get(tuple(path)) == value]
    return kept if len(to_json(kept).encode(errors="replace")) <= MAX_VALUE else []


def with_defaults(given: Any, defaults: Iterable[Default]) -> Any:
    """Returns the arguments with those of the defaults that they lack."""
    merged = deepcopy(given) if defaults else given
    for (*parents, key), value in defaults:
        with suppress(LookupError, TypeError, AttributeError):  # a validator has changed `given`
            inner = merged
            for parent in parents:
                inner = inner[parent]
            inner.setdefault(key, value)
    return merged


def _may_be_time(value: object) -> bool:
    if isinstance(value, str):
        return bool(_DATE.match(value))
    return isinstance(value, (int, float)) and value > _LEAST_TIME
