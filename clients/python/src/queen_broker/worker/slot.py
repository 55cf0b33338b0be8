"""A running job of a pool, and the jobs of its sequence that follow it."""
import asyncio
from time import monotonic
from typing import TYPE_CHECKING, NamedTuple

from ..jobs.job import Handler
from .batch_plan import Plan
from .delivery import Delivery, Sequence
from .execution import Execution
from .outcome import Outcome

if TYPE_CHECKING:
    from .pool import Pool


class Slot(Execution):
    job: Delivery
    plan: Plan | None = None
    """The batch that this call belongs to."""
    is_abandoned = False
    is_vacant = False
    """Whether only the threads of an async handler still run, which count against no slot."""

    def __init__(self, pool: "Pool", job: Delivery, handler: Handler, rest: Sequence) -> None:
        super().__init__(job, handler, pool.link)
        self.pool = pool
        self.rest = rest
        self.created_at = monotonic()
        self.ended_at = 0.0
        self.deadline = self.created_at + handler.timeout
        self.overdue: Outcome | None = None
        """The outcome after a timeout, unless the handler returns."""
        self.overrun: str | None = None
        """The error of a step that has not stopped after its own timeout."""
        self.successor: Slot | Refusal | None = None
        self.grace: asyncio.TimerHandle | None = None
        """Interrupts a workflow that has been cancelled or has lost its lease."""
        self.taken = 0
        """How many waiting jobs the successor has taken."""
        self.held = False
        """Whether another job has throttled the queue, so that `rest` must not start."""

    def follow(self, outcome: Outcome) -> Execution | None:
        self.ended_at = monotonic()
        if self.job.interruption or self.held or not self.pool.accepts_jobs or "hold" in outcome:
            return None
        if self.pool.logs_jobs:  # a job must not start before the control loop has logged that
            return None
        if self.pool.subscription.has_batches and (
                self.plan or self.rest or self.pool.batches.due_at <= self.ended_at):
            return None
        if not self.rest:
            is_surplus = len(self.pool.running) > self.pool.concurrency  # it has been lowered
            if is_surplus or self.pool.must_yield:
                return None
            sequence = self.pool.claim()
            self.taken = len(sequence)
        elif outcome["status"] == "completed" and self.ended_at < self.job.lease.stale_at:
            sequence, self.rest = self.rest, []
        else:
            return None
        self.successor = self.pool.admit(sequence) if sequence else None
        return self.successor if isinstance(self.successor, Slot) else None

    def vacate(self, is_followed: bool) -> None:
        self.pool.vacate(self, is_followed)


class Refusal(NamedTuple):
    """A job that does not run, and the rest of its sequence."""

    job: Delivery
    outcome: Outcome
    rest: Sequence
