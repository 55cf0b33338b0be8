"""Stands in for the broker's routes of timers in the test mode, where none fires by itself."""
import base64
import json
from collections.abc import Callable
from typing import Any
from urllib.parse import parse_qsl, unquote
from uuid import uuid4

from ..errors import BrokerError
from .recurrence import recurrence_error


class RecordedTimers:
    def __init__(self, enqueue: Callable[[dict[str, Any]], object]) -> None:
        self._enqueue = enqueue
        self._timers: dict[tuple[str, str], Any] = {}

    def clear(self) -> None:
        self._timers.clear()

    def payloads(self, queue: str) -> dict[str, Any]:
        """By timer key."""
        return {key: json.loads(base64.b64decode(timer["payload"]))
                for (name, key), timer in self._timers.items() if name == queue}

    def respond(self, target: str, body: str | None) -> Any:
        path, _, query = target.partition("?")
        route, *names = map(unquote, path.split("/"))
        if body:
            return {"results": [{"ok": self._apply(each)} for each in json.loads(body)]}
        if page := dict(parse_qsl(query)):
            rows = [timer for (queue, key), timer in sorted(self._timers.items())
                    if queue == names[0] and key > page["after"]]
            return {"rows": rows[:int(page["limit"])]}
        timer = self._timers.get((names[0], names[-1]))
        if route == "schedules":
            self._run(timer)
        return {"found": bool(timer), **(timer or {})}

    def _apply(self, timer: Any) -> bool:
        if timer["op"] == "cancel":
            return bool(self._timers.pop((timer["queue"], timer["timerKey"]), None))
        if error := recurrence_error(timer):
            raise BrokerError(f"{error} (status 400)", 400, "timers_bad_request")
        zone = {"timezone": "UTC"} if "cron" in timer else {}
        self._timers[timer["queue"], timer["timerKey"]] = zone | timer
        return True

    def _run(self, timer: Any) -> None:
        if not timer:
            raise BrokerError("Schedule not found (status 404)", 404, "not_found")
        name = str(uuid4())
        self._enqueue({"jobId": name if timer.get("track") else None, **timer,
                       "transactionId": name,
                       "payload": json.loads(base64.b64decode(timer["payload"]))})
