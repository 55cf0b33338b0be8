"""The same odd items through every way of enqueueing."""
import json
import uuid
from datetime import datetime, timedelta, timezone

from harness import Broker, Case, Queue, fence
from support.waiting import eventually

LATER = "2099-01-01T00:00:00Z"
ITEMS = [
    {"delayMs": 60000.0}, {"delayMs": 60000.5}, {"delayMs": 6e4}, {"delayMs": "60000"}, {"delayMs": True},
    {"delayMs": None}, {"delayMs": 0}, {"delayMs": -1}, {"delayMs": 10**15}, {"delayMs": [1]},
    {"deliverAt": "2001-01-01T00:00:00Z"}, {"deliverAt": LATER}, {"deliverAt": "tomorrow"}, {"deliverAt": 5},
    {"deliverAt": "2001-01-01T00:00:00Z", "delayMs": 60000},
    {"jobId": 42}, {"jobId": ""}, {"jobId": None}, {"jobId": "x" * 300}, {"jobId": "a/b é"}, {"jobId": "a\nb"},
    {"track": True}, {"track": False}, {"track": "yes"},
    {"priority": "5"}, {"priority": 5.0}, {"priority": 2.5}, {"priority": 9}, {"priority": -1}, {"priority": None},
    {"taskName": "t"}, {"taskName": "x" * 300}, {"taskName": 7}, {"taskName": ""}, {"taskName": "é \"t\""},
    {"debounceKey": "k"}, {"debounceKey": "k", "delayMs": 60000}, {"debounceKey": 7, "delayMs": 60000},
    {"headers": {"a": "b"}, "taskName": "t", "priority": 3}, {"headers": [1]}]
# Where a way differs from a push.
DIFFERENCES = [
    # A push warns of a bad label or priority and repairs it. SQL cannot warn.
    ("sql", [{"priority": "5"}, {"priority": 2.5}, {"taskName": "x" * 300}, {"taskName": 7}, {"taskName": ""}],
     "rejected"),
    # SQL does not know the broker's timers.max_horizon.
    ("sql", [{"deliverAt": LATER}], "later"),
    # A negative delay is in the past.
    ("transaction", [{"delayMs": -1}], "now"), ("timer", [{"delayMs": -1}], "now"),
    # A timer needs a time, and has no debounceKey.
    ("timer", [{"delayMs": None}], "rejected"), ("timer", [{"debounceKey": 7, "delayMs": 60000}], "later"),
    # A child has no delay.
    ("child", [{"delayMs": 60000.0}, {"delayMs": 60000.5}, {"deliverAt": "2001-01-01T00:00:00Z"}, {"debounceKey": "k"},
               {"debounceKey": "k", "delayMs": 60000}], "rejected")]


def setUpModule():
    global broker
    broker = Broker("enqueue: {poll_interval: 10ms}")


def push(item):
    return broker.status("POST", "/push", items=[item]) < 300


def transaction(item):
    status, reply = broker.call("POST", "/transaction", {"operations": [{"type": "push", "items": [item]}]})
    return status < 300 and reply["success"]


def spool(item):
    broker.post("/system/maintenance", enabled=True)
    try:
        return push(item)
    finally:
        broker.post("/system/maintenance", enabled=False)


def sql(item):
    return not broker.sql_error(f"select queen.enqueue_batch($${json.dumps([item])}$$)")


def child(item):
    status, reply = broker.call("POST", "/steps/children", {**fence(Queue(broker).start()), "name": "c", "first": 0,
                                                            "list": str(uuid.uuid4()), "last": True, "items": [item]})
    return status < 300 and reply["status"] == "saved"


def timer(item):
    names = {"deliverAt": "at", "payload": None}
    due = {} if "deliverAt" in item else {"delayMs": 0}
    return broker.call("POST", "/timers", [{
        "op": "schedule", "timerKey": "k", "txn": "x", "payload": "MQ==", **due,
        **{names.get(name, name): value for name, value in item.items() if name != "payload"}}])[0] < 300


def outcome(way, fields):
    """`rejected`, `later`, or what a worker receives."""
    queue = Queue(broker)
    if not way({"queue": queue.name, "payload": 1, **fields}):
        return "rejected"
    soon = (datetime.now(timezone.utc) + timedelta(seconds=30)).isoformat()
    found = eventually(lambda: queue.pop()
                       or way is not child and any(row["deliverAt"] > soon for row in queue.timers()))
    if found is True:
        return "later"
    return {"tracked": way is child or "jobId" in found[0],
            **{name: found[0].get(name) for name in ("priority", "taskName", "headers")}}


class Corpus(Case):
    def test_the_outcomes_agree(self):
        for fields in ITEMS:
            expected = outcome(push, fields)
            for way in transaction, spool, sql, child, timer:
                with self.subTest(fields=str(fields)[:60], way=way.__name__):
                    found = outcome(way, fields)
                    if listed := [result for name, items, result in DIFFERENCES
                                  if name == way.__name__ and fields in items]:
                        self.assertEqual(found if isinstance(found, str) else "now", listed[0])
                    elif way is child and isinstance(expected, dict):
                        self.assertEqual(found, expected | {"tracked": True})
                    else:
                        self.assertEqual(found, expected)
