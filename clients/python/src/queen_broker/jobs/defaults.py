"""Finds the defaults that a conversion generates, such as a random id, and puts them back.

A workflow saves them as its first step, so that every attempt sees the same arguments.
"""
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from copy import deepcopy
from typing import Any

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
    return [each for each in first if each not in second or _may_be_time(each[1])]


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
