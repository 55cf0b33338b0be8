"""Rejects the values that their reader would not receive as they were sent.

It follows the annotations and builds no object, because a constructor may have side effects. A
value that JSON cannot hold at all passes, and the encoder rejects it.
"""
import dataclasses
import types
import typing
from collections.abc import Iterator, Mapping
from contextlib import suppress
from datetime import datetime
from functools import cached_property
from typing import Any

from .arguments import (
    COLLECTIONS, MAX_DEPTH, Signature, converts, field_hints, is_model, to_plain, too_deep)

_SCALARS = frozenset((str, int, float, bool, type(None)))


class _Change(Exception):
    """Its arguments describe a change, without any value, and perhaps its remedy."""


def require_unchanged(subject: str, value: object) -> None:
    """Raises TypeError unless the value is plain JSON, for a reader that has no annotation."""
    if type(value) not in _SCALARS:
        _require(_ANY, value, subject, "convert it")


class RoundTrip:
    def __init__(self, task: str, signature: Signature) -> None:
        self._task = task
        self._signature = signature
        self._shapes: dict[str, _Shape] = {}

    def check(self, arguments: Mapping[str, object]) -> None:
        """Raises TypeError unless the task's annotations restore the arguments."""
        for name, value in arguments.items():
            if type(value) not in _SCALARS:
                if (parameter := self._signature.parameter_of(name)) not in self._shapes:
                    self._shapes[parameter] = _Shape(self._signature.hint(parameter))
                subject = f"the argument {name} of task {self._task}"
                _require(self._shapes[parameter], value, subject, "convert or annotate it")


def _require(shape: "_Shape", value: object, subject: str, advice: str) -> None:
    try:
        shape.check(value, MAX_DEPTH)
    except _Change as change:
        raise TypeError(f"in {subject}, {'; '.join((*change.args, advice)[:2])}") from None
    except RecursionError:
        raise too_deep(subject) from None


def _check_plain(value: Any, levels: int) -> None:
    """Visits every part of most payloads, so it makes no call for a scalar."""
    if levels <= 0:
        raise RecursionError
    if isinstance(value, dict):
        for key, each in value.items():
            if type(key) is not str:
                _check_key(key)
            if type(each) not in _SCALARS:
                _check_plain(each, levels - 1)
    elif isinstance(value, list) or type(value) is tuple:
        for each in value:
            if type(each) not in _SCALARS:
                _check_plain(each, levels - 1)
    # An IntEnum or a StrEnum equals its JSON.
    elif not isinstance(value, (str, int, float)) and (sent := to_plain(value)) is not value:
        raise _Change(
            f"a value of type {type(value).__name__} would arrive as {type(sent).__name__}")


def _check_key(key: object) -> None:
    if not isinstance(key, str):
        raise _Change(f"a key of type {type(key).__name__} would arrive as str")


def _check_zone(time: datetime) -> None:
    """Only the offset travels, so the handler's calendar arithmetic would miss a change of it."""
    is_changing = False
    with suppress(Exception):  # an application's own zone may need a date
        is_changing = time.tzinfo is not None and time.tzinfo.utcoffset(None) is None
    if is_changing:
        raise _Change("a datetime would arrive without its time zone",
                      "convert it to UTC, and pass the zone's name if the task needs it")


class _Shape:
    """An annotation. Its parts are read on demand, because it may refer to itself."""

    def __init__(self, hint: Any) -> None:
        self._hint = hint
        self._kind = typing.get_origin(hint) or hint

    def check(self, value: Any, levels: int) -> None:
        """Raises _Change, or RecursionError if the value has more than `levels`."""
        if type(value) in _SCALARS:
            return
        if not self._converts or levels <= 0:
            _check_plain(value, levels)
        elif self._alternatives:
            self._check_union(value, levels)
        elif self._fields:
            for name, each in _fields_of(value):
                self._fields.get(name, _ANY).check(each, levels - 1)
        elif self._kind in COLLECTIONS and isinstance(value, (list, tuple, set, frozenset)):
            parts = self._parts or [_ANY]
            for part, each in zip(parts if len(parts) > 1 else parts * len(value), value):
                part.check(each, levels - 1)
        elif len(self._parts) == 2 and isinstance(value, dict):
            for key, each in value.items():
                if not self._converts_keys:
                    _check_key(key)
                self._parts[1].check(each, levels - 1)
        elif self._kind in COLLECTIONS:
            _check_plain(value, levels)
        elif isinstance(value, datetime):
            _check_zone(value)
        elif is_model(type(value)) and self._kind in type(value).__mro__:
            if _model_fields(type(value)) - _model_fields(self._kind):
                raise self._arrives_as_this(value)

    def _check_union(self, value: Any, levels: int) -> None:
        """The first member that accepts the JSON converts it, unless it has a member's type."""
        members = self._alternatives
        if dataclasses.is_dataclass(value):
            names = {name for name, _ in _fields_of(value)}
            first = next((each for each in members if each._fields.keys() == names), None)
            if first and first._fields and not isinstance(value, first._kind):
                raise first._arrives_as_this(value)
        plain = [each for each in members
                 if each._kind in (str, int, float) and isinstance(to_plain(value), each._kind)]
        changes = []
        for each in plain or members:
            try:
                return each.check(value, levels)
            except _Change as change:
                changes.append(change)
        raise changes[0]

    def _arrives_as_this(self, value: object) -> _Change:
        return _Change(
            f"a value of type {type(value).__name__} would arrive as {self._kind.__name__}")

    @cached_property
    def _converts(self) -> bool:
        return converts(self._hint)

    @cached_property
    def _converts_keys(self) -> bool:
        return converts(types.GenericAlias(dict, (self._parts[0]._hint, Any)))

    @cached_property
    def _parts(self) -> list["_Shape"]:
        return [_Shape(each) for each in typing.get_args(self._hint) if each is not ...]

    @cached_property
    def _alternatives(self) -> list["_Shape"]:
        """The members of a union, or what a NewType or an alias stands for."""
        if self._kind in (typing.Union, types.UnionType):
            return self._parts
        return [_Shape(getattr(self._hint, name)) for name in ("__supertype__", "__value__")
                if hasattr(self._hint, name)]

    @cached_property
    def _fields(self) -> dict[str, "_Shape"]:
        with suppress(TypeError, ValueError):  # the constructor cannot be inspected
            return {name: _Shape(hint) for name, hint in field_hints(self._kind).items()}
        return {}


_ANY = _Shape(Any)


def _model_fields(model: Any) -> set[str]:
    return set(model.model_fields if hasattr(model, "model_fields") else model.__fields__)


def _fields_of(value: Any) -> Iterator[tuple[str, object]]:
    """Any other value is converted as the annotation asks, or fails in the worker."""
    if dataclasses.is_dataclass(value):
        yield from ((each.name, getattr(value, each.name))
                    for each in dataclasses.fields(value) if each.init)
    elif isinstance(value, dict):
        yield from value.items()
    elif isinstance(value, tuple):
        yield from zip(getattr(value, "_fields", ()), value)
