"""Declares what the files of this package use of a job and of its output.

`Job` and `Output` import the steps, so the steps cannot import those classes. They depend on these
protocols instead. The classes themselves have the details of each member.
"""
from typing import Any, Protocol

from ...protocol.identity import Resets
from ...protocol.queues import QueueSettings
from ..handler_options import HandlerOptions
from ..interruption import Interruption
from ..tracing import TracedJob


class StepOutput(Protocol):
    """The methods through which the steps report to `output.Output`."""

    def resume(self, listing: Any) -> None:
        """Continues the output of earlier attempts, from the broker's listing of the steps."""

    def start_step(self, name: str) -> None: ...

    def end_step(self, name: str, ending: str) -> None:
        """Logs the end of a step. `ending` is a verb, such as "completed" or "failed"."""


class StepJob(TracedJob, Protocol):
    """The members of `job.Job` that the steps use."""

    payload: Any
    last_attempt: bool
    _stopping: Interruption | None
    """Why the job has been asked to stop, by `_stop` or `_interrupt`."""
    _saw_stop: bool
    _got_stop: bool
    _unawaited: str | None
    _unstarted: Any
    _failures_seen: int
    _attempt: Any
    _settings: QueueSettings
    _resets: Resets
    """How often the job has been restarted, and how often a retry has forgotten each step."""

    @property
    def _encrypted_queue(self) -> str | None:
        """The name of the job's queue, if that is encrypted."""

    @property
    def _output(self) -> StepOutput | None:
        """The job's log and written values, or None until `_with_output` has created them."""

    @property
    def _unfinished_by(self) -> Interruption | None: ...

    def _tell(self, owner: Any = None) -> None: ...

    def _with_output(self) -> StepOutput: ...

    def _count(self, handler: HandlerOptions, failures: int, deliveries: int) -> None:
        """Works out `last_attempt` from the failures and deliveries that the job has had."""

    def _stop(self, reason: Interruption) -> None:
        """Asks the job to stop. A workflow finishes its running steps, and starts no other."""

    def _interrupt(self, interruption: Interruption) -> None:
        """Interrupts the handler at once. Unlike `_stop`, it also interrupts the running steps."""
