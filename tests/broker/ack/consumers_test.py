"""What a library's consumer relies on: its own limits, and the check of its leases."""
import uuid
from itertools import product

from harness import DAY, Case, Queue, column, shared_broker, unique

MODES = ({"ordering": "partition"}, {"ordering": "partition", "ackMode": "individual"}, {"ordering": "none"})


def setUpModule():
    global broker
    broker = shared_broker()


def stream(payloads, **options):
    queue = Queue(broker, **options)
    broker.post("/push", items=[queue.item(None, payload=each) for each in payloads])
    return queue


def expire_leases(queue):
    broker.sql(f"update queen.log_runs set visible_at = now() where partition_id in {queue.partitions}; "
               "update queen.log_consumers set lease_expires_at = now() "
               f"where lease_expires_at is not null and partition_id in {queue.partitions}")


def consume(queue, act, **query):
    """Pops until nothing is left. `act` returns the status of a message, or None to lose the lease."""
    handled = []
    while messages := queue.pop(batch=10, **query):
        for message in messages:
            handled.append(message["data"])
            if not (status := act(message["data"], handled.count(message["data"]))):
                expire_leases(queue)
                break
            broker.ack(message, status, **({"retryLimit": 9, "delayMs": 0} if status == "failed" else {}))
            if status == "failed":
                for rest in messages[messages.index(message) + 1:]:
                    broker.ack(rest, "postponed", delayMs=0)
                break
        assert len(handled) < 100, handled
    return handled


class DeliveryLimit(Case):
    def test_only_the_message_that_loses_its_leases_becomes_a_dead_letter(self):
        for mode in MODES[:2]:
            with self.subTest(mode=mode):
                queue = stream(["before", "bad", "after"], **mode)
                handled = consume(queue, lambda data, _: None if data == "bad" else "completed", maxDeliveries=3)
                self.assertEqual(handled, ["before", "bad", "bad", "bad", "after"])
                [letter] = queue.dead_letters()
                self.assert_has(letter, data="bad", errorType="MaxDeliveriesReached")

    def test_failures_do_not_count(self):
        for mode in MODES:
            with self.subTest(mode=mode):
                queue = stream("a", **mode)
                ends = ["failed"] * 4 + [None] * 2 + ["failed"] * 4 + ["completed"]
                self.assertEqual(len(consume(queue, lambda _, n, ends=ends: ends[n - 1], maxDeliveries=3)), len(ends))
                self.assertEqual(queue.dead_letters(), [])

    def test_a_failure_leaves_its_batch_whole(self):
        queue = stream("abc", ordering="partition")
        for attempt in 1, 2, 3:
            messages = queue.pop(batch=10, maxDeliveries=2)
            self.assertEqual(column(messages, "deliveryAttempt"), [attempt] * 3)
            broker.ack(messages[0], "failed", retryLimit=9, delayMs=0)

    def test_the_next_message_does_not_inherit_the_expired_leases(self):
        queue = stream(["bad", "flaky"], ordering="partition")
        consume(queue, lambda data, n: None if data == "bad" else "failed" if n < 4 else "completed", maxDeliveries=3)
        self.assertEqual(column(queue.dead_letters(), "data"), ["bad"])

    def test_the_queues_limit_wins_and_a_plain_pop_has_none(self):
        for mode in MODES:
            self.assertEqual(len(consume(stream("a", maxDeliveries=5, **mode), lambda *_: None, maxDeliveries=2)), 5)
            self.assertEqual(len(consume(stream("a", **mode), lambda _, n: "completed" if n > 12 else None)), 13)


class LongDelays(Case):
    def test_a_nack_can_wait_for_90_days(self):
        for mode, days in product(MODES, (24, 25, 90)):
            queue = stream("a", **mode)
            broker.ack(queue.take(), "postponed", delayMs=days * DAY)
            hours = broker.sql(
                "select round(extract(epoch from coalesce(r.visible_at, c.lease_expires_at) - now()) / 3600) "
                "from queen.log_consumers c left join queen.log_runs r using (partition_id) "
                f"where partition_id in {queue.partitions}")
            self.assertEqual(int(hours), days * 24)


class Recommendations(Case):
    def test_they_fill_what_the_queue_does_not_set(self):
        for options, expected in (
                ({}, {"retryLimit": 9, "maxDeliveries": 10}),
                ({"retryLimit": 0}, {"maxDeliveries": 10}),
                ({"retryLimit": 3}, {"maxDeliveries": 10}),
                ({"maxDeliveries": 0}, {"retryLimit": 9}),
                ({"maxDeliveries": 20}, {"retryLimit": 9}),
                ({"maxDeliveries": 6}, {"retryLimit": 5}),
                ({"maxDeliveries": 2}, {}),
                ({"maxDeliveries": 20, "redriveQueue": "other"}, {}),
                ({"ttl": 3600}, {"maxDeliveries": 10}),
                ({"retentionEnabled": True, "retentionSeconds": 600}, {"maxDeliveries": 10}),
                ({"ttl": 3601}, {"retryLimit": 9, "maxDeliveries": 10})):
            for mode in "merge", "declare":
                with self.subTest(options=options, mode=mode):
                    queue = Queue(broker, unique())
                    queue.push(None)
                    broker.post("/configure", queue=queue.name, mode=mode, options=options)
                    self.assertEqual(broker.get(queue.path + "/options")["consumerLimits"], expected)


class LeaseCheck(Case):
    def lease_two_keys(self, **mode):
        self.queue = Queue(broker, keyed=mode["ordering"] == "none", **mode)
        broker.post("/push", items=[self.queue.item(None, partition=key) for key in "ab"])
        self.held = {}
        for key in "ab":
            [message] = self.queue.pop(key)
            self.held[key] = {name: message[name] for name in ("leaseId", "partitionId")}

    def assert_stopped(self, ended="", paused="", caller=None):
        held = list(self.held.values())
        self.assertEqual((caller or broker).post("/lease/check", leaseIds=column(held, "leaseId"), partitions=held),
                         {"cancelled": [], "ended": [self.held[key] for key in ended],
                          "paused": [self.held[key] for key in paused]})

    def test_it_names_the_partitions_that_have_ended_or_are_paused(self):
        for mode in MODES:
            with self.subTest(mode=mode):
                self.lease_two_keys(**mode)
                self.assert_stopped()
                broker.post(self.queue.path + "/pause")
                self.assert_stopped(paused="ab")
                self.assert_stopped(ended="ab", caller=broker.using(tenant=str(uuid.uuid4())))
                broker.post(self.queue.path + "/resume")
                broker.post(f"/consumer-groups/__QUEUE_MODE__/queues/{self.queue.name}/partitions/a/seek", toEnd=True)
                self.assert_stopped(ended="a")
                self.queue.purge()
                self.assert_stopped(ended="ab")

    def test_a_held_key_is_paused_and_an_expired_lease_has_ended(self):
        self.lease_two_keys(ordering="none")
        broker.sql(f"insert into queen.key_holds values ({self.queue.id}, 'b', now())")
        self.assert_stopped(paused="b")
        expire_leases(self.queue)
        self.assert_stopped(ended="ab")

    def test_a_partition_needs_one_of_the_checked_leases(self):
        self.lease_two_keys(ordering="partition")
        self.assertEqual(broker.status("POST", "/lease/check", leaseIds=[], partitions=[self.held["a"]]), 400)
