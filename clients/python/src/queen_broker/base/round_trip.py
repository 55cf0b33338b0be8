"""Rejects the values that their reader would not receive as they were sent.

It follows the annotations, and avoids the application's constructors and validators, which may have
side effects. A value that JSON cannot hold at all passes, and the encoder rejects it.

Following an annotation for each part of a payload would cost several times its encoding. Each check
therefore takes all the values that share an annotation and a depth.
"""
import dataclasses
import json
import math
import types
import typing
from collections import defaultdict
from collections.abc import Mapping
from contextlib import suppress
from datetime import datetime, tzinfo
from functools import cached_property
from itertools import chain, compress
from operator import attrgetter
from typing import Any

from ..errors import ValidationError
from . import model_fields
from .arguments import (
    COLLECTIONS, DICTS, MAPPINGS, MAX_DEPTH, Decoder, Signature, decoder, field_hints, is_model,
    is_parsed, sent_fields, to_json, to_plain, too_deep)
from .signatures import signature_of

SCALARS = frozenset((str, int, float, bool, type(None)))
_ACCEPTED: dict[Any, Any] = {
    **{each: each for each in (*SCALARS, dict)}, float: (int, float), list: (list, tuple)}
"""The values that each JSON type takes as a member of a union."""


class _Change(Exception):
    """Its arguments describe a change, without any value, and perhaps its remedy."""


def require_unchanged(subject: str, value: object) -> None:
    """Raises TypeError unless the value is plain JSON, for a reader that has no annotation."""
    if type(value) not in SCALARS:
        _require(_ANY, value, subject, "convert it")


class RoundTrip:
    def __init__(self, task: str, signature: Signature) -> None:
        self._task = task
        self._signature = signature
        self._shapes: dict[str, Shape] = {}

    def check(self, arguments: Mapping[str, object]) -> None:
        """Raises TypeError unless the task's annotations restore the arguments."""
        for name, value in arguments.items():
            if (parameter := self._signature.parameter_of(name)) not in self._shapes:
                self._shapes[parameter] = Shape(self._signature.hint(parameter))
            if type(value) not in SCALARS or self._shapes[parameter].decode:
                subject = f"the argument {name} of task {self._task}"
                _require(self._shapes[parameter], value, subject, "convert or annotate it")


def _require(shape: "Shape", value: object, subject: str, advice: str) -> None:
    try:
        shape.check([value], MAX_DEPTH)
    except _Change as change:
        raise TypeError(f"in {subject}, {'; '.join((*change.args, advice)[:2])}") from None
    except RecursionError:
        raise too_deep(subject) from None


def _by_type(values: list[Any]) -> list[tuple[Any, list[Any]]]:
    """Lists each object once, because the parts of a circular value would multiply."""
    if len(values) == 1:
        return [(type(values[0]), values)]
    distinct = list(dict(zip(map(id, values), values)).values())
    kinds = list(map(type, distinct))
    return [(kind, list(compress(distinct, map({kind}.__contains__, kinds))))
            for kind in dict.fromkeys(kinds)]


def _check_plain(value: Any, levels: int) -> None:
    """Visits every part of most payloads, so it makes no call for a scalar."""
    if levels <= 0:
        raise RecursionError
    if isinstance(value, DICTS):
        for key, each in value.items():
            if type(key) is not str:
                _check_key(key)
            if type(each) not in SCALARS:
                _check_plain(each, levels - 1)
    elif isinstance(value, list) or type(value) is tuple:
        for each in value:
            if type(each) not in SCALARS:
                _check_plain(each, levels - 1)
    # An IntEnum or a StrEnum equals its JSON.
    elif not isinstance(value, (str, int, float)) and (sent := to_plain(value)) is not value:
        raise _Change(
            f"a value of type {type(value).__name__} would arrive as {type(sent).__name__}")


