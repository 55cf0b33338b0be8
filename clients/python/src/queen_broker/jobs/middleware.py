"""Runs the hooks that surround the enqueueing of a job and the call of its handler.

An application declares such hooks with `App.around_enqueue` and `App.around_run`, usually as
generator functions. The producer and the worker enter them with `around`. This file also adds the
library's own hooks for OpenTelemetry, Django and Sentry. Failure hooks are in `notices`.
"""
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

Hook = Callable[[Any], Any]
"""A function that takes a NewJob or a Job, and returns a context manager, plain or async."""
Encode = Callable[[NewJob, bool, str | None], Awaitable[Message]]
"""A function that turns a job from `Job.emit` into a message, inside the hooks around enqueueing.

Its other arguments are whether those hooks may be async, and the queue of the emitting job if that
queue is encrypted. With that queue, the producer rejects a target queue that is not encrypted,
because the emitted payload would be readable there.
"""

_NOTHING = nullcontext()


def to_hook(function: Hook) -> Hook:
    """Turns a generator function into a Hook. Any other plain function must already be one."""
    if inspect.isasyncgenfunction(function):
        return asynccontextmanager(_with_result(function))
    if inspect.iscoroutinefunction(function):
        raise TypeError(f"hook {function.__name__} must yield")
    if inspect.isgeneratorfunction(function):
        return contextmanager(_with_result(function))
    return function


def _with_result(function: Hook) -> Hook:
    """Wraps a generator function so that its `yield` evaluates to the job's result."""
    return wraps(function)(lambda job: _Resumed(function(job), job))


class _Resumed:
    """A proxy that resumes a hook's generator with the job's result. contextlib would send None.

    contextlib calls `next` twice: before the handler, and after it. A generator that has not
    started accepts only None, and at the first call `job.result` is still None. A NewJob, which a
    hook around enqueueing gets, has no `result` at all.
    """

    def __init__(self, generator: Any, job: object) -> None:
        self._generator = generator
        self._job = job

    def __next__(self) -> Any:
        return self._generator.send(getattr(self._job, "result", None))

    def __anext__(self) -> Any:
        return self._generator.asend(getattr(self._job, "result", None))

    def __getattr__(self, name: str) -> Any:
        """Passes on the other methods that contextlib calls, such as `throw`."""
        return getattr(self._generator, name)


def around(hooks: Sequence[Hook], job: object, is_async: bool) -> AbstractAsyncContextManager[None]:
    """Returns a context manager that enters the hooks in order, so the first is the outermost.

    Without `is_async` it never suspends, and a plain caller can use it without an event loop.
    """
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
    """Everything that a worker applies around each call of a handler."""

    hooks: Sequence[Hook]
    encode: Encode
    stores_logs: bool
    """Whether the lines that a handler logs are stored with its job."""
    scope: Callable[[Job], AbstractContextManager[object]] = nullcontext
    """A context that surrounds both the hooks and the logging of a failure. An error tracker turns
    that log record into an event, which needs the job's tags.
    """


def run_hooks(declared: Sequence[Hook], encode: Encode, stores_logs: bool = False) -> RunHooks:
    """Returns the declared hooks, after the library's own for the packages that are in use."""
    hooks: list[Hook] = [tracing.process_span] if tracing.available() else []
    if (django := sys.modules.get("django.conf")) and django.settings.configured:
        # Each job gets its own language and time zone, and database connections that still work.
        # The module for connections is imported only here, because it needs Django.
        hooks += [own_locale, import_module("..django.connections", __package__).CheckedConnections]
    hooks += declared
    if "sentry_sdk" in sys.modules:
        return RunHooks(hooks, encode, stores_logs, _sentry_scope)
    return RunHooks(hooks, encode, stores_logs)


@contextmanager
def _sentry_scope(job: Job) -> Iterator[None]:
    """Gives the job a Sentry scope of its own, tagged with its queue and task."""
    sentry = sys.modules["sentry_sdk"]
    is_version_2 = hasattr(sentry, "isolation_scope")
    with sentry.isolation_scope() if is_version_2 else sentry.Hub(sentry.Hub.current):
        sentry.set_tag("queen.queue", job.queue)
        if job.task:
            sentry.set_tag("queen.task", job.task)
        yield
