"""A broker for tests of the native API."""
import json
import uuid
from typing import Any
from urllib.parse import urlencode

from . import openapi
from .broker import Broker, Headers


class CheckedBroker(Broker):
    """It checks every response against openapi.json, and has shortcuts for the common routes."""

    def http(self, method: str, target: str, body: str | bytes | None = None,
             headers: Headers | None = None) -> tuple[int, str]:
        status, text = super().http(method, target, body, headers)
        openapi.check(method, target, status, text)
        return status, text

    def call(self, method: str, path: str, body: Any = None,
             headers: Headers | None = None) -> tuple[int, Any]:
        """Returns the status and the parsed body."""
        status, text = self.http(method, "/api/v1" + path, body and json.dumps(body), headers)
        return status, json.loads(text or "{}")

    def queue(self, **options: object) -> str:
        name = uuid.uuid4().hex
        self.native("POST", "/configure", {"queue": name, "options": options})
        return name

    def push(self, queue: str, count: int = 1, **fields: object) -> Any:
        item = {"queue": queue, "payload": 1, **fields}
        return self.native("POST", "/push", {"items": [item] * count})

    def pop(self, queue: str, **query: object) -> Any:
        return self.native("GET", f"/pop/queue/{queue}?" + urlencode(query)).get("messages", [])

    def take(self, queue: str, **query: object) -> Any:
        [message] = self.pop(queue, **{"wait": "true", "batch": 1, **query})
        return message

    def ack(self, message: dict[str, Any], status: str = "completed", **fields: object) -> Any:
        names = ("transactionId", "partitionId", "leaseId", "consumerGroup")
        delivery = {name: message[name] for name in names}
        return self.native("POST", "/ack", {**delivery, "status": status, **fields})

    def pending(self, queue: str) -> Any:
        return self.native("GET", f"/resources/queues/{queue}/depth")["pending"]