def _check_key(key: object) -> None:
    if not isinstance(key, str):
        raise _Change(f"a key of type {type(key).__name__} would arrive as str")


def _check_zone(zone: tzinfo | None) -> None:
    """Only the offset travels, so the handler's calendar arithmetic would miss a change of it."""
    is_changing = False
    with suppress(Exception):  # an application's own zone may need a date
        is_changing = zone is not None and zone.utcoffset(None) is None
    if is_changing:
        raise _Change("a datetime would arrive without its time zone",
                      "convert it to UTC, and pass the zone's name if the task needs it")


class Shape:
    """An annotation. Its parts are read on demand, because it may refer to itself."""

    def __init__(self, hint: Any) -> None:
        self._hint = hint
        self._kind = typing.get_origin(hint) or hint

    def check(self, values: list[Any], levels: int) -> None:
        """Raises _Change, or RecursionError if a value has more than `levels`."""
        if not self.decode or levels <= 0:
            return _check_plain(values, levels + 1)
        for kind, alike in _by_type(values):
            if self._alternatives:
                self._check_union(kind, alike, levels)
            elif self._fields:
                self._check_records(kind, alike, levels)
            elif self._kind in COLLECTIONS:
                self._check_collections(kind, alike, levels)
            elif self._kind in MAPPINGS:
                self._check_mappings(kind, alike, levels)
            elif is_parsed(self._kind) or self._kind is typing.Literal:
                self._check_parsed(kind, alike, self.decode)
            elif is_model(kind) and self._kind in kind.__mro__:
                if _model_fields(kind) - _model_fields(self._kind):
                    raise self._arrives_as_this(alike[0])
                for each in alike:
                    _check_model(each)
            elif alike[0] is None and not (
                    is_model(self._kind) and _model_fields(self._kind) & {"root", "__root__"}):
                raise self._invalid(None)

    def match(self, value: object) -> tuple["Shape", bool]:
        """Returns the member of a union that describes a JSON value, and whether the annotation
        leaves its type open. It does unless it converts the value, or names the type that it has.
        """
        if self._alternatives:
            matches = [each.match(value) for each in self._alternatives]
            fitting = (shape for shape, _ in matches if shape._json_type is type(value))
            return next(fitting, matches[0][0]), all(is_open for _, is_open in matches)
        is_named = self._kind is typing.Literal or isinstance(value, _ACCEPTED.get(self._kind, ()))
        return self, not (is_named or self.decode)

    def of_keys(self) -> "Shape":
        return self._parts[0] if self._kind in MAPPINGS and self._parts else self._of_others()

    def of_part(self, key: str | int) -> "Shape":
        """Returns the annotation of an item, a dictionary's value or a field."""
        if self._fields:
            fields = dict(enumerate(self._fields.values())) if type(key) is int else self._fields
            return typing.cast(dict[object, Shape], fields).get(key, _ANY)
        if self._json_type and self._parts:
            is_fixed = self._kind is tuple and isinstance(key, int) and key < len(self._parts)
            return self._parts[int(key) if is_fixed else -1]
        return self._of_others()

    def _of_others(self) -> "Shape":
        """A model converts all its parts."""
        return self if self.decode and not self._json_type else _ANY

    @cached_property
    def _json_type(self) -> type | None:
        """For a collection, a mapping or a record: the type that it has in JSON."""
        if self._fields:
            return list if issubclass(self._kind, tuple) else dict
        return dict if self._kind in MAPPINGS else list if self._kind in COLLECTIONS else None

    # The values of each of the following checks have the type `kind`.

    def _check_parsed(self, kind: type, values: list[Any], decode: Decoder) -> None:
        if issubclass(kind, datetime):
            for zone in {id(each.tzinfo): each.tzinfo for each in values}.values():
                _check_zone(zone)
        if self._kind is bytes and issubclass(kind, str):  # it would be read as base64
            raise self._arrives_as_this(values[0])
        if kind is not self._kind and not all(_accepts(decode, each) for each in values):
            raise self._invalid(values[0])

    def _check_collections(self, kind: type, values: list[Any], levels: int) -> None:
        is_fixed = self._kind is tuple and self._parts and ... not in self._hint.__args__
        if not issubclass(kind, (list, tuple, set, frozenset)) or (
                is_fixed and set(map(len, values)) != {len(self._parts)}):
            raise self._invalid(values[0])
        columns: Any = zip(*values) if is_fixed else [chain.from_iterable(values)]
        for part, column in zip(self._parts or [_ANY], columns):
            part.check(list(column), levels - 1)

    def _check_records(self, kind: type, values: list[Any], levels: int) -> None:
        columns: dict[str, list[Any]] = defaultdict(list)
        if sent_fields(kind) is not None:
            for name in self._require_fields(values[0]):
                columns[name] = list(map(attrgetter(name), values))
        else:
            is_typed_dict = kind is dict and issubclass(self._kind, dict)
            for fields in values if is_typed_dict else map(self._require_fields, values):
                for name, each in fields.items():
                    columns[name].append(each)
        for name, column in columns.items():
            self._fields.get(name, _ANY).check(column, levels - 1)
        if dataclasses.is_dataclass(kind) and (lost := _lost_field(values)):
            raise _Change(f"the field {lost} of {kind.__name__} would arrive changed",
                          "remove its init=False, or add compare=False if that does not matter")

    def _require_fields(self, value: Any) -> dict[str, object]:
        """Returns the fields of a value that this record accepts."""
        fields = _fields_of(value)
        if issubclass(self._kind, tuple):
            fits = isinstance(value, (list, tuple)) and len(value) <= len(self._fields)
            fields = dict(zip(self._fields, value)) if fits else None
        if fields is None:
            raise self._invalid(value)
        if fields.keys() != self._fields.keys() and not issubclass(self._kind, dict):
            try:
                signature_of(self._kind).bind(**fields)
            except TypeError as error:
                raise _Change(f"{self._invalid(value)} ({error})") from None
        return fields

    def _check_mappings(self, kind: type, values: list[Any], levels: int) -> None:
        if not issubclass(kind, DICTS):
            raise self._invalid(values[0])
        keys = list(chain.from_iterable(values))
        if not self._decode_keys:
            for key in dict(zip(map(type, keys), keys)).values():
                _check_key(key)
        elif self._parts[0]._kind is bytes:
            self._parts[0].check(keys, levels)
        self._parts[1].check([part for each in values for part in each.values()], levels - 1)
        if self._decode_keys and not all(
                _accepts(self._decode_keys, dict.fromkeys(each)) for each in values):
            raise _Change("a key is not valid")

    def _check_union(self, kind: type, values: list[Any], levels: int) -> None:
        """The first member that accepts the JSON converts it, unless it has a member's type."""
        members = [each for each in self._alternatives
                   if each.decode or issubclass(kind, _ACCEPTED.get(each._kind, object))]
        if dataclasses.is_dataclass(kind):
            names = set(_fields_of(values[0]) or ())
            first = next((each for each in members if each._fields.keys() == names), None)
            if first and first._fields and not issubclass(kind, first._kind):
                raise first._arrives_as_this(values[0])
        plain = [each for each in self._alternatives if each._kind in (str, int, float)]
        if len(members) == 1 and not plain:  # as in an Optional
            return members[0].check(values, levels)
        for value in values:
            fitting = [each for each in plain if isinstance(to_plain(value), each._kind)]
            _check_any_of(fitting or members, value, levels)

    def _arrives_as_this(self, value: object) -> _Change:
        return _Change(
            f"a value of type {type(value).__name__} would arrive as {self._kind.__name__}")

    def _invalid(self, value: object) -> _Change:
        return _Change(
            f"a value of type {type(value).__name__} is not a valid {self._kind.__name__}")

    @cached_property
    def decode(self) -> Decoder | None:
        return decoder(self._hint)

    @cached_property
    def _decode_keys(self) -> Decoder | None:
        return decoder(types.GenericAlias(dict, (self._parts[0]._hint, Any)))

    @cached_property
    def _parts(self) -> list["Shape"]:
        return [Shape(each) for each in typing.get_args(self._hint) if each is not ...]

    @cached_property
    def _alternatives(self) -> list["Shape"]:
        """The members of a union, or what a NewType or an alias stands for."""
        if self._kind in (typing.Union, types.UnionType):
            return self._parts
        return [Shape(getattr(self._hint, name)) for name in ("__supertype__", "__value__")
                if hasattr(self._hint, name)]

    @cached_property
    def _fields(self) -> dict[str, "Shape"]:
        with suppress(TypeError, ValueError):  # the constructor cannot be inspected
            return {name: Shape(hint) for name, hint in field_hints(self._kind).items()}
        return {}


