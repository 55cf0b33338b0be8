"""Holds everything that an application declares: tasks, consumers, queues, schedules and hooks.

Each `App` has one `Registry`, which its decorators fill. The client reads the queues and the hooks
around enqueueing from it. A worker or the test mode reads its subscriptions, each of which finds
the handler for the messages of one queue. A *notice* is the message with which the broker reports a
dead or cancelled job to the failure hooks; see `notices`.
"""
import base64
import inspect
import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from ..base.options import Warnings
from ..errors import PermanentError, UnknownTask
from ..protocol.message import check_name, check_priority
from ..protocol.queues import TASK_QUEUE, Declaration
from . import notices
from .handler_options import DeclaredHook
from .job import Handler, Job, task_name
from .middleware import Encode, Hook, RunHooks, run_hooks

# Matches a field that begins like "CRON_TZ=", "TZ=", "Europe/Rome", "UTC" or "GMT", but not "*/5".
_TIME_ZONE = re.compile(r"(CRON_)?TZ=|[A-Za-z]+/[A-Za-z]|UTC|GMT")


@dataclass(frozen=True)
class Schedule:
    """A recurring job of a task. It has either a `cron` expression or an interval, `every`."""

    queue: str
    task: str
    name: str
    payload: str
    """The payload of each job, as JSON."""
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
        """Returns the operation that stores the schedule in the broker as a recurring timer."""
        timer = {
            "op": "schedule",
            "queue": self.queue,
            "timerKey": timer_key,
            "txn": self.name,  # each job's id is this name, "@" and its due time
            "payload": base64.b64encode(self.payload.encode()).decode(),
            "cron": self.cron,
            "timezone": self.timezone,
            "everyMs": None if self.every is None else round(self.every * 1000),
            "priority": int(self.priority) or None,
            "jobId": self.job_id,
            "partition": self.partition,
            "headers": self.headers,
            "taskName": self.task,
            # This gives each job a new job id, so it is left out if the schedule has a fixed one.
            "track": self.track and not self.job_id or None,
        }
        return {key: value for key, value in timer.items() if value is not None}


def to_cron(schedule: str, cron: str) -> str:
    """Returns a cron expression without a field for seconds. `schedule` is the name for errors.

    Other libraries accept a first field for the seconds, or a time zone in the expression. A first
    field of 0 is dropped. Any other value, and a time zone, raises ValueError.
    """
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
    """The handlers of the queue's tasks, by name and by alias."""
    source: str | None = None
    """For a queue of notices, the name of the queue whose failed jobs they describe."""
    on_failure: list[DeclaredHook] = field(default_factory=list)
    """For a queue of notices, the App's own failure hooks. A task's hooks are in its handler."""
    start: Mapping[str, str] = field(default_factory=dict)
    """The parameters of a pop that say where a new consumer group begins."""
    has_batches: bool = False
    fallback: Handler | None = None
    """The handler for every message that no task takes."""

    @property
    def compensates(self) -> bool:
        """Whether any failure hook of this subscription undoes the steps of its job."""
        of_tasks = (hook for each in self.handlers.values() for hook in each.on_failure)
        return any(hook.compensates for hook in (*self.on_failure, *of_tasks))

    def route(self, payload: object, may_wait: bool = False) -> Handler:
        """Returns the handler for a message's payload.

        Raises UnknownTask for a task without a handler, and PermanentError if the payload is not a
        task.

        may_wait: Whether the notice of an unknown task may be left to a worker that knows the task.
        """
        if self.consumer:
            return self.consumer
        if self.source:
            return notices.route(payload, self.handlers, self.on_failure, may_wait)
        if (name := task_name(payload)) is not None and name in self.handlers:
            return self.handlers[name]
        if self.fallback:  # the ack will carry the task's name, which must be valid UTF-8
            return replace(self.fallback, task=name and name.encode(errors="replace").decode())
        if name is None:
            raise PermanentError(
                'the payload is not a task: expected {"task": NAME, "args": OBJECT}'
            )
        raise UnknownTask(name)


class Move(NamedTuple):
    """A task with `former_queues`."""

    names: tuple[str, ...]
    """Its name, followed by its aliases."""
    former: str
    target: str


