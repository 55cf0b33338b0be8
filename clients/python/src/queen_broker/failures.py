"""Stores the error of a step as JSON, and rebuilds it from the classes that are loaded."""
import inspect
import math
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from .errors import describe, members

_MAX_TEXT = 10_000  # characters; a guess
_MAX_MEMBERS = 20  # of an exception group; a guess


def to_failure(error: BaseException) -> dict[str, Any]:
    classes = [each for each in type(error).__mro__ if issubclass(each, BaseException)]
    # A slot such as OSError.filename changes the message once it is set, even to None.
    slots = {name: value for each in classes for name, slot in vars(each).items()
             if inspect.ismemberdescriptor(slot) and not name.startswith("__")
             and (value := getattr(error, name, None)) is not None}
    return {
        "classes": [each.__name__ for each in classes],
        "modules": [each.__module__ for each in classes],
        "message": _scalar(describe(error, default="")),
        "args": [_scalar(each) for each in error.args],
        "attributes": {name: _scalar(value) for name, value in {**slots, **vars(error)}.items()
                       if value is None or _scalar(value) is not None},
        "errors": [to_failure(each) for each in members(error)[:_MAX_MEMBERS]],
    }


def rebuild(failure: dict[str, Any]) -> BaseException:
    """Calls no constructor. A class that is not loaded is replaced by its nearest base."""
    names, message = failure["classes"], failure["message"]
    errors = [rebuild(each) for each in failure.get("errors", ())]
    loaded = list(dict.fromkeys(_subclasses(BaseException)))
    for name, module in zip(names, failure.get("modules") or [None] * len(names)):
        named = [each for each in loaded if each.__name__ == name]
        # The class may have moved, and a function that defines it does so in each call.
        bases = [each for each in named if each.__module__ == module] or named
        with suppress(Exception):  # the class is missing, or cannot be created in this way
            if len(bases) == 1 and name == names[0]:
                if str(error := _create(bases[0], failure, errors)) == message:
                    return error
        with suppress(Exception):
            return _create(type(names[0], (bases[-1], *bases[:-1]), {
                "__module__": module, "__str__": lambda _: message, "_rebuilt": True,
            }), failure, errors)
    return Exception(message)


def _create(kind: Any, failure: dict[str, Any], errors: list[BaseException]) -> BaseException:
    builtin = next(each for each in kind.__mro__ if each.__module__ == "builtins")
    error: BaseException = builtin.__new__(kind, *([failure["attributes"]["message"], errors]
                                                   if errors else []))
    error.args = tuple(failure.get("args", [failure["message"]]))
    for name, value in failure["attributes"].items():
        with suppress(AttributeError):
            object.__setattr__(error, name, value)
    return error


def _subclasses(kind: type) -> Iterator[type]:
    yield kind
    for each in type.__subclasses__(kind):
        if "_rebuilt" not in vars(each):
            yield from _subclasses(each)


def _scalar(value: object) -> object:
    if isinstance(value, str):
        return value[:_MAX_TEXT].encode(errors="replace").decode()
    is_number = isinstance(value, int) or (isinstance(value, float) and math.isfinite(value))
    return value if is_number else None
