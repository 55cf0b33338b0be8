"""Applies the `Breaker` of each batch handler to that handler's calls.

A *breaker* notices that a handler's calls keep failing, as in an outage of the database to which it
writes. It then decides that some calls must wait, and that some jobs are *spared*: if their last
retry fails, they do not become dead letters. The gate postpones the jobs in both cases.

The pool calls `enter` before each call of a batch, and `Endings` calls `leave` after it.
"""
import random
from collections import defaultdict
from collections.abc import Callable
from time import monotonic

from ...jobs.job import Handler
from ..common.delivery import Delivery
from ..report.acks import Acks
from ..report.outcome import Outcome, postponed
from .breaker import Breaker, heads
from .plan import Plan


class Gate:
    """Has the breakers of one subscription."""

    def __init__(
        self, acks: Acks, slots: Callable[[], int], drains: bool,
        on_postponed: Callable[[Plan, Delivery, Outcome], None],
    ) -> None:
        """`slots` returns the concurrency. `on_postponed` receives each job that `enter` delays."""
        self._acks = acks
        self._slots = slots
        self._on_postponed = on_postponed
        self._breakers: defaultdict[Handler, Breaker] = defaultdict(
            lambda: Breaker(drains, monotonic, random.random))
        self._longest_delay = 0.0
        """The longest delay, since the last call of `expects_jobs`, of jobs that a drain awaits."""
        self._expected_until = 0.0
        """The monotonic time by which the postponed jobs that a drain awaits are due again."""

    def enter(self, plan: Plan, jobs: list[Delivery]) -> bool:
        """Returns whether a call may start, and otherwise postpones its jobs.

        A call never waits if it runs alone because it may crash the worker, as an isolated plan or
        a last delivery does.
        """
        breaker = self._breakers[plan.handler]
        may_wait = not (plan.is_isolated or jobs[0].last_delivery)
        if may_wait and breaker.must_wait(jobs, self._slots()):
            self._postpone(plan, jobs, breaker.delay())
            return False
        plan.is_spared = breaker.start_call(jobs)
        # A spared call has a single job. That job will run again after a failure, so its handler
        # must not take this for the last attempt.
        jobs[0].last_attempt &= not plan.is_spared
        return True

    def leave(self, plan: Plan, jobs: list[Delivery], outcome: Outcome) -> list[Outcome]:
        """Takes the outcome of a call, and returns that of each of its jobs."""
        # A handler that has returned has an outcome for `each` job. Any other outcome applies to
        # all.
        outcomes = outcome.get("each", [outcome] * len(jobs))
        breaker = self._breakers[plan.handler]
        breaker.end_call(jobs, outcome, plan.is_spared)
        if plan.is_spared and outcomes[0]["status"] == "failed":
            return [postponed(jobs[0], breaker.delay())]
        return outcomes

    def expects_jobs(self) -> bool:
        """Whether a drain must still wait for postponed jobs that have not failed.

        Call it only when the broker has every ack, because a delay begins with its ack.
        """
        now = monotonic()
        self._expected_until = max(self._expected_until, now + self._longest_delay)
        self._longest_delay = 0
        return now < self._expected_until

    def _postpone(self, plan: Plan, jobs: list[Delivery], delay: float) -> None:
        """Gives the jobs of a call back to the broker, with a delay in seconds.

        In an ordered partition, only the first job gets the delay. The others are released, and
        wait behind it.
        """
        firsts = set(heads(jobs))  # without ordering, these are all the jobs
        # A drain does not wait for retries, so it awaits these jobs only if one has never failed.
        if not all(job.failures for job in firsts):
            self._longest_delay = max(self._longest_delay, delay)
        for job in jobs:
            job.has_started = True  # it was due in time, so it must not expire
            if job in firsts:
                self._acks.add(job, outcome := postponed(job, delay))
                self._on_postponed(plan, job, outcome)
            else:
                self._acks.release([job])
        # The batch's later calls must not overtake the postponed jobs of an ordered partition.
        plan.release({job.partition_id for job in firsts if job._settings.ordered})
