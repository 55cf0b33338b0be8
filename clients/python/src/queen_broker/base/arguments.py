"""Converts arguments and results to JSON, and back to what their annotations say."""
import base64
import builtins
import dataclasses
import inspect
import json
import sys
import types
import typing
from collections import abc
from collections.abc import Callable
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum, EnumMeta
from functools import cached_property, lru_cache, partial
from pathlib import PurePath
from typing import Any
from uuid import UUID

from ..errors import ArgumentError, BrokerError, ValidationError
from .iso import parse_date, parse_time, parse_time_of_day
from .signatures import SUPPLIED, annotations_of, signature_of

Decoder = Callable[[Any, str], Any]
"""Takes a JSON value, and the name of its field for an error."""

MAX_STORED = 64 * 1024  # bytes; the broker's limit
MAX_DEPTH = 512  # the broker's limit
_MASK = '"**********"'
_JSON_TYPES = (str, int, float, bool, type(None), list, dict)
COLLECTIONS: dict[type, type] = {
    list: list, set: set, frozenset: frozenset, tuple: tuple, abc.Set: set, abc.Sequence: list,
    abc.Collection: list, abc.Iterable: list}
DICTS: tuple[type[dict[Any, Any]], ...] = (dict, getattr(builtins, "frozendict", dict))
"""The types that travel as objects. The second is new in Python 3.15."""
MAPPINGS = (*DICTS, abc.Mapping, abc.MutableMapping)
PARSERS: dict[type, Callable[[Any], object]] = {
    UUID: UUID,
    bytes: lambda value: base64.b64decode(value, validate=True),
    Decimal: lambda value: Decimal(str(value)),
    date: parse_date,
    datetime: parse_time,
    time: parse_time_of_day,
    timedelta: lambda value: timedelta(seconds=value),
}


def to_json(value: object) -> str:
    try:
        try:
            return _encode(value)
        except TypeError:  # the encoder does not convert keys
            pass
        return _encode(to_plain(value))
    except RecursionError:
        raise too_deep("the value") from None


def too_deep(subject: str) -> BrokerError:
    """The error with which a broker would reject the value."""
    return BrokerError(f"{subject} is nested too deeply, or is circular; {MAX_DEPTH} levels are "
                       "allowed (status 400)", 400, "bad_request")


def to_stored(value: object, limit: int = MAX_STORED) -> str:
    """Encodes a result, the value of a step or that of a signal."""
    text = to_json(value)
    if (size := len(text.encode())) > limit:
        raise ValueError(f"it has {size} bytes, and the limit is {limit}")
    return text


def to_plain(value: Any) -> Any:
    if isinstance(value, DICTS) and not isinstance(value, Enum):
        return {to_plain(key): to_plain(each) for key, each in value.items()}
    if isinstance(value, (list, tuple)) and not isinstance(value, Enum):
        return [to_plain(each) for each in value]
    converted = _convert(value)
    return value if converted is value else to_plain(converted)


@lru_cache(1024)
def sent_fields(kind: type) -> tuple[str, ...] | None:
    """Of a dataclass that travels as its fields. Any other type has None."""
    if not dataclasses.is_dataclass(kind) or issubclass(kind, Enum) or hasattr(kind, "_to_stored"):
        return None
    return tuple(each.name for each in dataclasses.fields(kind) if each.init)


def _convert(value: Any) -> Any:
    """Converts the value itself to a JSON type if it can, and leaves its parts as they are."""
    if (names := sent_fields(value.__class__)) is not None:
        return {name: getattr(value, name) for name in names}
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, (set, frozenset)):
        return list(value)
    if isinstance(value, (UUID, Decimal, PurePath)):
        return str(value)
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, (date, time)):
        return value.isoformat()
    if hasattr(type(value), "_to_stored"):  # a JobHandle
        return value._to_stored()
    if isinstance(value, timedelta):
        return value.total_seconds()
    if is_model(type(value)):
        dump = getattr(value, "model_dump_json", None)
        text = dump(by_alias=True, round_trip=True) if dump else value.json(by_alias=True)
        plain, name = _with_input_names(value, json.loads(text)), type(value).__name__
        if _MASK in text and _model(type(value), plain, name) != value:
            raise TypeError(f"{name} has a secret field, which Pydantic replaces with asterisks; "
                            "give that field a serializer")
        return plain
    return value


