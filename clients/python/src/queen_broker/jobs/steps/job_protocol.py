"""Declares what the files of this package use of a job and of its output.

`Job` and `Output` import the steps, so the steps cannot import those classes. They depend on these
protocols instead. The classes themselves document the members.
"""
from typing import Any, Protocol

from ...protocol.identity import Resets
from ...protocol.queues import QueueSettings
from ..handler_options import HandlerOptions
from ..interruption import Interruption
from ..tracing import TracedJob


class StepOutput(Protocol):
    """The methods through which the steps report to `output.Output`."""

    def resume(self, listing: Any) -> None: ...

    def start_step(self, name: str) -> None: ...

    def end_step(self, name: str, ending: str) -> None: ...


class StepJob(TracedJob, Protocol):
    """The members of `job.Job` that the steps use."""

    payload: Any
    last_attempt: bool
    stopping: Interruption | None
    _settings: QueueSettings
    _resets: Resets

    @property
    def _encrypted_queue(self) -> str | None: ...

    @property
    def _output(self) -> StepOutput | None: ...

    def _with_output(self) -> StepOutput: ...

    def _count(self, handler: HandlerOptions, failures: int, deliveries: int) -> None: ...

    def _stop(self, reason: Interruption) -> None: ...

    def _interrupt(self, interruption: Interruption) -> None: ...
