"""The fields of an ack that say what happened to the job."""
import logging
import re
import traceback
from typing import Any, Literal, TypedDict

from ...base.durations import retry_delay
from ...errors import describe
from ...jobs.handler_options import HandlerOptions
from ...jobs.job import Job
from ...jobs.tracing import in_trace_of
from ...protocol.compat import keeps_interruptions, takes_retry_limit
from ...protocol.queues import TASK_BACKOFF
from ..common.delivery import Delivery
from ..common.logs import worker_logger

log = worker_logger("outcome")

_MAX_ERROR_LENGTH = 2000  # the broker keeps 4,096 characters
_LIBRARY_FILE = re.compile(r"[/\\](site-packages|dist-packages|queen_broker)[/\\]|/lib/python3|^<")


class Outcome(TypedDict, total=False):
    status: Literal["completed", "failed", "dlq", "postponed", "suspended"]
    error: str
    errorType: str
    delayMs: int
    hold: Literal["partition", "queue"]
    interrupted: bool
    retryLimit: int
    result: str
    """JSON. An invoked child that fails has its error here."""
    wait: tuple[str, dict[str, Any]]
    """The name for which a suspended job waits, and the write that is its ack."""
    has_mail: bool
    """A completed job may have left messages unread."""
    emits: str
    """The items of a push, which commits with this ack."""
    each: list["Outcome"]
    """Of a batch whose handler has returned: the outcomes of its jobs."""


COMPLETED: Outcome = {"status": "completed"}
RELEASED: Outcome = {"status": "postponed"}
"""The worker gives the job up, and another can take it at once."""
UNDECRYPTABLE: Outcome = {"status": "postponed", "delayMs": 30_000, "errorType": "Undecryptable"}
"""The job waits until the broker has its key. The delay is a guess."""


def is_failure(outcome: Outcome) -> bool:
    return outcome["status"] in ("failed", "dlq")


def given_up(job: Delivery) -> Outcome:
    """The worker itself gives the job up. If that has started, it must not expire afterwards."""
    if job.has_started and keeps_interruptions(job._settings.features):
        return {"status": "postponed", "interrupted": True}
    return {"status": "postponed"}


def postponed(job: Delivery, seconds: float) -> Outcome:
    """A release with a delay."""
    outcome = given_up(job)
    outcome["delayMs"] = round(seconds * 1000)
    return outcome


def without_result(job: Job, outcome: Outcome, error: Exception) -> Outcome:
    """For a result that cannot be stored. A completed job must not run again by itself."""
    if outcome["status"] != "completed":
        outcome = outcome.copy()
        del outcome["result"]
        return outcome
    return failed(job, f"the result cannot be stored: {describe(error)}", "InvalidResult",
                  permanent=True)


def failed(job: Job, cause: BaseException | str, kind: str, *, permanent: bool = False) -> Outcome:
    """Also logs the failure. Only the last is an ERROR, which error trackers report."""
    is_split = len(job.batch) > 1
    is_last = (permanent or job.last_attempt) and not is_split
    fate = " and is split" if is_split else " and becomes a dead letter" if is_last else ""
    with in_trace_of(job):
        log.log(logging.ERROR if is_last else logging.WARNING, "%s failed in attempt %d%s: %s", job,
                job.attempt, fate,
                cause if isinstance(cause, str) else describe(cause),
                exc_info=None if isinstance(cause, str) else cause)
    text = cause if isinstance(cause, str) else _format(cause)
    text = text.encode(errors="replace").decode()  # a lone surrogate is not valid UTF-8
    return {"status": "dlq" if permanent else "failed", "error": text, "errorType": kind}


def still_running(job: Job, overrun: str) -> Outcome:
    """For a job whose step outlasts both its timeout and the grace period."""
    return failed(job, f"{overrun}; a retry would run beside it, and only --processes can end it",
                  "Timeout", permanent=True)


def with_retry_policy(outcome: Outcome, job: Job, handler: HandlerOptions) -> Outcome:
    """Completes a `failed` outcome."""
    outcome = outcome.copy()
    is_consumer = not (handler.task or handler.is_hook)
    default = TASK_BACKOFF if is_consumer and not job._settings.has_retry_delay else None
    if (backoff := handler.backoff or default) and "delayMs" not in outcome:
        outcome["delayMs"] = retry_delay(backoff, job.failures)
    if handler.retries is not None and takes_retry_limit(job._settings.is_current):
        outcome["retryLimit"] = handler.retries
    elif handler.retries is not None and job.last_attempt:
        outcome["status"] = "dlq"
    elif handler.batch and _lacks_delivery_for_retry(job):
        outcome["retryLimit"] = job._settings.retry_limit  # this delivery then does not count
    return outcome


def _lacks_delivery_for_retry(job: Job) -> bool:
    """Where that adds no retry, one delivery is kept for a crash in the job's last batch.

    A cumulative queue keeps none, because the job's `attempt` would repeat.
    """
    settings = job._settings
    spare = settings.retry_limit < settings.max_deliveries and not settings.cumulative
    return (not job.last_attempt and 0 < settings.max_deliveries <= job.attempt + spare
            and takes_retry_limit(settings.is_current))


def _format(error: BaseException) -> str:
    """Shortens a long traceback to its innermost frames and the start of its message."""
    text = "".join(traceback.format_exception(error)).strip()
    if len(text) <= _MAX_ERROR_LENGTH:
        return text
    summary = "".join(traceback.format_exception_only(type(error), error))
    place = _innermost_own_frame(error)
    room = _MAX_ERROR_LENGTH - len(place)
    _, start, frames = text[-room:].partition('  File "')
    end = start + frames if start and len(summary) < room / 2 else summary[:room]
    return f"Traceback (earlier calls omitted):\n{'' if place in end else place}{end}"


def _innermost_own_frame(error: BaseException) -> str:
    """The broker groups failures by this frame, however many frames of libraries follow it."""
    frames = traceback.extract_tb(error.__traceback__)
    own = [frame for frame in frames if not _LIBRARY_FILE.search(frame.filename)] or frames
    return "".join(f'  File "{frame.filename}", line {frame.lineno}, in {frame.name}\n'
                   for frame in own[-1:])
