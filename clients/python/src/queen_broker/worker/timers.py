"""Keeps the broker's recurring timers in step with the App's schedules."""
import asyncio
import base64
import logging
import math
import os
from time import monotonic
from typing import Any

from ..arguments import to_json
from ..compat import features, lacks_route
from ..errors import BrokerError, QueenError
from ..queues import load_settings
from ..registry import Registry, Schedule
from ..transport import Transport

log = logging.getLogger(__name__)

_PREFIX = "schedule:"
_DECLARATIONS_PER_RETENTION = 5


class Timers:
    """Every worker keeps all schedules of its App, so none depends on the workers of one queue."""

    def __init__(self, transport: Transport, registry: Registry, queues: set[str]) -> None:
        """`queues` are those that the worker consumes."""
        self._transport = transport
        self._registry = registry
        self._queues = queues
        self._schedules = {(queue, _PREFIX + name): schedule
                           for (queue, name), schedule in registry.schedules.items()}
        self._retention = float(os.environ.get("QUEEN_SCHEDULE_RETENTION") or 300)
        if not 0 < self._retention < math.inf:
            raise ValueError("QUEEN_SCHEDULE_RETENTION must be a positive number of seconds")

    async def set_all(self) -> None:
        for key, schedule in list(self._schedules.items()):
            if schedule.cron and not schedule.timezone and (zone := self._registry.local_zone):
                log.warning("schedule %s runs in UTC, not in %s; give it a timezone",
                            schedule.name, zone)
            try:
                await self._set(schedule)
            except BrokerError as error:
                if error.code != "forbidden" or schedule.queue in self._queues:
                    raise
                log.warning("cannot set schedule %s: %s", schedule.name, error)
                del self._schedules[key]

    async def keep(self) -> None:
        """Removes other timers of the owner only after a whole retention period without a gap.

        After an outage, the workers of another version thus have time to declare theirs again.
        """
        interval = self._retention / _DECLARATIONS_PER_RETENTION
        since = latest = -math.inf
        while True:
            fields: dict[str, object] = {}
            if latest == -math.inf:
                fields["queues"] = sorted({*self._queues, *(key[0] for key in self._schedules)})
            if (now := monotonic()) - latest > 2 * interval:
                since = math.inf
            if now - since >= self._retention:
                fields["removeAfterMs"] = math.ceil(self._retention * 1000)
            try:
                await self._declare(fields)
                since, latest = min(since, monotonic()), now
                if not self._registry.name:
                    return
            except QueenError as error:
                since = math.inf
                if self._registry.name:
                    log.warning("cannot declare the schedules, so old ones stay: %s", error)
                if lacks_route(error):
                    return
            await asyncio.sleep(interval)

    async def _declare(self, fields: dict[str, object]) -> None:
        owner = self._registry.name
        timers = [{"queue": queue, "timerKey": key} for queue, key in self._schedules if owner]
        body = to_json(dict(fields, owner=owner, timers=timers))
        # There is no second attempt, because one after an outage must not remove anything.
        response = await self._transport.request(
            "timers/declare", body, expect="missing", deadline=monotonic())
        for queue, key in map(_key, response["missing"]):
            await self._set(self._schedules[queue, key])
        for queue, key in map(_key, response.get("removed", ())):
            log.info("removed %s of queue %s, which no worker declares", key, queue)
        for queue, key in map(_key, response.get("unowned", ())):
            if key.startswith(_PREFIX) and (queue, key) not in self._schedules:
                log.warning("queue %s has the timer %s, which this App does not declare; it has no "
                            "owner, so it stays until you cancel it", queue, key)

    async def _set(self, schedule: Schedule) -> None:
        """An unchanged timer keeps its next occurrence."""
        # A timer would create an ordered queue.
        settings = await load_settings(self._transport, self._registry.queue(schedule.queue))
        timer = {
            "op": "schedule",
            "queue": schedule.queue,
            "timerKey": _PREFIX + schedule.name,
            "txn": schedule.name,
            "payload": base64.b64encode(schedule.payload.encode()).decode(),
            "cron": schedule.cron,
            "timezone": schedule.timezone,
            "everyMs": None if schedule.every is None else round(schedule.every * 1000),
            "priority": int(schedule.priority) or None,
            "jobId": schedule.job_id,
            "partition": schedule.partition,
            "headers": schedule.headers,
            "taskName": schedule.task if settings.is_current else None,
        }
        if schedule.track and not schedule.job_id:
            timer["track"] = "workflows" in await features(self._transport) or None
        given = {key: value for key, value in timer.items() if value is not None}
        await self._transport.request("timers", to_json([given]), expect="results")


def _key(timer: dict[str, Any]) -> tuple[str, str]:
    return timer["queue"], timer["timerKey"]
