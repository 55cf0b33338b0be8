"""The base of the tests in which workers declare a queue's options and a schedule."""
import json
import uuid
from typing import Any

from clock import Clock
from harness import Broker, Case, Queue, unique

DEFAULTS = {"ordering": "none", "retryLimit": 9, "leaseTime": 30, "retryDelay": 5000}
MINUTE = 60_000
RETENTION = 5 * MINUTE

Json = dict[str, Any]


def worker_of(code: object) -> str:
    """The id of the worker that runs this version of the code, unless a test names another."""
    return str(uuid.uuid5(uuid.NAMESPACE_OID, json.dumps(code, sort_keys=True)))


class Declared(Case):
    @classmethod
    def start_broker(cls) -> tuple[Broker, Clock]:
        cls.broker = Broker(f"encryption: {{key: '{'ab' * 32}'}}")
        cls.clock = Clock(cls.broker)
        return cls.broker, cls.clock

    def setUp(self) -> None:
        self.queue = Queue(self.broker, unique())
        self.timer = {"queue": self.queue.name, "timerKey": "schedule:bill"}

    def declare(self, options: Json | None, owner: str | None = "shop", role: str = "admin", **fields: object) -> str:
        """Keeps the response's `detail` and `warnings`."""
        response = self.broker.using(role).post("/declarations", queue=self.queue.name, owner=owner, options=options,
                                                **{"defaults": DEFAULTS, "worker": worker_of(options), **fields})
        self.detail = response.get("detail", "")
        self.warnings = response.get("warnings", [])
        return response["status"]

    def stop(self, worker: str) -> None:
        self.assertEqual(self.declare(None, worker=worker, stopped=True), "stopped")
        self.declare_timers([{**self.timer, "version": "any"}], worker=worker, stopped=True)

    def keep_declaring(self, options: Json | None, owner: str | None = "shop") -> str:
        """Declares for one retention period, and returns the last status."""
        for _ in range(5):
            self.declare(options, owner)
            self.clock.advance_with_heartbeats(MINUTE)
        return self.declare(options, owner)

    def declare_once(self, options: Json | None, **defaults: object) -> None:
        """As a producer."""
        self.warnings = self.broker.post("/configure", queue=self.queue.name, mode="declare",
                                         defaults=DEFAULTS | defaults, options=options).get("warnings", [])

    def replace(self, **options: object) -> Json:
        return self.broker.post("/configure", queue=self.queue.name, options=options)

    def assert_options(self, **expected: object) -> None:
        self.assert_has(self.broker.get(self.queue.path + "/options")["options"], **expected)

    def problems(self) -> dict[str, str]:
        return {reason.removeprefix("declaration_"): each["message"]
                for reason, each in self.queue.conditions().items() if reason.startswith("declaration_")}

    def operation(self, cron: str, **fields: object) -> list[Json]:
        return [{**self.timer, "op": "schedule", "cron": cron, "txn": "bill", "payload": "MQ==", **fields}]

    def set_timer(self, cron: str) -> str:
        return self.broker.native("POST", "/timers", self.operation(cron))["results"][0]["messageId"]

    def declare_timers(self, timers: list[Json], **fields: object) -> Json:
        return self.broker.post("/timers/declare", owner=self.queue.name, retentionMs=RETENTION, timers=timers,
                                **fields)

    def declare_timer(self, cron: str, worker: str | None = None, **fields: object) -> Json:
        return self.declare_timers([{**self.timer, "version": cron, **fields}], worker=worker or worker_of(cron))

    def schedule(self, cron: str, worker: str | None = None) -> None:
        if self.declare_timer(cron, worker)["missing"]:
            self.assertEqual(self.declare_timer(cron, worker, messageId=self.set_timer(cron))["missing"], [])

    def crons(self) -> list[str]:
        return [each["cron"] for each in self.queue.timers()]
