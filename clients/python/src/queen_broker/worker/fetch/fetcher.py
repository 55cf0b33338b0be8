"""Pops the jobs of one subscription whenever its pool has room, and hands them to the scheduler.

A pop normally waits in the broker until a job arrives. If queues share their slots and the last pop
was full, the queue has a known *backlog*, and slots are *reserved* for its next pop. That pop does
not wait, because the other queues cannot use those slots meanwhile.
"""
import asyncio
import math
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from time import monotonic
from typing import Any
from urllib.parse import quote, urlencode

from ...base.arguments import to_json
from ...errors import QueenError
from ...jobs.batch import MAX_SIZE
from ...jobs.registry import Registry
from ...protocol.transport import parse
from ..common.delivery import Delivery
from ..common.lease import Lease
from ..common.limits import MAX_POP
from ..common.logs import worker_logger
from ..report.acks import Send
from ..schedule.isolation import Isolation
from ..schedule.pool import Pool, Shared
from .demand import demand
from .drain import Drain
from .group_start import ONLY_NEW, first_start
from .sequences import pop_limit, to_sequences
from .settings import Settings

log = worker_logger("fetcher")

_MAX_PARTITIONS = 64  # in one pop; the broker's own choice is never higher
_MAX_LEASE = 604_800  # seconds; the broker's limit
# Seconds; all are guesses.
_WAIT = 10  # for a job to arrive
_DRAIN_WAIT = 1  # the same, in a drain
_ERROR_PAUSE = 2  # after the broker has rejected a pop
_MAX_RESERVATION = 5  # for which shared slots are kept for a request that does not get through


