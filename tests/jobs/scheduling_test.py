"""Which source serves a keyed queue, and what PostgreSQL grants of a source's offer."""
import json

from harness import Broker, Case, Queue, column, unique
from support import eventually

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
          f"1, {len(counts)})"
    offers = f"(array{json.dumps(list(counts.values()))}::integer[], array[{ignore_priority}], null)"
    claims = json.loads(broker.sql(f"""
        select coalesce(json_agg(c), '[]')
        from queen.log_consume_v4('{{}}', array[{pop}]::queen.pop[], array[{candidates}]::queen.candidate[],
                                  {offers}::queen.offers, false, null, true) r, unnest((r.result).claims) c"""))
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


class KeyedSource(Case):
    def test_the_setting_follows_the_default_source(self):
        self.assert_has(broker.get("/system/candidates"), default="hotlist", keyed="fairshare")
        for settings, expected in ("default: sqlscan", "sqlscan"), ("keyed: hotlist", "hotlist"):
            other = Broker(f"candidates: {{{settings}}}")
            report = other.get("/system/candidates")
            other.stop()
            self.assertEqual(report["keyed"], expected)
            self.assertNotIn("fairshare", column(report["sources"], "name"))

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
