"""Tasks, as their callers see them."""
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import update_wrapper
from typing import Any, Generic, ParamSpec, TypeVar

from .arguments import Signature, to_json
from .background import complete
from .durations import Duration, seconds
from .message import Call, Debounce, Id, NewJob, Receipt, check_priority
from .producer import Producer
from .registry import Registry, Schedule
from .sql import SqlConnection

P = ParamSpec("P")
R = TypeVar("R")
E = TypeVar("E")

_KEEP: Any = object()


class Task(Generic[P, R, E]):
    """A named function that runs in a worker. Calling the task runs the function directly.

    Enqueueing returns an E: a JobHandle if the task is tracked, and otherwise a Receipt.
    """

    __name__: str

    def __init__(
        self, name: str, queue: str, function: Callable[P, R], signature: Signature, track: bool,
        registry: Registry, producer: Producer, enqueued: Callable[[Receipt], E],
    ) -> None:
        update_wrapper(self, function, updated=())
        self.name = name
        self.queue = queue
        self._function = function
        self._signature = signature.inspected
        self._track = track
        self._registry = registry
        self._producer = producer
        self._enqueued = enqueued
        self._declared = self
        self._options: dict[str, Any] = {}
        for parameter in self._signature.parameters.values():
            if parameter.kind in (parameter.POSITIONAL_ONLY, parameter.VAR_POSITIONAL):
                raise TypeError(f"task {name} must accept {parameter.name} by keyword")

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return self._function(*args, **kwargs)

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
        return self._enqueued(complete(self._producer.push(self._job(args, kwargs), False)))

    async def enqueue_async(self, /, *args: P.args, **kwargs: P.kwargs) -> E:
        """Like `enqueue`, for async callers."""
        return self._enqueued(await self._producer.push(self._job(args, kwargs), True))

    def enqueue_many(self, jobs: Iterable[Mapping[str, object]]) -> list[E]:
        """Enqueues a job for each mapping of arguments. After an error, some may be stored."""
        receipts = complete(self._producer.push_many(self._jobs(jobs), False))
        return list(map(self._enqueued, receipts))

    async def enqueue_many_async(self, jobs: Iterable[Mapping[str, object]]) -> list[E]:
        """Like `enqueue_many`, for async callers."""
        return list(map(self._enqueued, await self._producer.push_many(self._jobs(jobs), True)))

    def call(self, /, *args: P.args, **kwargs: P.kwargs) -> Call:
        """Describes a child for `Job.children`, and enqueues nothing."""
        if any(self._options.get(name) for name in ("delay", "debounce", "connection")):
            raise ValueError("a child cannot have a delay, debounce or a connection")
        unused = [self._job(args, kwargs)]  # each further use is another child, with its own id
        return Call(lambda *options: self._producer.encode_child(
            unused.pop() if unused else self._job(args, kwargs), *options))

    def options(
        self, *,
        id: Id | None = _KEEP, job_id: str | None = _KEEP, partition: Id | None = _KEEP,
        priority: int = _KEEP, delay: Duration = _KEEP,
        headers: Mapping[str, object] | None = _KEEP, connection: SqlConnection | None = _KEEP,
        debounce: Debounce | None = _KEEP,
    ) -> "Task[P, R, E]":
        """Returns a copy of the task that enqueues with these options, besides those it has.

        id: The broker stores an id once per partition within its dedup window. The default is a
            random UUID.
        job_id: The broker tracks the job under this id, and drops it while an unfinished job has
            the same. For a tracked task, the default is `id`.
        priority: From 0 to 5. On an unordered queue, higher priorities run first.
        partition: On an ordered queue, the jobs of one partition run in sequence.
        delay: The time until the job enters the queue.
        connection: Enqueues in this connection's transaction instead of over HTTP.
        debounce: Replaces the waiting job with the same key. That key, after the task's name and a
            colon, is the default `job_id` of a tracked task.
        """
        if headers is not _KEEP and headers is not None:
            headers = {**(self._options.get("headers") or {}), **headers}
        given = dict(id=id, job_id=job_id, partition=partition, priority=priority, delay=delay,
                     headers=headers, connection=connection, debounce=debounce)
        return self._with({name: value for name, value in given.items() if value is not _KEEP})

    def schedule(
        self, args: Mapping[str, object] | None = None, *,
        cron: str | None = None, timezone: str | None = None, every: Duration | None = None,
        name: str | None = None, priority: int = 0, job_id: str | None = None,
    ) -> None:
        """Declares a recurring job. It takes effect when a worker of the App starts.

        Give either `cron` or `every`. `name` distinguishes the schedules of one task.
        With `job_id`, an occurrence is tracked, and is skipped while the previous is unfinished.
        Without it, each occurrence of a tracked task has an id of its own.
        """
        self._registry.add_schedule(Schedule(
            self.queue, self.name, name or self.name, to_json(self._payload((), args or {})), cron,
            timezone, None if every is None else seconds("every", every), priority, job_id,
            self._track))

    def _with(self, options: Mapping[str, Any]) -> "Task[P, R, E]":
        check_priority(options.get("priority", 0))
        seconds("delay", options.get("delay", 0))
        task = object.__new__(type(self))
        vars(task).update(vars(self), _options={**self._options, **options})
        return task

    def _job(self, args: Any, kwargs: Any) -> NewJob:
        payload = self._payload(args, kwargs)
        return NewJob(self.queue, payload, self.name, track=self._track, **self._options)

    def _jobs(self, jobs: Iterable[Mapping[str, object]]) -> Iterator[NewJob]:
        if self._options.get("id") is not None or self._options.get("job_id") is not None:
            raise ValueError("several messages cannot share one id")
        return (self._job((), kwargs) for kwargs in jobs)

    def _payload(self, args: Any, kwargs: Any) -> object:
        self._signature.bind(*args, **kwargs)  # a wrong call fails here, not in the worker
        return {"task": self.name, "args": dict(zip(self._signature.parameters, args), **kwargs)}
