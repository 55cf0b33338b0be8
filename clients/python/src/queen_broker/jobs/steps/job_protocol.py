"""The members of a job that its steps use."""
from typing import Any, Protocol

from ...protocol.identity import Resets
from ...protocol.queues import QueueSettings
from ..handler_options import HandlerOptions
from ..interruption import Interruption
from ..tracing import TracedJob


class StepOutput(Protocol):
    def resume(self, listing: Any) -> None: ...

    def start_step(self, name: str) -> None: ...

    def end_step(self, name: str, ending: str) -> None: ...


class StepJob(TracedJob, Protocol):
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
