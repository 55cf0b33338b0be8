"""Keeps the broker's recurring timers in step with the App's schedules.

Each schedule is stored as a timer with the key `schedule:NAME`, whose *owner* is the App's name.
The worker first *declares* a hash of each timer, which is its version, and the broker responds with
the timers that are missing or differ. The worker *sets* those, and declares again to confirm them.
`Declarations` calls this at the start, regularly, and at the end.
"""
import hashlib
import math
from collections.abc import Iterable, Mapping
from time import monotonic
from typing import Any

from ...base.arguments import to_json
from ...client.queue_checks import QueueChecks
from ...errors import BrokerError
from ...jobs.registry import Registry, Schedule
from ...protocol.queues import load_settings
from ...protocol.transport import Transport
from ..common.logs import worker_logger

log = worker_logger("timers")

KEY_PREFIX = "schedule:"
_Key = tuple[str, str]  # a queue and a timer's key


class Timers:
    """The timers of one App.

    Every worker keeps all schedules of its App, so none depends on the workers of one queue.
    """

    def __init__(
        self, transport: Transport, registry: Registry, queues: set[str], retention_ms: int,
        worker: str,
    ) -> None:
        """`queues` are those that the worker consumes, and `worker` is its id in declarations."""
        self._transport = transport
        self._registry = registry
        self._queues = queues
        self._retention_ms = retention_ms
        self._worker = worker
        self._schedules = {(queue, KEY_PREFIX + name): schedule
                           for (queue, name), schedule in registry.schedules.items()}
        self._waiting: set[_Key] = set()
        """The timers that this worker must not set, because a live worker has a newer version."""
        self._can_declare = True
        """Whether the worker's token may declare timers. If it may not, they are only set."""

    async def start(self) -> None:
        """Declares and sets the timers, and warns of those without an owner."""
        for key, schedule in list(self._schedules.items()):
            if not await self._is_allowed(schedule):
                del self._schedules[key]
        # The broker lists the timers of these queues that have no owner, in `unowned`.
        queues = sorted({*self._queues, *(queue for queue, _ in self._schedules)})
        try:
            response = await self._declare(deadline=math.inf, message_ids={}, queues=queues)
        except BrokerError as error:
            response, self._can_declare = {}, error.status != 403
            if self._registry.name:  # an App without a name has no schedules
                log.warning("cannot declare the schedules, so old ones stay: %s", error)
        for queue, name in map(_key, response.get("unowned", ())):
            if name.startswith(KEY_PREFIX) and (queue, name) not in self._schedules:
                log.warning("queue %s has the timer %s, which this App does not declare; it has no "
                            "owner, so it stays until you cancel it", queue, name)
        # The unchanged timers are set too, so that they take their queue's current encryption.
        await self._set_all(key for key in self._schedules if key not in self._waiting)

    async def repeat(self, removes: bool) -> list[str]:
        """Declares the timers again, and sets those that are missing.

        With `removes`, the broker cancels the App's timers that no worker declares any more. This
        then returns the queues whose options no worker of the App declares.
        """
        if not self._repeats():
            return []
        fields = {"removeAfterMs": self._retention_ms} if removes else {}
        # With a deadline of now, the request is not repeated. If it arrived just after an outage,
        # it would remove the timers that other workers have had no time to declare again.
        response = await self._declare(deadline=monotonic(), message_ids={}, **fields)
        for queue, name in map(_key, response.get("removed", ())):
            log.info("removed %s of queue %s, which no worker declares", name, queue)
        await self._set_all(map(_key, response["missing"]))
        return list(response.get("staleQueues", ()))

    async def stop(self) -> None:
        """Ends this worker's declaration, so that older versions can apply at once."""
        if self._repeats():
            await self._declare(deadline=monotonic(), message_ids={}, stopped=True)

    def _repeats(self) -> bool:
        """Whether the broker has a use for further declarations of this App's timers."""
        return self._can_declare and bool(self._registry.name)

    async def _is_allowed(self, schedule: Schedule) -> bool:
        """Whether the worker's token may use the schedule's queue. Warns if it may not."""
        try:
            # Reading the settings tests the token. A consumed queue is tested by its fetcher.
            if schedule.queue not in self._queues:
                await load_settings(self._transport, self._registry.queue(schedule.queue))
        except BrokerError as error:
            if error.code != "forbidden":
                raise
            log.warning("cannot set schedule %s: %s", schedule.name, error)
            return False
        return True

    async def _declare(
        self, deadline: float, message_ids: Mapping[_Key, str], **fields: object
    ) -> Any:
        """Sends the versions of all timers, updates `_waiting`, and returns the response.

        `message_ids` confirms the timers that have just been set, with the ids from `_set`.
        """
        timers = [{"queue": key[0], "timerKey": key[1], "version": _version(schedule),
                   "messageId": message_ids.get(key)} for key, schedule in self._schedules.items()]
        body: dict[str, object] = {"owner": self._registry.name, "timers": timers,
                                   "retentionMs": self._retention_ms, "worker": self._worker}
        response = await self._transport.request(
            "timers/declare", to_json(body | fields), expect="missing", deadline=deadline)
        waiting = set(map(_key, response.get("waiting", ())))
        for queue, name in waiting - self._waiting:
            log.warning("%s of queue %s waits, because it is an older version; it applies once "
                        "the workers with newer code have stopped (see `queenctl workers list`)",
                        name, queue)
        self._waiting = waiting
        return response

    async def _set_all(self, keys: Iterable[_Key]) -> None:
        """Sets these timers, and then confirms them in a declaration."""
        message_ids = {key: await self._set(self._schedules[key]) for key in keys}
        try:
            if message_ids and self._can_declare:
                await self._declare(deadline=math.inf, message_ids=message_ids)
        except BrokerError as error:
            log.info("cannot confirm the schedules, so they will be set again: %s", error)

    async def _set(self, schedule: Schedule) -> str:
        """Sets a timer, and returns its message id. An unchanged timer keeps its next due time."""
        # Create a missing queue as it is declared, because the timer would create an ordered one.
        settings = await load_settings(self._transport, self._registry.queue(schedule.queue))
        if not settings.encrypted:
            checks = QueueChecks(self._registry, lambda: self._transport)
            await checks.check_plaintext(schedule.queue, math.inf)
        timer = _to_timer(schedule)
        try:
            response = await self._transport.request("timers", to_json([timer]), expect="results")
        except BrokerError as error:
            raise BrokerError(f"cannot set schedule {schedule.name} of queue {schedule.queue}: "
                              f"{error}", error.status, error.code) from None
        return str(response["results"][0]["messageId"])


def _to_timer(schedule: Schedule) -> dict[str, object]:
    return schedule.to_timer(KEY_PREFIX + schedule.name)


def _version(schedule: Schedule) -> str:
    return hashlib.sha256(to_json(_to_timer(schedule)).encode()).hexdigest()


def _key(timer: dict[str, Any]) -> _Key:
    return timer["queue"], timer["timerKey"]
