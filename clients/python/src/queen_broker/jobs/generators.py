"""Detects a handler, hook or step that returns a generator, as one with `yield` does.

The library does not iterate a result, so such a job would complete without having done its work.
"""
import inspect
from types import AsyncGeneratorType, GeneratorType


def is_unfinished(value: object) -> bool:
    """Whether a returned value is a generator that has not been run to its end.

    A decorator or middleware may have exhausted the generator, in which case its code has run.
    """
    if isinstance(value, GeneratorType):
        # A generator loses its frame when it ends. One from `types.coroutine` is awaited instead.
        return value.gi_frame is not None and not inspect.isawaitable(value)
    return isinstance(value, AsyncGeneratorType) and value.ag_frame is not None


def never_ran(subject: str) -> str:
    return f"{subject} has returned a generator, whose code has not run; remove its `yield`"
