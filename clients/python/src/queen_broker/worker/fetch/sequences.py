"""Groups the jobs of a pop into sequences: lists of jobs that must run one after the other.

A sequence is stored in reverse, so its first job is `sequence[-1]`, and `pop()` removes that job.
"""
from ...protocol.queues import QueueSettings
from ..common.delivery import Delivery, Sequence
from ..common.lease import Lease


class Sequencer:
    """Serves the pops of one subscription."""

    def __init__(self, has_batches: bool) -> None:
        self._has_batches = has_batches
        self._ordered_leases: dict[Lease, set[str]] = {}  # with the ids of their partitions

    def group(self, jobs: list[Delivery], lease: Lease, settings: QueueSettings) -> list[Sequence]:
        """Returns a sequence for each ordered partition or, without ordering, for each job."""
        sequences = _by_partition(jobs) if settings.ordered else [[job] for job in jobs]
        if settings.ordered:
            self._supersede(lease, {sequence[0].partition_id for sequence in sequences})
        for sequence in sequences if settings.cumulative else ():
            self._correct_counts(sequence, settings)
        return sequences

    def _supersede(self, lease: Lease, partitions: set[str]) -> None:
        """Keeps the jobs that older leases have in these partitions from starting.

        An ordered partition has one lease at a time. If it is delivered again, a seek has ended
        the older lease.
        """
        for older, held in list(self._ordered_leases.items()):
            if older.has_jobs:
                older.superseded |= held & partitions
            else:
                del self._ordered_leases[older]
        self._ordered_leases[lease] = partitions

    def _correct_counts(self, sequence: Sequence, settings: QueueSettings) -> None:
        """Applies the failures and the last delivery of a cumulative partition to its first job.

        The broker counts them for the partition, and reports them with each of its messages.
        """
        first = sequence[-1]
        # Only the first job can have failed, because the others have waited behind it.
        for job in sequence[:-1] if first.failures else ():
            job.failures = 0
        # A cumulative queue does not mark a last delivery. It is marked here, so that the job runs
        # alone and not in a batch. A `max_deliveries` of 0 means no limit.
        if self._has_batches and first.attempt > 1:
            first.last_delivery = 0 < settings.max_deliveries <= first.attempt


def _by_partition(jobs: list[Delivery]) -> list[Sequence]:
    sequences: dict[str, Sequence] = {}
    for job in jobs:
        sequences.setdefault(job.partition_id, []).append(job)
    return [sequence[::-1] for sequence in sequences.values()]
