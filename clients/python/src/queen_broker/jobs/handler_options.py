"""The options with which a handler is declared."""
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from ..base.durations import Backoff, check_retries
from ..base.options import Mistakes
from ..errors import ArgumentError, Retry, StepOverrunError, leaves
from ..protocol.message import check_priority
from .batch import Batch
from .steps.rules import TASK, WORKFLOW, Rules


class DeclaredHook(NamedTuple):
    """A failure hook."""

    function: Callable[[Any], object]
    compensates: bool


@dataclass(frozen=True, eq=False)
class HandlerOptions:
    run: object
    is_async: bool
    timeout: float
    task: str | None = None
    stores_result: bool = False
    retries: int | None = None
    backoff: Backoff | None = None
    expires: float | None = None
    group: str | None = None
    is_workflow: bool = False
    interruptible: bool = False
    saves_failures: bool = True
    is_hook: bool = False
    at_most_once: bool = False
    mistakes: Mistakes | None = None
    decode: Callable[[Any], Any] = dict
    """Converts a task's arguments."""
    find_job: Any = None
    """Returns the handle for a queue and a job id."""
    retry_on: tuple[type, ...] = (BaseException,)
    no_retry_on: tuple[type, ...] = ()
    on_failure: list[DeclaredHook] = field(default_factory=list)
    batch: Batch | None = None
    guesses_races: bool = True
    resume_priority: int = 0
    function: object = None
    """The application's function, which `run` calls."""
    check_args: Callable[[dict[str, object]], object] = dict
    """Raises if an enqueue of the task would reject these arguments."""

    def __post_init__(self) -> None:
        check_priority(self.resume_priority)
        if not isinstance(self.batch, Batch | None):
            raise TypeError(f"batch must be a Batch, such as Batch(100), not {self.batch!r}")
        if self.batch and self.at_most_once:
            raise ValueError("a task with at_most_once cannot have a batch, because the jobs of a "
                             "batch that fails run again")
        if not self.timeout > 0:
            raise ValueError(f"timeout must be positive, not {self.timeout}")
        check_retries(self.retries, self.backoff)
        if self.at_most_once and (self.retries or not self.stores_result):
            raise ValueError("a task with at_most_once must be tracked, and cannot have retries")
        for kind in (*self.retry_on, *self.no_retry_on):
            if not (isinstance(kind, type) and issubclass(kind, BaseException)):
                raise TypeError(f"retry_on and no_retry_on take exception classes, not {kind!r}")

    @property
    def rules(self) -> Rules:
        return WORKFLOW if self.is_workflow else TASK

    def warn(self, text: str) -> None:
        """Logs each text once."""
        if self.mistakes:
            self.mistakes.warn(f"in task {self.task}, {text}" if self.task else text)

    def may_retry(self, error: BaseException) -> bool:
        """An exception group is retried if its own class, or that of each member, allows that."""
        retried = (*self.retry_on, StepOverrunError)
        return isinstance(error, (Retry, ArgumentError)) or not self.forbids_retry(error) and (
            isinstance(error, retried) or all(isinstance(each, retried) for each in leaves(error)))

    def forbids_retry(self, error: BaseException) -> bool:
        return any(isinstance(each, self.no_retry_on) for each in (error, *leaves(error)))
