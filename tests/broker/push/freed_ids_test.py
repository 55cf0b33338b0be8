"""A purge or a removal frees the ids of a job that no group has received."""
import json
from itertools import product

from harness import HOUR, Broker, Case, Queue, column
from support.waiting import eventually

IDS = ({"transactionId": "a"}, {"transactionId": "a", "jobId": "a"}, {"transactionId": "$once:a", "jobId": "a"})
REMOVALS = {
    "purge": lambda queue: queue.purge(),
    "purge of the key": lambda queue: broker.post(queue.path + "/purge-key", key="Default"),
    "remove waiting": lambda queue: broker.post(queue.path + "/remove-waiting"),
    "remove matching": lambda queue: broker.post(queue.path + "/remove-matching", taskName="send", args={"n": 1}),
}


def setUpModule():
    global broker, other
    broker = Broker()
    other = Broker(beside=broker)


def job(queue, n, **fields):
    return queue.item(None, **{"payload": {"task": "send", "args": {"n": n}}, "taskName": "send",
                               "transactionId": "a", **fields})


def push(item, through=None, **headers):
    return (through or broker).call("POST", "/push", {"items": [item]}, headers)[1][0]["status"]


def fire(queue, *delayed):
    broker.post("/push", items=delayed)
    eventually(lambda: not queue.timers())


def received(messages):
    return [message["data"]["args"]["n"] for message in messages]


class FreedIds(Case):
    def test_the_corrected_job_runs_on_every_broker_and_then_has_the_id(self):
        for (way, remove), ids, through in product(REMOVALS.items(), IDS, (broker, other)):
            with self.subTest(way=way, ids=ids, is_other=through is other):
                queue = Queue(broker)
                self.assertEqual([push(job(queue, 1, **ids), each) for each in (broker, other)],
                                 ["queued", "duplicate"])
                remove(queue)
                self.assertEqual([push(job(queue, 2, **ids), each) for each in (through, broker, other)],
                                 ["queued", "duplicate", "duplicate"])
                self.assertEqual(received(queue.pop(batch=5)), [2])

    def test_a_transaction_and_sql_take_the_id_too(self):
        queue = Queue(broker)
        broker.post("/push", items=[job(queue, 1), job(queue, 1, transactionId="b")])
        queue.purge()
        self.assert_has(broker.post("/transaction", operations=[{"type": "push", "items": [job(queue, 2)]}]),
                        success=True)
        staged = json.dumps([job(queue, 3, transactionId="b")])
        broker.sql(f"select queen.enqueue_batch('{staged}')")
        eventually(lambda: broker.sql("select count(*) from queen.log_staged") == "0")
        self.assertEqual(received(queue.pop(batch=5)), [2, 3])

    def test_a_removed_delayed_job_frees_its_id(self):
        queue = Queue(broker)
        push(job(queue, 1, delayMs=HOUR, deduplicate=True))
        broker.post(queue.path + "/remove-matching", taskName="send", args={"n": 1}, unfinished=True)
        self.assertNotEqual(push(job(queue, 2, delayMs=HOUR, deduplicate=True)), "duplicate")

    def test_so_does_one_that_has_become_due(self):
        for (way, remove), ids in product(REMOVALS.items(), (*IDS, {"deduplicate": True})):
            with self.subTest(way=way, ids=ids):
                queue = Queue(broker)
                fire(queue, job(queue, 0, transactionId="b", delayMs=1), job(queue, 1, delayMs=1, **ids))
                remove(queue)
                fire(queue, job(queue, 2, delayMs=1, **ids))
                self.assertEqual(push(job(queue, 3, delayMs=1, **ids), other), "duplicate")
                self.assertEqual([n for n in received(queue.pop(batch=5)) if n], [2])


class KeptIds(Case):
    def test_a_job_that_was_received_keeps_its_id(self):
        for options in ({}, {"ordering": "partition"}):
            with self.subTest(options=options):
                queue = Queue(broker, **options)
                broker.post("/push", items=[job(queue, 1), job(queue, 1, transactionId="b")])
                queue.take()
                queue.purge()
                self.assertEqual([push(job(queue, 2, transactionId=name)) for name in "ab"], ["duplicate", "queued"])

    def test_so_does_a_delayed_one(self):
        queue = Queue(broker)
        fire(queue, job(queue, 1, delayMs=1))
        queue.take()
        fire(queue, job(queue, 1, transactionId="b", delayMs=1))
        queue.purge()
        self.assertEqual(push(queue.item(None, transactionId="b", delayMs=1)), "duplicate")
        self.assertEqual([push(job(queue, 2, transactionId=name, delayMs=1)) for name in "ab"], ["duplicate", "queued"])

    def test_so_does_one_that_a_named_group_can_still_receive(self):
        queue = Queue(broker)
        broker.get(f"/pop/queue/{queue.name}", consumerGroup="audit")
        push(job(queue, 1))
        REMOVALS["remove waiting"](queue)
        self.assertEqual(push(job(queue, 2)), "duplicate")

    def test_a_cancellation_frees_nothing(self):
        queue = Queue(broker)
        push(job(queue, 1, jobId="j"))
        queue.cancel()
        queue.purge()
        self.assertEqual(push(job(queue, 2, jobId="j")), "duplicate")

    def test_a_resend_and_a_plain_message_stay_duplicates(self):
        queue = Queue(broker)
        push(job(queue, 1))
        queue.purge()
        self.assertEqual(push(job(queue, 1), **{"x-queen-resent-after": str(HOUR)}), "duplicate")
        self.assertEqual(push(queue.item(None, transactionId="a")), "duplicate")
        self.assertEqual(column(queue.pop(), "data"), [])
