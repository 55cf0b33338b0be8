"""The options with which a task, workflow or consumer is declared, and the rules that follow.

`job.Handler` completes `HandlerOptions` with the type of the function that takes a `Job`. The steps
need only the options, so they import this file and do not depend on `Job`.
"""
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from ..base.durations import Backoff, check_retries
from ..base.options import Warnings
from ..errors import ArgumentError, Retry, StepOverrunError, leaves
from ..protocol.message import check_priority
from ..protocol.queues import QueueSettings
from .batch import Batch
from .steps.rules import TASK, WORKFLOW, Rules


class DeclaredHook(NamedTuple):
    """A failure hook: a function that is called after a job has died or has been cancelled."""

    function: Callable[[Any], object]
    compensates: bool
    """Whether the hook undoes the job's steps, as with a refund.

    A retry would skip those steps as saved, and for example ship the refunded order. The broker
    therefore lets only the first of the two start: after a retry the hook does not run, and after
    the hook's start a retry needs `restart` or `force`.
    """


@dataclass(frozen=True, eq=False)
class HandlerOptions:
    """The options of one handler. `App.task` and `App.workflow` document most of them.

    All durations are in seconds.
    """

    run: object
    """The function that a worker calls with each job. `Handler` declares its type."""
    is_async: bool
    timeout: float
    task: str | None = None
    """The task's name, or None for a consumer or the handler of failure hooks."""
    stores_result: bool = False
    """Whether the broker keeps the return value of a tracked job."""
    retries: int | None = None
    """The handler's own retry limit. `retry_limit` has the defaults."""
    backoff: Backoff | None = None
    expires: float | None = None
    """How long a job may wait for its start."""
    group: str | None = None
    """The consumer group of a consumer."""
    is_workflow: bool = False
    interruptible: bool = False
    """Whether a cancellation interrupts a workflow's running steps, instead of letting them end."""
    is_hook: bool = False
    """Whether this is the handler that `notices.route` builds to call failure hooks."""
    at_most_once: bool = False
    """Whether a job that has started never runs again, even after a crash."""
    warnings: Warnings | None = None
    """Receives the warnings about the application's use of the library."""
    decode: Callable[[Any], Any] = dict
    """Converts a task's arguments from JSON to the types of its parameters."""
    find_job: Any = None
    """The method `job` of the handler's App, which returns the `JobHandle` for a queue and an id.

    A step that returns a handle saves only its data. `client.handle` calls this to turn that into a
    handle again, which belongs to the App of the running job.
    """
    retry_on: tuple[type, ...] = (BaseException,)
    no_retry_on: tuple[type, ...] = ()
    on_failure: list[DeclaredHook] = field(default_factory=list)
    batch: Batch | None = None
    resume_priority: int = 0
    """The least priority of a job that continues after a wait, and of its children."""
    check_args: Callable[[dict[str, object]], object] = dict
    """Raises if an enqueue of the task would reject these arguments. The default accepts all."""

    def __post_init__(self) -> None:
        check_priority(self.resume_priority)
        if self.batch and self.at_most_once:
            raise ValueError("a task with at_most_once cannot have a batch, because the jobs of a "
                             "batch that fails run again")
        if not self.timeout > 0:
            raise ValueError(f"timeout must be positive, not {self.timeout}")
        check_retries(self.retries, self.backoff)
        # `stores_result` is true exactly for a tracked task.
        if self.at_most_once and (self.retries or not self.stores_result):
            raise ValueError("a task with at_most_once must be tracked, and cannot have retries")
        for kind in (*self.retry_on, *self.no_retry_on):
            if not (isinstance(kind, type) and issubclass(kind, BaseException)):
                raise TypeError(f"retry_on and no_retry_on take exception classes, not {kind!r}")

    @property
    def rules(self) -> Rules:
        return WORKFLOW if self.is_workflow else TASK

    @property
    def is_consumer(self) -> bool:
        return not (self.task or self.is_hook)

    def retry_limit(self, settings: QueueSettings) -> int | None:
        """Returns the limit that a failed ack carries, or None if the queue's limits apply.

        The broker does not count a failure with such a limit towards `maxDeliveries`. A batch's job
        therefore repeats the queue's, so that the crashes of other jobs cost it no retry. That
        would pass over a redrive.
        """
        if self.retries is not None:
            return self.retries
        if self.is_consumer and settings.consumer_retries is not None:
            return settings.consumer_retries
        if self.batch and settings.max_deliveries and not settings.redrives:
            return min(settings.retry_limit, settings.max_deliveries - 1)
        return None

    def warn(self, text: str) -> None:
        """Logs a warning that names the task. A repeated text is logged only once."""
        if self.warnings:
            self.warnings.warn(f"in task {self.task}, {text}" if self.task else text)

    def may_retry(self, error: BaseException) -> bool:
        """Whether `retry_on` and `no_retry_on` allow a retry after this error.

        An exception group is retried if `retry_on` covers its own class, or the class of every
        member, as `leaves` lists them.
        """
        retried = (*self.retry_on, StepOverrunError)  # a step's timeout need not be listed
        # Two errors are retried whatever the options say. `Retry` asks for it, and the arguments
        # behind an `ArgumentError` may suit a worker with another version of the task.
        return isinstance(error, (Retry, ArgumentError)) or not self.forbids_retry(error) and (
            isinstance(error, retried) or all(isinstance(each, retried) for each in leaves(error)))

    def forbids_retry(self, error: BaseException) -> bool:
        """Whether `no_retry_on` covers the error, or any member of an exception group."""
        return any(isinstance(each, self.no_retry_on) for each in (error, *leaves(error)))