_ANY = Shape(Any)


def _check_any_of(shapes: list[Shape], value: object, levels: int) -> None:
    changes = []
    for each in shapes:
        try:
            return each.check([value], levels)
        except _Change as change:
            changes.append(change)
    raise changes[0]


def _check_model(model: Any) -> None:
    """Pydantic converts a model's fields by its own rules, so this finds only what those lose."""
    kind = type(model)
    for name, spec in model_fields.specs_of(kind).items():
        value = getattr(model, name, None)
        if model_fields.is_excluded(spec):
            if not model_fields.has_default(model, name, spec):
                raise _Change(f"the field {name} of {kind.__name__} is excluded, and would be lost",
                              "pass its value in another argument")
        elif type(value) not in (str, int, bool) and not model_fields.is_custom(kind, name, spec):
            _check_field(kind, model_fields.classes_in(spec.annotation), value)


def _check_field(model: type, classes: tuple[type, ...], value: Any) -> None:
    """`classes` are all that the field's annotation names. `object` stands for an open part."""
    declared = [each for each in classes if each is not object and isinstance(value, each)]
    if isinstance(value, float) and not math.isfinite(value) and model_fields.drops_nan(model):
        raise _Change("a float that is not finite would arrive as None")
    if object in classes and not declared:
        _check_plain([value], MAX_DEPTH)
    elif isinstance(value, datetime):
        _check_zone(value.tzinfo)
    elif is_model(type(value)):
        fields = _model_fields(type(value))
        if declared and all(is_model(each) and fields - _model_fields(each) for each in declared):
            raise Shape(declared[0])._arrives_as_this(value)
        _check_model(value)
    elif isinstance(value, (*DICTS, list, tuple, set, frozenset)):
        for each in value.values() if isinstance(value, DICTS) else value:
            _check_field(model, classes, each)


def _model_fields(model: Any) -> set[str]:
    return set(model_fields.specs_of(model))


def _accepts(decode: Decoder, value: object) -> bool:
    try:
        decode(json.loads(to_json(value)), "")
    except ValidationError:
        return False
    return True


def _fields_of(value: Any) -> dict[str, object] | None:
    """Returns None unless the value travels as an object."""
    if dataclasses.is_dataclass(value):
        return {each.name: getattr(value, each.name)
                for each in dataclasses.fields(value) if each.init}
    fields = to_plain(value) if is_model(type(value)) else value
    return fields if isinstance(fields, DICTS) else None


def _lost_field(values: list[Any]) -> str | None:
    """A field with init=False is not sent, and only the constructor can tell what it becomes."""
    names = [each.name for each in dataclasses.fields(values[0]) if each.compare and not each.init]
    for value in values if names else ():
        with suppress(Exception):  # the constructor fails, or a value cannot be compared
            copy = dataclasses.replace(value)
            for name in names:
                if getattr(copy, name, None) != getattr(value, name, None):
                    return name
    return None
