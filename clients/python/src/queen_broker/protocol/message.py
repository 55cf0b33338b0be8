"""A message on its way to the broker."""
import json
import re
import uuid
from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass, field
from datetime import datetime, timezone
from typing import Any, ClassVar, Generic, TypeVar
from urllib.parse import quote

from ..base.arguments import to_json
from ..base.durations import Duration, milliseconds, seconds
from ..base.options import checked_constructor
from ..base.round_trip import require_unchanged
from ..errors import BrokerError, IdConflictError

_NAME = re.compile(r"(?!\.\.?\Z)[^\x00-\x1f\x7f-\x9f]+")
_MAX_ADDRESS, _MAX_HEADERS = 411, 64 * 1024  # bytes; the broker's limits
STEPS_LISTING = "steps"
"""The end of the path that lists a job's steps."""
REPLAY_LISTING = "steps?replay=true"
"""The same for a replay, which also needs the result of each single child."""
START_RECORD = "$start"
"""The name under which a job that runs at most once records its start."""
FINISHED = ("completed", "dead", "cancelled", "removed")
"""The last states of a job."""
CONTINUE = "$continue"
"""The name under which a job waits for its next run."""
ONCE = "$once:"
"""The start of the id of a message whose job does not take the id of a finished job."""

R = TypeVar("R", covariant=True)
Id = str | int | uuid.UUID


@checked_constructor
@dataclass(frozen=True)
class Debounce:
    """Of the calls of a task with one `key`, only the last runs, after `delay` without another.

    Further calls cannot postpone it for longer than `max_wait` after the first.
    """

    key: Id
    delay: Duration
    max_wait: Duration | None = None

    def __post_init__(self) -> None:
        if not seconds("delay", self.delay):
            raise ValueError("the delay of debounce must be positive")
        seconds("max_wait", self.max_wait or 0)


@dataclass
class NewJob:
    """A job that is about to be enqueued. An `around_enqueue` hook may change it.

    `Task.options` describes the options.
    """

    queue: str
    payload: Any
    task: str | None = None
    """The task's name, or None for `push`."""
    id: Id | None = None
    job_id: str | None = None
    partition: Id | None = None
    priority: int = 0
    delay: Duration = 0
    headers: dict[str, Any] = field(default_factory=dict)
    connection: object = None
    track: bool = False
    after_commit: Callable[[Callable[[], object]], Callable[[], bool]] | None = None
    """Set by a hook to hold the job back until a transaction commits. It receives the function that
    sends the job, and returns one that reports whether that call is still pending."""
    debounce: Debounce | None = None
    _delay_from: float | None = field(default=None, repr=False)
    """For a job with `at`, the Unix time from which `delay` counts."""
    _names: tuple[str, ...] = field(default=(), repr=False)
    """The name of the task, followed by its aliases."""
    _is_shared: bool = field(default=False, repr=False)
    """Whether `connection` is known to reach the broker's database."""

    def __post_init__(self) -> None:
        if self.debounce and (self.id is not None or self.delay):
            raise ValueError("a debounced job cannot have an id or another delay")
        self._has_chosen_id = self.id is not None
        self.id = uuid.uuid4() if self.id is None else self.id
        self.delay = seconds("delay", self.delay)
        self.headers = dict(self.headers or {})
        check_priority(self.priority)

    @property
    def _has_chosen_job_id(self) -> bool:
        return self.job_id is not None


@dataclass(frozen=True)
class Receipt:
    """The result of a push."""

    id: str
    duplicate: bool
    """Whether the broker had this message or job, possibly from a resend. Never when staged."""
    job_id: str | None = None
    staged_at: float | None = None
    """The Unix time at which a transaction or the broker's spool took the message, if one did."""
    _partition: ClassVar[str | None] = None  # no field, because a step may store the receipt
    """Set if the job id is only the message's id, which a job of another partition may have too."""
    _timer_key: ClassVar[str | None] = None
    """Of a debounced call."""
    _former_queue: ClassVar[str | None] = None
    """Set if the job is the duplicate of one in a queue that its task has left."""


@dataclass(slots=True)
class Message:
    queue: str
    id: str
    job_id: str | None
    json: str
    """An item of a push."""
    size: int
    has_chosen_job_id: bool = False
    names: tuple[str, ...] = ()
    partition: str = "Default"
    debounce_key: str | None = None
    staged_json: str = ""
    """For a job with a connection, its item of queen.enqueue_batch."""
    former_queue: str | None = None
    """The queue in which its job id is taken, if its task has left that."""

    def conflict(self, first_task: str | None, other_key: str | None) -> IdConflictError | None:
        """Returns the error for a duplicate of a job of that task, unless it is a repetition.

        other_key: The partition of that job, if it is not this one's.
        """
        if is_other_task(first_task, self.names):
            owner, remedy = f"task {first_task}", "the task's name"
        elif other_key and self._borrows_id:
            owner, remedy = f"the key {other_key}", "the key"
        else:
            return None
        return IdConflictError(
            f"task {self.names[0]} cannot use the id {self.job_id or self.id} in queue "
            f"{self.queue}, because a job of {owner} has it; put {remedy} in the id")

    def receipt(self, duplicate: bool = False, staged_at: float | None = None) -> Receipt:
        receipt = Receipt(self.id, duplicate, self.job_id, staged_at)
        if self._borrows_id:
            object.__setattr__(receipt, "_partition", self.partition)
        if self.debounce_key:
            object.__setattr__(receipt, "_timer_key", f"debounce:{self.debounce_key}")
        if self.former_queue:
            object.__setattr__(receipt, "_former_queue", self.former_queue)
        return receipt

    @property
    def _borrows_id(self) -> bool:
        """Whether it is a task's job whose job id is only the id of its message."""
        return bool(self.names) and self.job_id == self.id


