"""Stores the messages that jobs have emitted, in one transaction with the acks of those jobs.

A handler *emits* a message that must be stored if and only if its job completes. `Acks` passes its
next acks through `commit` when any of them has such messages.

One bad job fails a whole transaction, so a failed one is halved until that job is alone. The job is
then postponed, or becomes a dead letter if its message is invalid. In an ordered queue, its
partition is *stopped*: the later jobs are released, so that none completes before it.
"""
from ...errors import QueenError, is_invalid
from ..common.logs import worker_logger
from .ack_requests import Ack, AckRequests
from .outcome import RELEASED, failed, postponed

log = worker_logger("acks")

# The seconds for which a job is postponed after its transaction has failed. A guess.
_REJECTION_DELAY = 5
# After this many rejected acks, a lease counts as ended, and its other jobs that emit are released
# without a transaction. A single rejection may concern only one message.
_MAX_REJECTIONS = 2


async def commit(requests: AckRequests, batch: list[Ack]) -> list[Ack]:
    """Commits the acks that need a transaction. Returns the acks that must still be sent."""
    committed: list[Ack] = []
    rest: list[Ack] = []
    for job, outcome in batch:
        # The completions of an ordered queue join the transaction even without emitted messages, so
        # that they stay in order with the others.
        is_ordered_completion = outcome["status"] == "completed" and job._settings.ordered
        if job.partition_id in job.lease.stopped_partitions:
            rest.append((job, RELEASED))
        elif job.lease.rejections >= _MAX_REJECTIONS:
            rest.append((job, RELEASED if "emits" in outcome else outcome))
            if "emits" in outcome and job._settings.ordered:
                job.lease.stopped_partitions.add(job.partition_id)
        elif "emits" in outcome or is_ordered_completion:
            committed.append((job, outcome))
        else:
            rest.append((job, outcome))
    try:
        # `transact` returns None if it has committed, and otherwise the broker's reason.
        if not committed or not (reason := await requests.transact(committed)):
            return rest
        is_invalid_message = False
    except QueenError as error:
        reason, is_invalid_message = str(error), is_invalid(error)
    # With several jobs, try each half. `rest` goes through `commit` again, here and below, because
    # a failure may have stopped the partitions of its jobs.
    if half := len(committed) // 2:
        return [ack for part in (committed[:half], committed[half:], rest)
                for ack in await commit(requests, part)]
    job = committed[0][0]
    if is_invalid_message:
        outcome = failed(job, f"an emitted message cannot be stored: {reason}", "InvalidEmit",
                         permanent=True)
    else:
        log.warning("the ack of %s was rejected: %s", job, reason)
        # The broker's reason begins with QTXN if it has rejected an ack.
        job.lease.rejections += reason.startswith("QTXN")
        outcome = postponed(job, _REJECTION_DELAY)
    if job._settings.ordered:
        job.lease.stopped_partitions.add(job.partition_id)
    return [(job, outcome), *await commit(requests, rest)]
