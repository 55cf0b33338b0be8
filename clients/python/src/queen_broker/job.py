"""What a handler sees of its job, and what a worker knows of the handler."""
import threading
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from contextvars import ContextVar
from dataclasses import dataclass, field
from datetime import datetime, timezone
from typing import Any, Literal, NamedTuple, TypeVar, overload

from .background import blocking
from .children import Children
from .durations import MAX_WAIT, Backoff, Duration, check_retries, parse_time
from .errors import ArgumentError, Retry, StepError, leaves
from .identity import Resets, idempotency_key
from .message import Call
from .queues import QueueSettings
from .replay import Attempt
from .steps import Steps

T = TypeVar("T")
Scalar = TypeVar("Scalar", str, bool, int, float)
Calls = Iterable[Call]
Errors = type[BaseException] | Collection[type[BaseException]]
Interruption = Literal["timeout", "lease_lost", "shutdown", "cancelled"]

DEFAULT_TIMEOUT = 3600
_STEP_BACKOFF = (1, 60)


class Signal(NamedTuple):
    """The result of `Job.wait_for_any`."""

    name: str
    value: Any


@dataclass(eq=False)
class Job:
    """One delivery of a message.

    A tracked job can have steps, each with a name of its own. After a retry or a wait, the handler
    runs again from the top, and the steps that have finished return at once.
    """

    id: str
    """The id that the producer chose. It is the same in every attempt, retry and replay."""
    queue: str
    partition: str
    payload: Any = field(repr=False)  # an error tracker stores the jobs in log records
    headers: Mapping[str, Any] = field(repr=False)
    attempt: int
    """The number of this delivery, from 1."""
    job_id: str | None = None
    """The id under which the broker tracks the job, if it does."""
    task: str | None = None
    """The task's name, or None in a consumer."""
    failures: int = 0
    """How many earlier attempts have failed."""
    last_attempt: bool = False
    """Whether the job becomes a dead letter if this attempt fails."""
    has_steps: bool = False
    """Whether the job had stored steps when this attempt began."""
    _settings: QueueSettings = field(default=QueueSettings(), repr=False)
    _created_at: str = field(default="", repr=False)
    _message_id: str | None = field(default=None, repr=False)
    """The broker's `transactionId`. The test mode has none."""
    _origin: str | None = field(default=None, repr=False)
    """The broker's id of the job's first message."""
    _resets: Resets = field(default=Resets(), init=False, repr=False)
    interruption: Interruption | None = field(default=None, init=False)
    """Why the handler should stop."""
    result: Any = field(default=None, init=False, repr=False)
    """What the handler has returned, for middleware."""
    _attempt: Attempt | None = field(default=None, init=False, repr=False)

    @property
    def interrupted(self) -> threading.Event:
        """Set when the handler should stop. An `async` handler is also cancelled."""
        # Few jobs need an event, and it is expensive. With `setdefault`, all threads get the same.
        event: threading.Event | None = vars(self).get("_interrupted")
        return event or vars(self).setdefault("_interrupted", threading.Event())

    @property
    def enqueued_at(self) -> datetime:
        """When the job was enqueued, or when its schedule fired."""
        if (time := self._time_in_payload("enqueuedAt")) is None:
            return parse_time(self._created_at)
        return datetime.fromtimestamp(time, timezone.utc)

    def idempotency_key(self, name: str) -> str:
        """Returns a UUID by which another service recognizes a repeated request of step `name`.

        It is the same in every attempt and in the failure hook, and differs for every other job.
        Only a retry with `forget` or `restart` changes it.
        """
        return idempotency_key(self._origin, self._resets, name)

    def _time_in_payload(self, name: str) -> float | None:
        value = self.payload.get(name) if self.task else None
        return value / 1000 if type(value) in (int, float) and 0 <= value < 10**14 else None

    @property
    def _steps(self) -> Steps | None:
        """None until the job uses steps."""
        return vars(self).get("_used_steps")

    @property
    def waits_for(self) -> str | None:
        """The name of the step for which the job is about to be suspended."""
        suspension = self._steps.replay.suspension if self._steps else None
        return suspension[0] if suspension else None

    @overload
    def step(self, name: str, function: Callable[[], T], *, returns: type[T],
             retries: int = ..., backoff: Backoff = ...) -> T: ...

    @overload
    def step(self, name: str, function: Callable[[], Scalar], *,
             retries: int = ..., backoff: Backoff = ...) -> Scalar: ...

    @overload
    def step(self, name: str, function: Callable[[], object], *, returns: object = ...,
             retries: int = ..., backoff: Backoff = ...) -> Any: ...

    def step(self, name: str, function: Callable[[], Any], *, returns: object = None,
             retries: int = 0, backoff: Backoff = _STEP_BACKOFF) -> Any:
        """Calls `function` unless its result is saved, and saves it.

        returns: The type to which the saved JSON is converted. The default is the function's return
            annotation. A lambda has none, so its result stays JSON.
        retries, backoff: As for a task, but for this step alone, before the handler sees a failure.
        """
        return blocking(self.step_async(
            name, function, returns=returns, retries=retries, backoff=backoff))

    @overload
    async def step_async(self, name: str, function: Callable[[], Awaitable[T] | T], *,
                         returns: type[T], retries: int = ..., backoff: Backoff = ...) -> T: ...

    @overload
    async def step_async(self, name: str, function: Callable[[], Awaitable[Scalar]], *,
                         retries: int = ..., backoff: Backoff = ...) -> Scalar: ...

    @overload
    async def step_async(self, name: str, function: Callable[[], object], *, returns: object = ...,
                         retries: int = ..., backoff: Backoff = ...) -> Any: ...

    async def step_async(self, name: str, function: Callable[[], Any], *, returns: object = None,
                         retries: int = 0, backoff: Backoff = _STEP_BACKOFF) -> Any:
        if retries:
            check_retries(retries, backoff)
        return await self._tracked().step(name, function, retries, backoff, returns)

    def children(self, name: str, calls: Calls | Callable[[], Calls]) -> Children:
        """Creates a job for each `task.call(...)` once, and suspends until all have finished.

        A function that returns the calls is not called again once its list is stored.
        """
        return blocking(self.children_async(name, calls))

    async def children_async(
        self, name: str, calls: Calls | Callable[[], Calls | Awaitable[Calls]]
    ) -> Children:
        return await self._tracked().children(name, calls)

    def progress(self, value: object) -> None:
        """Overwrites the `progress` in the job's status."""
        blocking(self._tracked().progress(value))

    async def progress_async(self, value: object) -> None:
        await self._tracked().progress(value)

    def wait_for(self, name: str, timeout: Duration = MAX_WAIT) -> Any:
        """Suspends until `JobHandle.signal`, and returns its value. Raises StepTimeoutError."""
        return blocking(self.wait_for_async(name, timeout))

    async def wait_for_async(self, name: str, timeout: Duration = MAX_WAIT) -> Any:
        return (await self.wait_for_any_async(name, [name], timeout)).value

    def wait_for_any(
        self, name: str, signals: Collection[str], timeout: Duration = MAX_WAIT
    ) -> Signal:
        """Like `wait_for`, for the first of several signals."""
        return blocking(self.wait_for_any_async(name, signals, timeout))

    async def wait_for_any_async(
        self, name: str, signals: Collection[str], timeout: Duration = MAX_WAIT
    ) -> Signal:
        if isinstance(signals, str):
            raise StepError(f"the signals of {name} must be a list of names, not a string")
        entry = await self._tracked().wait(name, list(signals), timeout, False)
        return Signal(entry.get("signal") or name, entry["value"])

    def sleep(self, name: str, duration: Duration) -> None:
        """Suspends the job for up to 90 days. A signal of this name ends the sleep early."""
        blocking(self.sleep_async(name, duration))

    async def sleep_async(self, name: str, duration: Duration) -> None:
        await self._tracked().wait(name, [name], duration, True)

    def sleep_until(self, name: str, time: datetime) -> None:
        """Like `sleep`, until a time with a zone. A time in the past means now."""
        blocking(self.sleep_until_async(name, time))

    async def sleep_until_async(self, name: str, time: datetime) -> None:
        await self._tracked().wait(name, [name], time, True)

    def _tracked(self) -> Steps:
        if self._attempt is None:
            raise StepError("only a tracked job can have steps; declare its task with app.workflow")
        return self._steps or vars(self).setdefault("_used_steps", Steps(self, self._attempt))

    def _count(self, handler: "Handler", failures: int, deliveries: int) -> None:
        """Applies the retry limits to what the job has used of them."""
        settings, self.failures = self._settings, failures
        self.last_attempt = handler.retries is not None and failures >= handler.retries
        if handler.retries is None or not settings.counts_failures:
            self.last_attempt |= (failures >= settings.retry_limit
                                  or 0 < settings.max_deliveries <= deliveries)

    def _interrupt(self, interruption: Interruption) -> None:
        if self.interruption is None:
            self.interruption = interruption
            self.interrupted.set()

    def __str__(self) -> str:
        task = f" (task {self.task})" if self.task else ""
        return f"job {self.job_id or self.id} of queue {self.queue}{task}"


