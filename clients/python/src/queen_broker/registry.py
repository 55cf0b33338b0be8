"""Everything that an application declares."""
from collections.abc import Callable
from dataclasses import dataclass, field

from .errors import PermanentError, UnknownTask
from .job import Handler
from .message import check_name, check_priority
from .middleware import Hook
from .queues import TASK_QUEUE, Declaration


@dataclass(frozen=True)
class Schedule:
    queue: str
    task: str
    name: str
    payload: str
    """JSON."""
    cron: str | None
    timezone: str | None
    every: float | None
    priority: int
    job_id: str | None
    track: bool

    def __post_init__(self) -> None:
        if (self.cron is None) == (self.every is None):
            raise ValueError("a schedule needs either cron or every")
        check_priority(self.priority)
        if self.job_id is not None:
            check_name("a job id", self.job_id)


@dataclass
class Subscription:
    """A queue that a worker consumes, with its tasks or with one consumer for every message."""

    queue: str
    group: str | None = None
    consumer: Handler | None = None
    handlers: dict[str, Handler] = field(default_factory=dict)

    def route(self, payload: object) -> Handler:
        """Raises UnknownTask or PermanentError if the payload has no handler."""
        if self.consumer:
            return self.consumer
        if not (
            isinstance(payload, dict)
            and isinstance(name := payload.get("task"), str)
            and isinstance(payload.get("args"), dict)
        ):
            raise PermanentError(
                'the payload is not a task: expected {"task": NAME, "args": OBJECT}'
            )
        if name not in self.handlers:
            raise UnknownTask(name)
        return self.handlers[name]


@dataclass
class Registry:
    name: str | None
    queues: dict[str, Declaration] = field(default_factory=dict)
    task_queues: dict[str, Subscription] = field(default_factory=dict)
    consumers: list[Subscription] = field(default_factory=list)
    schedules: dict[tuple[str, str], Schedule] = field(default_factory=dict)
    around_enqueue: list[Hook] = field(default_factory=list)
    around_run: list[Hook] = field(default_factory=list)
    on_start: list[Callable[[], object]] = field(default_factory=list)
    on_stop: list[Callable[[], object]] = field(default_factory=list)
    workers: int = 0
    """How many are running in this process."""

    @property
    def subscriptions(self) -> list[Subscription]:
        return [*self.task_queues.values(), *self.consumers]

    def queue(self, name: str) -> Declaration:
        return self.queues.setdefault(name, Declaration(name))

    def add_task(self, queue: str, name: str, handler: Handler | None) -> None:
        self.queue(queue).defaults = TASK_QUEUE
        if handler:
            handlers = self.task_queues.setdefault(queue, Subscription(queue)).handlers
            if name in handlers:
                raise ValueError(f"queue {queue} already has a task named {name}")
            handlers[name] = handler

    def add_schedule(self, schedule: Schedule) -> None:
        self.require_no_worker(f"schedule {schedule.name}")
        if (schedule.queue, schedule.name) in self.schedules:
            raise ValueError(f"queue {schedule.queue} already has a schedule named {schedule.name}")
        self.schedules[schedule.queue, schedule.name] = schedule

    def require_no_worker(self, subject: str) -> None:
        if self.workers:
            raise RuntimeError(f"{subject} must be declared before the worker starts")
