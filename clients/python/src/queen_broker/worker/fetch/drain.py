"""Finds the end of a drain, in which a worker stops as soon as all its queues are empty.

A job of one queue may enqueue a job in another, so all must be empty at the same time.
"""
import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from time import monotonic
from urllib.parse import urlencode

from ...errors import QueenError
from ...jobs.registry import Subscription
from ...protocol.queues import queue_path
from ...protocol.transport import Transport
from ..common.logs import worker_logger
from ..schedule.pool import Pool

log = worker_logger("drain")


class Drain:
    """Follows the pops of all pools of a worker, until all of them are empty."""

    def __init__(self, pools: list[Pool]) -> None:
        self._pools = pools
        self._deliveries = 0
        """How many pops, of any pool, have returned jobs."""
        self._empty_after: dict[Pool, int | None] = dict.fromkeys(pools)
        """The value of `_deliveries` before each pool's last pop, or None if that pop does not
        count. While the two are equal, no pop has returned jobs since, not even that one.
        """

    @property
    def finished(self) -> bool:
        """Whether every pool has had an empty pop that began after the worker's last job."""
        return all(each == self._deliveries for each in self._empty_after.values())

    def note_delivery(self) -> None:
        self._deliveries += 1

    @contextmanager
    def observe(self, pool: Pool, waits: bool) -> Iterator[None]:
        """Surrounds a pop. `waits` says whether the broker holds the pop until a job arrives.

        Only such a pop counts, and only if the worker is idle, because a running job may enqueue
        another.
        """
        before = self._deliveries if self._has_no_work() and waits else None
        yield
        self._empty_after[pool] = before

    async def warn_of_due_jobs(self, transport: Transport) -> None:
        """Warns of jobs that are left. Pops are also empty while a pause or a limit holds jobs."""
        await asyncio.gather(*(_warn(transport, pool.subscription) for pool in self._pools))

    def _has_no_work(self) -> bool:
        """Whether all jobs are acknowledged, and no postponed job of a batch is about to return."""
        pools = self._pools
        return all(pool.idle for pool in pools) and not any(
            pool.batches.gate.expects_jobs() for pool in pools)


async def _warn(transport: Transport, subscription: Subscription) -> None:
    """Warns if a subscription has due jobs. The request's deadline of now allows no repeat."""
    queue, group = subscription.queue, subscription.group or ""
    path = f"{queue_path(queue)}/depth?{urlencode({'group': group, 'limit': 1})}"
    try:
        depth = await transport.request(path, expect="pending", deadline=monotonic())
    except QueenError as error:
        return log.info("cannot count the jobs that are left in queue %s: %s", queue, error)
    if (due := depth["pending"] - depth.get("delayed", 0)) > 0:
        # A consumer group may read a cumulative queue. There, `delayed` leaves out the messages
        # that wait for a retry, so the warning does not call them due.
        kind = "unfinished message" if group else "due job"
        log.warning("the drain leaves %d %s in queue %s%s; `queenctl why` shows the cause",
                    due, kind if due == 1 else f"{kind}s", queue, group and f" for group {group}")
