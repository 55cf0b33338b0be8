"""Which source serves a keyed queue, and what PostgreSQL grants of a source's offer."""
import json

from harness import Broker, Case, Queue, column, unique
from support.waiting import eventually

TENANT = "00000000-0000-0000-0000-000000000001"


def setUpModule():
    global broker
    broker = Broker("candidates: {routes: [{queue: 'routed-*', source: hotlist}]}")


def filled(backlogs, **options):
    queue = Queue(broker, **{"keyed": True, **options})
    for key, count in backlogs.items():
        broker.push(queue.name, count, partition=key)
    return queue


def granted(queue, batch, counts, ignore_priority=False):
    """Offers the keys of `counts` in their order, and returns the messages that each delivers."""
    candidates = ", ".join(f"('{queue.name}', '{key}')" for key in counts)
    pop = f"('{TENANT}', '__QUEUE_MODE__', '{unique()}', {batch}, 0, 1000000, 0, false, 'all', '', null, false, " \
          f"1, {len(counts)}, 0)"
    offers = f"(array{json.dumps(list(counts.values()))}::integer[], array[{ignore_priority}], null)"
    claims = json.loads(broker.sql(f"""
        select coalesce(json_agg(c), '[]')
        from queen.consume('{{}}', array[{pop}]::queen.pop_v2[], array[{candidates}]::queen.candidate[],
                           {offers}::queen.offers, false, null, null, true, true) r,
             unnest((r.result).claims) c"""))
    return [sum(claim["messages"] for claim in claims if claim["candidate"] == place + 1)
            for place in range(len(counts))]


class Counts(Case):
    def test_each_key_gets_its_count_and_a_spare_one_nothing(self):
        self.assertEqual(granted(filled({"a": 20, "b": 20, "c": 20}), 10, {"a": 8, "b": 2, "c": 0}), [8, 2, 0])

    def test_without_counts_the_deal_is_equal(self):
        self.assertEqual(granted(filled({"a": 20, "b": 20, "c": 20}), 10, dict.fromkeys("abc")), [4, 3, 3])

    def test_what_a_key_lacks_is_dealt_in_the_offered_order(self):
        self.assertEqual(granted(filled({"a": 5, "b": 20, "c": 20}), 10, {"a": 8, "b": 2, "c": 0}), [5, 4, 1])

    def test_no_count_exceeds_a_limit_or_the_batch(self):
        backlogs, counts = {"a": 20, "b": 20}, {"a": 8, "b": 2}
        self.assertEqual(granted(filled(backlogs, maxInFlight=3), 10, counts), [3, 3])
        self.assertEqual(granted(filled(backlogs, maxRunning=5), 10, counts), [4, 1])
        self.assertEqual(granted(filled(backlogs), 10, {"a": 2_000_000_000, "b": 2}), [10, 0])

    def test_priorities_go_first_unless_the_source_opts_out(self):
        queue = filled({"a": 20, "b": 20})
        broker.push(queue.name, 2, partition="b", priority=1)
        self.assertEqual(granted(queue, 5, {"a": 5, "b": 0}, ignore_priority=True), [5, 0])
        self.assertEqual(granted(queue, 5, {"a": 5, "b": 0}), [3, 2])

    def test_an_ordered_key_takes_one_place_of_a_limit(self):
        queue = filled({"a": 20, "b": 20}, ordering="partition", ackMode="individual", maxRunning=8)
        self.assertEqual(granted(queue, 10, dict.fromkeys("ab")), [1, 1])


def locking(queue, key):
    return broker.session(f"""
        begin; select 1 from queen.log_consumers c where c.partition_id = queen._partition_id(
            (queen._queue('{TENANT}', '{queue.name}')).id, '{key}') for update;""")


def popped_keys(queue, batch):
    messages = broker.get(f"/pop/queue/{queue.name}", batch=batch, partitions=batch, wait="true")["messages"]
    return column(messages, "partition")


