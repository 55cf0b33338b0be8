"""The public `Job`, which a handler receives, and the `Handler` that a worker calls with it.

A *tracked* job is one whose state the broker keeps under a `job_id`. Only such a job can have steps
and output. Its methods for those delegate to `steps.steps.Steps` and `output.Output`, which are
created at their first use, because most jobs need neither.

Each method for steps exists twice, for plain and for async handlers, and both run the same
coroutine. Members that begin with an underscore are for the rest of the library, such as the
worker, whose `Delivery` is a subclass of `Job`.
"""
import json
import threading
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from copy import copy
from dataclasses import dataclass, field
from datetime import datetime, timezone
from functools import cached_property
from typing import Any, NoReturn, TypeVar, overload
from weakref import WeakSet

from ..base.arguments import to_json
from ..base.background import blocking
from ..base.durations import MAX_WAIT, Backoff, Duration, Time
from ..base.iso import parse_time
from ..base.options import checked
from ..base.round_trip import require_unchanged
from ..errors import StepError
from ..protocol.identity import REPLAY_PREFIX, Resets, idempotency_key
from ..protocol.message import Call, Id, NewJob
from ..protocol.queues import QueueSettings
from .current import INHERITS, drop_inherited_job, running_job
from .handler_options import DeclaredHook, HandlerOptions  # noqa: F401
from .interruption import IN_MIDDLEWARE, Interruption as Interruption, new_event
from .output import Output
from .steps.children import Children, JoinOptions
from .steps.fork import Winner
from .steps.runner import NO_OPTIONS
from .steps.states import Attempt, Operation
from .steps.steps import Steps
from .steps.waits import ReceivedMessage, Signal
from .unawaited import watched

T = TypeVar("T")
Scalar = TypeVar("Scalar", str, bool, int, float)
Calls = Iterable[Call[Any]]
Errors = type[BaseException] | Collection[type[BaseException]]

DEFAULT_TIMEOUT = 3600
MAX_EMITTED = 9999  # a transaction has at most 10,000 messages and acks
_STEP_BACKOFF = NO_OPTIONS.backoff


