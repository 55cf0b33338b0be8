"""Leaves half of the slots to other handlers while the calls of a batch handler keep failing.

A failed call is halved, so an outage of the handler's database multiplies its calls. The gate
postpones the jobs of those that exceed the handler's share. The TypeScript library does the same.

The pool calls `enter` before each call of a batch, and `Endings` calls `leave` after it.
"""
import random
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass
from time import monotonic

from ...jobs.job import Handler
from ..common.delivery import Delivery
from ..report.acks import Acks
from ..report.outcome import Outcome, postponed
from .plan import Plan

# All constants are guesses, and times are in seconds.
_FAILED_CALLS = 5  # in a row, before slots are held back
_FAILING_TIME = 1  # for which they must have failed; also the first delay of a postponed job
_LONGEST_DELAY = 10


@dataclass
class _Calls:
    """The calls of one handler."""

    running: int = 0
    failed_in_a_row: int = 0
    failing_since: float = 0


class Gate:
    """Follows the calls of one subscription's batch handlers."""

    def __init__(
        self, acks: Acks, slots: Callable[[], int], drains: bool,
        on_postponed: Callable[[Plan, Delivery, Outcome], None],
    ) -> None:
        """`slots` returns the concurrency. `on_postponed` receives each job that `enter` delays."""
        self._acks = acks
        self._slots = slots
        self._drains = drains
        self._on_postponed = on_postponed
        self._calls: defaultdict[Handler, _Calls] = defaultdict(_Calls)
        self._longest_delay = 0.0
        """The longest delay, since the last call of `expects_jobs`, of jobs that a drain awaits."""
        self._expected_until = 0.0
        """The monotonic time by which the postponed jobs that a drain awaits are due again."""

    def enter(self, plan: Plan, jobs: list[Delivery]) -> bool:
        """Returns whether a call may start, and otherwise postpones its jobs.

        A call never waits if it runs alone because it may crash the worker, as an isolated plan or
        a last delivery does.
        """
        calls = self._calls[plan.handler]
        failing_for = monotonic() - calls.failing_since
        keeps_failing = calls.failed_in_a_row >= _FAILED_CALLS and failing_for > _FAILING_TIME
        may_wait = not (plan.is_isolated or jobs[0].last_delivery)
        if keeps_failing and may_wait and calls.running >= max(self._slots() // 2, 1):
            self._postpone(plan, jobs, self._delay(min(failing_for, _LONGEST_DELAY)))
            return False
        calls.running += 1
        return True

    def leave(self, plan: Plan, outcome: Outcome) -> None:
        """Records a call's end. A permanent error or a postponement says nothing of an outage."""
        calls = self._calls[plan.handler]
        calls.running -= 1
        if outcome["status"] == "completed":
            calls.failed_in_a_row = 0
        elif outcome["status"] == "failed":
            if calls.failed_in_a_row == 0:
                calls.failing_since = monotonic()
            calls.failed_in_a_row += 1

    def expects_jobs(self) -> bool:
        """Whether a drain must still wait for postponed jobs that have not failed.

        Call it only when the broker has every ack, because a delay begins with its ack.
        """
        now = monotonic()
        self._expected_until = max(self._expected_until, now + self._longest_delay)
        self._longest_delay = 0
        return now < self._expected_until

    def _delay(self, longest: float) -> float:
        """Returns a random delay, so that the same bad job does not always return first.

        A drain ends only after a second without jobs, which scattered delays would prevent. There,
        all delays end together, at the next multiple of `longest`.
        """
        if self._drains:
            return longest - monotonic() % longest
        return random.uniform(longest / 2, longest)

    def _postpone(self, plan: Plan, jobs: list[Delivery], delay: float) -> None:
        """Gives the jobs of a call back to the broker, with a delay in seconds.

        In an ordered partition, only the first job gets the delay. The others are released, and
        wait behind it.
        """
        # A dictionary keeps the last value for a key, which in reverse order is the first job.
        by_partition = {job.partition_id: job for job in reversed(jobs)}
        firsts = set(by_partition.values() if jobs[0]._settings.ordered else jobs)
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
