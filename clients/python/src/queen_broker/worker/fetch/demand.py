"""Decides how many jobs a subscription pops: one for each free slot, and the prefetched ones."""
from ..common.limits import MAX_POP, MAX_PREFETCH
from ..schedule.pool import Pool


def demand(pool: Pool, is_limited: bool) -> int:
    """Returns how many jobs to pop now, beyond those that open pops ask for. It may be negative.

    A queue that `is_limited` gets no prefetched jobs, because they would count against its limit.
    """
    scheduler = pool.scheduler
    prefetch = 0 if is_limited else scheduler.prefetch.target(pool.slots.concurrency)
    if _must_wait(pool, prefetch):
        return 0
    room = max(scheduler.room, 0)
    wanted = room + prefetch - scheduler.waiting.jobs if room or pool.slots.running else 0
    if _needs_job_to_compete(pool):
        wanted = max(wanted, 1)
    if pool.subscription.has_batches and wanted > 0:
        return pool.batches.demand(wanted) - scheduler.requested
    return min(wanted - scheduler.requested, MAX_POP)


def _must_wait(pool: Pool, prefetch: int) -> bool:
    """The prefetched jobs are refilled when half have started, so that pops stay large."""
    scheduler, unconfirmed = pool.scheduler, pool.acks.pending
    is_behind = scheduler.waiting.jobs > prefetch / 2 or unconfirmed > MAX_PREFETCH
    # A pop that overtakes the release of this worker's jobs finds none, and wastes the turn.
    is_releasing = unconfirmed > 0 and scheduler.has_released
    return is_behind or is_releasing or not scheduler.accepts_jobs


def _needs_job_to_compete(pool: Pool) -> bool:
    """Without a known backlog, only a waiting job lets a subscription compete for a shared slot."""
    scheduler = pool.scheduler
    competes = bool(scheduler.waiting.sequences) or scheduler.has_backlog
    return scheduler.turns.is_shared and pool.slots.free > 0 and not competes
