"""Calls a handler once, with its middleware, and returns the outcome.

`LocalRunner` runs an execution in a thread or in the application's event loop, also within a child
process. The test mode runs executions too.

Plain and async handlers share this code, which is written as coroutines. For a plain handler they
never suspend, so `run` completes them without an event loop. Only then is the argument `wait` set,
so `not wait` means that the handler is async.
"""
import asyncio
import inspect
from collections.abc import Awaitable, Callable, Coroutine
from time import monotonic
from typing import Any

from ...base.background import complete
from ...base.greenlets import running_loop
from ...errors import Postpone, Unwind, decisive, drop_tracebacks
from ...jobs.current import CURRENT_JOB
from ...jobs.generators import is_unfinished, never_ran
from ...jobs.interruption import IN_MIDDLEWARE
from ...jobs.job import Handler, Job
from ...jobs.middleware import RunHooks, around
from ...jobs.steps.misuse import require_awaited
from ...jobs.steps.states import ATTEMPT, Attempt, Link
from ..report.outcome import RELEASED, UNDECRYPTABLE, Outcome, miscoded
from .at_most_once import run_at_most_once
from .job_log import ending_of
from .results import Emits, batch_returned, encode_emitted, raised, returned

Wait = Callable[["Execution", Awaitable[Any]], Any]
"""A function that runs an awaitable in the application's event loop, and blocks meanwhile."""


