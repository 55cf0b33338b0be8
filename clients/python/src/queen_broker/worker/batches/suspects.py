"""Finds the job that crashes its worker, among the jobs of a batch whose lease was lost.

A *loss* is a delivery that ended without an ack. It usually means a kill or an outage, so a job's
first two losses are tolerated, and only halve its batches. Further losses are *excess*, and make
the job a *suspect*. After one excess loss, suspects run in small calls, and after two, one by one.

`Isolation` has each pop screened here, and runs the suspects with no other job of their queue. A
further crash thus counts only against the jobs of that call.

A *sequence* has the popped jobs of one ordered partition, or else a single job. It is stored in
reverse, so its next job is `[-1]`.
"""
import math
from collections.abc import Callable
from itertools import takewhile
from time import monotonic

from ...jobs.job import Handler
from ..common.delivery import Delivery, Sequence
from ..report.acks import Acks
from .plan import Plan

# How many losses do not make a job a suspect. A guess.
_TOLERATED = 2
CRASHED_ALONE = 3
"""A job with this many excess losses has lost a lease in a call of its own. The first was in an
ordinary batch, the second in a small call, and the third alone.
"""
# The seconds in which a new worker runs other jobs before one that has crashed alone. A guess.
_HEAD_START = 2
# The most partitions that `_failed_attempts` remembers.
_MAX_PARTITIONS = 10_000


