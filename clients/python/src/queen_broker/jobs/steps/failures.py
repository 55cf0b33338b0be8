"""Converts an exception to JSON and back, so that a saved failure can be raised again.

The JSON form, called a *failure*, has the error's class names, message, arguments and scalar
attributes. The steps save it for a failed step, and the worker for a failed child of `Job.invoke`.
Rebuilding imports nothing, and uses only the classes that are already loaded.
"""
import inspect
import math
from collections.abc import Iterator
from contextlib import suppress
from typing import Any, NoReturn

from ...errors import describe, members, without_credentials

_MAX_TEXT = 10_000  # the characters that are kept of a string; a guess
_MAX_MEMBERS = 20  # the members that are kept of an exception group; a guess
_MAX_DROPPED = 50  # how many names of dropped attributes are listed; a guess
# The parts of an error's `response` in which requests, httpx and botocore keep the status. Nothing
# else is saved, because headers, URLs and bodies can hold credentials.
_RESPONSE_ATTRIBUTES = ("status_code", "status", "reason", "reason_phrase", "ok")
_RESPONSE_KEYS = {"Error": ("Code", "Message"), "ResponseMetadata": ("HTTPStatusCode", "RequestId")}


class _Response:
    """The `response` of a rebuilt error. Reading an attribute that was not saved gives advice."""

    def __init__(self, attributes: dict[str, Any]) -> None:
        vars(self).update(attributes)

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(advice_on_dropped(f"response.{name}"))

    def __bool__(self) -> bool:
        return bool(vars(self).get("ok", True))  # as in requests


class _ResponseKeys(dict[str, Any]):
    """Like `_Response`, for botocore, whose `response` is a dictionary."""

    def __missing__(self, key: str) -> NoReturn:
        raise KeyError(advice_on_dropped(f"key {key} in its response"))


def advice_on_dropped(name: str) -> str:
    """Returns the message for a handler that reads a part of an error that was not saved."""
    return (f"the saved error of a step has no {name}; catch the error inside the step, and return "
            "or raise what the handler needs")


def to_failure(error: BaseException) -> dict[str, Any]:
    """Returns the JSON form of an error. Its `dropped` names the attributes that it lacks."""
    classes = [each for each in type(error).__mro__ if issubclass(each, BaseException)]
    # Built-in errors keep attributes such as OSError.filename in slots, which `vars` omits. A slot
    # with None is not saved, because setting it in the copy, even to None, changes the message.
    slots = {name: value for each in classes for name, slot in vars(each).items()
             if inspect.ismemberdescriptor(slot) and not name.startswith("__")
             and (value := getattr(error, name, None)) is not None}
    values = {**slots, **vars(error)}
    # `_scalars` drops None along with all that it cannot store, so None is added again.
    attributes = _scalars(values) | {name: None for name in values if values[name] is None}
    details = {} if "response" in attributes else _to_details(values.get("response"))
    return {
        "classes": [each.__name__ for each in classes],
        "byName": True,  # lets `instanceof` match those names, for a parent in TypeScript
        "modules": [each.__module__ for each in classes],
        "message": _scalar(describe(error, default="")),
        "args": [_scalar(each) for each in error.args],
        "attributes": attributes,
        "details": details,
        "dropped": [name for name in values if name not in attributes][:_MAX_DROPPED],
        "errors": [to_failure(each) for each in members(error)[:_MAX_MEMBERS]],
    }


def _to_details(response: Any) -> dict[str, Any]:
    """Returns the status from an error's `response`, or `{}` if that is not an HTTP response."""
    with suppress(Exception):  # an unrelated object named `response` may raise anything
        if isinstance(response, dict):
            keys = {part: _scalars({name: response[part].get(name) for name in names})
                    for part, names in _RESPONSE_KEYS.items() if part in response}
            return {"response": {"keys": keys}} if keys else {}
        if found := _scalars({each: getattr(response, each, None)
                              for each in _RESPONSE_ATTRIBUTES}):
            return {"response": {"attributes": found}}
    return {}


def _from_details(stored: dict[str, Any]) -> object:
    """Returns the stand-in for a `response` that `_to_details` has saved."""
    if "keys" in stored:
        return _ResponseKeys({part: _ResponseKeys(each) for part, each in stored["keys"].items()})
    return _Response(stored["attributes"])


def rebuild(failure: dict[str, Any]) -> BaseException:
    """Returns a copy of the error that a failure describes, without calling any constructor.

    The copy has the original class if that is loaded, is unambiguous and gives the saved message.
    Otherwise, it has a new class of the same name, derived from the nearest class that is loaded.
    """
    names, message = failure["classes"], failure["message"]
    # A failure without modules comes from JavaScript. Its base class `Error` must not match one of
    # the many Python classes with that name.
    if "modules" not in failure:
        names = [*(name for name in names if name != "Error"), "Exception"]
    errors = [rebuild(each) for each in failure.get("errors", ())]
    loaded = list(dict.fromkeys(_subclasses(BaseException)))
    # `names` begins with the error's own class, and goes on with its bases.
    for name, module in zip(names, failure.get("modules") or [None] * len(names)):
        named = [each for each in loaded if each.__name__ == name]
        # The class may have moved to another module. Several may match, because a class that is
        # defined in a function is created again by each call.
        bases = [each for each in named if each.__module__ == module] or named
        with suppress(Exception):  # the class is missing, or cannot be created in this way
            if len(bases) == 1 and name == names[0]:
                if str(error := _create(bases[0], failure, errors)) == message:
                    return error
        # Derive from all matches, so that an `except` for any of them catches the copy. Without a
        # match, `bases[-1]` raises, and the loop tries the next base.
        with suppress(Exception):
            return _create(type(names[0], (bases[-1], *bases[:-1]), {
                "__module__": module, "__str__": lambda _: message, "_rebuilt": True,
            }), failure, errors)
    return Exception(message)


def _create(kind: Any, failure: dict[str, Any], errors: list[BaseException]) -> BaseException:
    """Creates an instance of `kind` with the saved state. `errors` are the members of a group."""
    # The application's `__new__` and `__init__` may need arguments that were not saved. Of the
    # built-in classes, only an exception group needs any: its message and its members.
    builtin = next(each for each in kind.__mro__ if each.__module__ == "builtins")
    error: BaseException = builtin.__new__(kind, *([failure["attributes"]["message"], errors]
                                                   if errors else []))
    error.args = tuple(failure.get("args", [failure["message"]]))
    details = {name: _from_details(each) for name, each in failure.get("details", {}).items()}
    for name, value in (failure["attributes"] | details).items():
        with suppress(AttributeError):
            object.__setattr__(error, name, value)  # this also works for a frozen dataclass
    return error


def _subclasses(kind: type) -> Iterator[type]:
    """Yields a class and its loaded descendants, except those that `rebuild` has created."""
    yield kind
    for each in type.__subclasses__(kind):
        if "_rebuilt" not in vars(each):
            yield from _subclasses(each)


def _scalars(values: dict[str, Any]) -> dict[str, object]:
    return {name: value for name in values if (value := _scalar(values[name])) is not None}


def _scalar(value: object) -> object:
    """Returns a string or a finite number in a form that can be stored, and otherwise None."""
    if isinstance(value, str):
        text = without_credentials(value)[:_MAX_TEXT]
        return text.encode(errors="replace").decode()  # without lone surrogates
    is_number = isinstance(value, int) or (isinstance(value, float) and math.isfinite(value))
    return value if is_number else None