class Execution:
    """One call of a handler, with a job or a batch.

    Call `run` or `run_async` in a `contextvars` context of the job's own. Neither raises: an error
    becomes the outcome.
    """

    def __init__(self, job: Job, handler: Handler, link: Link) -> None:
        # Only a single tracked job can have steps and output. `Attempt` has their state in this
        # call.
        if job.job_id and not job.batch:
            job._attempt = Attempt(link, handler)
        self.job = job
        self.handler = handler
        self._link = link
        self.started_at: float | None = None
        """The monotonic time at which the call began, or None if it has not."""
        self.error: BaseException | None = None
        """What the handler or its middleware has raised, if anything."""
        self.task: asyncio.Future[Any] | None = None
        """The asyncio task that runs the handler, if any. An interruption cancels it."""

    def run(self, hooks: RunHooks, wait: Wait) -> Outcome:
        """Calls a plain handler in this thread.

        `wait` is needed if the handler returns an awaitable, as a plain decorator around an async
        function does.
        """
        return complete(self.run_async(hooks, wait))

    def run_async(self, hooks: RunHooks, wait: Wait | None = None) -> Coroutine[Any, Any, Outcome]:
        """Returns the coroutine that calls the handler. For an async handler, omit `wait`."""
        run = self._run_logged if hooks.stores_logs and self._can_log() else self._run
        # A job in the test mode has no `_message_id`, and its start is not recorded.
        if self.handler.at_most_once and self.job._message_id:
            return run_at_most_once(
                self.job, self._link, is_async=not wait, run=lambda: run(hooks, wait))
        return run(hooks, wait)

    def _can_log(self) -> bool:
        """Whether the job can have a stored log: only a tracked one can."""
        return self.job._attempt is not None

    async def _run_logged(self, hooks: RunHooks, wait: Wait | None) -> Outcome:
        """Like `_run`, and marks the start and the end of the attempt in the job's stored log."""
        output = self.job._with_output()
        output.start_attempt()
        outcome = await self._run(hooks, wait)
        # An interrupted handler has the outcome RELEASED. After a timeout, the control loop
        # replaces that with a failure, so the log must say "failed".
        is_late = self.job._interruption == "timeout" and outcome["status"] != "completed"
        output.end_attempt("failed" if is_late else ending_of(outcome))
        return outcome

    async def _run(self, hooks: RunHooks, wait: Wait | None) -> Outcome:
        """Calls the handler inside its middleware, and returns the outcome."""
        job, attempt, result = self.job, self.job._attempt, None
        emits: Emits = {}
        CURRENT_JOB.set(job)
        if job._interruption:
            return RELEASED
        self.started_at = monotonic()
        with hooks.scope(job):  # a Sentry scope of the job's own, if the application uses Sentry
            try:
                if attempt:
                    ATTEMPT.set(attempt)
                    attempt.began_at = self.started_at
                    # Load the saved steps before the handler starts. If its first step loaded them,
                    # one of the handler's own timers could expire during that request.
                    if job.has_steps:
                        await job._tracked().journal.load()
                if hooks.hooks:
                    IN_MIDDLEWARE.set(True)
                async with around(hooks.hooks, job, is_async=not wait):
                    if hooks.hooks:
                        IN_MIDDLEWARE.set(False)
                    job.result = result = await (
                        self._call_tracked(attempt, wait) if attempt else self._call(wait))
                    # The messages of `job.emit` are encoded while the middleware's context, such as
                    # its trace, still applies. In a batch, each job has its own `_emitted`.
                    if job._emitted or job.batch:
                        await encode_emitted(job, emits, hooks, is_async=not wait)
                if result is not None and is_unfinished(result):  # a generator with code left
                    raise TypeError(never_ran("the handler"))
                # The middleware may have emitted further messages after the handler.
                if hooks.hooks:
                    await encode_emitted(job, emits, hooks, is_async=not wait)
                if job.batch:
                    return batch_returned(job, self.handler, result, emits)
            except BaseException as error:
                self.error = error
                if attempt and (outcome := self._postponement(attempt)):
                    return outcome
                # A handler that stops because it is interrupted has not failed.
                return RELEASED if job._interruption else raised(job, self.handler, error)
            if attempt and attempt.halted and (outcome := self._postponement(attempt)):
                return outcome  # also if the handler has caught that error
            return returned(job, self.handler, result, emits)

    def free_frames(self) -> None:
        """Frees the handler's local variables and result. Call it once a failure has been logged.

        An error and the frames that refer to it form a cycle. That could keep large objects alive
        for long, because the garbage collector is triggered by the number of objects and not by
        their size.
        """
        if self.error is not None:
            drop_tracebacks(self.error)
        # With `_has_ended`, a late call of `emit` or `fail` raises instead of being lost.
        self.job.result, self.job._has_ended = None, True
        for job in self.job.batch:
            job._has_ended = True
            if job._failure is not None:
                drop_tracebacks(job._failure)
        if self.job._steps:
            self.job._steps.free_frames()

    async def _call(self, wait: Wait | None, watch: Callable[[Any], Any] = lambda it: it) -> Any:
        """Calls the handler, and awaits its result if that is awaitable.

        `watch` wraps the awaitable. The steps of a tracked job thus learn of its task and its end.
        """
        try:
            result = self.handler.run(self.job)
            if result is not None and inspect.isawaitable(result):
                result = wait(self, watch(result)) if wait else await watch(result)
        except Exception as error:
            if not isinstance(decisive(error), Postpone):
                self._interrupt_if_told()
            raise
        if self.job._stopping and (self._interrupt_if_told() or self._has_given_up(result)):
            raise Unwind(f"{self.job} must stop: {self.job._interruption}")
        for call in tuple(self.job._unstarted or ()):  # as in a `gather` without `await`
            call.report()
        if self.job._unawaited:
            require_awaited(self.job)
        return result

    def _has_given_up(self, result: object) -> bool:
        """Interrupts a cancelled job if its handler was told so, and has returned no value."""
        job = self.job
        is_told = job._saw_cancellation or job._got_stop and job._stopping == "cancelled"
        if has_given_up := is_told and result is None and not job.batch:
            job._interrupt("cancelled")
        return has_given_up

    def _interrupt_if_told(self) -> bool:
        """Interrupts the job if its handler, which has just ended, was told to stop."""
        job = self.job
        is_told = job._got_stop or any(each._saw_stop for each in (job, *job.batch))
        if is_told and (reason := job._unfinished_by):
            job._interrupt(reason)
            return True
        return False

    async def _call_tracked(self, attempt: Attempt, wait: Wait | None) -> Any:
        """Calls the handler of a tracked job, and then lets its steps end.

        `_steps.end` waits for the running steps, and returns the error to raise. A wait such as
        `job.sleep` ends the handler with an exception, but only suspends the job. `end` then
        returns None, so that the middleware does not see a failure.
        """
        result = error = None
        try:
            result = await self._call(wait, attempt.watch)
        except BaseException as raised:
            error = raised
        attempt.end("failed" if error else "returned")
        # The error of a halt has not been raised, so it lacks the place in the handler's code.
        if error and attempt.halted and (cause := attempt.halted.error) and not cause.__traceback__:
            cause.__traceback__ = error.__traceback__
        try:
            if self.job._steps or attempt.halted:
                error = await self.job._tracked().end(error)
        finally:
            # No further step may start now, except those of the middleware, which runs in this
            # task.
            attempt.hooks_task = asyncio.current_task() if running_loop() else None
        if error:
            raise error
        return result

    def _postponement(self, attempt: Attempt) -> Outcome | None:
        """Returns the outcome of a job that must wait for a decryption key or for a correction."""
        if error := attempt.code_error:
            self.error = error
            return miscoded(self.job, error)
        return UNDECRYPTABLE if attempt.lacks_key else None