@watched
@checked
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
    payload: Any = field(repr=False)  # error trackers store the repr of a logged job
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
    """The broker's `transactionId` of this message. It is None in the test mode."""
    _origin: str | None = field(default=None, repr=False)
    """The broker's id of the job's first message, from which idempotency keys are derived."""
    offset: int = 0
    """The position of the message in its partition, from 0. `Group.seek_partition` takes it."""
    _resets: Resets = field(default=Resets(), init=False, repr=False)
    """How often the job's steps have been forgotten, which changes their idempotency keys."""
    # The library reads these two, because a read of their public properties tells the handler.
    _interruption: Interruption | None = field(default=None, init=False)
    _stopping: Interruption | None = field(default=None, init=False)
    _saw_stop: bool = field(default=False, init=False, repr=False)
    """Whether the handler, outside its steps, has seen that it should stop."""
    _got_stop: bool = field(default=False, init=False, repr=False)
    """Whether an interruption has cancelled the handler's asyncio task."""
    _saw_cancellation: bool = field(default=False, init=False, repr=False)
    """Whether the handler or one of its steps has seen that the job is cancelled."""
    _unawaited: str | None = field(default=None, init=False, repr=False)
    """The name of an async method that the handler has called and dropped."""
    _unstarted: "WeakSet[Any] | None" = field(default=None, init=False, repr=False)
    """A workflow's calls of async methods, outside its steps, that nothing has started."""
    _failures_seen: int = field(default=0, init=False, repr=False)
    """How many steps and waits have raised in the handler."""
    result: Any = field(default=None, init=False, repr=False)
    """What the handler has returned, for middleware."""
    batch: Sequence["Job"] = field(default=(), init=False, repr=False)
    """The jobs of a batch. Middleware and `current_job` get a copy of the first, with this list."""
    _attempt: Attempt | None = field(default=None, init=False, repr=False)
    """The state of this call of the handler. It is None for an untracked job and in a batch."""
    _failure: BaseException | None = field(default=None, init=False, repr=False)
    """The error that a batch handler has passed to `fail`."""
    _emitted: list[NewJob] | None = field(default=None, init=False, repr=False)
    """The messages that the handler has passed to `emit`."""
    # These two have a factory so that the constructor sets them. A plain default would stay in the
    # class, and adding the attribute to an instance later is slow.
    _is_in_batch: bool = field(default_factory=bool, init=False, repr=False)
    """Whether this is one of the jobs in another's `batch`."""
    _has_ended: bool = field(default_factory=bool, init=False, repr=False)
    """Whether the call of the handler is over, so that `emit` and `fail` would have no effect."""

    @cached_property
    def args(self) -> Any:
        """The task's arguments as JSON, or None in a consumer."""
        return self.payload.get("args") if self.task else None

    @property
    def interrupted(self) -> threading.Event:
        """Set when the handler should stop. An `async` handler is also cancelled.

        Code that has seen this, `interruption` or `stopping` set does not complete by returning. In
        the function of a step with a timeout, it is an event that this timeout sets too.
        """
        of_step = self._steps.functions.interrupted() if self._steps else None
        return self._attempt_interrupted if of_step is None else of_step

    @property
    def interruption(self) -> Interruption | None:
        """Why the handler should stop."""
        if reason := self._interruption:
            self._tell()
        return reason

    @property
    def stopping(self) -> Interruption | None:
        """Why the job has been asked to stop. A workflow then starts no further top-level step. Its
        running steps have the grace period, unless it is `interruptible`.
        """
        if reason := self._stopping:
            self._tell()
        return reason

    def _tell(self, owner: Operation | None = None) -> None:
        """Notes that the caller has seen a request to stop. `owner` is the step of a seen event.

        A thread without the job's context has no step, and so counts for the whole job.
        """
        if not IN_MIDDLEWARE.get():
            step = self._steps.replay.enclosing() if self._steps else None
            (step or owner or self)._saw_stop = True
            self._saw_cancellation |= self._stopping == "cancelled"

    @property
    def _unfinished_by(self) -> Interruption | None:
        """The reason for which code that was told to stop must run again, if there is one.

        A cancelled job has no further attempt, so a returned value is the only record of its work.
        """
        reason = self._interruption or self._stopping
        return None if reason == "cancelled" else reason

    @property
    def _attempt_interrupted(self) -> threading.Event:
        """The event that is set when the whole attempt, and not just one step, is interrupted."""
        # Few jobs need an event, and it is expensive. With `setdefault`, all threads get the same.
        event: threading.Event | None = vars(self).get("_interrupted")
        if event is None:
            event = vars(self).setdefault("_interrupted", new_event(self._tell))
        return event

    @property
    def enqueued_at(self) -> datetime:
        """When the job was enqueued, or when its schedule fired."""
        if (time := self._time_in_payload("enqueuedAt")) is None:
            return parse_time(self._created_at)
        return datetime.fromtimestamp(time, timezone.utc)

    def idempotency_key(self, name: str) -> str:
        """Returns a UUID by which another service recognizes a repeated request of step `name`.

        It is the same in every attempt and in the failure hook, and differs for every other job.
        Only `continue_with`, and a retry with `forget` or `restart`, change it.
        """
        return idempotency_key(self._origin, self._resets, name)

    def emit(self, queue: str, payload: object, *, partition: Id | None = None,
             headers: Mapping[str, object] | None = None) -> None:
        """Pushes a message in the transaction that completes this job, or not at all.

        partition: The default is the job's own.
        """
        if self.batch or self._has_ended:
            raise RuntimeError("call emit on a job that the handler has received, before it ends")
        self._require_no_steps()
        require_unchanged(f"a message for queue {queue}", payload)
        require_unchanged("the headers", headers := dict(headers or {}))
        # Until the first call, `_emitted` is only the class's default, so `vars` does not have it.
        emitted = vars(self).setdefault("_emitted", [])
        if len(emitted) >= MAX_EMITTED:
            raise ValueError(f"a job can emit at most {MAX_EMITTED} messages")
        # Copy the payload through JSON, because the handler may change it afterwards.
        emitted.append(NewJob(queue, json.loads(to_json(payload)), headers=headers,
                              partition=self.partition if partition is None else partition))

    def fail(self, error: BaseException | str) -> None:
        """Treats one job of a batch as if it had raised `error`, once the handler has returned."""
        if not self._is_in_batch or self._has_ended:
            raise RuntimeError("fail is for the jobs of a running batch; raise the error instead")
        self._failure = error if isinstance(error, BaseException) else Exception(error)

    @property
    def _encrypted_queue(self) -> str | None:
        """The job's queue, if that is encrypted."""
        return self.queue if self._settings.encrypted else None

    def _require_no_steps(self) -> None:
        """Raises StepError if the job uses steps, and so cannot emit.

        Emitted messages are sent only when the job completes. A replay skips the functions of saved
        steps, so it would lose the messages that those have emitted.
        """
        is_workflow = self._attempt and self._attempt.handler.is_workflow
        if is_workflow or self._steps and self._steps.branches.reached:  # a task has called a step
            raise StepError("a job with steps cannot emit; push the message in a step, with an id")

    def _time_in_payload(self, name: str) -> float | None:
        """Returns a time from a task's payload in seconds since the epoch, if it has one."""
        return time_in(self.payload, name) if self.task else None

    @property
    def _is_invoked(self) -> bool:
        """Whether a parent has started the job with `invoke`, and waits for its result or error."""
        return bool(self.job_id and self.task and self.payload.get("invoked"))

    @property
    def _is_replay(self) -> bool:
        """Whether an operator has retried the dead job, after which `attempt` begins at 1 again."""
        return (self._message_id or "").startswith(REPLAY_PREFIX)

    @property
    def _steps(self) -> Steps | None:
        """The steps of this attempt, or None until `_tracked` has created them."""
        return getattr(self, "_used_steps", None)  # `vars` would give every job a dictionary

    @property
    def _output(self) -> Output | None:
        """The output of this attempt, or None until `_with_output` has created it."""
        return getattr(self, "_used_output", None)

    def _with_output(self) -> Output:
        """Returns the job's output, and creates it if needed. Raises if the job cannot have any."""
        if self._is_in_batch or self.batch:
            raise StepError("a batch handler cannot write")
        if self._attempt is None:
            raise StepError("only a tracked job can write; give its task track=True")
        output: Output = self._output or vars(self).setdefault(
            "_used_output", Output(self, self._attempt))
        return output

    @property
    def waits_for(self) -> str | None:
        """The name of the step for which the job is about to be suspended."""
        suspension = self._attempt.suspension if self._attempt else None
        return suspension[0] if suspension else None

    @overload
    def step(self, name: str, function: Callable[[], T], *, returns: type[T],
             retries: int = ..., backoff: Backoff = ...,
             timeout: Duration | None = ...) -> T: ...

    @overload
    def step(self, name: str, function: Callable[[], Scalar], *,
             retries: int = ..., backoff: Backoff = ...,
             timeout: Duration | None = ...) -> Scalar: ...

    @overload
    def step(self, name: str, function: Callable[[], object], *, returns: object = ...,
             retries: int = ..., backoff: Backoff = ...,
             timeout: Duration | None = ...) -> Any: ...

    def step(self, name: str, function: Callable[[], Any], *, returns: object = None,
             retries: int = 0, backoff: Backoff = _STEP_BACKOFF,
             timeout: Duration | None = None) -> Any:
        """Calls `function` unless its result is saved, and saves it.

        The result keeps standard types, such as a Decimal or a tuple. An object becomes a dict.

        returns: The type to which the result is converted. The default is the function's return
            annotation.
        retries, backoff: As for a task, but for this step alone, before the handler sees a failure.
        timeout: Each call is then interrupted. If it stops, the step fails with StepOverrunError.
        """
        return blocking(self._tracked().step(name, function, returns, retries, backoff, timeout))

    @overload
    async def step_async(self, name: str, function: Callable[[], Awaitable[T] | T], *,
                         returns: type[T], retries: int = ..., backoff: Backoff = ...,
                         timeout: Duration | None = ...) -> T: ...

    @overload
    async def step_async(self, name: str, function: Callable[[], Awaitable[Scalar]], *,
                         retries: int = ..., backoff: Backoff = ...,
                         timeout: Duration | None = ...) -> Scalar: ...

    @overload
    async def step_async(self, name: str, function: Callable[[], object], *, returns: object = ...,
                         retries: int = ..., backoff: Backoff = ...,
                         timeout: Duration | None = ...) -> Any: ...

    async def step_async(self, name: str, function: Callable[[], Any], *, returns: object = None,
                         retries: int = 0, backoff: Backoff = _STEP_BACKOFF,
                         timeout: Duration | None = None) -> Any:
        return await self._tracked().step(name, function, returns, retries, backoff, timeout)

    @overload
    def invoke(self, name: str, call: Call[Awaitable[T]], timeout: Duration | None = ..., *,
               cancel_on_timeout: bool = ...) -> T: ...

    @overload
    def invoke(self, name: str, call: Call[T], timeout: Duration | None = ..., *,
               cancel_on_timeout: bool = ...) -> T: ...

    def invoke(self, name: str, call: Call[Any], timeout: Duration | None = None, *,
               cancel_on_timeout: bool = True) -> Any:
        """Runs a task as a child, and returns its result or raises a copy of its error.

        Raises ChildFailedError if the child has ended in another way, such as a cancellation.

        cancel_on_timeout: The child never runs once this job has gone on without it: after a
            timeout, its error, a lost race or `forget`. It has stopped before the job continues. If
            it completes instead, its result is returned, also to a branch of a `race`. With
            False, it goes on.
        """
        return blocking(self.invoke_async(name, call, timeout, cancel_on_timeout=cancel_on_timeout))

    @overload
    async def invoke_async(self, name: str, call: Call[Awaitable[T]],
                           timeout: Duration | None = ..., *, cancel_on_timeout: bool = ...) -> T:
        ...

    @overload
    async def invoke_async(self, name: str, call: Call[T], timeout: Duration | None = ..., *,
                           cancel_on_timeout: bool = ...) -> T: ...

    async def invoke_async(self, name: str, call: Call[Any], timeout: Duration | None = None, *,
                           cancel_on_timeout: bool = True) -> Any:
        options = JoinOptions(timeout, cancels=cancel_on_timeout, owns=cancel_on_timeout)
        return await self._tracked().invoke(name, call, options)

    def children(
        self, name: str, calls: Calls | Callable[[], Calls], timeout: Duration | None = None, *,
        cancel_on_timeout: bool = False, allow_failures: bool = False,
    ) -> Children:
        """Creates a job for each `task.call(...)` once, and suspends until all have finished.

        A function that returns the calls is not called again once its list is stored.

        allow_failures: Returns even if a child has not completed. Otherwise, that raises
            ChildFailedError.
        """
        return blocking(self.children_async(
            name, calls, timeout, cancel_on_timeout=cancel_on_timeout,
            allow_failures=allow_failures))

    async def children_async(
        self, name: str, calls: Calls | Callable[[], Calls | Awaitable[Calls]],
        timeout: Duration | None = None, *, cancel_on_timeout: bool = False,
        allow_failures: bool = False,
    ) -> Children:
        options = JoinOptions(timeout, cancel_on_timeout, requires_all=not allow_failures)
        return await self._tracked().children(name, calls, options)

    def race(self, name: str, branches: Mapping[str, Callable[[], object]]) -> Winner:
        """Returns the name and value of the first function to return, or raises the first error.

        The other branches take no further message and start no further step. If one of them has
        invoked a child, that child is stopped before the race ends.

        The child may complete before it can be stopped, as a payment might. Its branch then runs
        the steps that follow, so that it can record the result. That branch wins if it ends after
        those steps, and loses if it reaches another wait or child.
        """
        return blocking(self.race_async(name, branches))

    async def race_async(self, name: str, branches: Mapping[str, Callable[[], object]]) -> Winner:
        return await self._tracked().race(name, branches)

    def all(self, name: str, branches: Mapping[str, Callable[[], object]]) -> dict[str, Any]:
        """Runs the functions side by side, and returns their values by name.

        It raises the first error. The other branches then stop, as those of a `race` do.
        """
        return blocking(self._tracked().all(name, branches))

    async def all_async(
        self, name: str, branches: Mapping[str, Callable[[], object]]
    ) -> dict[str, Any]:
        return await self._tracked().all(name, branches)

    def continue_with(self, /, **args: object) -> NoReturn:
        """Starts a workflow's handler again with these arguments, and without its saved steps.

        It stays the same job, and keeps its unread messages. Call it outside steps and races.
        """
        blocking(self.continue_with_async(**args))
        raise AssertionError("a continuation ends its attempt")

    async def continue_with_async(self, /, **args: object) -> NoReturn:
        await self._tracked().continue_with(args)

    def progress(self, value: object, *, wait: bool = False) -> None:
        """Overwrites the `progress` in the job's status. The worker writes it in the background.

        wait: Returns only when the broker has stored the value, and raises if the write fails.
        """
        blocking(self._tracked().progress(value, wait))

    async def progress_async(self, value: object, *, wait: bool = False) -> None:
        await self._tracked().progress(value, wait)

    def write(self, value: object) -> None:
        """Appends a JSON value for `JobHandle.output`. The worker stores it in the background.

        Raises StepError for a value over 64 KiB, past 16 MiB in all, in an untracked job, and in a
        workflow outside its steps.
        """
        self._with_output().write(value)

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
        entry = await self._tracked().wait(name, signals, timeout, is_sleep=False)
        return Signal(entry.get("signal") or name, entry["value"])

    def receive(
        self, name: str, topic: str | Collection[str], timeout: Duration = MAX_WAIT
    ) -> ReceivedMessage:
        """Waits for the oldest unread message of `JobHandle.send`, of one topic or several.

        Raises StepTimeoutError.
        """
        return blocking(self.receive_async(name, topic, timeout))

    async def receive_async(
        self, name: str, topic: str | Collection[str], timeout: Duration = MAX_WAIT
    ) -> ReceivedMessage:
        topics = [topic] if isinstance(topic, str) else list(topic)
        entry = await self._tracked().receive(name, topics, timeout)
        return ReceivedMessage(entry["topic"], entry["value"])

    def sleep(self, name: str, duration: Duration) -> None:
        """Suspends the job for up to ten years. A signal of this name ends the sleep early."""
        blocking(self.sleep_async(name, duration))

    async def sleep_async(self, name: str, duration: Duration) -> None:
        await self._tracked().wait(name, signals=[name], until=duration, is_sleep=True)

    def sleep_until(self, name: str, time: Time) -> None:
        """Like `sleep`, until a time with a zone. A time in the past means now."""
        blocking(self.sleep_until_async(name, time))

    async def sleep_until_async(self, name: str, time: Time) -> None:
        await self._tracked().wait(name, signals=[name], until=time, is_sleep=True)

    def _tracked(self) -> Steps:
        """Returns the job's steps, and creates them if needed. Raises if it cannot have any."""
        if INHERITS:
            drop_inherited_job()
        if self._is_in_batch or self.batch:
            raise StepError("a batch handler cannot have steps or report progress")
        if self._attempt is None:
            raise StepError("only a tracked job can have steps, and this one has no jobId; declare "
                            "its task with app.workflow, and give an HTTP push a jobId")
        if steps := self._steps:
            return steps
        # If two threads get here at once, `setdefault` gives both the same object.
        first: Steps = vars(self).setdefault("_used_steps", Steps(self, self._attempt))
        self._attempt.on_change = first.replay.changed
        return first

    def _count(self, handler: HandlerOptions, failures: int, deliveries: int) -> None:
        """Sets `failures` and `last_attempt` from the failures and deliveries that the job has had.

        The handler's retry limit replaces the queue's limits.
        """
        settings, self.failures = self._settings, failures
        if (retries := handler.retry_limit(settings)) is not None:
            self.last_attempt = failures >= retries
        else:
            self.last_attempt = (failures >= settings.retry_limit
                                 or 0 < settings.max_deliveries <= deliveries)  # 0 is no limit

    def _stop(self, reason: Interruption) -> None:
        """Asks the job to stop, without interrupting a step that is running.

        A workflow then starts no further top-level step. Any other job only gets `stopping`. Any
        thread may call this.
        """
        # A cancellation replaces an earlier reason, such as a shutdown, after which the handler
        # could still go on.
        if self._stopping is None or reason == "cancelled":
            self._stopping = reason
        for job in self.batch:
            job._stop(reason)
        if self._attempt and self._attempt.handler.rules.finishes_steps:  # a workflow
            self._attempt.enter("stopping")
            # Without an open step or wait, nothing can be cut off, so the workflow is interrupted
            # at once. At a shutdown, it runs on until it completes or reaches its next step.
            if reason != "shutdown" and not (self._steps and self._steps.replay.operations):
                self._interrupt(reason)

    def _interrupt(self, interruption: Interruption) -> None:
        """Interrupts the handler and its running steps. Only the first call has an effect.

        This sets the events and halts the attempt. The caller cancels an async handler's task. Any
        thread may call this.
        """
        if self._interruption is None:
            self._interruption = interruption
            self._stopping = self._stopping or interruption
            if self._attempt:
                self._attempt.enter("halted")
            if self._steps:
                self._steps.functions.interrupt()
            self._attempt_interrupted.set()
            for job in self.batch:
                job._interrupt(interruption)

    def __str__(self) -> str:
        task = f" (task {self.task})" if self.task else ""
        if len(self.batch) > 1:
            return f"a batch of {len(self.batch)} jobs of queue {self.queue}{task}"
        return f"job {self.job_id or self.id} of queue {self.queue}{task}"


