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
        """The later jobs of the same ordered partition, which wait for this one to complete. The
        next of them is at the end of the list.
        """
        self.created_at = monotonic()
        self.ended_at = 0.0
        """The monotonic time at which the handler returned, or 0 if its thread has not noted it."""
        self.deadline = self.created_at + handler.timeout
        self.timeout_outcome: Outcome | None = None
        """None until the call times out. It then replaces the handler's own outcome, unless the
        handler still completes its job.
        """
        self.overrun_error: str | None = None
        """The error of a step that runs on after its own timeout. That times the call out too."""
        self.grace: asyncio.TimerHandle | None = None
        """The timer that ends the grace period. Until then, a workflow that must stop may finish
        its running steps, and an interrupted async handler waits for its threads.
        """
        self.held = False
        """Whether another job has paused the queue with `Throttled`, so `rest` must not start."""
        self.successor: Call | Refusal | None = None
        """The next job, if the handler's thread has taken one by itself after this call. That saves
        a switch to the control loop, which costs more than a short job.
        """
        self.claimed_jobs = 0
        """How many jobs that thread has removed from the scheduler's waiting jobs: the successor
        and its `rest`. Only the control loop may change their count, so it subtracts these later.
        """

    @property
    def batch(self) -> list[Delivery]:
        """The jobs that a batch handler is called with."""
        return cast(list[Delivery], self.job.batch)


class Refusal(NamedTuple):
    """A job that gets its outcome without a call, for example because it has expired."""

    job: Delivery
    outcome: Outcome
    rest: Sequence
    """The later jobs of its ordered partition, which are released."""
