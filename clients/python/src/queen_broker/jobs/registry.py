"""Everything that an application declares."""
import base64
import inspect
import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from ..base.options import Mistakes
from ..errors import PermanentError, UnknownTask
from ..protocol.message import check_name, check_priority
from ..protocol.queues import TASK_QUEUE, Declaration
from . import notices
from .handler_options import DeclaredHook
from .job import Handler, Job, task_name
from .middleware import Encode, Hook, RunHooks, run_hooks

_TIME_ZONE = re.compile(r"(CRON_)?TZ=|[A-Za-z]+/[A-Za-z]|UTC|GMT")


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
    partition: str | None
    headers: Any

    def __post_init__(self) -> None:
        if (self.cron is None) == (self.every is None):
            raise ValueError(f"schedule {self.name} needs either cron or every")
        check_priority(self.priority)
        if self.job_id is not None:
            check_name("a job id", self.job_id)

    def to_timer(self, timer_key: str) -> dict[str, object]:
        timer = {
            "op": "schedule",
            "queue": self.queue,
            "timerKey": timer_key,
            "txn": self.name,
            "payload": base64.b64encode(self.payload.encode()).decode(),
            "cron": self.cron,
            "timezone": self.timezone,
            "everyMs": None if self.every is None else round(self.every * 1000),
            "priority": int(self.priority) or None,
            "jobId": self.job_id,
            "partition": self.partition,
            "headers": self.headers,
            "taskName": self.task,
            "track": self.track and not self.job_id or None,
        }
        return {key: value for key, value in timer.items() if value is not None}


def to_cron(schedule: str, cron: str) -> str:
    """Some libraries begin with a field for the seconds, or add a time zone."""
    fields = cron.split()
    subject = f"schedule {schedule}: the cron expression {cron!r}"
    if zone := next(filter(_TIME_ZONE.match, fields), None):
        raise ValueError(f"{subject} has the time zone {zone}; pass that as `timezone`")
    if len(fields) != 6:
        return cron
    if fields[0] != "0":
        raise ValueError(f"{subject} has six fields, so the first is the seconds, which must be 0; "
                         "use `every` for a shorter interval")
    return " ".join(fields[1:])


@dataclass
class Subscription:
    """A queue that a worker consumes, with its tasks or with one consumer for every message."""

    queue: str
    group: str | None = None
    consumer: Handler | None = None
    handlers: dict[str, Handler] = field(default_factory=dict)
    source: str | None = None
    """If this queue has failure notices, the queue of their jobs."""
    on_failure: list[DeclaredHook] = field(default_factory=list)
    start: Mapping[str, str] = field(default_factory=dict)
    """The parameters of a pop that say where a new group begins."""
    has_batches: bool = False
    fallback: Handler | None = None
    """For every message that has no other handler."""

    @property
    def compensates(self) -> bool:
        of_tasks = (hook for each in self.handlers.values() for hook in each.on_failure)
        return any(hook.compensates for hook in (*self.on_failure, *of_tasks))

    def route(self, payload: object, may_wait: bool = False) -> Handler:
        """Raises UnknownTask or PermanentError if the payload has no handler."""
        if self.consumer:
            return self.consumer
        if self.source:
            return notices.route(payload, self.handlers, self.on_failure, may_wait)
        if (name := task_name(payload)) is not None and name in self.handlers:
            return self.handlers[name]
        if self.fallback:  # an ack carries the name, and cannot have a lone surrogate
            return replace(self.fallback, task=name and name.encode(errors="replace").decode())
        if name is None:
            raise PermanentError(
                'the payload is not a task: expected {"task": NAME, "args": OBJECT}'
            )
        raise UnknownTask(name)


