"""Finds the arguments that a worker will not receive as they were sent.

It follows the annotations and builds no object, because a constructor may have side effects.
"""
import dataclasses
import types
import typing
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from datetime import datetime
from functools import cached_property
from typing import Any

from .arguments import COLLECTIONS, Signature, converts, field_hints, to_plain

_SCALARS = (str, int, float, type(None))


class RoundTrip:
    def __init__(self, task: str, signature: Signature) -> None:
        self._task = task
        self._signature = signature
        self._shapes: dict[str, _Shape] = {}

    def problem(self, arguments: Mapping[str, object]) -> str | None:
        """Describes the first change, without any value."""
        for name, value in arguments.items():
            if not isinstance(value, _SCALARS) and (change := self._change(name, value)):
                return (f"in the argument {name} of task {self._task}, {change}; "
                        "convert it, or annotate its type")
        return None

    def _change(self, name: str, value: object) -> str | None:
        try:
            if (parameter := self._signature.parameter_of(name)) not in self._shapes:
                self._shapes[parameter] = _Shape(self._signature.hint(parameter))
            return self._shapes[parameter].change(value)
        except Exception:  # this is only advice; the encoder rejects what cannot be sent
            return None


def changing_zone(values: Iterable[object], depth: int = 4) -> bool:
    """Whether they contain a time in a zone whose offset changes."""
    for value in values:
        if isinstance(value, _SCALARS):
            continue
        if isinstance(value, datetime):
            with suppress(Exception):  # an application's own zone may need a date
                if value.tzinfo and value.tzinfo.utcoffset(None) is None:
                    return True
        elif depth and not isinstance(value, type) and changing_zone(
                value if isinstance(value, (list, tuple))
                else (each for _, each in _fields_of(value)), depth - 1):
            return True
    return False


class _Shape:
    """An annotation. Its parts are read on demand, because it may refer to itself."""

    def __init__(self, hint: Any) -> None:
        self._hint = hint
        self._kind = typing.get_origin(hint) or hint

    def change(self, value: Any) -> str | None:
        if isinstance(value, _SCALARS):
            return None
        if alternatives := self._alternatives:
            # A union leaves a value alone that has one of its JSON types.
            plain = [each for each in alternatives
                     if each._kind in (str, int, float) and isinstance(to_plain(value), each._kind)]
            changes = [each.change(value) for each in plain or alternatives]
            return changes[0] if all(changes) else None
        if self._fields:
            return _first((self._fields.get(name, _ANY), each) for name, each in _fields_of(value))
        if self._converts and not self._parts and self._kind not in COLLECTIONS:
            return None
        if isinstance(value, dict):
            return self._change_of_mapping(value)
        if isinstance(value, list) or (
                self._kind in COLLECTIONS and isinstance(value, (tuple, set, frozenset))):
            if self._kind is tuple and len(self._parts) > 1:
                return _first(zip(self._parts, value))
            return (self._parts or [_ANY])[0]._change_of_any(value)
        if (self._converts and self._kind not in COLLECTIONS) or (sent := to_plain(value)) is value:
            return None  # it is converted, or the encoder rejects it
        return f"a value of type {type(value).__name__} will arrive as {type(sent).__name__}"

    def _change_of_mapping(self, value: dict[Any, Any]) -> str | None:
        for key in () if self._converts_keys else value:
            if not isinstance(key, str):
                return f"a key of type {type(key).__name__} will arrive as str"
        return (self._parts[1] if len(self._parts) == 2 else _ANY)._change_of_any(value.values())

    def _change_of_any(self, values: Iterable[object]) -> str | None:
        for value in values:
            if not isinstance(value, _SCALARS) and (change := self.change(value)):
                return change
        return None

    @cached_property
    def _converts(self) -> bool:
        return converts(self._hint)

    @cached_property
    def _converts_keys(self) -> bool:
        return self._converts and converts(types.GenericAlias(
            dict, (self._parts[0]._hint if self._parts else Any, Any)))

    @cached_property
    def _parts(self) -> list["_Shape"]:
        return [_Shape(each) for each in typing.get_args(self._hint) if each is not ...]

    @cached_property
    def _alternatives(self) -> list["_Shape"]:
        """The members of a union, or what a NewType or an alias stands for."""
        if self._kind in (typing.Union, types.UnionType):
            return self._parts
        return [_Shape(getattr(self._hint, name)) for name in ("__supertype__", "__value__")
                if self._converts and hasattr(self._hint, name)]

    @cached_property
    def _fields(self) -> dict[str, "_Shape"]:
        return {name: _Shape(hint) for name, hint in field_hints(self._kind).items()}


_ANY = _Shape(Any)


def _first(pairs: Iterable[tuple[_Shape, object]]) -> str | None:
    return next(filter(None, (shape.change(value) for shape, value in pairs)), None)


def _fields_of(value: Any) -> Iterator[tuple[str, object]]:
    """Any other value is converted as the annotation asks, or fails in the worker."""
    if dataclasses.is_dataclass(value):
        yield from ((each.name, getattr(value, each.name))
                    for each in dataclasses.fields(value) if each.init)
    elif isinstance(value, dict):
        yield from value.items()
    elif isinstance(value, tuple):
        yield from zip(getattr(value, "_fields", ()), value)
