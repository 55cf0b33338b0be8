"""One call of a handler."""
import asyncio
import inspect
from collections.abc import Awaitable, Callable, Coroutine
from time import monotonic
from typing import Any

from ...base.background import complete
from ...base.greenlets import running_loop
from ...errors import drop_tracebacks
from ...jobs.generators import is_generator, is_unfinished, never_ran
from ...jobs.job import CURRENT_JOB, Handler, Job
from ...jobs.middleware import RunHooks, around
from ...jobs.steps.states import ATTEMPT, Attempt, Link
from ..report.outcome import RELEASED, UNDECRYPTABLE, Outcome
from .at_most_once import run_at_most_once
from .job_log import ending_of
from .results import Emits, batch_returned, encode_emitted, raised, returned

Wait = Callable[["Execution", Awaitable[Any]], Any]


class Execution:
    """Call `run` or `run_async` in a context of the job's own. Neither raises."""

    def __init__(self, job: Job, handler: Handler, link: Link) -> None:
        if job.job_id and not job.batch:
            job._attempt = Attempt(link, handler)
        self.job = job
        self.handler = handler
        self._link = link
        self.started_at: float | None = None
        self.error: BaseException | None = None
        self.task: asyncio.Future[Any] | None = None
        """What an interruption cancels."""

    def run(self, hooks: RunHooks, wait: Wait) -> Outcome:
        """`wait` serves a plain decorator around an async function, which returns an awaitable."""
        return complete(self.run_async(hooks, wait))

    def run_async(self, hooks: RunHooks, wait: Wait | None = None) -> Coroutine[Any, Any, Outcome]:
        run = self._run_logged if hooks.stores_logs and self._can_log() else self._run
        if self.handler.at_most_once and self.job._message_id:
            return run_at_most_once(self.job, self._link, not wait, lambda: run(hooks, wait))
        return run(hooks, wait)

    def _can_log(self) -> bool:
        return self.job._attempt is not None and "output" in self.job._settings.features

    async def _run_logged(self, hooks: RunHooks, wait: Wait | None) -> Outcome:
        output = self.job._with_output()
        output.start_attempt()
        outcome = await self._run(hooks, wait)
        is_late = self.job.interruption == "timeout" and outcome["status"] != "completed"
        output.end_attempt("failed" if is_late else ending_of(outcome))
        return outcome

    async def _run(self, hooks: RunHooks, wait: Wait | None) -> Outcome:
        job, attempt, result = self.job, self.job._attempt, None
        emits: Emits = {}
        CURRENT_JOB.set(job)
        if job.interruption:
            return RELEASED
        self.started_at = monotonic()
        with hooks.scope(job):
            try:
                if attempt:
                    ATTEMPT.set(attempt)
                    attempt.began_at = self.started_at
                    if job.has_steps:  # later, a timer of the handler could expire meanwhile
                        await job._tracked().journal.load()
                async with around(hooks.hooks, job, is_async=not wait):
                    job.result = result = await (
                        self._call_tracked(attempt, wait) if attempt else self._call(wait))
                    if job._emitted or job.batch:  # in the context that the hooks have made
                        await encode_emitted(job, emits, hooks, not wait)
                if result is not None and is_unfinished(result):
                    self._report_generator()
                if hooks.hooks:  # a hook may have emitted too
                    await encode_emitted(job, emits, hooks, not wait)
                if job.batch:
                    return batch_returned(job, self.handler, result, emits)
            except BaseException as error:
                self.error = error
                if self._lacks_key():
                    return UNDECRYPTABLE
                # A handler that stops because it is interrupted has not failed.
                return RELEASED if job.interruption else raised(job, self.handler, error)
            if attempt and self._lacks_key():
                return UNDECRYPTABLE
            return returned(job, self.handler, result, emits)

    def free_frames(self) -> None:
        """Frees the handler's local variables, once its failure has been logged.

        An error and the frames that refer to it form a cycle, and the garbage collector is
        triggered by the number of objects and not by their size.
        """
        drop_tracebacks(self.error)
        self.job.result, self.job._has_ended = None, True
        for job in self.job.batch:
            job._has_ended = True
            if job._failure is not None:
                drop_tracebacks(job._failure)
        if self.job._steps:
            self.job._steps.free_frames()

    async def _call(self, wait: Wait | None, watch: Callable[[Any], Any] = lambda it: it) -> Any:
        result = self.handler.run(self.job)
        if result is not None and inspect.isawaitable(result):
            return wait(self, watch(result)) if wait else await watch(result)
        return result

    async def _call_tracked(self, attempt: Attempt, wait: Wait | None) -> Any:
        """A suspension is not a failure, even for the hooks."""
        result = error = None
        try:
            result = await self._call(wait, attempt.watch)
        except BaseException as raised:
            error = raised
        attempt.end("failed" if error else "returned")
        try:
            error = await self.job._steps.end(error) if self.job._steps else error
        finally:
            attempt.hooks_task = asyncio.current_task() if running_loop() else None
        if error:
            raise error
        return result

    def _report_generator(self) -> None:
        """Any other handler may have done its work before it returned one."""
        if is_generator(self.handler.function):
            raise TypeError(never_ran("the handler"))
        self.handler.warn("the handler has returned a generator, which nothing runs")

    def _lacks_key(self) -> bool:
        return self.job._attempt is not None and self.job._attempt.lacks_key
