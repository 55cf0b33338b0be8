"""Lets a batch fill in the broker, because a leased ordered partition delivers no more.

After a batch that was not full, the next pop waits, provided that all its jobs complete. It does
not while jobs are expected that have waited already: the rest of a backlog, or a retry.
"""
import math
from time import monotonic

from ..common.delivery import Delivery
from ..report.outcome import Outcome

# Seconds; both are guesses.
_SLACK = 1  # for a pop to bring the jobs that are there
_QUEUE_RETRY_DELAY = 60  # stands for the queue's own, which an ack does not show


class Pacing:
    def __init__(self, wait: float) -> None:
        self.wait = wait
        self.next_pop = -math.inf
        self._emptied_at = -math.inf
        self._batches = 0.0  # how many have filled since then
        self._backlogs: set[str] = set()  # the leased partitions that may have older jobs
        self._expected: dict[str, float] = {}  # until when each partition is expected

    @property
    def pops_at(self) -> float:
        now = monotonic()
        return -math.inf if any(now < each for each in self._expected.values()) else self.next_pop

    def has_waited(self, arrived_at: float) -> bool:
        """Whether a pop is the one that was put off."""
        return 0 <= arrived_at - self.next_pop <= _SLACK

    def note_pop(self, firsts: list[Delivery], is_full: bool) -> None:
        """Takes the first job of each partition."""
        arrived, now = {job.partition_id for job in firsts}, monotonic()
        self._expected = {partition: until for partition, until in self._expected.items()
                          if until > now and partition not in arrived}
        if is_full:
            self._backlogs.add(firsts[-1].partition_id)

    def note_batch(self, jobs: list[Delivery], fill: float, lifetime: float) -> None:
        """The wait is shorter if the next batch will be full sooner, at the recent rate."""
        arrived_at = min(job.lease.granted_at for job in jobs)
        self._batches += fill
        if monotonic() - arrived_at > _SLACK:
            self._backlogs.update(job.partition_id for job in jobs)
        if fill >= 1 or any(job.partition_id in self._backlogs for job in jobs):
            self.next_pop = min(self.next_pop, monotonic())
            return
        time_to_fill = (arrived_at - self._emptied_at) / self._batches
        self.next_pop = arrived_at + min(self.wait, lifetime / 2, time_to_fill)
        self._emptied_at, self._batches = arrived_at, 0

    def expect(self, partition: str, delay: float = 0) -> None:
        """Puts off no pop until the partition has delivered, or should have."""
        self._expected[partition] = max(
            self._expected.get(partition, 0), monotonic() + delay + _SLACK)

    def note_end(self, job: Delivery, outcome: Outcome) -> None:
        partition, status = job.partition_id, outcome["status"]
        # A broker may deliver a repeated job without those behind it.
        may_have_more = status != "completed" or job.attempt > 1 or partition in self._backlogs
        if may_have_more:
            self._backlogs.discard(partition)
            delay = outcome.get("delayMs", 1000 * _QUEUE_RETRY_DELAY * (status == "failed")) / 1000
            self.expect(partition, delay)
