"""The record that the control loop keeps of a handler's call, from its start to its outcome."""
import asyncio
from time import monotonic
from typing import NamedTuple, cast

from ...jobs.job import Handler
from ...jobs.steps.states import Link
from ..batches.plan import Plan
from ..common.delivery import Delivery, Sequence
from ..report.outcome import Outcome
from .execution import Execution


class Call(Execution):
    """One call of a handler, with a single job or with a batch. It takes one slot."""

    job: Delivery
    plan: Plan | None = None
    """For a batch handler, the batch that this call is a part of."""
    is_stuck = False
    """Whether the worker has given up waiting for the handler, which still takes its slot."""
    is_vacant = False
    """Whether the async handler has ended and freed its slot, but threads of it still run."""

    def __init__(self, job: Delivery, handler: Handler, rest: Sequence, link: Link) -> None:
        super().__init__(job, handler, link)
        self.rest = rest
        """The later jobs of the same ordered partition, which wait for this one to complete."""
        self.created_at = monotonic()
        self.ended_at = 0.0
        """When the handler returned, if its thread has noted that."""
        self.deadline = self.created_at + handler.timeout
        self.overdue: Outcome | None = None
        """Is set at the timeout. It is the job's outcome, unless the handler still completes."""
        self.overrun: str | None = None
        """The error of a step that has not stopped after its own timeout."""
        self.grace: asyncio.TimerHandle | None = None
        """The timer that interrupts a workflow which was asked to stop after its running steps."""
        self.held = False
        """Whether another job has throttled the queue, so that `rest` must not start."""
        self.successor: Call | Refusal | None = None
        """The job that the handler's thread has taken next, without the control loop."""
        self.claimed = 0
        """How many waiting jobs that thread has claimed with the successor."""

    @property
    def batch(self) -> list[Delivery]:
        """The jobs that a batch handler is called with."""
        return cast(list[Delivery], self.job.batch)


class Refusal(NamedTuple):
    """A job that gets its outcome without a call, for example because it has expired."""

    job: Delivery
    outcome: Outcome
    rest: Sequence
