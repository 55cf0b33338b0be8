"""Decides which operations may still go on once an attempt is ending.

An attempt ends when its job is asked to stop, when its handler returns or raises, or when it halts,
as at a suspension. A workflow still finishes its running steps then, and those may need the steps
inside them. `Replay` consults this file before it starts an operation or delivers an outcome.
`states.Phase` lists the phases. The rule `finishes_steps` is true for a workflow, and not a task.
"""
from .job_protocol import StepJob
from .states import Attempt, Operation


class StopPolicy:
    """The tests for one attempt. They only read the state of the job and the attempt."""

    def __init__(self, job: StepJob, attempt: Attempt) -> None:
        self._job = job
        self._attempt = attempt
        self._rules = attempt.handler.rules

    def must_stop(self, operation: Operation) -> bool:
        """Whether the operation can make no further move in this attempt."""
        attempt = self._attempt
        if operation.has_quit:
            return True
        # A request, such as a progress report, is not stored and starts no work.
        if attempt.phase == "open" or operation.sort == "request":
            return False
        halt = attempt.halted
        if self._job._interruption or (halt and halt.reason in ("failed", "undecryptable")):
            return True
        # This holds even inside a running step, because a cancelled job must not wait any longer.
        if self.is_cancelled and operation.state == "waiting":
            return True
        if self._rules.finishes_steps and _is_in_step(operation):
            return False
        # After a cancellation, the handler does not continue. After SIGTERM, it still gets its
        # outcomes and may complete, but `is_held_back` keeps its next step from starting.
        if attempt.phase == "stopping":
            return self.is_cancelled
        if halt:  # the job is suspended or postponed
            return True
        # The handler has ended. A step that it has called before returning still starts, because
        # that step would be running already if the library had not queued it.
        was_called = operation.state == "queued" and attempt.ended == "returned"
        may_finish = _is_in_step(operation) or was_called and not self.is_held_back(operation)
        # Middleware, which runs in `hooks_task`, may use steps after the handler has ended.
        return operation.task is not attempt.hooks_task and (
            attempt.phase == "closed" or not may_finish)

    def is_held_back(self, operation: Operation) -> bool:
        """Whether a step or wait of a workflow may not start, because the job was asked to stop."""
        return bool(self._job._stopping and self._rules.finishes_steps
                    and not _is_in_step(operation)
                    and operation.state in ("queued", "resting"))  # before its first or next try

    @property
    def is_cancelled(self) -> bool:
        return self._job._stopping == "cancelled"


def _is_in_step(operation: Operation) -> bool:
    """Whether the operation belongs to a step whose function is still running."""
    return operation.parent is not None and operation.parent.state == "running"