@dataclass(frozen=True)
class Call(Generic[R]):
    """A task with its arguments, for `Job.children`, `Job.invoke` and `JobHandle.send`."""

    encode: Callable[[bool, str | None, bool, int], Awaitable[Message]]
    """Applies the hooks. Takes whether they may be async, the parent's queue if it is encrypted,
    `is_invoked`, and the least priority."""
    decode: Callable[[Any], R]
    """Converts the result."""
    check: Callable[[], object]
    """Raises if the task rejects the arguments."""
    is_invoked: bool = False
    """Whether the parent needs the child's result or error, even if its task stores none."""


def is_other_task(task: str | None, names: Collection[str]) -> bool:
    """Whether a job's task is not the one with these names. False if either is unknown."""
    return bool(task and names) and task not in names


def check_priority(priority: int) -> None:
    if not isinstance(priority, int) or not 0 <= priority <= 5:
        raise ValueError(f"priority must be an integer from 0 to 5, not {priority!r}")


def _is_name(name: object, max_bytes: int = 255) -> bool:
    return isinstance(name, str) and bool(_NAME.fullmatch(name)) and len(name.encode()) <= max_bytes


def check_name(subject: str, name: str, max_bytes: int = 255) -> None:
    """An invalid name would fail a whole request, and a name must be usable in a path."""
    if not _is_name(name, max_bytes):
        raise ValueError(f"{subject} must have 1 to {max_bytes} bytes and no control characters, "
                         f"and cannot be . or ..: {name!r}")


def job_path(queue: str, job_id: str) -> str:
    return f"jobs/{quote(queue, safe='')}/{quote(job_id, safe='')}"


def encode(job: NewJob) -> Message:
    """Serializes a message in the caller's thread, so that a bad payload fails its own call."""
    message_id = str(job.id)
    item = {"queue": job.queue, "transactionId": message_id, "payload": job.payload}
    key = None
    if debounce := job.debounce:
        partition = "" if job.partition is None else str(job.partition)
        owner = partition and "@" + partition.replace("%", "%25").replace("@", "%40")
        key = f"{job.task}:{debounce.key}{owner}" if job.task else str(debounce.key)
        check_name("a debounce key, with its task's name and key,", key, 200)
        item.update(debounceKey=key, delayMs=milliseconds("delay", debounce.delay))
        if debounce.max_wait is not None:
            item["maxWaitMs"] = milliseconds("max_wait", debounce.max_wait)
    elif job.delay and job._delay_from:
        due = datetime.fromtimestamp(job._delay_from + seconds("delay", job.delay), timezone.utc)
        item.update(deliverAt=due.isoformat(), deduplicate=True)
    elif job.delay:
        item.update(delayMs=milliseconds("delay", job.delay), deduplicate=True)
    # The calls that replace each other share an id, so each handle follows the job that runs.
    job_id = (key or message_id) if job.track and job.job_id is None else job.job_id
    if _is_name(job.task):  # an invalid one would abort the caller's transaction
        item["taskName"] = job.task
        if job.connection is not None and job._names[1:]:  # the broker then checks for a conflict
            item["taskAliases"] = list(filter(_is_name, job._names[1:]))
    if job_id is not None:
        check_name("a job id", job_id)
        item["jobId"] = job_id
    if job.partition is not None:
        item["partition"] = str(job.partition)
    if job.priority:
        item["priority"] = int(job.priority)
    if job.headers:
        require_unchanged("the headers", job.headers)
        item["headers"] = job.headers
    data = _to_bytes(item)
    message = Message(job.queue, message_id, job_id, data.decode(), len(data),
                      job._has_chosen_job_id, job._names, item.get("partition") or "Default", key)
    if job.connection is not None:  # as jsonb, its keys would be sorted and its numbers rewritten
        item["payloadText"] = to_json(item.pop("payload"))
        message.staged_json = to_json(item)
    return message


def _to_bytes(value: object) -> bytes:
    return to_json(value).encode(errors="backslashreplace")  # surrogates become JSON escapes


def check_limits(job: NewJob) -> None:
    """Rejects an enqueue as a broker would, so that the test mode does that too."""
    if job.headers and len(_to_bytes(job.headers)) > _MAX_HEADERS:
        raise _rejection("headers must have at most 64 KiB")
    partition = "" if job.partition is None else str(job.partition)
    if partition and not _is_name(partition, min(255, _MAX_ADDRESS - len(job.queue.encode()))):
        raise _rejection("a key or partition must have at most 255 bytes, or 411 with its queue, "
                         "and no control characters, and cannot be . or ..")


def _rejection(problem: str) -> BrokerError:
    """The error with which a broker would reject the message."""
    return BrokerError(f"{problem} (status 400)", 400, "bad_request")


def to_start(message: Message, queue: str, job_id: str) -> str:
    """Returns the member `start` of a message to that job. The broker gives each start its ids."""
    if message.id.startswith(ONCE):
        raise ValueError("a start call cannot have reuse=False")
    if message.queue != queue or message.has_chosen_job_id and message.job_id != job_id:
        raise ValueError(f"a start call must have its handle's queue {queue} and job id {job_id}")
    return to_json({name: value for name, value in json.loads(message.json).items()
                    if name not in ("queue", "jobId", "transactionId")})
