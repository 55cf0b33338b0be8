"""Reads the settings of a subscription's queue from the broker, at the start and then regularly.

A pop does not report them, and the worker must know, above all, whether the queue is ordered. For
a queue with failure hooks, this also keeps the broker sending failure notices.
"""
import asyncio
import math
from time import monotonic

from ...errors import QueenError
from ...jobs.registry import Registry, Subscription
from ...protocol.queues import Declaration, QueueSettings, load_settings, subscribe
from ...protocol.transport import Transport
from ..common.logs import worker_logger

log = worker_logger("fetcher")

# Seconds; both are guesses.
_READ_INTERVAL = 30
_SUBSCRIBE_INTERVAL = 3600


class Settings:
    """Keeps the latest settings of one subscription's queue in `current`."""

    def __init__(
        self, transport: Transport, registry: Registry, subscription: Subscription
    ) -> None:
        self.current = QueueSettings()
        self._transport = transport
        self._subscription = subscription
        self._queue = subscription.queue
        self._declared = registry.queue(subscription.source or self._queue)
        """The App's options for the queue. A subscription that runs failure hooks pops a queue of
        notices, and this then describes its `source`: the queue whose jobs have failed.
        """
        self._has_hooks = bool(registry.notices(self._declared.queue))
        self._subscribed_at = -math.inf

    async def read(self) -> None:
        """Creates the queue if it is missing, and updates `current`."""
        transport = self._transport
        settings = await load_settings(transport, self._declared)
        # The broker sends notices only after `subscribe`. That request is repeated regularly, and
        # at once if the broker reports that the queue has none.
        is_due = not settings.has_notices or monotonic() - self._subscribed_at > _SUBSCRIBE_INTERVAL
        if self._has_hooks and is_due:
            await subscribe(transport, self._declared.queue)
            self._subscribed_at = monotonic()
        if self._subscription.source:  # `current` must describe the queue of notices itself
            settings = await load_settings(transport, Declaration(self._queue))
        self.current = settings

    async def check(self) -> None:
        """Warns of surprising settings."""
        if self.current.ordered and self._declared.merged.get("ordering") == "none":
            log.warning("queue %s is ordered, so each of its partitions runs one job at a time",
                        self._queue)

    async def watch(self) -> None:
        """Reads the settings regularly, and warns of changes that may be unexpected."""
        while True:
            await asyncio.sleep(_READ_INTERVAL)
            before = self.current
            try:
                await self.read()
            except QueenError as error:
                log.warning("cannot read the settings of queue %s: %s", self._queue, error)
            if self.current.ordered and not before.ordered:
                log.warning("queue %s has become ordered", self._queue)
            if before.encrypted and not self.current.encrypted:
                log.warning("queue %s is no longer encrypted, so new payloads are readable",
                            self._queue)
