"""Finds the job that crashes its worker, among the jobs of a batch whose lease was lost.

A *loss* is a delivery that ended without an ack. It usually means a kill or an outage, so a job's
first two losses are tolerated, and only halve its batches. Further losses are *excess*, and make
the job a *suspect*. After one excess loss, suspects run in small calls, and after two, one by one.

`Isolation` has each pop screened here, and runs the suspects with no other job of their queue. A
further crash thus counts only against the jobs of that call. A cumulative lease cannot be released
in part, but there the broker delivers each suspect without the rest of its partition.

A *sequence* has the popped jobs of one ordered partition, or else a single job. It is stored in
reverse, so its next job is `[-1]`.
"""
import math
from collections.abc import Callable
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
        self._acks = acks
        self._handler_of = handler_of
        self._head_start_ends = -math.inf if drains else math.inf
        """The monotonic end of the head start, which the first pop sets. A drain has none."""

    def losses(self, job: Delivery) -> int:
        """Returns how many leases a job has lost, or 0 if it does not belong in a batch."""
        return job.losses if self._handler_of(job) else 0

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

    def screen(self, sequences: list[Sequence]) -> Plan | None:
        """Returns None if a pop has no suspects. Otherwise returns a plan, and releases the rest.

        The plan has the suspects with the fewest losses. It is empty if one is postponed instead.
        """
        self.max_jobs = None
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
        excess = self.excess_losses(first[-1])
        # This job will probably crash the worker again, so other jobs get their head start.
        if excess >= CRASHED_ALONE and (delay := self._head_start_ends - monotonic()) > 0:
            self._acks.add(first.pop(), {"status": "postponed", "delayMs": math.ceil(delay * 1000)})
        else:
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
        """Moves up to `size` suspects from their sequences to the plan, as its only call.

        The next pop is limited to twice that size. The factor is a guess.
        """
        jobs: list[Delivery] = []
        for sequence in sequences:
            while len(jobs) < size and sequence and self._handler_of(sequence[-1]) is plan.handler:
                jobs.append(sequence.pop())
        plan.parts = [jobs]
        self.max_jobs = 2 * size