CURRENT_JOB: ContextVar[Job] = ContextVar("queen_broker.job")


def current_job() -> Job:
    """Returns the job that the calling handler runs. Raises LookupError outside a handler."""
    return CURRENT_JOB.get()


def task_name(payload: Any) -> str | None:
    """Returns None if the payload is not a task."""
    is_task = isinstance(payload, dict) and isinstance(payload.get("args"), dict)
    return name if is_task and isinstance(name := payload.get("task"), str) else None


class DeclaredHook(NamedTuple):
    """A failure hook."""

    function: Callable[[Any], object]
    compensates: bool


@dataclass(frozen=True)
class Handler:
    run: Callable[[Job], object]
    is_async: bool
    timeout: float
    task: str | None = None
    stores_result: bool = False
    retries: int | None = None
    backoff: Backoff | None = None
    expires: float | None = None
    group: str | None = None
    is_workflow: bool = False
    saves_failures: bool = True
    is_hook: bool = False
    at_most_once: bool = False
    decode: Callable[[Any], Any] = dict
    """Converts a task's arguments."""
    retry_on: tuple[type, ...] = (BaseException,)
    no_retry_on: tuple[type, ...] = ()
    on_failure: list[DeclaredHook] = field(default_factory=list)

    def __post_init__(self) -> None:
        if not self.timeout > 0:
            raise ValueError(f"timeout must be positive, not {self.timeout}")
        check_retries(self.retries, self.backoff)
        if self.at_most_once and (self.retries or not self.stores_result):
            raise ValueError("a task with at_most_once must be tracked, and cannot have retries")
        for kind in (*self.retry_on, *self.no_retry_on):
            if not (isinstance(kind, type) and issubclass(kind, BaseException)):
                raise TypeError(f"retry_on and no_retry_on take exception classes, not {kind!r}")

    def may_retry(self, error: BaseException) -> bool:
        """An exception group is retried if its own class, or that of each member, allows that."""
        if isinstance(error, (Retry, ArgumentError)):
            return True
        return not any(isinstance(each, self.no_retry_on) for each in (error, *leaves(error))) and (
            isinstance(error, self.retry_on)
            or all(isinstance(each, self.retry_on) for each in leaves(error)))
