"""Pops the jobs of one subscription as its pool has room for them."""
import asyncio
import logging
import math
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from time import monotonic
from typing import Any
from urllib.parse import quote, urlencode

from ..base.arguments import to_json
from ..client.queue_checks import QueueChecks
from ..errors import QueenError
from ..jobs.batch import MAX_SIZE
from ..jobs.registry import Registry
from ..protocol import compat
from ..protocol.queues import Declaration, QueueSettings, load_settings, subscribe
from ..protocol.transport import parse
from .acks import Send
from .delivery import Delivery, Sequence
from .group_start import ONLY_NEW, first_start
from .lease import Lease
from .pool import Pool
from .prefetch import MAX_POP
from .state import WorkerState

log = logging.getLogger(__name__)

_MAX_PARTITIONS = 64  # as the broker's autopilot
_MAX_LEASE = 604_800  # the broker's limit
# Seconds; all are guesses.
_WAIT = 10
_DRAIN_WAIT = 1
_ERROR_PAUSE = 2
_MAX_RESERVATION = 5  # of shared slots, for a queue whose requests do not get through
_SETTINGS_INTERVAL = 30
_SUBSCRIPTION_INTERVAL = 3600


class Fetcher:
    def __init__(
        self, state: WorkerState, pool: Pool, registry: Registry, all_idle: Callable[[], bool]
    ) -> None:
        self.empty_after: int | None = None
        """The worker's `pops` when it was last idle and this queue then stayed empty."""
        self.has_started = False
        self._state = state
        self._pool = pool
        self._registry = registry
        self._queue = pool.subscription.queue
        self._declared = registry.queue(pool.subscription.source or self._queue)
        self._has_hooks = bool(registry.notices(self._declared.queue))
        self._checks = QueueChecks(registry, lambda: state.transport)
        self._subscribed_at = -math.inf
        self._all_idle = all_idle
        self._settings = QueueSettings()
        self._max_batch = MAX_SIZE
        self._responded_at = 0.0
        self._ordered_leases: dict[Lease, set[str]] = {}  # with their partition ids
        self._lacks_group = False
        """Whether messages are skipped until the next pop, which therefore waits for no slot."""
        pool.acks.with_pop = self._acknowledge_and_pop
        pool.acks.pop_must_wait = pool.has_steps_to_save

    async def run(self) -> None:
        """Returns when the worker stops."""
        state, pool, drain = self._state, self._pool, self._state.options.drain
        with self._limit_reservation():
            self._settings = await self._load_settings()
        for name, handler in pool.subscription.handlers.items():
            if handler.is_workflow:
                compat.require(self._settings.features, "workflows", f"workflows, such as {name}")
            if handler.at_most_once:
                compat.require(self._settings.features, "workflows", "at_most_once")
        if self._registry.stores_logs and "output" not in self._settings.features:
            self._registry.mistakes.warn(compat.too_old_for("store_logs, so no log is stored"))
        if self._settings.ordered and self._declared.merged.get("ordering") == "none":
            log.warning("queue %s is ordered, so each of its partitions runs one job at a time",
                        self._queue)
        if self._settings.encrypted:
            await self._checks.check_moves(self._queue)
        self._lacks_group = (pool.subscription.start == ONLY_NEW
                             and pool.subscription.group not in self._settings.groups)
        self.has_started = True
        log.info("consuming queue %s", self._queue)
        state.spawn(self._watch_settings())
        while True:
            await state.until(lambda: state.stopped or self._lacks_group or (
                pool.demand > 0 and not (pool.limited and pool.acks.sending)))
            if state.stopped:
                return
            is_brief = pool.has_backlog or self._lacks_group
            idle_after = state.pops if drain and self._all_idle() and not is_brief else None
            try:
                with self._limit_reservation():
                    await self._fetch(0 if is_brief else _DRAIN_WAIT if drain else _WAIT)
            except QueenError as error:
                if drain:
                    raise
                log.error("cannot pop from queue %s: %s", self._queue, error)
                pool.note_backlog(False)
                await asyncio.sleep(_ERROR_PAUSE)
            self.empty_after = idle_after
            state.notify()

    @contextmanager
    def _limit_reservation(self) -> Iterator[None]:
        pool, loop = self._pool, self._state.loop
        timer = pool.has_backlog and loop.call_later(_MAX_RESERVATION, pool.note_backlog, False)
        try:
            yield
        finally:
            if timer:
                timer.cancel()

    async def _fetch(self, wait: float) -> None:
        start = self._pool.subscription.start
        if self._lacks_group:
            start = await first_start(self._state.transport, self._state.started_at)
        sent_at = monotonic()
        with self._pop() as pop:
            if any(each.is_workflow for each in self._pool.subscription.handlers.values()):
                # A pop that outlasts a lease in an outage would take its job before the save.
                wait = min(wait, pop["leaseSeconds"] / 4)
            query = {**pop, **start, "wait": "true", "timeout": round(wait * 1000)}
            if wait:
                gather = self._state.options.gather_seconds
                query |= compat.gather_query(self._settings.features, gather)
            if group := self._pool.subscription.group:
                query["consumerGroup"] = group
            response = await self._state.transport.request(
                f"pop/queue/{quote(self._queue, safe='')}?{urlencode(query)}",
                expect="messages", wait=wait, on_headers=self._note_response,
                must_wait=self._pool.has_steps_to_save,
                read=_with_text if self._pool.subscription.has_batches else None)
        self._lacks_group = False
        if not response and self._state.options.drain:
            self._pool.batches.flush()
            self._pool.fill()
        try:
            await self._pool.hookless.update_for((response or {}).get("messages", ()))
        finally:  # a stopping worker must release the jobs
            self._receive(response or {}, pop, sent_at, self._responded_at)
        self._pool.note_backlog(len((response or {}).get("messages", ())) >= pop["batch"])

    async def _acknowledge_and_pop(self, send: Send) -> None:
        """A limited queue has no prefetched job, so this saves a free slot a round trip."""
        if not (self._pool.limited and self._pool.accepts_jobs and self._pool.demand > 0
                and not self._pool.turns.is_shared
                and not (self._pool.has_steps_to_save() or self._pool.subscription.has_batches)):
            await send("")
            return
        sent_at = monotonic()
        with self._pop() as pop:
            response = await send(f',"next":{to_json({**pop, "queue": self._queue})}') or {}
        self._receive(response.get("next") or {}, pop, sent_at, monotonic())

    @contextmanager
    def _pop(self) -> Iterator[dict[str, Any]]:
        """Yields the parameters of a pop, and keeps its slots from being requested again."""
        pool, batch = self._pool, min(max(self._pool.demand, 1), self._max_batch)
        spread = self._settings.keyed or pool.limited or pool.subscription.has_batches
        partitions = min(batch, MAX_POP if spread else _MAX_PARTITIONS,
                         pool.batches.suspects.max_partitions or batch)
        labels = self._state.options.label_text
        pool.requested += batch
        try:
            yield {"batch": batch, "partitions": partitions,
                   "leaseSeconds": min(self._settings.lease_seconds, _MAX_LEASE),
                   "consumerId": self._state.id, **({"consumerLabels": labels} if labels else {})}
        finally:
            pool.requested -= batch

    def _receive(
        self, response: dict[str, Any], pop: dict[str, Any], sent_at: float, responded_at: float
    ) -> None:
        seconds = pop["leaseSeconds"]
        for damage in response.get("errors", []):
            log.error("%s", damage["detail"])
        if messages := response.get("messages"):
            self._state.pops += 1
            self._pool.limited = response.get("limited", False)
            # A lease cannot be renewed while its jobs are arriving, so a slow link gets fewer.
            is_slow = monotonic() - responded_at > seconds / 3
            self._max_batch = (max(len(messages) // 2, 1) if is_slow
                               else min(2 * self._max_batch, MAX_SIZE))
            self._dispatch(messages, Lease(self._state, response, seconds, sent_at, responded_at,
                                           self._pool.on_lease_change), pop["batch"])

    def _note_response(self, _headers: object) -> None:
        self._responded_at = monotonic()

    def _dispatch(self, messages: list[dict[str, Any]], lease: Lease, requested: int) -> None:
        pool, settings = self._pool, self._settings
        if not settings.ordered:  # a pop groups its messages by partition
            messages.sort(key=lambda message: message.get("priority", 0), reverse=True)
        jobs = [Delivery(self._queue, message, lease, settings) for message in messages]
        pool.acks.expect(len(jobs))
        sequences = _by_partition(jobs) if settings.ordered else [[job] for job in jobs]
        if settings.ordered:
            self._supersede(lease, {sequence[0].partition_id for sequence in sequences})
        for sequence in sequences if settings.cumulative else ():
            self._correct_counts(sequence)
        if pool.subscription.has_batches:
            pool.batches.note_pop(sequences, requested)
        suspect = next((job for job in jobs if job.last_delivery), None)
        if not pool.accepts_jobs:
            pool.acks.release(jobs)
        elif self._state.options.processes:  # a crash there takes no other job along
            pool.add(sequences, lease)
        elif suspect:
            pool.acks.release(job for job in jobs if job is not suspect)
            pool.isolate(suspect)
        elif pool.subscription.has_batches and (
                plan := pool.batches.suspects.screen(sequences, pool.batches.is_cut_short)):
            pool.isolate_batch(plan)
        else:
            pool.add(sequences, lease)

    def _supersede(self, lease: Lease, partitions: set[str]) -> None:
        """An ordered partition has one lease at a time, so a seek has ended any older one."""
        for older, held in list(self._ordered_leases.items()):
            if older.has_jobs:
                older.superseded |= held & partitions
            else:
                del self._ordered_leases[older]
        self._ordered_leases[lease] = partitions

    def _correct_counts(self, sequence: Sequence) -> None:
        """A cumulative queue reports the counts of a partition's first message for all of them."""
        first = sequence[-1]
        for job in sequence[:-1] if first.failures else ():
            job.failures = 0
        if self._pool.subscription.has_batches and first.attempt > 1:
            first.last_delivery = 0 < self._settings.max_deliveries <= first.attempt

    async def _load_settings(self) -> QueueSettings:
        transport = self._state.transport
        source = self._pool.subscription.source
        settings = await load_settings(transport, self._declared)
        is_due = monotonic() - self._subscribed_at > _SUBSCRIPTION_INTERVAL
        if self._has_hooks and (is_due or not settings.has_notices):
            if not await subscribe(transport, self._declared.queue):
                raise QueenError(compat.too_old_for("failure hooks"))
            self._subscribed_at = monotonic()
        if source:
            settings = await load_settings(transport, Declaration(self._queue))
        features = await compat.features(transport)
        if self._pool.subscription.compensates:
            compat.require(features, "sagas", "hooks that compensate")
        return replace(settings, features=features, counts_failures=compat.counts_failures(
            features, settings.is_current, settings.cumulative))

    async def _watch_settings(self) -> None:
        """Notices above all when the queue becomes ordered, which a pop does not report."""
        while compat.may_poll_settings(self._settings.is_current, self._settings.ordered):
            await asyncio.sleep(_SETTINGS_INTERVAL)
            before = self._settings
            try:
                self._settings = await self._load_settings()
            except QueenError as error:
                log.warning("cannot read the settings of queue %s: %s", self._queue, error)
            if self._settings.ordered and not before.ordered:
                log.warning("queue %s has become ordered", self._queue)
            if before.encrypted and not self._settings.encrypted:
                log.warning("queue %s is no longer encrypted, so new payloads are readable",
                            self._queue)


def _with_text(text: str) -> Any:
    response = parse(text)
    return response | {"text": text} if isinstance(response, dict) else response


def _by_partition(jobs: list[Delivery]) -> list[Sequence]:
    sequences: dict[str, Sequence] = {}
    for job in jobs:
        sequences.setdefault(job.partition_id, []).append(job)
    return [sequence[::-1] for sequence in sequences.values()]
