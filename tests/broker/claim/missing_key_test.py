"""Messages that a broker cannot decrypt, because it has another key."""
import itertools

from harness import Broker, Case, Queue, column
from support.waiting import eventually

MODES = {"cumulative": {"ordering": "partition"},
         "individual": {"ordering": "partition", "ackMode": "individual"},
         "unordered": {"ordering": "none"}}


def setUpModule():
    global broker, other
    broker = Broker(f"encryption: {{key: {'a' * 64}, decryption_keys: {'b' * 64}}}")
    other = Broker(f"encryption: {{key: {'b' * 64}}}", beside=broker)


def push(queue, *payloads, partition="Default"):
    """Only `broker` can decrypt the payloads that start with "secret"."""
    for payload in payloads:
        through = broker if payload.startswith("secret") else other
        through.post("/push", items=[queue.item(None, payload=payload, partition=partition)])


def pop(queue, query="", partition="Default"):
    """Returns the status of a pop through `other`, with its messages or its error code."""
    pinned = f"/partition/{partition}" if partition else ""
    status, body = other.call("GET", f"/pop/queue/{queue.name}{pinned}?{query}")
    return status, body.get("messages", body.get("code")) if body else []


class MissingKey(Case):
    def test_a_message_is_not_delivered_and_uses_no_delivery(self):
        cases = itertools.product(MODES.items(), ("false", "true"), ("Default", None))
        for (mode, options), auto_ack, partition in cases:
            with self.subTest(mode=mode, auto_ack=auto_ack, partition=partition):
                queue = Queue(broker, encryptionEnabled=True, maxDeliveries=1, retryLimit=0, **options)
                push(queue, "secret")
                self.assertEqual(pop(queue, f"autoAck={auto_ack}", partition), (503, "undecryptable"))
                self.assertEqual(pop(queue, f"autoAck={auto_ack}", partition), (503, "undecryptable"))
                broker.post(queue.path + "/retrying/run")
                self.assert_has(eventually(queue.pop)[0], data="secret", deliveryAttempt=1)

    def test_it_holds_back_only_its_ordered_partition(self):
        for (mode, options), auto_ack in itertools.product(MODES.items(), ("false", "true")):
            with self.subTest(mode=mode, auto_ack=auto_ack):
                queue = Queue(broker, encryptionEnabled=True, **options)
                push(queue, "before", "secret", "after")
                push(queue, "beside", partition="other")
                _, messages = pop(queue, f"batch=10&partitions=2&autoAck={auto_ack}", None)
                passed = ["after"] if mode == "unordered" else []
                self.assertCountEqual(column(messages, "data"), ["before", "beside", *passed])
                for message in messages if auto_ack == "false" else ():
                    self.assertTrue(other.ack(message)["success"])
                eventually(lambda: pop(queue, "batch=10", None) == (503, "undecryptable"))
                rest = eventually(lambda: queue.pop(batch=10))
                self.assertEqual([(each["data"], each["deliveryAttempt"]) for each in rest],
                                 [("secret", 1)] if passed else [("secret", 1), ("after", 1)])

    def test_single_pops_reach_a_message_behind_many(self):
        queue = Queue(broker, encryptionEnabled=True)
        broker.post("/push", items=[queue.item(None)] * 200)
        push(queue, "last")
        self.assertEqual(column(pop(queue, "batch=1&wait=true&timeout=60000", None)[1], "data"), ["last"])

    def test_single_pops_pass_thousands_with_few_statements(self):
        queue = Queue(broker, encryptionEnabled=True)
        broker.post("/push", items=[queue.item(None)] * 5000)
        push(queue, "last")
        before = other.statements()
        self.assertEqual(column(pop(queue, "batch=1&wait=true&timeout=60000", None)[1], "data"), ["last"])
        self.assertLess(sum(n for name, n in (other.statements() - before).items() if name.startswith("pop")), 100)

    def test_single_pops_pass_thousands_of_partitions_with_few_statements(self):
        queue = Queue(broker, encryptionEnabled=True)
        broker.post("/push", items=[queue.item(None, partition=f"k{n}") for n in range(2000)])
        push(queue, "last")
        before = other.statements()
        eventually(lambda: pop(queue, "batch=1&wait=true&timeout=60000", None)[0] == 200)
        self.assertLess(sum(n for name, n in (other.statements() - before).items() if name.startswith("ack")), 500)

    def test_a_broker_that_starts_with_the_key_brings_them_back(self):
        queue = Queue(broker, encryptionEnabled=True, maxDeliveries=1)
        broker.post("/push", items=[queue.item(None)] * 5000)
        push(queue, "last")
        pop(queue, "batch=1&wait=true&timeout=60000", None)
        eventually(lambda: "undecryptable" in queue.reasons())
        broker.stop()
        broker.start()
        attempts = []
        eventually(lambda: attempts.extend(column(queue.pop(batch=1000), "deliveryAttempt")) or len(attempts) == 5000)
        self.assertEqual(set(attempts), {1})

    def test_a_waiting_pop_fails_at_its_timeout(self):
        queue = Queue(broker, encryptionEnabled=True)
        push(queue, "secret")
        self.assertEqual(pop(queue, "wait=true&timeout=50", None), (503, "undecryptable"))

    def test_auto_ack_spares_it_after_encryption_is_switched_off(self):
        queue = Queue(broker, encryptionEnabled=True)
        push(queue, "secret")
        queue.configure(encryptionEnabled=False)
        self.assertEqual(pop(queue, "autoAck=true"), (503, "undecryptable"))
        self.assertEqual(column(eventually(lambda: queue.pop(autoAck="true")), "data"), ["secret"])
        self.assertEqual(queue.pending(), 0)

    def test_an_operator_can_make_it_a_dead_letter(self):
        for mode, options in MODES.items():
            with self.subTest(mode=mode):
                queue = Queue(broker, encryptionEnabled=True, **options)
                other.post("/push", items=[queue.item(None, payload="first")])
                [stuck] = broker.post("/push", items=[queue.item(None, payload="secret")])
                [first] = pop(queue, "batch=1&autoAck=true")[1]
                self.assertEqual(pop(queue), (503, "undecryptable"))
                push(queue, "after")
                self.assertEqual(other.ctl("dlq", "add", first["partitionId"], stuck["transaction_id"]).returncode, 0)
                self.assertEqual(column(pop(queue)[1], "data"), ["after"])
                self.assertEqual(column(queue.dead_letters(), "data"), ["secret"])

    def test_a_fetch_ends_before_it(self):
        queue = Queue(broker, encryptionEnabled=True)
        push(queue, "before", "secret", "after")
        [entry] = other.post("/fetch", entries=[{"queue": queue.name, "offset": 0}])["entries"]
        self.assertEqual((column(entry["records"], "payload"), entry["error"]), (["before"], "UNDECRYPTABLE"))


class Producers(Case):
    def test_a_write_only_token_can_ask_whether_its_queue_is_encrypted(self):
        for queue, encrypted in ((Queue(broker, encryptionEnabled=True), True), (Queue(broker), False),
                                 (Queue(broker, "missing"), False)):
            path = queue.path + "/encryption"
            self.assertEqual(broker.using("write-only", [queue.name]).get(path), {"encrypted": encrypted})
            self.assertEqual(broker.using("write-only", ["other"]).call("GET", path)[0], 403)
