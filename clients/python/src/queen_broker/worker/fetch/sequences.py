"""Groups the jobs of a pop into sequences: lists of jobs that must run one after the other.

A sequence is stored in reverse, so its first job is `sequence[-1]`, and `pop()` removes that job.
"""
from ...jobs.job import task_name
from ...jobs.registry import Subscription
from ...protocol.queues import QueueSettings
from ..common.delivery import Delivery, Sequence

_NEVER_REACHED = 1_000_000


def to_sequences(
    jobs: list[Delivery], subscription: Subscription, settings: QueueSettings
) -> list[Sequence]:
    """Returns a sequence for each ordered partition or, without ordering, for each job."""
    sequences = _by_partition(jobs) if settings.ordered else [[job] for job in jobs]
    for sequence in sequences if settings.cumulative else ():
        if sequence[-1].attempt > 1 or sequence[-1].failures:
            _correct_counts(sequence, subscription, settings)
    return sequences


def pop_limit(subscription: Subscription, settings: QueueSettings) -> int:
    """Returns the `maxDeliveries` of a pop, or 0 for none. The queue's own limit overrides it.

    Under any limit, the broker delivers the messages of a lost cumulative lease one at a time.
    The search for a batch's crashing job depends on that.
    """
    if subscription.consumer and settings.consumer_deliveries:
        return settings.consumer_deliveries
    return _NEVER_REACHED if subscription.has_batches and settings.cumulative else 0


def _correct_counts(
    sequence: Sequence, subscription: Subscription, settings: QueueSettings
) -> None:
    """Applies the counts of a cumulative partition, which each message reports, to its jobs."""
    first, deliveries = sequence[-1], sequence[-1].attempt
    # Only the first job can have failed, because the others have waited behind it.
    for job in sequence[:-1]:
        job.failures = job.losses = 0
    # Under the queue's own limit, the broker takes back the delivery of an ack with a retry limit.
    handler = subscription.consumer or subscription.handlers.get(
        task_name(first.payload) or "", subscription.fallback)
    if settings.max_deliveries and handler and handler.retry_limit(settings) is not None:
        first.attempt, first.losses = deliveries + first.failures, deliveries - 1
    if len(sequence) > 1:  # after a loss, it would have come alone
        first.losses = 0
    # The broker marks no last delivery here. Without the mark, a job that crashes the worker would
    # make dead letters of those in other partitions. A pop's limit counts only losses.
    counted = deliveries if settings.max_deliveries else first.losses + 1
    limit = settings.max_deliveries or pop_limit(subscription, settings)
    first.last_delivery = first.losses > 0 and 0 < limit <= counted


def _by_partition(jobs: list[Delivery]) -> list[Sequence]:
    sequences: dict[str, Sequence] = {}
    for job in jobs:
        sequences.setdefault(job.partition_id, []).append(job)
    return [sequence[::-1] for sequence in sequences.values()]
