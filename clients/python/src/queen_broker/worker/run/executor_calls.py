"""Knows which calls the jobs have running in executors, since cancelling a task does not end them.

asyncio has no way to ask for these. `to_thread` and `sync_to_async` use `run_in_executor` too, so
that method of the handlers' loop is wrapped. Only tracked jobs count, because no other can have
steps or a parent.
"""
import asyncio
from collections.abc import Callable
from concurrent.futures import Executor, Future
from contextlib import suppress
from functools import partial
from typing import Any

from ...jobs.context import with_active_locale
from ...jobs.job import CURRENT_JOB, Job


class ExecutorCalls:
    """Stands in for `run_in_executor`. Any thread may call `running` and `after`."""

    def __init__(self, original: Callable[..., asyncio.Future[Any]]) -> None:
        self._original = original
        self._jobs: dict[Future[Any], Job] = {}  # of the calls that have not ended

    @classmethod
    def of(cls, loop: Any) -> "ExecutorCalls":
        """The workers of a loop share one."""
        if isinstance(current := loop.run_in_executor, cls):
            return current
        calls = cls(current)
        with suppress(AttributeError):  # a loop that is written in native code
            loop.run_in_executor = calls
        return calls

    def __call__(
        self, executor: Executor | None, func: Callable[..., Any], *args: Any
    ) -> asyncio.Future[Any]:
        job = CURRENT_JOB.get(None)
        if job is not None and executor is None:
            func = with_active_locale(func)
        if job is None or not any(each.job_id for each in job.batch or [job]):
            return self._original(executor, func, *args)
        if executor is not None:  # it may pickle the function, which therefore stays as it is
            return self._original(_Reporting(executor, partial(self._add, job)), func, *args)
        # The default executor is private, so the function itself reports its end.
        call: Future[None] = Future()

        def run() -> Any:
            if not call.set_running_or_notify_cancel():
                return None
            try:
                return func(*args)
            finally:
                call.set_result(None)

        result = self._original(None, run)
        result.add_done_callback(lambda _: call.cancel())  # unless it has started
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

    def _add(self, job: Job, call: Future[Any]) -> None:
        self._jobs[call] = job
        call.add_done_callback(self._jobs.pop)


class _Reporting(Executor):
    """Passes each call on to another executor, and reports its future."""

    def __init__(self, executor: Executor, report: Callable[[Future[Any]], None]) -> None:
        self._executor = executor
        self._report = report

    def submit(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        self._report(call := self._executor.submit(function, *args, **kwargs))
        return call
