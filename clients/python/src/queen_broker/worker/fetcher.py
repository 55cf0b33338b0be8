"""Pops the jobs of one subscription as its pool has room for them."""
import asyncio
import logging
import os
import socket
from collections.abc import Callable
from dataclasses import replace
from time import monotonic
from typing import Any
from urllib.parse import quote, urlencode

from ..errors import QueenError
from ..queues import Declaration, QueueSettings, has_workflows, load_settings
from .delivery import Delivery
from .lease import Lease
from .pool import Pool, Sequence
from .state import WorkerState

log = logging.getLogger(__name__)

_MAX_BATCH = 1000
_MAX_PARTITIONS = 64  # as the broker's autopilot
_MAX_LEASE = 604_800  # the broker's limit
# Seconds; all are guesses.
_WAIT = 10
_DRAIN_WAIT = 1
_ERROR_PAUSE = 2
_SETTINGS_INTERVAL = 30


class Fetcher:
    def __init__(
        self, state: WorkerState, pool: Pool, declared: Declaration, all_idle: Callable[[], bool]
    ) -> None:
        self.empty_after: int | None = None
        """The worker's `pops` when it was last idle and this queue then stayed empty."""
        self._state = state
        self._pool = pool
        self._declared = declared
        self._queue = declared.queue
        self._all_idle = all_idle
        self._settings = QueueSettings()
        self._max_batch = _MAX_BATCH
        self._responded_at = 0.0
        self._consumer_id = f"{socket.gethostname()}:{os.getpid()}"

    async def run(self) -> None:
        """Returns when the worker stops."""
        state, pool, drain = self._state, self._pool, self._state.options.drain
        self._settings = await self._load_settings(is_first=True)
        for name, handler in pool.subscription.handlers.items():
            if handler.is_workflow and not self._settings.has_workflows:
                raise QueenError(f"the broker is too old for workflows, such as {name}")
        if self._settings.ordered and self._declared.merged.get("ordering") == "none":
            log.warning("queue %s is ordered, so each of its partitions runs one job at a time",
                        self._queue)
        log.info("consuming queue %s", self._queue)
        state.spawn(self._watch_settings())
        while True:
            await state.until(lambda: state.stopped or pool.demand > 0)
            if state.stopped:
                return
            has_turn = pool in pool.turns.line
            idle_after = state.pops if drain and self._all_idle() and not has_turn else None
            try:
                await self._fetch(0 if has_turn else _DRAIN_WAIT if drain else _WAIT)
            except QueenError as error:
                if drain:
                    raise
                log.error("cannot pop from queue %s: %s", self._queue, error)
                await asyncio.sleep(_ERROR_PAUSE)
            if pool in pool.turns.line:
                pool.turns.line.remove(pool)
                pool.turns.offer()
            self.empty_after = idle_after
            state.notify()

    async def _fetch(self, wait: int) -> None:
        batch = min(self._pool.demand, self._max_batch)
        seconds = min(self._settings.lease_seconds, _MAX_LEASE)
        query = {
            "batch": batch,
            "partitions": min(batch, _MAX_PARTITIONS),
            "leaseSeconds": seconds,
            "wait": "true",
            "timeout": wait * 1000,
            "consumerId": self._consumer_id,
        }
        if group := self._pool.subscription.group:
            query["consumerGroup"] = group
        response = await self._state.transport.request(
            f"pop/queue/{quote(self._queue, safe='')}?{urlencode(query)}",
            expect="messages", wait=wait, on_headers=self._note_response) or {}
        for damage in response.get("errors", []):
            log.error("%s", damage["detail"])
        if messages := response.get("messages"):
            self._state.pops += 1
            # A lease cannot be renewed while its jobs are arriving, so a slow link gets fewer.
            is_slow = monotonic() - self._responded_at > seconds / 3
            self._max_batch = (max(len(messages) // 2, 1) if is_slow
                               else min(2 * self._max_batch, _MAX_BATCH))
            self._dispatch(messages, Lease(self._state, response, seconds, self._responded_at,
                                           self._pool.on_lease_change))

    def _note_response(self) -> None:
        self._responded_at = monotonic()

    def _dispatch(self, messages: list[dict[str, Any]], lease: Lease) -> None:
        pool, settings = self._pool, self._settings
        if not settings.ordered:  # a pop groups its messages by partition
            messages.sort(key=lambda message: message.get("priority", 0), reverse=True)
        jobs = [Delivery(self._queue, message, lease, settings) for message in messages]
        suspect = next((job for job in jobs if job.last_delivery), None)
        if not pool.accepts_jobs:
            pool.acks.release(jobs)
        elif suspect and not self._state.options.processes:
            pool.acks.release(job for job in jobs if job is not suspect)
            pool.isolate(suspect)
        else:
            pool.add(_by_partition(jobs) if settings.ordered else [[job] for job in jobs], lease)

    async def _load_settings(self, is_first: bool) -> QueueSettings:
        transport = self._state.transport
        settings = await load_settings(transport, self._declared, declare=is_first, apply=is_first)
        return replace(settings, has_workflows=await has_workflows(transport))

    async def _watch_settings(self) -> None:
        """Notices above all when the queue becomes ordered, which a pop does not report.

        With an older broker, reading an ordered queue with many partitions is too expensive.
        """
        while self._settings.is_current or not self._settings.ordered:
            await asyncio.sleep(_SETTINGS_INTERVAL)
            was_ordered = self._settings.ordered
            try:
                self._settings = await self._load_settings(is_first=False)
            except QueenError as error:
                log.warning("cannot read the settings of queue %s: %s", self._queue, error)
            if self._settings.ordered and not was_ordered:
                log.warning("queue %s has become ordered", self._queue)


def _by_partition(jobs: list[Delivery]) -> list[Sequence]:
    sequences: dict[str, Sequence] = {}
    for job in jobs:
        sequences.setdefault(job.partition_id, []).append(job)
    return [sequence[::-1] for sequence in sequences.values()]
