"""Finds the job that crashes its worker, among the jobs of a batch whose lease was lost.

A lost lease usually means a kill or an outage, so the first two only halve the batches. After that,
the jobs are suspects. They run in small calls, and then one by one. The worker holds no other job
meanwhile, so a further crash counts only against those of the call.
"""
import math
from collections.abc import Callable
from itertools import takewhile
from time import monotonic

from ...jobs.job import Handler
from ..common.delivery import Delivery, Sequence
from ..report.acks import Acks
from .plan import Plan

_TOLERATED = 2  # lost leases; a guess
CRASHED_ALONE = 3
"""A job with this many excess losses has lost one in a call of its own."""
_HEAD_START = 2  # seconds in which a new worker runs other jobs before such a one; a guess
_MAX_PARTITIONS = 10_000  # that are remembered


class Suspects:
    def __init__(
        self, acks: Acks, handler_of: Callable[[Delivery], Handler | None], drains: bool
    ) -> None:
        self.max_jobs: int | None = None
        self.max_partitions: int | None = None
        """Both limit the next pop, most of which would be released again."""
        self._acks = acks
        self._handler_of = handler_of
        self._head_start_ends = -math.inf if drains else math.inf
        self._has_popped_again = False
        self._failed_attempts: dict[str, int] = {}

    def note_failure(self, job: Delivery) -> None:
        """A cumulative partition passes its count of deliveries on, which looks like a loss."""
        if job._settings.cumulative:
            if len(self._failed_attempts) >= _MAX_PARTITIONS:
                self._failed_attempts.clear()
            self._failed_attempts[job.partition_id] = job.attempt

    def losses(self, job: Delivery) -> int:
        failures = max(job.failures, self._failed_attempts.get(job.partition_id, 0))
        return max(job.attempt - 1 - failures, 0) if self._handler_of(job) else 0

    def excess_losses(self, job: Delivery) -> int:
        """A low limit tolerates fewer, because the search must begin before the last delivery."""
        limit = job._settings.max_deliveries
        tolerated = min(max(limit - CRASHED_ALONE, 0), _TOLERATED) if limit else _TOLERATED
        return max(self.losses(job) - tolerated, 0)

    def shrink(self, size: int, job: Delivery) -> int:
        """The size of a batch of jobs like this one."""
        return size if job.attempt == 1 else max(size >> min(self.losses(job), _TOLERATED), 1)

    def screen(self, sequences: list[Sequence], is_cut_short: bool) -> Plan | None:
        """If a pop has suspects, returns those to run now, if any, and releases its other jobs."""
        self.max_jobs = self.max_partitions = None
        self._head_start_ends = min(self._head_start_ends, monotonic() + _HEAD_START)
        suspects = [each for each in sequences
                    if each[-1].attempt > 1 and self.excess_losses(each[-1])]
        if not suspects:
            return None
        first = min(suspects, key=lambda each: self.losses(each[-1]))
        handler, losses = self._handler_of(first[-1]), self.losses(first[-1])
        assert handler and handler.batch
        plan = Plan(handler, [], [], self._acks)
        plan.is_isolated = True
        has_crashed = (excess := self.excess_losses(first[-1])) >= CRASHED_ALONE
        has_wrong_size = is_cut_short or has_crashed and len(first) > 1
        may_pop_again = first[-1]._settings.cumulative and not self._has_popped_again
        if has_crashed and (delay := self._head_start_ends - monotonic()) > 0:
            self._acks.add(first.pop(), {"status": "postponed", "delayMs": math.ceil(delay * 1000)})
        elif has_wrong_size and may_pop_again:
            # Such a lease cannot be released in part, and completing a short one resets the count.
            self._has_popped_again = True
            self.max_jobs = 1 if has_crashed else None
        else:
            self._has_popped_again = False
            alike = [each for each in suspects
                     if self.losses(each[-1]) == losses and self._handler_of(each[-1]) is handler]
            full = min(handler.batch.size, handler.batch.max_bytes / first[-1].lease.mean_bytes)
            size = min(int(math.sqrt(full)), self.shrink(int(full), first[-1]))
            self._take(plan, alike, max(size, 1) if excess == 1 else 1)
        for sequence in sequences:
            self._acks.release(reversed(sequence))
        return plan

    def _take(self, plan: Plan, sequences: list[Sequence], size: int) -> None:
        """Moves jobs to the plan, for calls of `size`."""
        jobs: list[Delivery] = []
        is_cumulative = sequences[0][-1]._settings.cumulative
        for count, sequence in enumerate(takewhile(lambda _: len(jobs) < size, sequences), 1):
            most = size - len(jobs)
            if is_cumulative:  # after a failure, the count says nothing about the later jobs
                most = 1 if sequence[-1].failures else len(sequence)
                self.max_partitions = 2 * count
            while most and sequence and self._handler_of(sequence[-1]) is plan.handler:
                jobs.append(sequence.pop())
                most -= 1
            if is_cumulative and sequence:
                plan.tails.append(sequence.copy())
                sequence.clear()
        self.max_jobs = None if is_cumulative else 2 * size
        plan.parts = [jobs[start:start + size] for start in range(0, len(jobs), size)][::-1]
