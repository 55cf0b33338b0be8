"""Delays the pops of a batch consumer on an ordered queue, so that its batches fill in the broker.

A leased ordered partition delivers no more jobs, so waiting in the worker would not fill a batch.
After a batch that was not full, the next pop therefore waits for up to the option `wait`.

No pop is delayed while a partition is *expected*: it is about to deliver jobs that have waited
already, such as a retry or the rest of a backlog. `Batches` reports each pop, batch and outcome
here. Times are monotonic, and partitions are named by their ids.
"""
import math
from time import monotonic

from ..common.delivery import Delivery
from ..report.outcome import Outcome

# The seconds that a pop may take to bring the jobs that are ready. A guess.
_SLACK = 1
# The seconds that are assumed for the queue's own retry delay, which no ack shows. A guess.
_QUEUE_RETRY_DELAY = 60


class Pacing:
    """Sets the time of one subscription's next pop. `wait` is the batch's option, in seconds."""

    def __init__(self, wait: float) -> None:
        self.wait = wait
        self.next_pop = -math.inf
        """The time until which the next pop is delayed, unless a partition is expected."""
        self._emptied_at = -math.inf
        """The time at which the last batch arrived that left no jobs in the broker."""
        self._batches = 0.0
        """How many batches' worth of jobs have arrived since `_emptied_at`."""
        self._backlogs: set[str] = set()
        """The leased partitions that may have more jobs waiting in the broker."""
        self._expected: dict[str, float] = {}
        """The expected partitions, each with the time until which it is expected."""

    @property
    def pops_at(self) -> float:
        """The earliest time for the next pop."""
        now = monotonic()
        return -math.inf if any(now < each for each in self._expected.values()) else self.next_pop

    def has_waited(self, arrived_at: float) -> bool:
        """Whether jobs that arrived at this time came with the delayed pop, and so have waited."""
        return 0 <= arrived_at - self.next_pop <= _SLACK

    def note_pop(self, firsts: list[Delivery], is_full: bool) -> None:
        """Records a pop. `firsts` has the first job of each of its partitions.

        A full pop may have cut its last partition short, so that one may have a backlog.
        """
        arrived, now = {job.partition_id for job in firsts}, monotonic()
        self._expected = {partition: until for partition, until in self._expected.items()
                          if until > now and partition not in arrived}
        if is_full:
            self._backlogs.add(firsts[-1].partition_id)

    def note_batch(self, jobs: list[Delivery], fill: float, lifetime: float) -> None:
        """Sets `next_pop` when a batch is cut. `fill` is 1 for a full batch, and less otherwise.

        `lifetime` is the number of seconds from a job's push until it expires or is removed.
        """
        arrived_at = min(job.lease.granted_at for job in jobs)
        self._batches += fill
        # Partitions that have been leased for long may have gathered more jobs meanwhile.
        if monotonic() - arrived_at > _SLACK:
            self._backlogs.update(job.partition_id for job in jobs)
        # After a full batch or with a backlog, more jobs are probably ready, so no pop is delayed.
        if fill >= 1 or any(job.partition_id in self._backlogs for job in jobs):
            self.next_pop = min(self.next_pop, monotonic())
            return
        # Wait no longer than a batch takes to fill at the recent rate: if half a batch has arrived
        # in 1 s, that is 2 s. A job also keeps half of its lifetime, so that it does not expire.
        time_to_fill = (arrived_at - self._emptied_at) / self._batches
        self.next_pop = arrived_at + min(self.wait, lifetime / 2, time_to_fill)
        self._emptied_at, self._batches = arrived_at, 0

    def expect(self, partition: str, delay: float = 0) -> None:
        """Marks a partition as expected, because it should have jobs ready in `delay` seconds.

        The mark ends when the partition delivers, or shortly after that time.
        """
        self._expected[partition] = max(
            self._expected.get(partition, 0), monotonic() + delay + _SLACK)

    def note_end(self, job: Delivery, outcome: Outcome) -> None:
        """Records a job's outcome, and expects its partition if that may have more jobs."""
        partition, status = job.partition_id, outcome["status"]
        # A redelivered job counts too, because a broker may deliver it without those behind it.
        may_have_more = status != "completed" or job.attempt > 1 or partition in self._backlogs
        if may_have_more:
            self._backlogs.discard(partition)
            # Without a delay of its own, a failed job has the queue's, and any other job has none.
            delay = outcome.get("delayMs", 1000 * _QUEUE_RETRY_DELAY * (status == "failed")) / 1000
            self.expect(partition, delay)
