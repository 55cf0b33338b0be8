"""Turns what a handler has returned or raised into the outcome of its job.

This runs where the handler has run, which may be a child process. `endings` has the last word.
"""
import math
from contextlib import suppress
from typing import Any

from ...base.arguments import to_stored
from ...errors import Postpone, Retry, Throttled, decisive, is_permanent
from ...jobs.job import Handler, Job
from ...jobs.middleware import RunHooks
from ...jobs.steps.failures import to_failure
from ..report.outcome import COMPLETED, RELEASED, Outcome, failed, without_result

Emits = dict[Job, list[str]]
"""The messages that each job of a call has emitted, as JSON."""


def returned(job: Job, handler: Handler, result: object, emits: Emits) -> Outcome:
    """Returns the outcome of a job whose handler has returned.

    The job has completed, unless it has begun to wait or its tracked task's result is invalid.
    """
    if job._attempt and (suspension := job._attempt.suspension):
        return {"status": "suspended", "wait": suspension}
    outcome = COMPLETED
    if result is not None and job.job_id:
        outcome = {"status": "completed", "may_lose_result": not handler.stores_result}
        try:
            outcome["result"] = to_stored(result)
        except Exception as error:
            if (outcome := without_result(job, outcome, error))["status"] != "completed":
                return outcome
    # The job may have unread messages, for which the worker checks after its ack. The outcome is
    # copied, here and below, because all jobs share COMPLETED.
    if job._steps and job._steps.journal.has_mail:
        outcome = outcome.copy()
        outcome["has_mail"] = True
    if emits and job in emits:
        outcome = outcome.copy()
        outcome["emits"] = ",".join(emits[job])
    return outcome


def batch_returned(call: Job, handler: Handler, results: Any, emits: Emits) -> Outcome:
    """Returns the outcome of a batch handler that has returned, with one for each job in `each`.

    `call` stands for the whole batch. `job._failure` is an error that was passed to `job.fail`.
    """
    jobs = call.batch
    # Anything but one result for each job is ignored, unless the results are meant to be stored.
    if not (isinstance(results, (list, tuple)) and len(results) == len(jobs)):
        if results is not None and handler.stores_result:
            raise TypeError("a tracked batch must return None, or a result for each job")
        if not emits and all(job._failure is None for job in jobs):
            return {"status": "completed", "each": [COMPLETED] * len(jobs)}
        results = [None] * len(jobs)
    outcomes, stopped_partitions = [], set()
    for job, result in zip(jobs, results):
        if job.partition in stopped_partitions:
            outcome = RELEASED
        elif job._failure is None:
            outcome = returned(job, handler, result, emits)
        else:
            outcome = raised(job, handler, job._failure)
        # No job of an ordered partition may complete before an earlier one, so the later jobs are
        # released, and run again.
        if outcome["status"] != "completed" and job._settings.ordered:
            stopped_partitions.add(job.partition)
        outcomes.append(outcome)
    return {"status": "completed", "each": outcomes}


def raised(job: Job, handler: Handler, error: BaseException) -> Outcome:
    """Returns the outcome after an error: a postponement if it asks for one, or else a failure."""
    cause = decisive(error)  # the error itself, or the member of an exception group that counts
    if isinstance(cause, Postpone):
        outcome: Outcome = {"status": "postponed", "delayMs": math.ceil(cause.delay * 1000)}
        if isinstance(cause, Throttled):  # it also pauses the job's partition or its queue
            outcome["hold"] = "queue" if cause.queue else "partition"
        return outcome
    # `is_final` means that the error comes from a saved step, so every retry would replay it.
    is_final = job._steps is not None and job._steps.branches.is_final
    permanent = is_final or is_permanent(cause) or not handler.may_retry(cause)
    # After `raise Retry(...) from error`, the failure is reported with the type of that error.
    origin = (cause.__cause__ or cause) if isinstance(cause, Retry) else cause
    outcome = failed(job, error, type(origin).__name__, permanent=permanent)
    # The parent of an invoked job receives the error itself, as the job's result.
    if job._is_invoked and isinstance(error, Exception):
        # If the error is too large or cannot be encoded, the parent gets only its text.
        with suppress(Exception):
            outcome["result"] = to_stored(to_failure(origin if isinstance(error, Retry) else error))
    if job._steps and not permanent:
        outcome["error"] += job._steps.branches.advice  # a hint on saved failures, often empty
    if isinstance(cause, Retry) and not permanent:
        outcome["delayMs"] = math.ceil(cause.delay * 1000)
    return outcome


async def encode_emitted(call: Job, emits: Emits, hooks: RunHooks, is_async: bool) -> None:
    """Passes the messages of `job.emit` through the enqueue hooks, and adds their JSON to `emits`.

    `call` is a job or a batch. Messages that an earlier call has added to `emits` are skipped.
    """
    for job in call.batch or [call]:
        if job._emitted and job._failure is None:
            job._require_no_steps()  # `emit` checks this too, but a step may have followed it
            encoded = emits.setdefault(job, [])
            source = job._encrypted_queue  # if it is set, the target queue should be encrypted too
            for emitted in job._emitted[len(encoded):]:
                own_id, message = str(emitted.id), await hooks.encode(emitted, is_async, source)
                # An id that a hook has chosen could exist already. The broker would then reject the
                # transaction that stores the message and completes the job.
                if message.id != own_id:
                    raise TypeError("a hook cannot give an id to an emitted message")
                encoded.append(message.json)