class Fetcher:
    """Makes the pops of one subscription."""

    def __init__(
        self, shared: Shared, pool: Pool, registry: Registry, isolation: Isolation | None,
        drain: Drain | None,
    ) -> None:
        self.has_started = False
        """Whether the queue's settings have been read and checked, so that pops can begin."""
        self._is_rejected = False
        self._shared = shared
        self._state = shared.state
        self._pool = pool
        self._scheduler = pool.scheduler
        self._subscription = pool.subscription
        self._queue = pool.subscription.queue
        self._isolation = isolation
        self._drain = drain
        self._settings = Settings(shared.state.transport, registry, pool.subscription)
        self._has_workflows = any(each.is_workflow for each in pool.subscription.handlers.values())
        self._is_limited = False
        """Whether the queue limits its running jobs or its rate, as of the last pop with jobs."""
        self._max_batch = MAX_SIZE
        """The most jobs of a pop. A slow network lowers it."""
        self._responded_at = 0.0
        """The monotonic time at which the response to the last pop began to arrive."""
        self._lacks_group = False
        """Whether the consumer wants only new messages, and its group does not exist yet. The first
        pop creates the group. It is sent even without a free slot, because the group may skip the
        messages that arrive before it.
        """
        pool.acks.with_pop = self._acknowledge_and_pop
        pool.acks.requests.pop_must_wait = self._has_steps_to_save
        pool.acks.may_gather = self._may_delay_acks

    @property
    def takes_jobs(self) -> bool:
        """False until it has started, and while the broker rejects its pops."""
        return self.has_started and not self._is_rejected

    async def run(self) -> None:
        """Pops until the worker stops."""
        state, drain = self._state, self._drain
        await self._start()
        while True:
            await state.until(lambda: state.stopped or self._must_pop())
            if state.stopped:
                return
            waits = not (self._scheduler.has_backlog or self._lacks_group)
            try:
                with drain.observe(self._pool, waits) if drain else nullcontext():
                    with self._limit_reservation():
                        await self._fetch((_DRAIN_WAIT if drain else _WAIT) if waits else 0)
            except QueenError as error:
                if drain:  # a drain would otherwise wait for ever for an empty pop
                    raise
                self._is_rejected = True
                log.error("cannot pop from queue %s: %s", self._queue, error)
                self._scheduler.note_backlog(has_backlog=False)
                await asyncio.sleep(_ERROR_PAUSE)
            state.notify()

    async def _start(self) -> None:
        with self._limit_reservation():
            await self._settings.read()
        await self._settings.check()
        self._lacks_group = (self._subscription.start == ONLY_NEW
                             and self._subscription.group not in self._settings.current.groups)
        self.has_started = True
        log.info("consuming queue %s", self._queue)
        self._state.spawn(self._settings.watch())

    @property
    def _demand(self) -> int:
        return demand(self._pool, self._is_limited)

    def _must_pop(self) -> bool:
        """Whether to send a pop now."""
        # In a limited queue, the request of the acks that are on their way can carry the pop.
        pops_with_acks = self._is_limited and self._pool.acks.sending
        return self._lacks_group or (not pops_with_acks and self._demand > 0)

    def _may_pop_with_acks(self) -> bool:
        """Whether the request of some acks also pops the jobs for the slots that they free.

        A limited queue has no prefetched jobs, so each slot would otherwise idle for a round trip.
        """
        # A shared slot may go to another queue, and batches need the text of a pop's own response.
        if self._scheduler.turns.is_shared or self._subscription.has_batches:
            return False
        return self._is_limited and self._demand > 0 and not self._has_steps_to_save()

    def _may_delay_acks(self) -> bool:
        """Whether acks may be delayed, by up to the option `gather`, to share a request."""
        # The next pop depends on the acks if they free the queue's limit, or if it is meant to take
        # back the jobs that this pool has released for lack of a shared slot.
        pop_waits = self._is_limited or self._scheduler.has_released
        # A subscription with a `source` runs failure hooks, whose acks are never delayed.
        return self._scheduler.accepts_jobs and not (pop_waits or self._subscription.source)

    def _has_steps_to_save(self) -> bool:
        """Whether pops must wait until this worker's steps are saved.

        If a lease has expired during an outage, a pop could receive the same job again, and the
        broker would then reject the save.
        """
        if self._shared.steps.is_held_up:
            return True
        # A running workflow will soon save a step, and its lease is `at_risk` if a renewal is late.
        return self._has_workflows and any(
            call.handler.is_workflow and call.job.lease.at_risk and not call.job._interruption
            for call in self._pool.slots.running)

    @contextmanager
    def _limit_reservation(self) -> Iterator[None]:
        """Surrounds a request. If it takes long, ends the reservation by clearing the backlog."""
        scheduler = self._scheduler
        timer = scheduler.has_backlog and self._state.loop.call_later(
            _MAX_RESERVATION, scheduler.note_backlog, False)
        try:
            yield
        finally:
            if timer:
                timer.cancel()

    async def _fetch(self, wait: float) -> None:
        """Makes one pop, which the broker may hold for `wait` seconds, and passes its jobs on."""
        subscription = self._subscription
        start = subscription.start  # the parameters that say where a new consumer group begins
        if self._lacks_group:
            start = await first_start(self._state.transport, self._state.started_at)
        sent_at = monotonic()
        with self._pop() as pop:
            if self._has_workflows:
                # A pop that is still open when a lease expires in an outage would receive that
                # lease's job again, before this worker has saved its step. A quarter is a guess.
                wait = min(wait, pop["leaseSeconds"] / 4)
            query = {**pop, **start, "wait": "true", "timeout": round(wait * 1000)}
            # The broker may hold a waiting pop a little longer, to return more jobs.
            if wait and (gather := self._state.options.gather_seconds):
                query["gather"] = math.ceil(gather * 1000)
            if subscription.group:
                query["consumerGroup"] = subscription.group
            response = await self._state.transport.request(
                f"pop/queue/{quote(self._queue, safe='')}?{urlencode(query)}",
                expect="messages", wait=wait, on_headers=self._note_response,
                must_wait=self._has_steps_to_save,
                read=_with_text if subscription.has_batches else None) or {}
        self._lacks_group = self._is_rejected = False
        if self._drain and not response:  # no more jobs will come to fill a batch
            self._pool.batches.flush()
            self._scheduler.fill()
        try:
            # For failure notices of unknown tasks, this asks whether any worker has their hooks.
            await self._pool.hookless.update_for(response.get("messages", ()))
        finally:  # a shutdown may cancel that request, and `_receive` must then release the jobs
            self._receive(response, pop, sent_at, self._responded_at)
        self._scheduler.note_backlog(has_backlog=len(response.get("messages", ())) >= pop["batch"])

    async def _acknowledge_and_pop(self, send: Send) -> None:
        """Sends acks through `send`, whose argument has further JSON fields for their request."""
        if not self._may_pop_with_acks():
            await send("")
            return
        sent_at = monotonic()
        with self._pop() as pop:
            response = await send(f',"next":{to_json({**pop, "queue": self._queue})}') or {}
        self._receive(response.get("next") or {}, pop, sent_at, monotonic())

    @contextmanager
    def _pop(self) -> Iterator[dict[str, Any]]:
        """Yields the parameters of a pop, and keeps other pops from asking for the same slots."""
        settings, batch = self._settings.current, min(max(self._demand, 1), self._max_batch)
        # With keys, a limit or batches, each partition may deliver only one job, so a full pop
        # needs many partitions.
        needs_many = settings.keyed or self._is_limited or self._subscription.has_batches
        partitions = min(batch, MAX_POP if needs_many else _MAX_PARTITIONS)
        limit = pop_limit(self._subscription, settings)
        labels = self._state.options.label_text
        self._scheduler.requested += batch
        try:
            yield {"batch": batch, "partitions": partitions,
                   **({"maxDeliveries": limit} if limit else {}),
                   "leaseSeconds": min(settings.lease_seconds, _MAX_LEASE),
                   "consumerId": self._state.id, **({"consumerLabels": labels} if labels else {})}
        finally:
            self._scheduler.requested -= batch

    def _note_response(self, _headers: object) -> None:
        self._responded_at = monotonic()

    def _receive(
        self, response: dict[str, Any], pop: dict[str, Any], sent_at: float, responded_at: float
    ) -> None:
        """Starts the renewals of a pop's lease, and passes its jobs to the pool."""
        for damage in response.get("errors", []):  # stored messages that the broker cannot read
            log.error("%s", damage["detail"])
        if not (messages := response.get("messages")):
            return
        if self._drain:
            self._drain.note_delivery()
        self._is_limited = response.get("limited", False)
        # The first renewal is due after a third of the lease, but cannot be sent until the response
        # is complete. If that took longer, the next pop is halved. Otherwise it may grow again.
        is_slow = monotonic() - responded_at > pop["leaseSeconds"] / 3
        self._max_batch = (max(len(messages) // 2, 1) if is_slow
                           else min(2 * self._max_batch, MAX_SIZE))
        lease = Lease(self._state, response, pop["leaseSeconds"], sent_at, responded_at,
                      self._pool.interruptions.on_lease_change, self._shared.leases)
        self._dispatch(messages, lease, pop["batch"])

    def _dispatch(self, messages: list[dict[str, Any]], lease: Lease, requested: int) -> None:
        pool, settings = self._pool, self._settings.current
        if not settings.ordered:  # the broker returns them by partition, and not by priority
            messages.sort(key=lambda message: message.get("priority", 0), reverse=True)
        jobs = [Delivery(self._queue, message, lease, settings) for message in messages]
        pool.acks.expect(len(jobs))
        sequences = to_sequences(jobs, pool.subscription, settings)
        if pool.subscription.has_batches:
            pool.batches.note_pop(sequences, requested)
        if not self._scheduler.accepts_jobs:
            pool.acks.release(jobs)
        # If the pop has a job that is suspected of a crash, `screen` takes over the whole pop.
        elif not (self._isolation and self._isolation.screen(pool, jobs, sequences)):
            self._scheduler.add(sequences, lease)


def _with_text(text: str) -> Any:
    """Parses a pop and keeps its text, from which the jobs of a failed batch are read again."""
    response = parse(text)
    return response | {"text": text} if isinstance(response, dict) else response
