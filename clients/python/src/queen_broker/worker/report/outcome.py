"""Defines the *outcome* of a job, which is what its ack tells the broker, and builds outcomes.

Every part that ends a job uses this file, and so does the test mode. The constant outcomes are
shared, so copy an outcome before you change it.
"""
import logging
import re
import traceback
from time import time
from typing import Any, Literal, TypedDict

from ...base.durations import retry_delay
from ...errors import describe, without_credentials
from ...jobs.handler_options import HandlerOptions
from ...jobs.job import Job
from ...jobs.tracing import in_trace_of
from ...protocol.queues import TASK_BACKOFF
from ...protocol.results import lost_result
from ..common.delivery import Delivery
from ..common.logs import worker_logger

log = worker_logger("outcome")

_RETURN_DELAYS = (5, 300)
"""The least and the most seconds after which a job that needs other code returns; guesses."""
_MAX_ERROR_LENGTH = 2000  # the broker keeps 4,096 characters
_LIBRARY_FILE = re.compile(r"[/\\](site-packages|dist-packages|queen_broker)[/\\]|/lib/python3|^<")
"""Matches the path of a file that is not the application's own code."""


class Outcome(TypedDict, total=False):
    """How a job has ended. The fields up to `result` go into the ack under the same names."""

    status: Literal["completed", "failed", "dlq", "postponed", "suspended"]
    """`failed` uses a retry, and `dlq` makes the job a dead letter at once. `postponed` returns the
    job without using a retry. A `suspended` job waits in the broker, for example for a signal.
    """
    error: str
    errorType: str
    delayMs: int
    hold: Literal["partition", "queue"]
    """If the handler has raised `Throttled`: what the broker pauses during the job's delay."""
    interrupted: bool
    """Whether a postponed job had started, so that it must not expire."""
    retryLimit: int
    """The retry limit that replaces the queue's for this failure."""
    result: str
    """The job's result as JSON. A failed job that a parent has invoked has its error here."""
    may_lose_result: bool
    """Whether the job completes even if its result cannot be stored."""
    wait: tuple[str, dict[str, Any]]
    """For a suspended job: the name of its wait, and the write that replaces its ack."""
    has_mail: bool
    """Whether a completed job may have left messages unread; see `unread`."""
    emits: str
    """The job's emitted messages, as JSON objects with commas between them; see `emits`."""
    each: list["Outcome"]
    """For a call of a batch handler that has returned: the outcome of each of its jobs."""


COMPLETED: Outcome = {"status": "completed"}
RELEASED: Outcome = {"status": "postponed"}
"""The worker gives the job back, and any worker can take it at once."""
UNDECRYPTABLE: Outcome = {"status": "postponed", "delayMs": 30_000, "errorType": "Undecryptable"}
"""The job is postponed, because the broker lacks the key for its data. The delay is a guess."""


def is_failure(outcome: Outcome) -> bool:
    return outcome["status"] in ("failed", "dlq")


def given_up(job: Delivery) -> Outcome:
    """Returns a release as it is sent to the broker.

    A job with a deadline expires only if it has never started. The release of a started job
    therefore has `interrupted`, and later pops report it.
    """
    if job.has_started:
        return {"status": "postponed", "interrupted": True}
    return {"status": "postponed"}


def postponed(job: Delivery, seconds: float) -> Outcome:
    """Returns the outcome with which the worker gives a job back for some seconds."""
    outcome = given_up(job)
    outcome["delayMs"] = round(seconds * 1000)
    return outcome


def delay_for_other_code(age: float) -> int:
    """Returns milliseconds. They are the job's age, so they double each time."""
    return round(min(max(age, _RETURN_DELAYS[0]), _RETURN_DELAYS[1]) * 1000)


def miscoded(job: Job, error: BaseException) -> Outcome:
    """Logs an error in a job's code, and returns the outcome that postpones the job."""
    with in_trace_of(job):
        log.error("%s is postponed until its code is corrected: %s", job, error, exc_info=error)
    return {"status": "postponed", "interrupted": True, "errorType": "CodeError",
            "error": _format(error).encode(errors="replace").decode(),
            "delayMs": delay_for_other_code(time() - job.enqueued_at.timestamp())}


