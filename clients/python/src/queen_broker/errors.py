"""The errors that the library raises, and those that a handler can raise."""
import re
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

from .base.durations import MAX_DELAY, Duration, retry_after, seconds

_THROTTLED_DELAY = 10  # seconds; a guess. The TypeScript library has the same value.
_WEEK = 7 * 24 * 3600  # the broker's longest hold
_URL = re.compile(r"""
    (:\\*/\\*/ | url:\ (?=/))  # JSON may escape the slashes; urllib3 writes only "url: /path"
    (?: [^\s/?]*@ | [^\s/?:['"]*: (?!\d+\\*/) [^\s?@'"]*@ (?:[^\s/?]*@)? )?  # a password, no port
    ((?: [^\s?#'"] | '\w )*)  # the host and the path
    ((?: [?#]\S* (?:\ +\S*&[\w.%[\]-]+=\S*)* )?)  # a query may have spaces
""", re.VERBOSE)
_CLOSING = "'\")]}>\\,.:;"  # at the end of a query, these belong to the text around it


class QueenError(Exception):
    """The base class of the errors that the library raises."""


class BrokerError(QueenError):
    """The broker rejected a request, with an HTTP `status` and a `code` such as "forbidden"."""

    def __init__(
        self, message: str, status: int = 0, code: str | None = None, retry_after: float = 0
    ) -> None:
        super().__init__(message)
        self.status = status
        self.code = code
        self.retry_after = retry_after

    @property
    def temporary(self) -> bool:
        """Whether the same request may succeed later. 502 and 504 come from proxies."""
        return self.status in (408, 429, 502, 503, 504)

    @property
    def unknown_route(self) -> bool:
        """Whether the broker has no route for the request's method and path."""
        return self.code in ("no_such_route", "method_not_allowed")


class UnavailableError(QueenError):
    """No broker confirmed a request in time. It may have taken effect."""


class BufferFullError(QueenError):
    """Too many messages are waiting to be sent. This one was not sent."""


class PartialEnqueueError(QueenError):
    """`enqueue_many` has stored only some of its jobs."""

    def __init__(self, stored: Mapping[int, Any], failed: Mapping[int, BaseException]) -> None:
        super().__init__(stored, failed)
        self.stored = stored
        """The receipts or handles of the stored jobs, by their positions from 0."""
        self.failed = failed
        """The error of each other job. One with an UnavailableError may have been stored."""

    def __str__(self) -> str:
        first = min(self.failed)
        return (f"{len(self.stored)} of {len(self.stored) + len(self.failed)} jobs are stored; "
                f"the first to fail is jobs[{first}]: {describe(self.failed[first])}")


class IdConflictError(QueenError):
    """The job was not stored, because a job of another task has its `id` or `job_id`."""


class JobNotFoundError(QueenError):
    """The job was never tracked, its retention has passed, or another task has reused its id."""


class JobFailedError(QueenError):
    """A job has finished without completing. Its `state` is "dead", "cancelled" or "removed"."""

    def __init__(self, message: str, state: str = "dead") -> None:
        super().__init__(message)
        self.state = state


class WaitTimeoutError(QueenError, TimeoutError):
    """The caller has stopped waiting for a job. The job itself continues."""


class PermanentError(Exception):
    """Raise this in a handler to make the job a dead letter without further retries."""


class LostResultError(QueenError, PermanentError):
    """A job has completed, but the value that it returned could not be stored."""


class ValidationError(PermanentError, ValueError):
    """A result does not match its annotation. The text names the field, and never the value."""

    _raised: tuple[str, ...] = ()
    """The classes of the errors that the conversion has raised."""


class ArgumentError(TypeError):
    """An argument is missing, unknown or invalid. The text names the field, and never the value.

    The job is retried, because a worker with other code may accept it.
    """

    _raised: tuple[str, ...] = ()


class StepError(QueenError, PermanentError):
    """A step is not valid, for example because its name repeats or it exceeds a limit."""


class StepTimeoutError(StepError, TimeoutError):
    """The signal for which a job has waited did not arrive in time."""


class StepOverrunError(StepTimeoutError):
    """A step has stopped at its timeout. Unlike other StepErrors, this one is retried."""


class CodeError(QueenError):
    """A job is postponed until its code is corrected. Only the test mode raises this error."""


class ChildFailedError(JobFailedError, PermanentError):
    """A child of `Job.children` has not completed, or that of `Job.invoke` has ended without
    completing or raising an error."""


class Unwind(BaseException):
    """Ends a handler at a step, because its job waits or is interrupted."""


class Interrupted(BaseException):
    """In a child process, it stops a plain handler, or a cancelled job's wait for a result."""


class UnknownTask(LookupError):
    """The queue has no task of this name in this program."""


