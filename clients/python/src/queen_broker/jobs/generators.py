"""Detects a handler, hook or step that is a generator function by mistake.

Calling a generator function runs none of its code, and the library does not iterate the result.
Without these checks, such a job would complete although it has done nothing.
"""
import inspect
from types import AsyncGeneratorType, GeneratorType
from typing import Any


def is_generator(function: Any) -> bool:
    """Whether this is a generator function, also behind decorators or as a `__call__` method."""
    candidates = function, inspect.unwrap(function), type(function).__call__
    return any(inspect.isgeneratorfunction(each) or inspect.isasyncgenfunction(each)
               for each in candidates)


def is_unfinished(value: object) -> bool:
    """Whether a returned value is a generator that has not been run to its end.

    A decorator or middleware may have exhausted the generator, in which case its code has run.
    """
    if isinstance(value, GeneratorType):
        # A generator loses its frame when it ends. One from `types.coroutine` is awaited instead.
        return value.gi_frame is not None and not inspect.isawaitable(value)
    return isinstance(value, AsyncGeneratorType) and value.ag_frame is not None


def never_ran(subject: str) -> str:
    """Returns the error message for a generator function that was only called."""
    return f"{subject} contains `yield`, so calling it has not run its body"
