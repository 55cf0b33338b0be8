"""Keeps track of the functions that async handlers have running in executors.

Cancelling a handler does not end its threads, and a retry must not run beside them. `LocalRunner`
therefore delays the outcome of an interrupted job until these calls have ended.

asyncio has no way to list such calls, so this file wraps `run_in_executor` of the handlers' loop,
which `to_thread` and `sync_to_async` use too. Only the calls of tracked jobs are recorded, because
no other job can have steps or a parent.
"""
import asyncio
from collections.abc import Callable
from concurrent.futures import Executor, Future
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from typing import Any

from ...jobs.context import with_active_locale
from ...jobs.current import INHERITS, drop_job, running_job
from ...jobs.job import Job


class ExecutorCalls:
    """Replaces a loop's `run_in_executor`. Any thread may call `running` and `after`."""

    def __init__(self, original: Callable[..., asyncio.Future[Any]]) -> None:
        self._original = original
        self._jobs: dict[Future[Any], Job] = {}
        """The job of each call that has not ended."""

    @classmethod
    def of(cls, loop: Any) -> "ExecutorCalls":
        """Returns the instance that all workers of a loop share, and installs it if need be."""
        if isinstance(current := loop.run_in_executor, cls):
            return current
        calls = cls(current)
        # A loop in native code may not allow this. Its jobs then do not wait for their threads.
        with suppress(AttributeError):
            loop.run_in_executor = calls
        return calls

    def __call__(
        self, executor: Executor | None, func: Callable[..., Any], *args: Any
    ) -> asyncio.Future[Any]:
        job = running_job()
        # All jobs share the default executor's threads, so the function takes its job's Django
        # language and time zone along.
        if job is not None and executor is None:
            func = with_active_locale(func)
        if job is None:
            return self._original(executor, func, *args)
        if not any(each.job_id for each in job.batch or [job]):
            return self._submit(executor, func, *args)
        # Another executor may pickle the function, so the executor is wrapped and not the function.
        if executor is not None:
            return self._original(_Reporting(executor, partial(self._add, job)), func, *args)
        # The loop's default executor is private, so here the function is wrapped to report its end.
        call: Future[None] = Future()

        def run() -> Any:
            if not call.set_running_or_notify_cancel():  # the handler has cancelled the call
                return None
            try:
                return func(*args)
            finally:
                call.set_result(None)

        result = self._submit(None, run)
        # This ends a call that is cancelled before its start. It has no effect on a running one.
        result.add_done_callback(lambda _: call.cancel())
        self._add(job, call)
        return result

    def running(self, job: Job) -> Future[Any] | None:
        """Returns one of the job's calls that has not ended."""
        return next((call for call, owner in self._jobs.copy().items()
                     if owner is job and not call.done()), None)

    def after(self, job: Job, action: Callable[[], None]) -> None:
        """Calls `action`, in any thread, once all calls of the job have ended."""
        if call := self.running(job):
            call.add_done_callback(lambda _: self.after(job, action))
        else:
            action()

    def _submit(self, executor: Executor | None, *call: Any) -> asyncio.Future[Any]:
        """A new thread of the default executor must not inherit the job, and keep it in memory."""
        if executor is not None or not INHERITS:
            return self._original(executor, *call)
        context = copy_context()
        context.run(drop_job)
        return context.run(self._original, None, *call)

    def _add(self, job: Job, call: Future[Any]) -> None:
        self._jobs[call] = job
        call.add_done_callback(self._jobs.pop)  # a callback receives its future, which is the key


class _Reporting(Executor):
    """Passes each call on to another executor, and reports its future."""

    def __init__(self, executor: Executor, report: Callable[[Future[Any]], None]) -> None:
        self._executor = executor
        self._report = report

    def submit(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        self._report(call := self._executor.submit(function, *args, **kwargs))
        return call
