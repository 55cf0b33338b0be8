"""Tasks. Their message is {"task": NAME, "args": OBJECT} in every language."""
import copy
import inspect
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Generic, ParamSpec, TypeVar

from .errors import PermanentError
from .job import Handler
from .message import PushOptions, Receipt, to_json
from .producer import Producer
from .schedules import Schedule
from .sql import SqlConnection

P = ParamSpec("P")
R = TypeVar("R")


class TaskQueue:
    """The tasks and schedules of one queue."""

    def __init__(self, queue: str) -> None:
        self.queue = queue
        self.group: str | None = None
        self.handlers: dict[str, Handler] = {}
        self.schedules: dict[str, Schedule] = {}

    def add_handler(self, name: str, function: Callable[..., object], timeout: float) -> None:
        if name in self.handlers:
            raise ValueError(f"queue {self.queue} already has a task named {name}")
        self.handlers[name] = Handler(
            lambda job: function(**job.payload["args"]),
            inspect.iscoroutinefunction(function),
            timeout,
        )

    def add_schedule(self, schedule: Schedule) -> None:
        if schedule.name in self.schedules:
            raise ValueError(f"queue {self.queue} already has a schedule named {schedule.name}")
        self.schedules[schedule.name] = schedule

    def route(self, payload: object) -> Handler:
        if not (
            isinstance(payload, dict)
            and isinstance(payload.get("task"), str)
            and isinstance(payload.get("args"), dict)
        ):
            raise PermanentError(
                'the payload is not a task: expected {"task": NAME, "args": OBJECT}'
            )
        if payload["task"] not in self.handlers:
            # This is retried, because a newer worker may know the task.
            raise LookupError(f"unknown task {payload['task']}")
        return self.handlers[payload["task"]]


class Task(Generic[P, R]):
    """A named function that runs in a worker. Calling the task runs the function directly."""

    def __init__(
        self, name: str, function: Callable[P, R], queue: TaskQueue, producer: Producer
    ) -> None:
        self.name = name
        self.__doc__ = function.__doc__
        self._function = function
        self._signature = inspect.signature(function)
        self._queue = queue
        self._producer = producer
        self._options = PushOptions()
        for parameter in self._signature.parameters.values():
            if parameter.kind in (parameter.POSITIONAL_ONLY, parameter.VAR_POSITIONAL):
                raise TypeError(f"task {name} must accept {parameter.name} by keyword")

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return self._function(*args, **kwargs)

    def enqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> Receipt:
        """Returns when the broker has stored the job. The arguments must be JSON values."""
        return self._producer.push(self._queue.queue, self._payload(args, kwargs), self._options)

    async def enqueue_async(self, /, *args: P.args, **kwargs: P.kwargs) -> Receipt:
        """Like `enqueue`, for async callers."""
        payload = self._payload(args, kwargs)
        return await self._producer.push_async(self._queue.queue, payload, self._options)

    def enqueue_many(self, jobs: Iterable[Mapping[str, object]]) -> list[Receipt]:
        """Enqueues a job for each mapping of arguments. After an error, some may be stored."""
        payloads = (self._payload((), kwargs) for kwargs in jobs)
        return self._producer.push_many(self._queue.queue, payloads, self._options)

    def options(
        self,
        *,
        id: str | None = None,
        partition: str | None = None,
        delay: float = 0,
        headers: Mapping[str, object] | None = None,
        connection: SqlConnection | None = None,
    ) -> "Task[P, R]":
        """Returns a copy of the task that enqueues with these options and no others.

        id: The broker stores an id once per partition within its dedup window. The default is a
            random UUID.
        partition: On an ordered queue, the jobs of one partition run in sequence.
        delay: Seconds until the job enters the queue.
        connection: Enqueues in this connection's transaction instead of over HTTP.
        """
        task = copy.copy(self)
        task._options = PushOptions(id, partition, delay, headers, connection)
        return task

    def schedule(
        self,
        args: Mapping[str, object] | None = None,
        *,
        cron: str | None = None,
        timezone: str | None = None,
        every: float | None = None,
        name: str | None = None,
    ) -> None:
        """Declares a recurring job. It takes effect when a worker for the task's queue starts.

        Give either `cron` or `every` (seconds). `name` distinguishes the schedules of one task.
        """
        payload = to_json(self._payload((), args or {}))
        self._queue.add_schedule(Schedule(name or self.name, payload, cron, timezone, every))

    def _payload(self, args: Any, kwargs: Any) -> object:
        self._signature.bind(*args, **kwargs)  # a wrong call fails here, not in the worker
        return {"task": self.name, "args": dict(zip(self._signature.parameters, args), **kwargs)}