def without_result(job: Job, outcome: Outcome, error: Exception) -> Outcome:
    """Returns the outcome to use if a job's result cannot be stored.

    A failure only loses its result. So does the job of an untracked task, whose return value may
    be an accident. Any other completed job becomes a dead letter, because it has done its work, and
    a retry would repeat that.
    """
    if outcome.get("may_lose_result"):
        outcome = outcome.copy()
        outcome["result"], outcome["may_lose_result"] = lost_result(error), False
        return outcome
    if outcome["status"] != "completed":
        outcome = outcome.copy()
        del outcome["result"]
        return outcome
    return failed(job, f"the result cannot be stored: {describe(error)}", "InvalidResult",
                  permanent=True)


def failed(job: Job, cause: BaseException | str, kind: str, *, permanent: bool = False) -> Outcome:
    """Logs the failure of a job or a batch, and returns its outcome. `kind` is the error's type.

    Only a job's last failure is logged as an ERROR, because error trackers report that level.
    """
    # The jobs of a failed batch run again in smaller calls, so that failure is never their last.
    is_split = len(job.batch) > 1
    is_last = (permanent or job.last_attempt) and not is_split
    fate = " and is split" if is_split else " and becomes a dead letter" if is_last else ""
    with in_trace_of(job):
        log.log(logging.ERROR if is_last else logging.WARNING, "%s failed in attempt %d%s: %s", job,
                job.attempt, fate,
                cause if isinstance(cause, str) else describe(cause),
                exc_info=None if isinstance(cause, str) else cause)
    text = without_credentials(cause) if isinstance(cause, str) else _format(cause)
    text = text.encode(errors="replace").decode()  # a lone surrogate is not valid UTF-8
    return {"status": "dlq" if permanent else "failed", "error": text, "errorType": kind}


def still_running(job: Job, overrun: str) -> Outcome:
    """Fails a job for good, because a step has outlasted both its timeout and the grace period.

    `overrun` is the text of the step's error.
    """
    return failed(job, f"{overrun}; a retry would run beside it, and only --processes can end it",
                  "Timeout", permanent=True)


def with_retry_policy(outcome: Outcome, job: Job, handler: HandlerOptions) -> Outcome:
    """Returns a `failed` outcome with the handler's back-off and retry limit applied."""
    outcome = outcome.copy()
    # If a consumer has no back-off and its queue no retry delay, its retries would follow at once.
    # It gets the default back-off of tasks instead.
    default = TASK_BACKOFF if handler.is_consumer and not job._settings.has_retry_delay else None
    if (backoff := handler.backoff or default) and "delayMs" not in outcome:
        outcome["delayMs"] = retry_delay(backoff, job.failures)
    if (retries := handler.retry_limit(job._settings)) is not None:
        outcome["retryLimit"] = retries
    return outcome


def _format(error: BaseException) -> str:
    """Returns an error's traceback as text, cut to about `_MAX_ERROR_LENGTH`."""
    text = without_credentials("".join(traceback.format_exception(error)).strip())
    if len(text) <= _MAX_ERROR_LENGTH:
        return text
    summary = without_credentials("".join(traceback.format_exception_only(type(error), error)))
    place = _innermost_own_frame(error)
    room = _MAX_ERROR_LENGTH - len(place)
    # Keep the end of the traceback, from the first whole frame that fits. If no frame fits, or the
    # error's message would take half of the room, keep only the start of that message.
    _, start, frames = text[-room:].partition('  File "')
    end = start + frames if start and len(summary) < room / 2 else summary[:room]
    return f"Traceback (earlier calls omitted):\n{'' if place in end else place}{end}"


def _innermost_own_frame(error: BaseException) -> str:
    """Returns the traceback line of the innermost frame in the application's own code.

    The broker groups failures by that frame, so a shortened traceback must keep it.
    """
    frames = traceback.extract_tb(error.__traceback__)
    own = [frame for frame in frames if not _LIBRARY_FILE.search(frame.filename)] or frames
    return "".join(f'  File "{frame.filename}", line {frame.lineno}, in {frame.name}\n'
                   for frame in own[-1:])