class LockedCursor(Case):
    def test_it_keeps_a_negative_count(self):
        queue = filled({"a": 50, "b": 50, "c": 50})
        self.assertEqual(granted(queue, 4, {"a": -3, "b": -1, "c": 0}), [3, 1, 0])
        with locking(queue, "a"):
            self.assertEqual(granted(queue, 4, {"a": -3, "b": -1, "c": 0}), [0, 1, 0])
            self.assertEqual(granted(queue, 4, {"a": -4, "b": 0, "c": 0}), [0, 0, 0])
            self.assertEqual(sum(granted(queue, 4, {"a": 3, "b": 1, "c": 0})), 4)

    def test_a_key_at_its_limit_keeps_nothing(self):
        queue = filled({"a": 50, "b": 50}, maxInFlight=2)
        self.assertEqual(granted(queue, 2, {"a": -2, "b": 0}), [2, 0])
        self.assertEqual(granted(queue, 2, {"a": -2, "b": 0}), [0, 2])

    def test_one_that_stays_locked_blocks_nobody(self):
        queue = filled({"a": 50, "b": 50})
        self.assertEqual(granted(queue, 2, {"a": 1, "b": 1}), [1, 1])
        with locking(queue, "a"):
            self.assertEqual([popped_keys(queue, 1) for _ in range(5)], [["b"]] * 5)
            self.assertEqual(popped_keys(queue, 5), ["b"] * 5)
        self.assertEqual(popped_keys(queue, 1), ["a"])

    def test_long_jobs_get_none_of_its_slots_at_first(self):
        queue = filled({"long": 50, "short": 50, "quick": 1})
        broker.post("/workers", id=queue.name, queues=[{"name": queue.name, "slots": 10}])
        for job in broker.get(f"/pop/queue/{queue.name}", batch=3, partitions=3, wait="true")["messages"]:
            broker.ack(job, durationMs=6000 if job["partition"] == "long" else 50)
        with locking(queue, "short"):
            self.assertEqual(popped_keys(queue, 10), ["long"] * 5)
            broker.push(queue.name, 50, partition="quick")
            self.assertEqual(set(popped_keys(queue, 5)), {"quick"})


class KeyedSource(Case):
    def test_a_weight_counts_from_the_first_job(self):
        queue = filled({f"free-{n}": 2 for n in range(60)}, weights={"gold-*": 60, "gold-not*": 1})
        popped_keys(queue, 1)
        for key in "gold-not", "gold-1":
            broker.push(queue.name, 20, partition=key)
        keys = popped_keys(queue, 20)
        self.assertIn(keys.count("gold-1"), range(8, 13))
        self.assertLessEqual(keys.count("gold-not"), 1)

    def test_an_invalid_gather_is_rejected(self) -> None:
        for gather in "x", "1.5":
            self.assertEqual(broker.status("GET", f"/pop/queue/{unique()}?gather={gather}"), 400, gather)

    def test_labels_are_bounded(self):
        many = ",".join(f"l{n}=1" for n in range(9))
        for labels in "a", "a=", "=b", "a=b=c,d", "a=1,a=2", "a=1,", many:
            self.assertEqual(broker.status("GET", f"/pop/queue/{unique()}?consumerLabels={labels}"), 400, labels)
        self.assertEqual(broker.status("GET", f"/pop/queue/{unique()}?consumerLabels=a={'b' * 254}"), 413)

    def test_the_setting_follows_the_default_source(self):
        self.assert_has(broker.get("/system/candidates"), default="hotlist", keyed="fairshare")
        for settings, expected in ("default: sqlscan", "sqlscan"), ("keyed: hotlist", "hotlist"):
            other = Broker(f"candidates: {{{settings}}}")
            report = other.get("/system/candidates")
            other.stop()
            self.assertEqual(report["keyed"], expected)
            self.assertIn("fairshare", column(report["sources"], "name"))  # it stands in for a failing source

    def test_fairshare_can_be_named_without_listing_it(self):
        other = Broker("candidates: {default: sqlscan, keyed: fairshare}")
        self.assert_has(other.get("/system/candidates"), default="sqlscan", keyed="fairshare")

    def test_auto_means_the_shipped_library_whatever_else_is_named_fairshare(self):
        for path, keyed, expected in [("sticky.so", "auto", "fairshare_shipped"), ("fairshare.so", "auto", "fairshare"),
                                      ("sticky.so", "fairshare", "fairshare")]:
            other = Broker(f"extra_plugins: [{{name: fairshare, path: {path}}}]\ncandidates: {{keyed: {keyed}}}")
            self.assert_has(other.get("/system/candidates"), keyed=expected)
            other.stop()

    def test_weights_that_the_source_ignores_raise_a_condition(self):
        served, routed = Queue(broker), Queue(broker, "routed-" + unique())
        for queue in served, routed:
            queue.configure(ordering="none", keyed=True, weights={"a": 2})
            broker.push(queue.name, 5, partition="a")
            for _ in range(5):
                broker.get(f"/pop/queue/{queue.name}", batch=1, wait="true")
        eventually(lambda: "weights_ignored" in routed.conditions())
        self.assertNotIn("weights_ignored", served.conditions())
        conditions = broker.get(f"/resources/queues/{routed.name}/conditions")["conditions"]
        [message] = [each["message"] for each in conditions if each["reason"] == "weights_ignored"]
        self.assertRegex(message, r"The source is \w+\.$")
        self.assertRegex(str(broker.post("/system/reload")["warnings"]), "ignores the weights of the queue .routed-")
