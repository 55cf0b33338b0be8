"""Collects the popped jobs of one batch handler, and cuts them into batches.

A batch is *due* when it is full, when its first job has waited for the option `wait`, or when a
longer wait would be useless or would endanger a job. `Batches` has a collector for each handler.

The jobs arrive in *sequences*: the popped jobs of one ordered partition, or else a single job. A
sequence is stored in reverse, so its next job is `[-1]`. If a batch takes only the start of a
sequence, the rest is a *tail*, which runs after that batch.
"""
import math
from collections import Counter, deque
from collections.abc import Callable, Iterable
from time import monotonic

from ...base.durations import seconds
from ...jobs.job import Handler
from ..common.delivery import Delivery, Sequence
from ..common.expiry import lifetime
from .suspects import Suspects


class Collector:
    """The jobs of one handler that wait for their batch, in the order of their arrival."""

    def __init__(
        self, handler: Handler, suspects: Suspects, has_waited: Callable[[Delivery], bool]
    ) -> None:
        """`has_waited` says whether a job has had its wait already, and so is due at once."""
        assert handler.batch
        self.handler = handler
        self.batch = handler.batch
        self.wait = seconds("wait", self.batch.wait)
        self.sequences: deque[Sequence] = deque()
        self.fill = 0.0
        """How many batches the collected jobs would fill. At 0.5, the next batch is half full."""
        self.due_at = math.inf
        """The monotonic time at which the next batch is due. Without jobs, it is infinite."""
        self._suspects = suspects
        self._has_waited = has_waited
        self._known_partitions: set[str] = set()
        """The partitions of earlier batches. It stops growing once it exceeds the batch's size."""

    @property
    def has_many_partitions(self) -> bool:
        """Whether the batches so far have had more partitions than one batch has jobs."""
        return len(self._known_partitions) > self.batch.size

    def size_for(self, job: Delivery) -> int:
        """Returns how many jobs like this one fill a batch.

        That is the option `size`, unless `max_bytes`, the queue's limit on running jobs or the
        job's lost leases allow fewer.
        """
        by_bytes = max(int(self.batch.max_bytes / job.lease.mean_bytes), 1)
        size = min(self.batch.size, by_bytes, job._settings.max_running or by_bytes)
        return self._suspects.shrink(size, job)

    def add(self, sequences: list[Sequence]) -> None:
        self.sequences += sequences
        self._update(sequences)

    def flush(self) -> None:
        """Makes the collected jobs due now."""
        if self.sequences:
            self.due_at = min(self.due_at, monotonic())

    def cut(
        self, handler_of: Callable[[Delivery], Handler | None]
    ) -> tuple[list[Delivery], list[Sequence]]:
        """Removes the jobs of one batch, and returns them with their tails.

        A sequence leaves a tail when the batch is full, or at a job of another handler. `fill` and
        `due_at` still describe this batch until the caller calls `reschedule`.
        """
        jobs: list[Delivery] = []
        # Jobs differ in their `size_for`, so each takes 1 / size of the batch. `room` is the free
        # fraction, with a margin for rounding errors, and `size * room` jobs still fit.
        tails, room, sequences = [], 1.000001, self.sequences
        while sequences and (size := self.size_for(sequences[0][-1])) * room >= 1:
            sequence, before = sequences.popleft(), len(jobs)
            if len(self._known_partitions) <= self.batch.size:
                self._known_partitions.add(sequence[0].partition)
            for _ in range(min(len(sequence), int(size * room))):
                # Tasks can share a partition. A consumer gets all messages, so it needs no check.
                if self.handler.task and handler_of(sequence[-1]) is not self.handler:
                    break
                jobs.append(sequence.pop())
            room -= (len(jobs) - before) / size
            if sequence:
                tails.append(sequence)
        return jobs, tails

    def reschedule(self) -> None:
        """Computes `fill` and `due_at` for the jobs that `cut` has left."""
        self.due_at = math.inf
        self._update(self.sequences)

    def remove(self, partition_id: str | None) -> list[Sequence]:
        """Removes and returns the sequences of one partition, or with None all of them."""
        old = self.sequences
        self.sequences = deque(
            each for each in old if partition_id not in (None, each[0].partition_id))
        self._update(())
        return [each for each in old if partition_id in (None, each[0].partition_id)]

    def _update(self, new: Iterable[Sequence]) -> None:
        """Updates `fill` and `due_at`. `new` has the sequences that `due_at` does not cover yet."""
        # Without the rounding, ten tenths of a batch could add up to less than 1.
        self.fill = round(sum(len(each) / self.size_for(each[-1]) for each in self.sequences), 6)
        now, is_ready = monotonic(), self.fill >= 1 or not self.wait
        if not self.sequences:
            self.due_at = math.inf
        elif is_ready or self._blocks_all(blocked := self._blocked()):
            self.due_at = min(self.due_at, now)
        else:
            for sequence in new:
                job = sequence[-1]
                # `since` is when the job's wait began, which is normally at its pop.
                since = -math.inf if self._has_waited(job) else job.lease.granted_at
                # In a blocked partition, the wait counts from the push, because the job may have
                # waited in the broker behind the last batch.
                if job.partition in blocked:
                    since = min(since, now - job.time_in_queue)
                # A job must not expire while it waits, so the wait ends when any job has used half
                # of the time from its push to its expiry. `spare` has the seconds until then.
                spare = min(lifetime(each, self.handler) / 2 - each.time_in_queue
                            for each in sequence)
                self.due_at = min(self.due_at, max(min(since + self.wait, now + spare), now))

    def _blocked(self) -> set[str]:
        """Returns the partitions that deliver no more jobs while the collected ones are leased.

        An ordered partition allows one lease, so one sequence blocks it. Without ordering, each
        sequence is one job, and `max_in_flight` of them reach the queue's limit for a partition.
        """
        settings = self.sequences[0][0]._settings
        if not (most := 1 if settings.ordered else settings.max_in_flight):
            return set()
        held = Counter(each[0].partition for each in self.sequences)
        return {partition for partition, count in held.items() if count >= most}

    def _blocks_all(self, blocked: set[str]) -> bool:
        """Whether exactly the known partitions are blocked, so that no further job is expected."""
        # Before the first batch, assume only "Default", the partition of a push that names none.
        # A collected job of any other partition shows that more jobs can still arrive there.
        return blocked == (self._known_partitions or {"Default"}) and all(
            each[0].partition in blocked for each in self.sequences)
