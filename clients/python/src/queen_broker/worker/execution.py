"""One call of a handler, and the interface of what runs it."""
import asyncio
import inspect
from collections.abc import Awaitable, Callable, Coroutine
from time import monotonic
from typing import Any, Protocol

from ..base.background import complete
from ..base.greenlets import running_loop
from ..errors import drop_tracebacks
from ..jobs.generators import is_generator, is_unfinished, never_ran
from ..jobs.job import CURRENT_JOB, Handler, Interruption, Job
from ..jobs.middleware import RunHooks, around
from ..jobs.steps.states import ATTEMPT, Attempt, Link
from .at_most_once import run_at_most_once
from .job_log import ending_of
from .outcome import COMPLETED, RELEASED, UNDECRYPTABLE, Outcome, completed_with, raised

CLEANUP_TIME = 3
"""Seconds for an interrupted handler to return, before it is left behind or killed. A guess."""

Wait = Callable[["Execution", Awaitable[Any]], Any]


class Execution:
    """Call `run` or `run_async` in a context of the job's own. Neither raises."""

    _emits: dict[Job, list[str]] | None = None
    """The messages that each job has emitted, as JSON."""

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

    def follow(self, outcome: Outcome) -> "Execution | None":
        """Returns what a local runner starts in this one's place, without the control loop."""
        return None

    def vacate(self, is_followed: bool) -> None:
        """The handler has ended, but the outcome waits for its threads. In the control loop.

        is_followed: Whether other work follows the job's end that must not run beside them.
        """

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
                        await self._encode_emitted(hooks, not wait)
                if result is not None and is_unfinished(result):
                    self._report_generator()
                if hooks.hooks:  # a hook may have emitted too
                    await self._encode_emitted(hooks, not wait)
                if job.batch:
                    return {"status": "completed", "each": self._of_batch(result)}
            except BaseException as error:
                self.error = error
                if self._lacks_key():
                    return UNDECRYPTABLE
                # A handler that stops because it is interrupted has not failed.
                return RELEASED if job.interruption else raised(job, self.handler, error)
            return UNDECRYPTABLE if attempt and self._lacks_key() else self._completed(job, result)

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
        returned = self.handler.run(self.job)
        if returned is not None and inspect.isawaitable(returned):
            return wait(self, watch(returned)) if wait else await watch(returned)
        return returned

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

    async def _encode_emitted(self, hooks: RunHooks, is_async: bool) -> None:
        emits = self._emits = self._emits or {}
        for job in self.job.batch or [self.job]:
            if job._emitted and job._failure is None:
                job._require_no_steps()
                encoded = emits.setdefault(job, [])
                source = job._encrypted_queue
                for emitted in job._emitted[len(encoded):]:
                    own_id, message = str(emitted.id), await hooks.encode(emitted, is_async, source)
                    if message.id != own_id:  # a duplicate would keep the job from completing
                        raise TypeError("a hook cannot give an id to an emitted message")
                    encoded.append(message.json)

    def _of_batch(self, results: Any) -> list[Outcome]:
        jobs = self.job.batch
        if not (isinstance(results, (list, tuple)) and len(results) == len(jobs)):
            if results is not None and self.handler.stores_result:
                raise TypeError("a tracked batch must return None, or a result for each job")
            if not self._emits and all(job._failure is None for job in jobs):
                return [COMPLETED] * len(jobs)
            results = [None] * len(jobs)
        outcomes, stopped_partitions = [], set()
        for job, result in zip(jobs, results):
            if job.partition in stopped_partitions:
                outcome = RELEASED
            elif job._failure is None:
                outcome = self._completed(job, result)
            else:
                outcome = raised(job, self.handler, job._failure)
            if outcome["status"] != "completed" and job._settings.ordered:
                stopped_partitions.add(job.partition)
            outcomes.append(outcome)
        return outcomes

    def _completed(self, job: Job, result: object) -> Outcome:
        if job._attempt and (suspension := job._attempt.suspension):
            return {"status": "suspended", "wait": suspension}
        outcome = COMPLETED
        if result is not None and job.job_id and (self.handler.stores_result or job._is_invoked):
            outcome = completed_with(job, result)
        if job._steps and job._steps.journal.has_mail and outcome["status"] == "completed":
            outcome = outcome.copy()
            outcome["has_mail"] = True
        if self._emits and job in self._emits and outcome["status"] == "completed":
            outcome = outcome.copy()
            outcome["emits"] = ",".join(self._emits[job])
        return outcome


OnReturn = Callable[[Any, Outcome], None]
"""Receives the execution and its outcome, in the control loop."""


class Runner(Protocol):
    """Only the control loop may use it."""

    @property
    def free(self) -> int:
        """How many more executions it can take."""

    def start(self, execution: Execution, on_return: OnReturn) -> None: ...

    def ask_to_stop(self, execution: Execution, reason: Interruption) -> None:
        """Sets `job.stopping`. A workflow then ends when its running steps have."""

    def interrupt(self, execution: Execution, interruption: Interruption) -> None: ...