class Suspects:
    """Counts the losses of one subscription's jobs, and plans the calls of its suspects."""

    def __init__(
        self, acks: Acks, handler_of: Callable[[Delivery], Handler | None], drains: bool
    ) -> None:
        """`handler_of` returns a job's batch handler, if any. `drains` is the option `drain`."""
        self.max_jobs: int | None = None
        """A limit on the jobs of the next pop. Only one call of suspects runs for each pop, so most
        jobs of a large pop would just be released again.
        """
        self.max_partitions: int | None = None
        """A limit on the partitions of the next pop, which a cumulative queue uses instead."""
        self._acks = acks
        self._handler_of = handler_of
        self._head_start_ends = -math.inf if drains else math.inf
        """The monotonic end of the head start, which the first pop sets. A drain has none."""
        self._has_popped_again = False
        """Whether the suspects have just been released, to get them in a lease of another size."""
        self._failed_attempts: dict[str, int] = {}
        """For each cumulative partition, the `attempt` of its last job that has failed here."""

    def note_failure(self, job: Delivery) -> None:
        """Records a job's failure, so that its deliveries are not mistaken for losses.

        A cumulative partition passes its count of deliveries on to the jobs behind the failed one.
        """
        if job._settings.cumulative:
            if len(self._failed_attempts) >= _MAX_PARTITIONS:
                self._failed_attempts.clear()
            self._failed_attempts[job.partition_id] = job.attempt

    def losses(self, job: Delivery) -> int:
        """Returns how many leases a job has lost, or 0 if it does not belong in a batch."""
        failures = max(job.failures, self._failed_attempts.get(job.partition_id, 0))
        return max(job.attempt - 1 - failures, 0) if self._handler_of(job) else 0

    def excess_losses(self, job: Delivery) -> int:
        """Returns how many of a job's losses are not tolerated."""
        limit = job._settings.max_deliveries  # 0 means no limit
        # After the tolerated losses, the search needs `CRASHED_ALONE` deliveries to get a job into
        # a call of its own. A limit of 4 therefore tolerates only one loss, and a limit of 3 none.
        tolerated = min(max(limit - CRASHED_ALONE, 0), _TOLERATED) if limit else _TOLERATED
        return max(self.losses(job) - tolerated, 0)

    def shrink(self, size: int, job: Delivery) -> int:
        """Returns the batch size for jobs like this one: `size`, halved for up to two losses."""
        return size if job.attempt == 1 else max(size >> min(self.losses(job), _TOLERATED), 1)

    def screen(self, sequences: list[Sequence], is_cut_short: bool) -> Plan | None:
        """Returns None if a pop has no suspects. Otherwise returns a plan, and releases the rest.

        The plan has the suspects with the fewest losses. It is empty if they must first be
        postponed or popped again.

        A worker's first pop asks for only a few jobs, because their size is unknown. `is_cut_short`
        says that this is that pop and that it was full, so it may have only a part of a lost batch.
        """
        self.max_jobs = self.max_partitions = None
        self._head_start_ends = min(self._head_start_ends, monotonic() + _HEAD_START)
        suspects = [each for each in sequences
                    if each[-1].attempt > 1 and self.excess_losses(each[-1])]
        if not suspects:
            return None
        first = min(suspects, key=lambda each: self.losses(each[-1]))
        handler, losses = self._handler_of(first[-1]), self.losses(first[-1])
        assert handler and handler.batch
        plan = Plan(handler, jobs=[], tails=[], acks=self._acks)  # `_take` fills it
        plan.is_isolated = True
        has_crashed = (excess := self.excess_losses(first[-1])) >= CRASHED_ALONE
        has_wrong_size = is_cut_short or has_crashed and len(first) > 1
        may_pop_again = first[-1]._settings.cumulative and not self._has_popped_again
        # This job will probably crash the worker again, so other jobs get their head start.
        if has_crashed and (delay := self._head_start_ends - monotonic()) > 0:
            self._acks.add(first.pop(), {"status": "postponed", "delayMs": math.ceil(delay * 1000)})
        elif has_wrong_size and may_pop_again:
            # A cumulative lease cannot be released in part, so a job that must run alone needs a
            # pop of one job. A lease with too few jobs is wrong too: completing it would reset the
            # partition's count of deliveries, and the other suspects would look new. In both cases,
            # release all jobs and pop again, but not twice in a row.
            self._has_popped_again = True
            self.max_jobs = 1 if has_crashed else None
        else:
            self._has_popped_again = False
            alike = [each for each in suspects
                     if self.losses(each[-1]) == losses and self._handler_of(each[-1]) is handler]
            # A small call has the square root of the size of a full batch. A batch of 100 thus
            # needs at most 10 small calls, and then 10 single ones.
            full = min(handler.batch.size, handler.batch.max_bytes / first[-1].lease.mean_bytes)
            size = min(int(math.sqrt(full)), self.shrink(int(full), first[-1]))
            self._take(plan, alike, size=max(size, 1) if excess == 1 else 1)
        for sequence in sequences:  # they no longer have the jobs that were taken above
            self._acks.release(reversed(sequence))
        return plan

    def _take(self, plan: Plan, sequences: list[Sequence], size: int) -> None:
        """Moves suspects from their sequences to the plan, in calls of `size`, and limits the pop.

        The plan normally gets one call. A cumulative partition stays with it as a whole, because a
        release of some jobs would end the lease of all. The next pop is limited to twice what this
        plan takes. That factor is a guess.
        """
        jobs: list[Delivery] = []
        is_cumulative = sequences[0][-1]._settings.cumulative
        for count, sequence in enumerate(takewhile(lambda _: len(jobs) < size, sequences), 1):
            most = size - len(jobs)
            # All jobs of a cumulative partition share its count of deliveries, so all are suspects.
            # If its first job has failed, the count says nothing about the later ones. They go to
            # `plan.tails`, and run after the plan as ordinary jobs.
            if is_cumulative:
                most = 1 if sequence[-1].failures else len(sequence)
                self.max_partitions = 2 * count
            while most and sequence and self._handler_of(sequence[-1]) is plan.handler:
                jobs.append(sequence.pop())
                most -= 1
            if is_cumulative and sequence:
                plan.tails.append(sequence.copy())
                sequence.clear()
        self.max_jobs = None if is_cumulative else 2 * size
        # Each part is one call, and the plan takes them from the end of the list.
        plan.parts = [jobs[start:start + size] for start in range(0, len(jobs), size)][::-1]
