"""Lets a test call a task directly although it uses `current_job()`, and cancel a running job."""
import inspect
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from typing import Any

from ..errors import StepError
from ..jobs.current import CURRENT_JOB
from ..jobs.job import Handler, Job
from ..jobs.steps.misuse import require_awaited
from ..jobs.steps.states import ATTEMPT, Attempt, Link


def call_as_job(job: Job, handler: Handler, link: Link, function: Callable[[], Any]) -> Any:
    """Unlike a delivery, the call has no middleware, conversion or retry."""
    attempt = job._attempt = Attempt(link, handler) if job.job_id else None

    async def finish(coroutine: Awaitable[Any]) -> Any:
        with _current(job):
            result = await (attempt.watch(coroutine) if attempt else coroutine)
            require_awaited(job)
            return result

    with _current(job):
        result = function()
        require_awaited(job)
    return finish(result) if inspect.iscoroutine(result) else result


def cancel_running(job: Job) -> None:
    """Any thread may call this."""
    job._stop("cancelled")
    if (attempt := job._attempt) and attempt.handler.interruptible:
        job._interrupt("cancelled")
        if (task := attempt.task) and not task.done():
            task.get_loop().call_soon_threadsafe(task.cancel)


@contextmanager
def _current(job: Job) -> Iterator[None]:
    of_job, of_attempt = CURRENT_JOB.set(job), job._attempt and ATTEMPT.set(job._attempt)
    try:
        yield
    except BaseException as error:
        halt = job._attempt.halted if job._attempt else None
        if halt and halt.error and not isinstance(error, Exception):  # it has only unwound the task
            raise halt.error.with_traceback(error.__traceback__) from None
        if not job.waits_for:
            raise
        raise StepError(f"a task that is called directly cannot wait for {job.waits_for}; "
                        "enqueue it instead") from error
    finally:
        CURRENT_JOB.reset(of_job)
        if of_attempt:
            ATTEMPT.reset(of_attempt)
