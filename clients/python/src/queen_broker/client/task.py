"""Tasks, as their callers see them."""
import json
import sys
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from datetime import tzinfo
from functools import update_wrapper
from time import time
from typing import TYPE_CHECKING, Any, Generic, ParamSpec, TypeVar, overload
from uuid import UUID, uuid4

from ..base.arguments import Signature, to_json
from ..base.background import complete
from ..base.durations import MAX_WAIT, Duration, Time, is_time, seconds, timestamp, zone_name
from ..base.options import checked
from ..base.round_trip import RoundTrip, require_unchanged
from ..errors import BrokerError, PartialEnqueueError, name_job
from ..jobs.current import running_job
from ..jobs.job import Handler
from ..jobs.notices import FailureHook
from ..jobs.registry import Registry, Schedule, to_cron
from ..jobs.replayed_code import is_in_workflow
from ..jobs.unawaited import watched
from ..protocol.message import ONCE, Call, Debounce, Id, Message, NewJob, Receipt, check_priority
from ..protocol.sql import SqlConnection
from .producer import Producer
from .schedules import Schedules

P = ParamSpec("P")
R = TypeVar("R")
E = TypeVar("E")
T = TypeVar("T")
OnFailure = TypeVar("OnFailure", bound=FailureHook)
Key = Callable[..., Id | None]

_KEEP: Any = object()
_UNSCHEDULED = {"connection": None, "at": None, "delay": 0, "debounce": None, "id": None,
                "reuse": True}
"""The options that a schedule cannot have, with their defaults."""
_CELERY = {"delay": "enqueue(...)", "apply_async": "options(...).enqueue(...)"}


