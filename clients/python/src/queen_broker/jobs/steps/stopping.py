"""Decides which operations may go on while an attempt is ending."""
from .job_protocol import StepJob
from .states import Attempt, Operation


class StopPolicy:
    def __init__(self, job: StepJob, attempt: Attempt) -> None:
        self._job = job
        self._attempt = attempt
        self._rules = attempt.handler.rules

    def must_stop(self, operation: Operation) -> bool:
        """Whether the operation can make no further move in this attempt."""
        attempt = self._attempt
        if attempt.phase == "open" or operation.sort == "request":
            return False
        halt = attempt.halted
        if self._job.interruption or (halt and halt.reason in ("failed", "undecryptable")):
            return True
        if self.is_cancelled and operation.state == "waiting":
            return True
        if self._rules.finishes_steps and _is_in_step(operation):
            return False
        if attempt.phase == "stopping":
            return self.is_cancelled
        if halt:
            return True
        # The handler has ended. A step that it had called would have started in a straight run.
        was_called = operation.state == "queued" and attempt.ended == "returned"
        may_finish = _is_in_step(operation) or was_called and not self.is_held_back(operation)
        return operation.task is not attempt.hooks_task and (
            attempt.phase == "closed" or not may_finish)

    def is_held_back(self, operation: Operation) -> bool:
        """Whether a request to stop keeps the operation from starting."""
        return bool(self._job.stopping and self._rules.finishes_steps
                    and not _is_in_step(operation)
                    and operation.state in ("queued", "resting"))

    @property
    def is_cancelled(self) -> bool:
        return self._job.stopping == "cancelled"


def _is_in_step(operation: Operation) -> bool:
    return operation.parent is not None and operation.parent.state == "running"
