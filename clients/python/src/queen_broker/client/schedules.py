"""The schedules that a program sets while it runs. No deploy removes them."""
import base64
import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, tzinfo
from typing import Any
from urllib.parse import quote, unquote, urlencode

from ..base.arguments import to_json
from ..base.background import complete
from ..base.durations import Duration
from ..base.iso import parse_time
from ..base.options import checked
from ..jobs.registry import Schedule
from ..jobs.unawaited import watched
from ..protocol.message import check_name
from .producer import Producer

_MAX_PAGE = 1000  # the broker's limit


@dataclass(frozen=True)
class StoredSchedule:
    """A schedule as the broker has it."""

    name: str
    args: Any
    """As JSON. None in a list, or if the broker cannot decrypt them."""
    cron: str | None
    timezone: str | None
    every: float | None
    """Seconds."""
    next_at: datetime | None
    """None in the test mode."""


@watched
@checked
class Schedules:
    """The value of `Task.schedules`. A name belongs to its task."""

    def __init__(
        self, producer: Producer, queue: str, task: str, describe: Callable[..., Schedule],
    ) -> None:
        self._producer = producer
        self._describe = describe
        self._queue = quote(queue, safe="")
        self._prefix = f"task:{task.replace('%', '%25').replace(':', '%3A')}:"

    def set(
        self, name: str, args: Mapping[str, object] | None = None, *, cron: str | None = None,
        timezone: str | tzinfo | None = None, every: Duration | None = None,
    ) -> None:
        """Creates or replaces a schedule. With the same times, its next occurrence stays."""
        complete(self._set(False, self._describe(name, args, cron, timezone, every)))

    async def set_async(
        self, name: str, args: Mapping[str, object] | None = None, *, cron: str | None = None,
        timezone: str | tzinfo | None = None, every: Duration | None = None,
    ) -> None:
        await self._set(True, self._describe(name, args, cron, timezone, every))

    def get(self, name: str) -> StoredSchedule | None:
        """Returns a schedule with its arguments."""
        return complete(self._get(False, name))

    async def get_async(self, name: str) -> StoredSchedule | None:
        return await self._get(True, name)

    def list(self, *, after: str = "", limit: int = 100) -> Sequence[StoredSchedule]:
        """Returns the schedules whose names follow `after` in byte order, without arguments."""
        return complete(self._list(False, after, limit))

    async def list_async(self, *, after: str = "", limit: int = 100) -> Sequence[StoredSchedule]:
        return await self._list(True, after, limit)

    def remove(self, name: str) -> bool:
        """Returns whether the schedule existed. The jobs that it has enqueued stay."""
        return complete(self._remove(False, name))

    async def remove_async(self, name: str) -> bool:
        return await self._remove(True, name)

    def run(self, name: str) -> None:
        """Enqueues an occurrence now. Raises BrokerError (404) if there is no such schedule."""
        complete(self._run(False, name))

    async def run_async(self, name: str) -> None:
        await self._run(True, name)

    async def _set(self, is_async: bool, schedule: Schedule) -> None:
        key = self._key(schedule.name)
        await self._producer.prepare_schedule(schedule.queue, schedule.job_id, is_async)
        # The ids of occurrences begin with `txn`, and must differ from those of other tasks.
        await self._apply(is_async, schedule.to_timer(key) | {"txn": key})

    async def _get(self, is_async: bool, name: str) -> StoredSchedule | None:
        path = f"timers/{self._queue}/{quote(self._key(name), safe='')}"
        if not (timer := await self._producer.timers(is_async, path, "found"))["found"]:
            return None
        payload = timer.get("data") or json.loads(base64.b64decode(timer["payload"]))
        return self._to_stored(timer, payload.get("args"))

    async def _list(self, is_async: bool, after: str, limit: int) -> Sequence[StoredSchedule]:
        found: tuple[StoredSchedule, ...] = ()
        while (size := min(limit - len(found), _MAX_PAGE)) > 0:
            query = urlencode({"after": self._prefix + after, "limit": size})
            page = await self._producer.timers(is_async, f"timers/{self._queue}?{query}", "rows")
            own = [each for each in page["rows"] if each["timerKey"].startswith(self._prefix)]
            found += tuple(self._to_stored(each, None) for each in own)
            if len(own) < size:
                break
            after = found[-1].name
        return [*found]

    async def _remove(self, is_async: bool, name: str) -> bool:
        timer = {"op": "cancel", "queue": unquote(self._queue), "timerKey": self._key(name)}
        return await self._apply(is_async, timer)

    async def _run(self, is_async: bool, name: str) -> None:
        path = f"schedules/{self._queue}/run/{quote(self._key(name), safe='')}"
        await self._producer.timers(is_async, path, "timerKey", "")

    async def _apply(self, is_async: bool, operation: object) -> bool:
        response = await self._producer.timers(is_async, "timers", "results", to_json([operation]))
        return bool(response["results"][0]["ok"])

    def _key(self, name: str) -> str:
        check_name("the name of a schedule", name, 200 - len(self._prefix.encode()))
        return self._prefix + name

    def _to_stored(self, timer: Any, args: object) -> StoredSchedule:
        get = timer.get
        return StoredSchedule(
            timer["timerKey"].removeprefix(self._prefix), args, get("cron"), get("timezone"),
            get("everyMs") and timer["everyMs"] / 1000,
            get("deliverAt") and parse_time(timer["deliverAt"]))
