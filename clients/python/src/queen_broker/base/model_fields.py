"""Reads what a model of Pydantic 1 or 2 declares about its fields."""
import typing
from collections.abc import Iterator
from contextlib import suppress
from typing import Any


def specs_of(model: Any) -> dict[str, Any]:
    """Returns Pydantic's description of each field, by name."""
    return dict(model.model_fields if hasattr(model, "model_fields") else model.__fields__)


def is_excluded(spec: Any) -> bool:
    return getattr(spec, "field_info", spec).exclude is True


def has_default(model: Any, name: str, spec: Any) -> bool:
    """Whether the caller has left a field out, or has given it the value of its default."""
    given = model.model_fields_set if hasattr(model, "model_fields_set") else model.__fields_set__
    return name not in given or bool(getattr(model, name) == spec.default)


def is_custom(model: Any, name: str, spec: Any) -> bool:
    """Whether the application's own serializer decides how a field travels."""
    if decorators := getattr(model, "__pydantic_decorators__", None):
        return (bool(decorators.model_serializers)
                or any({name, "*"} & set(each.info.fields)
                       for each in decorators.field_serializers.values())
                or any(type(each).__name__.endswith("Serializer") for each in spec.metadata))
    return False


def drops_nan(model: Any) -> bool:
    """Whether the model writes an infinite float or NaN as null."""
    config = getattr(model, "model_config", None)
    return config is not None and config.get("ser_json_inf_nan", "null") == "null"


def classes_in(hint: Any) -> tuple[type, ...]:
    """The classes that an annotation names at any depth, with `object` for a part that is open."""
    return tuple(_classes(hint))


def _classes(hint: Any) -> Iterator[type]:
    kind, members = typing.get_origin(hint) or hint, typing.get_args(hint)
    if hint is Any or not members and kind in (dict, list, tuple, set):
        yield object
    if isinstance(kind, type) and kind is not Any:
        with suppress(TypeError):  # a TypedDict or a protocol cannot be tested for
            isinstance(None, kind)
            yield kind
    for member in members:
        yield from _classes(member)