@watched
@checked
class Task(Generic[P, R, E]):
    """A named function that runs in a worker. Calling the task runs the function directly.

    Enqueueing returns an E: a JobHandle if the task is tracked, and otherwise a Receipt.
    """

    __name__: str

    def __init__(
        self, names: tuple[str, ...], queues: Sequence[str], function: Callable[P, R],
        signature: Signature, handler: Handler, key: Key | None, registry: Registry,
        producer: Producer, enqueued: Callable[[str, Receipt], E], delay: Duration = 0,
    ) -> None:
        update_wrapper(self, function, updated=())
        self.name = name = names[0]
        self._names = names
        self.queue = queues[0]
        self._queues = queues
        self._function = function
        self._signature = signature.inspected
        self._defaults = signature.defaults
        self._decode_result = signature.result
        self._handler = handler
        self._key = key
        self._registry = registry
        self._round_trip = RoundTrip(name, signature)
        self._producer = producer
        self._to_result = enqueued
        self._delay = seconds("delay", delay)
        self._declared = self
        self._options: dict[str, Any] = {}
        for parameter in self._signature.parameters.values():
            if parameter.kind in (parameter.POSITIONAL_ONLY, parameter.VAR_POSITIONAL):
                raise TypeError(f"task {name} must accept {parameter.name} by keyword")

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        recorder = self._producer.recorder
        if running_job() or not recorder or self._handler.batch:
            return self._function(*args, **kwargs)
        arguments = dict(zip(self._signature.parameters, args), **kwargs)
        result: R = recorder.call(self.queue, self._handler, arguments,
                                  lambda: self._function(*args, **kwargs))
        return result

    if not TYPE_CHECKING:  # a type checker must still report an unknown name
        def __getattr__(self, name: str) -> Any:
            hint = f"; use {_CELERY[name]}" if name in _CELERY else ""
            raise AttributeError(f"'Task' object has no attribute {name!r}{hint}")

    @property
    def schedules(self) -> Schedules:
        """Sets and removes recurring jobs at run time, such as one for each user."""
        if self._options.get("connection") is not None:
            raise TypeError(f"the schedules of task {self.name} cannot have the option connection, "
                            "because a rollback would not undo their changes")
        return Schedules(self._producer, self.queue, self.name, self._schedule)

    def __repr__(self) -> str:
        return f"<task {self.name} of queue {self.queue}>"

    def __reduce__(self) -> str | tuple[Any, ...]:
        """A task is pickled by its name in its module, as a function is."""
        if self._declared is not self:
            return Task._with, (self._declared, self._options)
        names = vars(sys.modules[self.__module__])
        return next((name for name, value in names.items() if value is self), self.name)

    def enqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> E:
        """Returns when the broker has stored the job."""
        pushing = self._producer.push(self._job(args, kwargs), False)
        return self._enqueued(complete(self._explained(pushing)))

    async def enqueue_async(self, /, *args: P.args, **kwargs: P.kwargs) -> E:
        """Like `enqueue`, for async callers."""
        pushing = self._producer.push(self._job(args, kwargs), True)
        return self._enqueued(await self._explained(pushing))

    def enqueue_many(
        self, jobs: Iterable[Mapping[str, object]], *, ids: Iterable[Id] | None = None,
        job_ids: Iterable[str] | None = None,
    ) -> list[E]:
        """Enqueues a job for each mapping of arguments. If one is invalid, it enqueues none.

        Raises PartialEnqueueError if the broker stores only some of them.

        ids, job_ids: The option `id` or `job_id` of each job, in the same order.
        """
        return complete(self._explained(self._enqueue_many(jobs, ids, job_ids, False)))

    async def enqueue_many_async(
        self, jobs: Iterable[Mapping[str, object]], *, ids: Iterable[Id] | None = None,
        job_ids: Iterable[str] | None = None,
    ) -> list[E]:
        """Like `enqueue_many`, for async callers."""
        return await self._explained(self._enqueue_many(jobs, ids, job_ids, True))

    def call(self, /, *args: P.args, **kwargs: P.kwargs) -> Call[R]:
        """Describes a job for `Job.children`, `Job.invoke` or `JobHandle.send` to start."""
        if any(self._options.get(name) for name in ("delay", "at", "debounce", "connection")):
            raise ValueError("a child cannot have a delay, debounce or a connection")
        # `encode` checks the arguments. A replay does not call it for a stored child, and a
        # workflow cannot catch its error.
        if not is_in_workflow():
            self._signature.bind(*args, **kwargs)
        with suppress(Exception):  # `encode` rejects a value that cannot be copied
            args, kwargs = deepcopy((args, kwargs))  # a loop may reuse them

        async def encode(
            is_async: bool, source: str | None, is_invoked: bool, priority: int
        ) -> Message:
            job = self._job(args, kwargs)  # each use is another child, with its own id
            if is_invoked:
                job.payload["invoked"] = True
            job.track, job.priority, job.delay = True, max(job.priority, priority), 0
            return await self._producer.prepare_child(job, is_async, source)

        return Call(encode, self._decode_result, lambda: to_json(self._job(args, kwargs).payload))

    @overload
    def on_failure(self, hook: OnFailure, *, compensates: bool = ...) -> OnFailure: ...
    @overload
    def on_failure(self, *, compensates: bool = ...) -> Callable[[OnFailure], OnFailure]: ...

    def on_failure(
        self, hook: FailureHook | None = None, *, compensates: bool | None = None
    ) -> Any:
        """Declares a function that receives each job of this task that dies or is cancelled.

        It runs at least once, as a job of its own with retries, whatever has ended the job.

        compensates: It undoes steps. Once it has started, a retry needs `restart` or `force`. The
            hook of a workflow must set this, to True or False.
        """
        if compensates is None and self._handler.is_workflow:
            raise TypeError(
                f"a failure hook of workflow {self.name} needs compensates=True if it undoes "
                "steps, so that no retry skips them as saved, and otherwise compensates=False")
        if compensates and not self._handler.stores_result:
            raise ValueError(f"task {self.name} must be tracked to have a hook that compensates")
        return self._registry.add_hook(self._handler.on_failure, hook, bool(compensates))

    def options(
        self, *,
        id: Id | None = _KEEP, job_id: str | None = _KEEP, partition: Id | None = _KEEP,
        priority: int = _KEEP, delay: Duration = _KEEP,
        headers: Mapping[str, object] | None = _KEEP, connection: SqlConnection | None = _KEEP,
        debounce: Debounce | None = _KEEP, at: Time | None = _KEEP,
        expires: Duration | Time | None = _KEEP, queue: str = _KEEP, reuse: bool = _KEEP,
    ) -> "Task[P, R, E]":
        """Returns a copy of the task that enqueues with these options, besides those it has.

        id: The broker stores an id once per partition within its dedup window. The default is a
            random UUID.
        job_id: The broker tracks the job under this id, and drops it while an unfinished job has
            the same. For a tracked task, the default is `id`. Either id raises IdConflictError if
            the first job has another task, and that default also if it has another key.
        reuse: If False, a finished job keeps its `job_id` too, for as long as the broker keeps it.
        priority: From 0 to 5. On an unordered queue, higher priorities run first.
        partition: On an ordered queue, the jobs of one partition run in sequence. It replaces the
            task's key.
        delay: The time until the job enters the queue.
        at: Instead of `delay`, the time at which it does.
        expires: The job becomes a dead letter if it has not started by this time, or this long
            after it was enqueued.
        queue: One of the task's `other_queues`.
        connection: Enqueues in this connection's transaction instead of over HTTP.
        debounce: Replaces the waiting job with the same key. That key, after the task's name and a
            colon, and before `@` and any partition, is the default `job_id` of a tracked task.
        """
        if headers is not _KEEP and headers is not None:
            headers = {**(self._options.get("headers") or {}), **headers}
        given = dict(id=id, job_id=job_id, partition=partition, priority=priority, delay=delay,
                     headers=headers, connection=connection, debounce=debounce, at=at,
                     expires=expires, queue=queue, reuse=reuse)
        return self._with({name: value for name, value in given.items() if value is not _KEEP})

    def schedule(
        self, args: Mapping[str, object] | None = None, *,
        cron: str | None = None, timezone: str | tzinfo | None = None,
        every: Duration | None = None, name: str | None = None, priority: int = 0,
        job_id: str | None = None,
    ) -> None:
        """Declares a recurring job. It takes effect when a worker of the App starts.

        The App needs a name. Give either `cron` or `every`. `name` distinguishes the schedules
        of one task.
        With `job_id`, an occurrence is tracked, and is skipped while the previous is unfinished.
        Without it, each occurrence of a tracked task has an id of its own.
        The queue, partition, priority, headers, job id and expiry from `options` apply too.
        """
        self._registry.add_schedule(
            self._schedule(name or self.name, args, cron, timezone, every, priority, job_id))

    def _schedule(
        self, name: str, args: Mapping[str, object] | None, cron: str | None,
        timezone: str | tzinfo | None, every: Duration | None, priority: int = 0,
        job_id: str | None = None,
    ) -> Schedule:
        given, arguments = self._options, self._arguments((), args or {})
        for option, default in _UNSCHEDULED.items():
            if given.get(option, default) != default:
                raise TypeError(f"a schedule of task {self.name} cannot have the option {option}")
        if cron and not timezone and (zone := self._registry.local_zone):
            raise ValueError(f'schedule {name} needs a timezone, such as "{zone}" or "UTC"')
        require_unchanged("the headers", given.get("headers"))
        partition = self._partition(arguments)
        payload: dict[str, object] = {"task": self.name, "args": arguments}
        if (expires := given.get("expires")) is not None:
            if is_time(expires):
                payload["expiresAt"] = round(1000 * timestamp("expires", expires))
            else:
                payload["expiresInMs"] = round(1000 * seconds("expires", expires))
        return Schedule(
            self.queue, self.name, name, to_json(payload),
            cron and to_cron(name, cron), zone_name(timezone),
            None if every is None else seconds("every", every),
            priority or given.get("priority", 0), job_id or given.get("job_id"),
            self._handler.stores_result, None if partition is None else str(partition),
            json.loads(to_json(given.get("headers") or None)))

    def _with(self, options: Mapping[str, Any]) -> "Task[P, R, E]":
        check_priority(options.get("priority", 0))
        seconds("delay", options.get("delay", 0))
        options = {**self._options, **options}
        if options.get("at") is not None:
            timestamp("at", options["at"])
            if options.get("delay") or options.get("debounce"):
                raise ValueError("a job with `at` cannot have a delay or debounce")
        if (queue := options.get("queue", self.queue)) not in self._queues:
            raise ValueError(f"queue {queue} is not among the other_queues of task {self.name}")
        task = object.__new__(type(self))
        vars(task).update(vars(self), _options=options, queue=queue)
        return task

    async def _explained(self, pushing: Awaitable[T]) -> T:
        """Only the broker knows its limit, and its error does not name the option."""
        try:
            return await pushing
        except BrokerError as error:
            at = self._options.get("at")
            if error.status == 400 and at is not None and timestamp("at", at) > time() + MAX_WAIT:
                error.args = (f"`at` is over 90 days ahead, the broker's default limit: {error}",)
            raise

    def _enqueued(self, receipt: Receipt) -> E:
        return self._to_result(self.queue, receipt)

    def _job(self, args: Any, kwargs: Any) -> NewJob:
        arguments, now, track = self._arguments(args, kwargs), time(), self._handler.stores_result
        payload: dict[str, object] = {"task": self.name, "args": arguments}
        options = {**self._options, "queue": self.queue, "partition": self._partition(arguments)}
        if not options.pop("reuse", True):
            if not options.get("job_id") or options.get("debounce") or options.get("id"):
                raise ValueError("reuse=False needs a job_id, and excludes id and debounce")
            options["id"] = f"{ONCE}{uuid4()}"
        if (at := options.pop("at", None)) is not None:
            options.update(delay=max(timestamp("at", at) - now, 0), _delay_from=now)
        elif self._delay and not options.get("debounce"):
            options.setdefault("delay", self._delay)
        # Otherwise the message's own time is right.
        if track or options.get("delay") or options.get("debounce"):
            payload["enqueuedAt"] = round(now * 1000)
        if (expires := options.pop("expires", None)) is not None:
            payload["expiresAt"] = round(1000 * (
                timestamp("expires", expires) if is_time(expires)
                else now + seconds("expires", expires)))
        return NewJob(payload=payload, task=self.name, track=track, _names=self._names, **options)

    def _partition(self, arguments: dict[str, Any]) -> Any:
        if (partition := self._options.get("partition")) is not None or not self._key:
            return partition
        key = self._key(**{**self._defaults, **arguments})
        if isinstance(key, bool) or not isinstance(key, (str, int, UUID, type(None))):
            raise TypeError(f"the key of task {self.name} must be a string, an integer or a UUID, "
                            f"not a {type(key).__name__}")
        if key == "":
            raise ValueError(f"the key of task {self.name} is empty")
        return getattr(key, "value", key)  # of an enum

    async def _enqueue_many(
        self, given: Iterable[Mapping[str, object]], ids: Iterable[Id] | None,
        job_ids: Iterable[str] | None, is_async: bool,
    ) -> list[E]:
        if self._options.get("id") is not None or self._options.get("job_id") is not None:
            raise ValueError("several jobs cannot share one id; pass ids or job_ids")
        if isinstance(given, Mapping):
            raise TypeError("enqueue_many takes a list with a mapping of arguments for each job")
        own = {name: list(values) for name, values in (("id", ids), ("job_id", job_ids))
               if values is not None}
        jobs = self._jobs(given, own)
        results = list(enumerate(await self._producer.push_many(jobs, is_async)))
        stored = {n: self._enqueued(each) for n, each in results if isinstance(each, Receipt)}
        failed = {n: each for n, each in results if isinstance(each, Exception)}
        if failed and stored:
            raise PartialEnqueueError(stored, failed) from failed[min(failed)]
        if failed:
            raise failed[0]
        return list(stored.values())

    def _jobs(
        self, rows: Iterable[Mapping[str, object]], own: Mapping[str, Sequence[Any]]
    ) -> Iterator[NewJob]:
        """`own` has the values of the options that differ between the jobs."""
        mismatch = ValueError("ids and job_ids must have one entry for each job")
        count = 0
        for row in rows:
            if own and any(len(values) == count for values in own.values()):
                raise mismatch
            try:
                options = {name: values[count] for name, values in own.items()}
                job = (self.options(**options) if own else self)._job((), row)
            except Exception as error:
                name_job(error, count)
                raise
            yield job
            count += 1
        if any(len(values) != count for values in own.values()):
            raise mismatch

    def _arguments(self, args: Any, kwargs: Any) -> dict[str, Any]:
        self._signature.bind(*args, **kwargs)  # a wrong call fails here, not in the worker
        arguments = dict(zip(self._signature.parameters, args), **kwargs)
        self._round_trip.check(arguments)
        return arguments