def _convert_or_fail(value: object) -> object:
    if (converted := _convert(value)) is value:
        raise TypeError(f"Object of type {type(value).__name__} is not JSON serializable")
    return converted


_encode = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"),
                           default=_convert_or_fail).encode


def _with_input_names(value: Any, plain: Any) -> Any:
    """Pydantic writes a field under its serialization alias, and reads its validation alias."""
    if getattr(value, "__pydantic_root_model__", False):
        return _with_input_names(value.root, plain)
    if isinstance(value, (list, tuple, dict)) and isinstance(plain, (list, dict)):
        if isinstance(value, dict) and isinstance(plain, dict) and len(value) == len(plain):
            return dict(zip(plain, map(_with_input_names, value.values(), plain.values())))
        if isinstance(plain, list) and len(value) == len(plain):
            return list(map(_with_input_names, value, plain))
    if not isinstance(plain, dict) or not hasattr(type(value), "model_fields"):
        return plain
    moved = [(name, _with_input_names(getattr(value, name), plain.pop(at)))
             for name, spec in type(value).model_fields.items()
             if (at := spec.serialization_alias or name) in plain]
    for name, each in moved:
        *path, last = _input_path(type(value), name)
        inner = plain
        for key in path:
            inner = inner.setdefault(key, {})
        inner[last] = each
    return plain


def _input_path(model: Any, name: str) -> list[str]:
    """The first path without a list index at which the model reads a field."""
    alias, config = model.model_fields[name].validation_alias or name, model.model_config
    if config.get("validate_by_alias") is False:
        return [name]
    by_name = [name] if config.get("populate_by_name") or config.get("validate_by_name") else []
    for choice in (*getattr(alias, "choices", [alias]), *by_name):
        path: list[Any] = getattr(choice, "path", [choice])
        if all(isinstance(key, str) for key in path):
            return path
    raise TypeError(f"{model.__name__} has a validation alias with a list index")


class Signature:
    """A task's parameters. Annotations are resolved at first use, when their names exist."""

    def __init__(self, function: Callable[..., object]) -> None:
        self.inspected = signature_of(function)
        function = getattr(function, "func", function)  # of a partial
        self._is_wrapped = hasattr(function, "__wrapped__")
        self._names = getattr(inspect.unwrap(function), "__globals__", {})

    def arguments(self, values: dict[str, Any]) -> dict[str, Any]:
        """Raises ArgumentError."""
        try:
            return self._fields.decode(values, "")
        except ValidationError as cause:
            error = ArgumentError(str(cause))
            error._raised = cause._raised
        raise error

    def result(self, value: object) -> Any:
        decode = decoder(self.result_hint())
        return decode(value, "the result") if decode and value is not None else value

    def result_hint(self) -> Any:
        return _resolve(self.inspected.return_annotation, self._names)

    def parameter_of(self, argument: str) -> str:
        """The last parameter, as in **kwargs, takes the arguments that have no other."""
        parameters = self.inspected.parameters
        return argument if argument in parameters else list(parameters)[-1]

    def hint(self, parameter: str) -> Any:
        return _hint_of(self.inspected.parameters[parameter], self._names)

    @cached_property
    def defaults(self) -> dict[str, Any]:
        return {name: each.default for name, each in self.inspected.parameters.items()
                if each.default is not each.empty and each.default is not SUPPLIED}

    @cached_property
    def _fields(self) -> "_Fields":
        # A decorator may supply or take arguments. Python's own error then names the wrong one.
        return _Fields(self.inspected, self._names, exact=not self._is_wrapped)


def result_hint(function: Callable[[], Any]) -> Any:
    """Returns a function's return annotation, which is Any if it cannot have one."""
    if getattr(function, "__name__", None) == "<lambda>":  # the usual case needs no inspection
        return Any
    try:
        return Signature(function).result_hint()
    except ValueError:  # a built-in function
        return Any


def is_parsed(kind: Any) -> bool:
    """Whether a worker makes a value of this type from a string or a number."""
    return kind in PARSERS or isinstance(kind, type) and issubclass(kind, (Enum, PurePath))