@dataclass
class Registry:
    """The declarations of one App. It also rejects or reports those that come too late to apply."""

    name: str | None
    warnings: Warnings
    encode: Encode
    """Turns a job that a handler has emitted into a message."""
    stores_logs: bool = False
    queues: dict[str, Declaration] = field(default_factory=dict)
    task_queues: dict[str, Subscription] = field(default_factory=dict)
    """The queues whose tasks this program runs, by name."""
    consumers: list[Subscription] = field(default_factory=list)
    schedules: dict[tuple[str, str], Schedule] = field(default_factory=dict)
    """The schedules, by queue and name."""
    around_enqueue: list[Hook] = field(default_factory=list)
    around_run: list[Hook] = field(default_factory=list)
    on_start: list[Callable[[], object]] = field(default_factory=list)
    on_stop: list[Callable[[], object]] = field(default_factory=list)
    on_failure: list[DeclaredHook] = field(default_factory=list)
    """The failure hooks that apply to every task of the App."""
    remote_tasks: dict[str, list[tuple[str, Handler]]] = field(default_factory=dict)
    """The tasks that another program runs, by queue. Each is listed under its name and aliases."""
    moves: list[Move] = field(default_factory=list)
    """The producer looks for job ids in the former queues, and rejects a move from an encrypted
    queue to one that is not.
    """
    modules: dict[str, None] = field(default_factory=dict)
    """The names of the modules whose import has declared something, as an ordered set."""
    local_zone: str | None = None
    """The time zone of the application's framework, such as Django, if it is not UTC."""
    workers: int = 0
    """The number of this App's workers that are running in this process."""
    is_in_use: bool = False
    """Whether this process has enqueued a job, or runs handlers for a worker in another."""

    @property
    def subscriptions(self) -> list[Subscription]:
        """Everything that a worker consumes: task queues, consumers and queues of notices."""
        return [*self.task_queues.values(), *self.consumers,
                *filter(None, map(self.notices, list(self.queues)))]

    def run_hooks(self) -> RunHooks:
        return run_hooks(self.around_run, self.encode, self.stores_logs)

    def notices(self, queue: str) -> Subscription | None:
        """Returns the subscription to a queue's notices, or None if it has no failure hook."""
        local = self.task_queues.get(queue)
        tasks = {name: each for name, each in self.remote_tasks.get(queue, ()) if each.on_failure}
        tasks |= local.handlers if local else {}
        # The App's own hooks apply only to the queues whose tasks this program runs.
        of_app = self.on_failure if local else []
        if not of_app and not any(each.on_failure for each in tasks.values()):
            return None
        return Subscription(queue + notices.SUFFIX, handlers=tasks, source=queue, on_failure=of_app)

    def may_have_hook(self, job: Job, handler: Handler) -> bool:
        """Whether a failure hook may follow the job, in this program or in another."""
        # The App's hooks apply to every task, but not to a consumer, whose `task` is None.
        if handler.on_failure or handler.task and self.on_failure:
            return True
        # If the broker sends notices that this program does not read, another has asked for them.
        return job._settings.has_notices and self.notices(job.queue) is None

    def queue(self, name: str) -> Declaration:
        """Returns the declaration of a queue, and creates it at the first call."""
        return self.queues.setdefault(name, Declaration(name))

    def add_task(self, queue: str, names: Iterable[str], handler: Handler, remote: bool) -> None:
        """Declares a task under its name and its aliases. A `remote` task is not run here."""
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
        """Returns or creates the subscription to a task queue. `subject` names what is declared."""
        if queue not in self.task_queues:
            self.require_no_worker(f"{subject} of the new queue {queue}")
        return self.task_queues.setdefault(queue, Subscription(queue))

    def add_hook(
        self, hooks: list[DeclaredHook], hook: Callable[[Any], object] | None, compensates: bool
    ) -> Any:
        """Appends a failure hook to `hooks`, and returns it. Without a hook, it returns a decorator
        that does so.
        """
        if hook is None:
            return lambda function: self.add_hook(hooks, function, compensates)
        self.require_no_worker("a hook")
        hooks.append(DeclaredHook(hook, bool(compensates)))
        return hook

    def add_schedule(self, schedule: Schedule) -> None:
        self.require_no_worker(f"schedule {schedule.name}")
        if not self.name:
            raise ValueError(f"schedule {schedule.name} needs an App with a name, which lets "
                             "workers remove the schedule when it leaves the code")
        self.warn_if_in_use(f"schedule {schedule.name}")
        if (schedule.queue, schedule.name) in self.schedules:
            raise ValueError(f"queue {schedule.queue} already has a schedule named {schedule.name}")
        self.schedules[schedule.queue, schedule.name] = schedule

    def require_no_worker(self, subject: str) -> None:
        """Precedes a declaration that a running worker would miss, and raises if one is running."""
        if self.workers:
            raise RuntimeError(f"{subject} must be declared before the worker starts")
        self.note_module()

    def warn_if_in_use(self, subject: str) -> None:
        """Warns of a declaration that only workers apply, if it comes after the App's first job.

        This is not an error, because a worker may still start in this process.
        """
        if self.is_in_use:
            self.warnings.warn(f"{subject} is declared after the App has begun to handle jobs; "
                               "only a worker applies it, so it must be in the code that workers "
                               "run before they start")

    def warn_of_unused(self) -> None:
        """Warns of declarations that have no effect. A worker calls this when it starts."""
        # A subscription to notices counts for its `source`, the queue of the failed jobs.
        consumed = {each.source or each.queue for each in self.subscriptions}
        for name, each in self.queues.items():
            if each.concurrency is not None and name not in consumed:
                self.warnings.warn(f"the App has no handler for queue {name}, so its concurrency "
                                   "has no effect")
        if self.on_failure and not self.task_queues:
            self.warnings.warn("the App runs no task, so its failure hook has no effect")

    def note_module(self) -> None:
        """Records the module whose import is making the current declaration.

        A worker's child processes must import that module too, and importing the App's own module
        may not do so.
        """
        frame = inspect.currentframe()
        while frame and frame.f_code.co_name != "<module>":
            frame = frame.f_back
        if frame and (spec := frame.f_globals.get("__spec__")):
            if frame.f_globals["__name__"] == spec.name:  # not the main program
                self.modules[spec.name] = None
