"""Calling a generator function runs none of its code, and nothing here iterates its result."""
import inspect
from types import AsyncGeneratorType, GeneratorType
from typing import Any


def is_generator(function: Any) -> bool:
    """Also looks behind decorators, and into an object that can be called."""
    candidates = function, inspect.unwrap(function), type(function).__call__
    return any(inspect.isgeneratorfunction(each) or inspect.isasyncgenfunction(each)
               for each in candidates)


def is_unfinished(value: object) -> bool:
    """Whether this is a generator that no decorator or middleware has run to its end."""
    if isinstance(value, GeneratorType):
        return value.gi_frame is not None and not inspect.isawaitable(value)
    return isinstance(value, AsyncGeneratorType) and value.ag_frame is not None


def never_ran(subject: str) -> str:
    return f"{subject} contains `yield`, so calling it has not run its body"
