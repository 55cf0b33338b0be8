"""Hooks around enqueueing and running, and the integrations that use them."""
import inspect
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    AsyncExitStack,
    asynccontextmanager,
    contextmanager,
    nullcontext,
)
from dataclasses import dataclass
from functools import wraps
from importlib import import_module
from typing import Any

from ..protocol.message import Message, NewJob
from . import tracing
from .context import own_locale
from .job import Job
from .stored_log import capture_logs

Hook = Callable[[Any], Any]
"""Takes a NewJob or a Job, and returns a context manager, plain or async."""
Encode = Callable[[NewJob, bool, str | None], Awaitable[Message]]
"""Applies the hooks around enqueueing to an emitted message. Takes whether they may be async,
and the queue of the emitting job if that is encrypted."""

_NOTHING = nullcontext()


def to_hook(function: Hook) -> Hook:
    if inspect.isasyncgenfunction(function):
        return asynccontextmanager(_with_result(function))
    if inspect.iscoroutinefunction(function):
        raise TypeError(f"hook {function.__name__} must yield")
    if inspect.isgeneratorfunction(function):
        return contextmanager(_with_result(function))
    return function


def _with_result(function: Hook) -> Hook:
    return wraps(function)(lambda job: _Resumed(function(job), job))


class _Resumed:
    """A generator whose `yield` returns the job's result. contextlib would send None."""

    def __init__(self, generator: Any, job: object) -> None:
        self._generator = generator
        self._job = job

    def __next__(self) -> Any:
        return self._generator.send(getattr(self._job, "result", None))

    def __anext__(self) -> Any:
        return self._generator.asend(getattr(self._job, "result", None))

    def __getattr__(self, name: str) -> Any:
        return getattr(self._generator, name)


def around(hooks: Sequence[Hook], job: object, is_async: bool) -> AbstractAsyncContextManager[None]:
    """Never suspends unless `is_async`."""
    return _around(hooks, job, is_async) if hooks else _NOTHING


@asynccontextmanager
async def _around(hooks: Sequence[Hook], job: object, is_async: bool) -> AsyncIterator[None]:
    async with AsyncExitStack() as stack:
        for hook in hooks:
            manager = hook(job)
            if is_async and hasattr(manager, "__aenter__"):
                await stack.enter_async_context(manager)
            elif hasattr(manager, "__enter__"):
                stack.enter_context(manager)
            else:
                raise TypeError(f"hook {getattr(hook, '__name__', hook)} cannot surround a plain "
                                "call; make it a generator function that is not async")
        yield


@dataclass(frozen=True)
class RunHooks:
    hooks: Sequence[Hook]
    encode: Encode
    stores_logs: bool
    scope: Callable[[Job], AbstractContextManager[object]] = nullcontext
    """Surrounds the hooks and the log of a failure, which an error tracker turns into an event."""


def run_hooks(declared: Sequence[Hook], encode: Encode, stores_logs: bool = False) -> RunHooks:
    """Adds the hooks for the libraries that the application uses."""
    hooks: list[Hook] = [tracing.process_span] if tracing.available() else []
    if (django := sys.modules.get("django.conf")) and django.settings.configured:
        hooks += [own_locale, import_module("..django.connections", __package__).CheckedConnections]
    hooks += declared
    if stores_logs:
        capture_logs()
    if "sentry_sdk" in sys.modules:
        return RunHooks(hooks, encode, stores_logs, _sentry_scope)
    return RunHooks(hooks, encode, stores_logs)


@contextmanager
def _sentry_scope(job: Job) -> Iterator[None]:
    sentry = sys.modules["sentry_sdk"]
    is_version_2 = hasattr(sentry, "isolation_scope")
    with sentry.isolation_scope() if is_version_2 else sentry.Hub(sentry.Hub.current):
        sentry.set_tag("queen.queue", job.queue)
        if job.task:
            sentry.set_tag("queen.task", job.task)
        yield
