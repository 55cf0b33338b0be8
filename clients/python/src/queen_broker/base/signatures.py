"""Finds the parameters with which a function can be called, also through its decorators."""
import inspect
import sys
from collections.abc import Callable
from inspect import Parameter
from typing import Any

SUPPLIED = object()
"""The default of a parameter that a decorator may supply."""


def signature_of(function: Callable[..., object]) -> inspect.Signature:
    """A decorator's wrapper decides, unless it passes its arguments on to the wrapped function."""
    if not (inspect.isfunction(function) and (wrapped := getattr(function, "__wrapped__", None))):
        return _inspect(function)
    outer, inner = _inspect(function, follow_wrapped=False), signature_of(wrapped)
    if all(each.kind is not each.VAR_KEYWORD for each in outer.parameters.values()):
        return outer
    own = {name: each for name, each in outer.parameters.items()
           if each.kind in (each.POSITIONAL_OR_KEYWORD, each.KEYWORD_ONLY)}
    if own.keys() <= inner.parameters.keys():
        return inner
    # The wrapper has a parameter of its own, which may stand for any of the wrapped function's.
    by_position = any(each.kind is each.POSITIONAL_OR_KEYWORD for each in own.values())
    passed = [_optional(each, by_position) for name, each in inner.parameters.items()
              if name not in own]
    return inner.replace(parameters=sorted([*own.values(), *passed], key=lambda each: each.kind))


def annotations_of(kind: type) -> dict[str, Any]:
    """Returns a class's own annotations, even if only a type checker imports their names."""
    if sys.version_info >= (3, 14):
        from annotationlib import Format, get_annotations
        return get_annotations(kind, format=Format.FORWARDREF)
    return inspect.get_annotations(kind)


def _optional(parameter: Parameter, is_keyword_only: bool) -> Parameter:
    if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
        return parameter
    return parameter.replace(
        kind=parameter.KEYWORD_ONLY if is_keyword_only else parameter.kind,
        default=SUPPLIED if parameter.default is parameter.empty else parameter.default)


def _inspect(function: Callable[..., object], **options: Any) -> inspect.Signature:
    if sys.version_info >= (3, 14):  # it would evaluate names that only a type checker imports
        from annotationlib import Format
        options["annotation_format"] = Format.FORWARDREF
    return inspect.signature(function, **options)
