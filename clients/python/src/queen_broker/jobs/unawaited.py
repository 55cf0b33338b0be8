"""Notices a call of an async method that a handler has not awaited.

Python only warns of that, and the job would go on without its wait, its step or its mail.
"""
import inspect
from collections.abc import Callable, Coroutine, Generator
from functools import update_wrapper
from types import FunctionType, MethodType
from typing import Any, TypeVar
from weakref import WeakSet

from .current import running_job
from .interruption import IN_MIDDLEWARE
from .steps.job_protocol import StepJob
from .steps.states import BRANCH, ENCLOSING

Class = TypeVar("Class", bound=type)


def watched(cls: Class) -> Class:
    """Watches the calls that jobs make of a class's public async methods."""
    for name, method in list(vars(cls).items()):
        if inspect.iscoroutinefunction(method) and not name.startswith("_"):
            setattr(cls, name, _Method(method))
    return cls


class _Method:
    """Passes for the async function that it wraps, as `inspect` and mocks see it.

    An async function could not do the watching, because none of its code runs before the `await`.
    """

    def __init__(self, function: Callable[..., Coroutine[Any, Any, Any]]) -> None:
        self._function = function
        update_wrapper(self, function)

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        return FunctionType

    def __getattr__(self, name: str) -> Any:
        return getattr(self._function, name)

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        return self._function if instance is None else MethodType(self, instance)

    def __call__(self, /, *args: Any, **kwargs: Any) -> Coroutine[Any, Any, Any]:
        coroutine = self._function(*args, **kwargs)
        return _Call(coroutine, job) if (job := running_job()) else coroutine


class _Call(Coroutine[Any, Any, Any]):
    """A coroutine that tells its job if it is destroyed before anything has used it."""

    def __init__(self, coroutine: Any, job: StepJob) -> None:
        self._coroutine = coroutine
        self._job: StepJob | None = job
        self._step, self._branch = ENCLOSING.get(), BRANCH.get()
        self._failures_seen = job._failures_seen
        is_workflow = job._attempt and job._attempt.handler.is_workflow
        if is_workflow and not self._step and not IN_MIDDLEWARE.get():
            if job._unstarted is None:
                job._unstarted = WeakSet()
            job._unstarted.add(self)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._coroutine, name)

    def __await__(self) -> Generator[Any, None, Any]:
        steps: Generator[Any, None, Any] = self._used().__await__()
        return steps

    def send(self, value: Any) -> Any:
        return self._used().send(value)

    def throw(self, *error: Any) -> Any:
        return self._used().throw(*error)

    def close(self) -> None:
        self._used().close()

    def report(self) -> None:
        """It takes no lock, because the garbage collector may call it anywhere."""
        # A failure, or the end of a race, may have kept the code from its `await`.
        job = self._job
        if not job or job._failures_seen > self._failures_seen or self._step and self._step.error:
            return
        if not (self._branch and any(each.is_withdrawn for each in self._branch.with_outer())):
            job._unawaited = self._coroutine.__qualname__

    __del__ = report

    def _used(self) -> Any:
        self._job = None
        return self._coroutine