def field_hints(kind: Any) -> dict[str, Any]:
    """Of a dataclass, a TypedDict or a NamedTuple. Any other type has none."""
    if not isinstance(kind, type) or not _is_record(kind):
        return {}
    names = _names_of(kind)
    if issubclass(kind, dict):
        return {name: _resolve(hint, names) for name, hint in annotations_of(kind).items()}
    return {name: _hint_of(each, names) for name, each in signature_of(kind).parameters.items()}


def _is_record(kind: type) -> bool:
    return dataclasses.is_dataclass(kind) or (
        issubclass(kind, (dict, tuple)) and any(map(annotations_of, kind.__mro__)))


def _names_of(kind: type) -> dict[str, Any]:
    names: dict[str, Any] = {}
    for base in reversed(kind.__mro__):  # a field may be inherited from another module
        names |= {**vars(sys.modules.get(base.__module__, types)), base.__name__: base}
    return names


def _resolve(annotation: object, names: dict[str, Any]) -> Any:
    """Resolves one annotation, so that a failure does not affect the others."""
    holder = types.SimpleNamespace(__annotations__={"hint": annotation})
    try:
        return typing.get_type_hints(holder, names)["hint"]
    except Exception:
        return Any


def _hint_of(parameter: inspect.Parameter, names: dict[str, Any]) -> Any:
    hint = _resolve(parameter.annotation, names)
    return typing.Optional[hint] if parameter.default is None else hint


def is_model(hint: type) -> bool:
    pydantic = sys.modules.get("pydantic")
    return pydantic is not None and issubclass(hint, pydantic.BaseModel)


def decoder(hint: Any, aliases: tuple[object, ...] = ()) -> Decoder | None:
    """Returns None if the JSON value needs no conversion."""
    if hasattr(hint, "__supertype__"):  # a NewType
        return decoder(hint.__supertype__, aliases)
    if type(hint).__name__ == "TypeAliasType" and hint not in aliases:
        try:
            return decoder(hint.__value__, (*aliases, hint))
        except NameError:
            return None
    kind, members = typing.get_origin(hint) or hint, typing.get_args(hint)
    if kind is typing.Literal:
        enums = {type(each) for each in members if isinstance(each, Enum)}
        return decoder(enums.pop()) if len(enums) == 1 else None
    parts = [decoder(each, aliases) for each in members]
    if kind in (typing.Union, types.UnionType):
        return _union(members, parts) if any(parts) else None
    if not isinstance(kind, type):
        return None
    if is_parsed(kind):
        return _checked(kind, lambda value, _: PARSERS.get(kind, kind)(value))
    if hasattr(kind, "_from_stored"):  # a JobHandle
        restore = kind._from_stored
        return _checked(kind, lambda value, _: restore(value, parts[0] if parts else None))
    if is_model(kind):
        return _checked(kind, partial(_model, kind))
    if _is_record(kind):
        return _checked(kind, _Record(kind))
    if kind in COLLECTIONS and (any(parts) or COLLECTIONS[kind] is not list):
        fixed = kind is tuple and members and members[-1] is not ...
        return _checked(kind, partial(_collection, COLLECTIONS[kind], parts or [None], fixed))
    if kind in MAPPINGS and len(members) == 2:
        key = _number_key(members[0]) or parts[0]
        return _checked(kind, partial(_mapping, key, parts[1])) if key or parts[1] else None
    return None


def _number_key(hint: Any) -> Decoder | None:
    """JSON has turned such a key into a string."""
    kind = getattr(hint, "__supertype__", hint)
    if isinstance(kind, EnumMeta) and all(
            isinstance(each.value, int) for each in list[Any](kind)):
        return lambda text, _: kind(int(text))
    return (lambda text, _: kind(text)) if kind in (int, float) else None


def _checked(kind: type, decode: Decoder) -> Decoder:
    def checked(value: object, field: str) -> Any:
        try:
            return decode(value, field)
        except ValidationError:
            raise
        except Exception as cause:  # its text may contain the value, so only its class is kept
            is_usual = isinstance(cause, (ValueError, TypeError, ArithmeticError))
            error = ValidationError(f"{field} is not a valid {kind.__name__}"
                                    + ("" if is_usual else f" ({type(cause).__name__})"))
            error._raised = (type(cause).__name__,)
        raise error

    return checked


