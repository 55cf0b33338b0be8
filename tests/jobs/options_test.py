"""The same odd items through every way of enqueueing."""
import json
import uuid

from harness import Broker, Case, Queue, fence
from support import eventually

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


def setUpModule():
    global broker
    broker = Broker()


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
    later = f"select count(*) from queen.log_timers where queue = '{queue.name}' and deliver_at > now() + '30 s' and parked is null"
    found = eventually(lambda: queue.pop() or broker.sql(later) == "1")
    if found is True:
        return "later"
    return {"tracked": way is child or "jobId" in found[0], **{name: found[0].get(name) for name in ("priority", "taskName", "headers")}}


class Corpus(Case):
    def test_the_outcomes_agree(self):
        differences = {}
        for fields in ITEMS:
            expected = outcome(push, fields)
            for way in transaction, spool, sql, child, timer:
                found = outcome(way, fields)
                if found != (expected | {"tracked": True} if way is child and isinstance(expected, dict) else expected):
                    differences.setdefault(way.__name__, {})[json.dumps(fields)[:50]] = found if isinstance(found, str) else "now"
        self.assertEqual(differences, {})
