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
    room = max(scheduler.room, 0)  # how many calls could start now
    # If no call runs and none can start, as when other queues have all shared slots, nothing is
    # prefetched. No slot of this pool is about to become free.
    wanted = room + prefetch - scheduler.waiting.jobs if room or pool.slots.running else 0
    if _needs_job_to_compete(pool):
        wanted = max(wanted, 1)
    # A slot of a batch handler takes many jobs, so `batches.demand` converts slots to jobs.
    # `requested` is the number of jobs that the open pops ask for.
    if pool.subscription.has_batches and wanted > 0:
        return pool.batches.demand(wanted) - scheduler.requested
    return min(wanted - scheduler.requested, MAX_POP)


def _must_wait(pool: Pool, prefetch: int) -> bool:
    """Whether the subscription must not pop now, however many slots are free."""
    scheduler, unconfirmed = pool.scheduler, pool.acks.pending
    # The prefetched jobs are refilled only when half have started, so that pops stay large. Pops
    # also wait while the acks fall behind, because those jobs stay leased.
    is_behind = scheduler.waiting.jobs > prefetch / 2 or unconfirmed > MAX_PREFETCH
    # With `has_released`, the pool has given jobs back for lack of a shared slot. A pop that
    # overtook those acks would find nothing, and the pool would lose the slot that is kept for it.
    is_releasing = unconfirmed > 0 and scheduler.has_released
    return is_behind or is_releasing or not scheduler.accepts_jobs


def _needs_job_to_compete(pool: Pool) -> bool:
    """Whether the subscription must pop one job, even if no shared slot is free for it.

    A shared slot goes only to a subscription with a waiting job, or a known backlog in the broker.
    Without this pop, an idle queue would never get one while other queues are busy.
    """
    scheduler = pool.scheduler
    competes = bool(scheduler.waiting.sequences) or scheduler.has_backlog
    return scheduler.turns.is_shared and pool.slots.free > 0 and not competes