@dataclass
class Registry:
    name: str | None
    mistakes: Mistakes
    encode: Encode
    stores_logs: bool = False
    queues: dict[str, Declaration] = field(default_factory=dict)
    task_queues: dict[str, Subscription] = field(default_factory=dict)
    consumers: list[Subscription] = field(default_factory=list)
    schedules: dict[tuple[str, str], Schedule] = field(default_factory=dict)
    around_enqueue: list[Hook] = field(default_factory=list)
    around_run: list[Hook] = field(default_factory=list)
    on_start: list[Callable[[], object]] = field(default_factory=list)
    on_stop: list[Callable[[], object]] = field(default_factory=list)
    on_failure: list[DeclaredHook] = field(default_factory=list)
    remote_tasks: dict[str, list[tuple[str, Handler]]] = field(default_factory=dict)
    """By queue, each with its name or an alias."""
    moves: list[tuple[str, str, str]] = field(default_factory=list)
    """A task, a queue that it has left, and one that takes its new jobs."""
    modules: dict[str, None] = field(default_factory=dict)
    """Those whose import has declared something, in that order."""
    local_zone: str | None = None
    """The time zone that the application's framework has, if that is not UTC."""
    workers: int = 0
    """How many are running in this process."""
    is_in_use: bool = False
    """Whether this process has enqueued a job, or runs handlers for a worker in another."""

    @property
    def subscriptions(self) -> list[Subscription]:
        return [*self.task_queues.values(), *self.consumers,
                *filter(None, map(self.notices, list(self.queues)))]

    def run_hooks(self) -> RunHooks:
        return run_hooks(self.around_run, self.encode, self.stores_logs)

    def notices(self, queue: str) -> Subscription | None:
        """Returns None if the queue has no failure hook."""
        local = self.task_queues.get(queue)
        tasks = {name: each for name, each in self.remote_tasks.get(queue, ()) if each.on_failure}
        tasks |= local.handlers if local else {}
        of_app = self.on_failure if local else []
        if not of_app and not any(each.on_failure for each in tasks.values()):
            return None
        return Subscription(queue + notices.SUFFIX, None, None, tasks, queue, of_app)

    def may_have_hook(self, job: Job, handler: Handler) -> bool:
        """Whether a failure hook may follow the job, in this program or in another."""
        if handler.on_failure or handler.task and self.on_failure:
            return True
        return job._settings.has_notices and self.notices(job.queue) is None

    def queue(self, name: str) -> Declaration:
        return self.queues.setdefault(name, Declaration(name))

    def add_task(self, queue: str, names: Iterable[str], handler: Handler, remote: bool) -> None:
        self.note_module()
        self.queue(queue).defaults = TASK_QUEUE
        if remote:
            self.remote_tasks.setdefault(queue, []).extend((name, handler) for name in names)
            return
        handlers = self._task_queue(queue, f"task {handler.task}").handlers
        for name in names:
            if name in handlers:
                raise ValueError(f"queue {queue} already has a task named {name}")
            handlers[name] = handler
        self.task_queues[queue].has_batches |= handler.batch is not None

    def add_fallback(self, queue: str, handler: Handler) -> None:
        self.note_module()
        self.queue(queue).defaults = TASK_QUEUE
        if (tasks := self._task_queue(queue, "a fallback")).fallback:
            raise ValueError(f"queue {queue} already has a fallback")
        tasks.fallback = handler

    def _task_queue(self, queue: str, subject: str) -> Subscription:
        if self.workers and queue not in self.task_queues:
            self.mistakes.report(f"{subject} is declared after the worker has started, "
                                 f"so that worker does not consume its queue {queue}")
        return self.task_queues.setdefault(queue, Subscription(queue))

    def add_hook(
        self, hooks: list[DeclaredHook], hook: Callable[[Any], object] | None, compensates: bool
    ) -> Any:
        """Returns the hook or, without one, a decorator."""
        if hook is None:
            return lambda function: self.add_hook(hooks, function, compensates)
        self.require_no_worker("a hook")
        hooks.append(DeclaredHook(hook, bool(compensates)))
        return hook

    def add_schedule(self, schedule: Schedule) -> None:
        self.require_no_worker(f"schedule {schedule.name}")
        self.warn_if_in_use(f"schedule {schedule.name}")
        if (schedule.queue, schedule.name) in self.schedules:
            raise ValueError(f"queue {schedule.queue} already has a schedule named {schedule.name}")
        self.schedules[schedule.queue, schedule.name] = schedule

    def require_no_worker(self, subject: str) -> None:
        if self.workers:
            raise RuntimeError(f"{subject} must be declared before the worker starts")
        self.note_module()

    def warn_if_in_use(self, subject: str) -> None:
        """Strict mode allows this, because a worker may still start in this process."""
        if self.is_in_use:
            self.mistakes.warn(f"{subject} is declared after the App has begun to handle jobs; "
                               "only a worker applies it, so it must be in the code that workers "
                               "run before they start")

    def warn_if_working(self, subject: str) -> None:
        if self.workers:
            self.mistakes.warn(f"{subject} is declared after the worker has started, so that "
                               "worker does not run it")
        self.note_module()

    def warn_of_unused(self) -> None:
        consumed = {each.source or each.queue for each in self.subscriptions}
        for name, each in self.queues.items():
            if each.concurrency is not None and name not in consumed:
                self.mistakes.warn(f"the App has no handler for queue {name}, so its concurrency "
                                   "has no effect")
        if self.on_failure and not self.task_queues:
            self.mistakes.warn("the App runs no task, so its failure hook has no effect")

    def note_module(self) -> None:
        """A child process must import the module too, although its App's module may not."""
        frame = inspect.currentframe()
        while frame and frame.f_code.co_name != "<module>":
            frame = frame.f_back
        if frame and (spec := frame.f_globals.get("__spec__")):
            if frame.f_globals["__name__"] == spec.name:  # not the main program
                self.modules[spec.name] = None