AnyJob = TypeVar("AnyJob", bound=Job)


def as_batch(jobs: Sequence[AnyJob]) -> AnyJob:
    """Returns the job that stands for one call of a batch handler: a copy of the first job, with
    all of them in its `batch`.
    """
    call = copy(jobs[0])
    call.batch = jobs
    for job in jobs:
        job._is_in_batch = True
    return call


def current_job() -> Job:
    """Returns the job that the calling handler runs. Raises LookupError outside a handler."""
    job: Job | None = running_job()
    if job:
        return job
    raise LookupError("current_job() needs a running handler, or a copy of its context")


def time_in(envelope: Any, name: str) -> float | None:
    """Reads a time in milliseconds from a task's payload. Returns seconds, or None if invalid."""
    value = envelope.get(name)
    # `isinstance` would accept a boolean. The bound is the year 5138, which `datetime` can hold.
    return value / 1000 if type(value) in (int, float) and 0 <= value < 10**14 else None


def task_name(payload: Any) -> str | None:
    """Returns the name of the task that a payload calls, or None if the payload is not a task."""
    is_task = isinstance(payload, dict) and isinstance(payload.get("args"), dict)
    return name if is_task and isinstance(name := payload.get("task"), str) else None


@dataclass(frozen=True, eq=False)
class Handler(HandlerOptions):
    """A task, workflow or consumer as a worker runs it: a function of a job, and its options."""

    run: Callable[[Job], object]