def _union(members: tuple[Any, ...], parts: list[Decoder | None]) -> Decoder:
    kinds = [typing.get_origin(each) or each for each, part in zip(members, parts) if not part]
    unchanged = {*kinds, *([int] if float in kinds else [])}
    has_unknown = any(each not in _JSON_TYPES for each in kinds)
    # A datetime also accepts a date, so it comes last.
    ordered = sorted(zip(members, parts), key=lambda member: member[0] is datetime)

    def decode(value: object, field: str) -> Any:
        errors = []
        for _, part in () if type(value) in unchanged else ordered:
            try:
                if part:
                    return part(value, field)
            except ValidationError as error:
                errors.append(error)
        if errors and not has_unknown:
            raise _combined(errors)
        return value

    return decode


def _collection(
    make: Any, parts: list[Decoder | None], fixed: object, value: object, field: str
) -> Any:
    if not isinstance(value, list):
        raise TypeError
    pairs = zip(parts if fixed else parts[:1] * len(value), value, strict=True)
    return make(part(each, f"{field}[{index}]") if part else each
                for index, (part, each) in enumerate(pairs))


def _mapping(key: Decoder | None, part: Decoder | None, value: Any, field: str) -> Any:
    return {key(name, f"a key of {field}") if key else name:
            part(each, f"{field}[...]") if part else each for name, each in value.items()}


def _model(model: Any, value: object, field: str) -> Any:
    try:
        return (getattr(model, "model_validate_json", None) or model.parse_raw)(to_json(value))
    except sys.modules["pydantic"].ValidationError as error:
        # Pydantic's messages can contain the value.
        problems = [ValidationError(
            f"{'.'.join(map(str, (field, *each['loc'])))} is not valid ({each['type']})")
            for each in error.errors()]
    raise _combined(problems)


def _combined(errors: list[ValidationError]) -> ValidationError:
    combined = ValidationError("; ".join(map(str, errors)))
    combined._raised = tuple(name for each in errors for name in each._raised)
    return combined


class _Fields:
    """The parameters of a function or of a constructor."""

    def __init__(self, signature: inspect.Signature, names: dict[str, Any], exact: bool) -> None:
        self.named: dict[str, Decoder | None] = {}
        self._others: Decoder | None = None
        self._required: set[str] = set()
        self._is_closed = exact
        for name, parameter in signature.parameters.items():
            decode = decoder(_hint_of(parameter, names))
            if parameter.kind is parameter.VAR_KEYWORD:
                self._others, self._is_closed = decode, False
            elif parameter.kind is not parameter.VAR_POSITIONAL:
                self.named[name] = decode
                if exact and parameter.default is parameter.empty:
                    self._required.add(name)

    def decode(self, values: dict[str, Any], prefix: str) -> dict[str, Any]:
        given = values.keys()
        if not given >= self._required or (self._is_closed and not given <= self.named.keys()):
            unknown = sorted(given - self.named.keys()) if self._is_closed else []
            raise ValidationError("; ".join([
                *(f"{prefix}{name} is missing" for name in sorted(self._required - given)),
                *(f"{prefix}{name} is unknown" for name in unknown)]))
        if not self._others and not any(self.named.values()):
            return values
        decoded, errors = dict(values), []
        for name, value in values.items():
            try:
                if decode := self.named.get(name, self._others):
                    decoded[name] = decode(value, prefix + name)
            except ValidationError as error:
                errors.append(error)
        if errors:
            raise _combined(errors)
        return decoded


class _Record:
    """Decodes a dataclass, a TypedDict or a NamedTuple. Its fields may refer to its own type."""

    def __init__(self, kind: type) -> None:
        self._kind = kind

    def __call__(self, value: Any, field: str) -> Any:
        if issubclass(self._kind, tuple):
            value = dict(zip(self._fields.named, value))
        if issubclass(self._kind, dict) and not any(self._fields.named.values()):
            return value
        return self._kind(**self._fields.decode(value, f"{field}."))

    @cached_property
    def _fields(self) -> _Fields:
        kind = self._kind
        if not issubclass(kind, dict):
            return _Fields(signature_of(kind), _names_of(kind), exact=True)
        fields = _Fields(inspect.Signature(), {}, exact=False)  # a key need not be a valid name
        fields.named = {name: decoder(hint) for name, hint in field_hints(kind).items()}
        return fields