class Postpone(Exception):
    """Raise this in a handler to run the job again after `delay` seconds.

    It counts as neither a failure nor a delivery. A delay ends after 90 days at the latest.
    """

    def __init__(self, delay: Duration) -> None:
        self.delay = min(seconds("delay", delay), MAX_DELAY)
        super().__init__(self.delay)


class Throttled(Postpone):
    """Like Postpone, and no other job of this key starts meanwhile; with `queue`, of any key.

    The default delay is 10 seconds, and the longest a week.
    """

    def __init__(self, delay: Duration | None = None, *, queue: bool = False) -> None:
        super().__init__(_THROTTLED_DELAY if delay is None else min(seconds("delay", delay), _WEEK))
        self.queue = queue

    @classmethod
    def from_retry_after(
        cls, header: Duration | datetime | None, *, queue: bool = False
    ) -> "Throttled":
        """Takes the seconds or the date of an HTTP Retry-After header, and waits from a second to
        a week. A header that is missing or invalid gives the default delay."""
        delay = retry_after(header)
        return cls(None if delay is None else max(delay, 1), queue=queue)


class Retry(Exception):
    """Raise this in a handler to fail, and to choose the delay before the next attempt."""

    def __init__(self, delay: Duration) -> None:
        self.delay = min(seconds("delay", delay), MAX_DELAY)
        super().__init__(self.delay)

    def __str__(self) -> str:
        return f"the handler asked for a retry in {self.delay:g} s"


def name_job(error: Exception, index: int) -> None:
    """Adds the position of the job that `enqueue_many` rejects, and keeps the error's class."""
    text = f"jobs[{index}] is invalid, so no job was enqueued"
    if type(error) in (TypeError, ValueError, QueenError, BrokerError):
        error.args = (f"{text}: {error}",)
    else:  # the application may read the arguments of its own error
        vars(error).setdefault("__notes__", []).append(text)


def is_invalid(error: Exception) -> bool:
    """Whether the content or the size of a request has caused its rejection."""
    return isinstance(error, BrokerError) and error.status in (400, 413)


def is_not_found(error: BrokerError) -> bool:
    """Whether a 404 is about the queue or job, and not about the route."""
    return error.status == 404 and not error.unknown_route


def is_undecryptable(error: Exception) -> bool:
    """Whether the broker lacks the key for a stored value, which only an operator can change."""
    return isinstance(error, BrokerError) and error.code == "undecryptable"


def is_permanent(error: BaseException) -> bool:
    return isinstance(error, PermanentError) and not isinstance(error, StepOverrunError)


def decisive(error: BaseException) -> BaseException:
    """Finds the PermanentError, Retry or Postpone in an exception group, which a TaskGroup raises.

    One PermanentError decides, but a Postpone must not hide a failure.
    """
    found = leaves(error)
    if all(isinstance(each, Postpone) for each in found):
        return max(found, key=lambda each: isinstance(each, Throttled))
    retry = next((each for each in found if isinstance(each, Retry)), error)
    return next(filter(is_permanent, found), retry)


def members(error: BaseException) -> Sequence[BaseException]:
    """Of an exception group, which Python 3.10 has only through a package."""
    is_group = any(each.__name__ == "BaseExceptionGroup" for each in type(error).__mro__)
    return getattr(error, "exceptions", ()) if is_group else ()


def causes(error: BaseException, implicit: bool) -> list[BaseException]:
    """The error, its members and their causes. `implicit` adds those that were being handled."""
    found = [error]
    for each in found:
        found += [other for other in (*members(each), each.__cause__, implicit and each.__context__)
                  if isinstance(other, BaseException) and all(other is not one for one in found)]
    return found


def wrapped(error: BaseException) -> list[BaseException]:
    """Like `causes`, with the errors in its arguments and attributes, also within collections."""
    found: dict[int, object] = {}
    values: list[object] = [error]
    while values:
        if id(value := values.pop()) in found:
            continue
        if isinstance(value, BaseException):
            values += [value.__cause__, *members(value), *value.args, *vars(value).values()]
        elif isinstance(value, (dict, list, tuple, set)):
            values += value.values() if isinstance(value, dict) else value
        else:
            continue
        found[id(value)] = value
    return [each for each in found.values() if isinstance(each, BaseException)]


def leaves(error: BaseException) -> list[BaseException]:
    return [leaf for each in members(error) for leaf in leaves(each)] or [error]


def drop_tracebacks(error: BaseException | None) -> None:
    for each in () if error is None else causes(error, implicit=True):
        BaseException.with_traceback(each, None)


def without_credentials(text: str) -> str:
    """Removes the user, password, query and fragment from each URL in the text of an error."""
    return _URL.sub(lambda url: url[1] + url[2] + url[3][len(url[3].rstrip(_CLOSING)):], text)


def describe(error: BaseException, default: str | None = None) -> str:
    """Returns a one-line description. A timeout has no message of its own."""
    default = type(error).__name__ if default is None else default
    try:
        return without_credentials(str(error)) or default
    except Exception:  # the application's own `__str__`
        return default
