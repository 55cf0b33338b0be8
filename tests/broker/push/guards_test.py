"""A request is rejected if ignoring one of its fields could lose or repeat a message."""
import json
from collections.abc import Callable
from typing import Any

from harness import Broker, Case, Queue, fence, unique
from support.waiting import eventually

Json = dict[str, Any]


def setUpModule() -> None:
    global broker
    broker = Broker("enqueue: {poll_interval: 10ms}")


class Misspellings(Case):
    def setUp(self) -> None:
        self.queue = Queue(broker)

    def assert_rejected(self, path: str, body: Json | None, advice: str) -> None:
        status, reply = broker.call("POST" if body else "GET", path, body)
        self.assertEqual(status, 400, (path, body))
        self.assertIn(advice, reply["error"])

    def test_a_pop_consumes_nothing(self) -> None:
        self.queue.push()
        for name, meant in {"consumer_group": "consumerGroup", "group": "consumerGroup", "autoack": "autoAck",
                            "lease_seconds": "leaseSeconds"}.items():
            for route in f"/pop/queue/{self.queue.name}", f"/pop/queue/{self.queue.name}/partition/Default", "/pop":
                self.assert_rejected(f"{route}?namespace=n&{name}=1", None, f"did you mean {meant}?")
        self.assert_rejected(f"/pop/queue/{self.queue.name}?partition=other", None, "in the path")
        self.assertEqual(self.queue.state(), "waiting")

    def test_a_push_stores_nothing(self) -> None:
        good = self.queue.item(None)
        for name, meant in {"delay_ms": "delayMs", "runAt": "deliverAt", "transaction_id": "transactionId",
                            "job_id": "jobId", "partiton": "partition"}.items():
            items = [{**good, meant: None}, {**good, name: "1"}]
            self.assert_rejected("/push", {"items": items}, f"did you mean {meant}?")
            self.assert_rejected("/transaction", {"operations": [{"type": "push", "items": items}]}, meant)
        self.assert_rejected("/push", {"items": [good], "delayMs": 1000}, "each element of items")
        for operation, advice in (({"queue": self.queue.name, "body": 1}, "did you mean payload?"),
                                  ({"items": [{"queue": self.queue.name, "body": 1}]}, "did you mean payload?"),
                                  ({"items": [good], "delayMs": 1000}, "no effect beside items")):
            self.assert_rejected("/transaction", {"operations": [{"type": "push", **operation}]}, advice)
        self.assertEqual(self.queue.pop(), [])

    def test_an_ack_completes_nothing(self) -> None:
        ack = fence(self.queue.start())
        self.assert_rejected("/ack", {**ack, "success": False}, "did you mean status?")
        self.assert_rejected("/ack", {**ack, "requeue": True}, "did you mean status?")
        self.assert_rejected("/ack", {**ack, "error": "no stock"}, "error needs a status")
        self.assert_rejected("/ack", {**ack, "group": "g"}, "did you mean consumerGroup?")
        self.assert_rejected("/ack/batch", {"acknowledgments": [{**ack, "success": False}]}, "did you mean status?")
        self.assert_rejected("/ack/batch", {"acknowledgments": [ack], "status": "failed"}, "each element")
        self.assert_rejected("/ack/batch", {"acknowledgments": [{**ack, "consumerGroup": "g"}]},
                             "put it beside acknowledgments")
        self.assert_rejected("/transaction", {"operations": [{"type": "ack", **ack, "success": False}]}, "status")
        self.assertEqual(self.queue.state(), "running")

    def test_an_unknown_field_passes_beside_the_one_that_it_resembles(self) -> None:
        self.assertEqual(self.queue.push(id=7, transactionId="t", traceId="x")["status"], "queued")
        self.assertEqual(len(self.queue.pop(group="x", consumerGroup="g", subscriptionMode="all")), 1)
        self.assertTrue(broker.ack(self.queue.take(), success=True)["success"])

    def test_a_popped_message_is_a_valid_ack(self) -> None:
        self.assertTrue(broker.post("/ack/batch", acknowledgments=[self.queue.start()])[0]["success"])


def push(item: Json) -> str:
    status, reply = broker.call("POST", "/push", {"items": [item]})
    return "" if status == 201 else reply["error"]


def transaction(item: Json) -> str:
    return broker.call("POST", "/transaction", {"operations": [{"type": "push", "items": [item]}]})[1].get("error", "")


def timer(item: Json) -> str:
    fields = {name: value for name, value in item.items() if name != "transactionId"}
    return broker.call("POST", "/timers", [{"op": "schedule", "timerKey": unique(), "delayMs": 0, **fields,
                                            "txn": item.get("transactionId", unique()), "payload": "MQ=="}
                                           ])[1].get("error", "")


def sql(item: Json) -> str:
    return broker.sql_error(f"select queen.enqueue_batch($${json.dumps([item])}$$)") or ""


# Each returns its error, or "".
WAYS: list[Callable[[Json], str]] = [push, transaction, timer, sql]


class JobIds(Case):
    def test_a_cumulative_queue_rejects_one(self) -> None:
        queue = Queue(broker, ordering="partition")
        for way in WAYS:
            for item in queue.item(), queue.item(delayMs=1), queue.item(None, track=True):
                self.assertIn("cannot track a job", way(item), way.__name__)
        self.assertEqual((queue.pop(), queue.timers()), ([], []))
        queue.configure(ackMode="individual")
        self.assertEqual([queue.push()["status"] for _ in range(2)], ["queued", "duplicate"])

    def test_it_accepts_one_that_is_also_the_transaction_id(self) -> None:
        for way in WAYS:
            queue = Queue(broker, ordering="partition")
            self.assertEqual(way(queue.item(transactionId="j")), "")
            self.assertEqual(queue.take()["transactionId"], "j")

    def test_a_missing_queue_is_created_so_that_it_tracks_the_job(self) -> None:
        for way in WAYS:
            for fields in {}, {"delayMs": 1}:
                with self.subTest(way.__name__, **fields):
                    queue = Queue(broker, unique())
                    self.assertEqual(way(queue.item(**fields)), "")
                    eventually(lambda: broker.call("GET", queue.job_path())[1].get("state") == "waiting")
                    self.assertEqual(queue.push()["status"], "duplicate")
                    self.assert_has(broker.get(queue.path + "/options")["options"],
                                    ackMode="individual", ordering="partition")

    def test_a_push_without_one_creates_a_cumulative_queue(self) -> None:
        queue = Queue(broker, unique())
        queue.push(None)
        self.assertEqual(broker.get(queue.path + "/options")["options"]["ackMode"], "cumulative")
