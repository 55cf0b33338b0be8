"""One verdict for all brokers of a database, and brokers whose routes differ."""
import random
import socket

from guard_test import KEYS, OwnBrokers, experiment_of
from harness.broker import Broker
from support.waiting import eventually

# The policy spreads the waits of one key over 0 to 300 ms, so about half of them exceed the target's time.
CONFIG = """
server_id: %s
plugins:
  - {name: hotlist, path: hotlist.so}
  - {name: policy, path: script.so,
     options: {script: 'function not_before(key) return key.name == "gold/initech" and key.oldest + 0.3 end'}}
candidates:
  routes:
    - {queue: exports, split: {a: fairshare, b: policy, period: 600ms, targets: ["gold/*:p90=150ms"]}}
"""
PARTIAL = "throughput is not compared"


def results_of(broker):
    return {**experiment_of(broker), "serving": None}


class Cluster(OwnBrokers):
    def setUp(self):
        super().setUp()
        self.start_broker(CONFIG % "first")
        # One request at a time needs few connections, so the database has room for three brokers.
        self.others = [self.second_broker(CONFIG % "second"), Broker(CONFIG % "third", external=self.broker.conninfo)]
        self.addCleanup(self.others[1].close)
        self.all = [self.broker, *self.others]
        self.create_queue(keyed=True)
        self.random = random.Random(1)

    def serve(self):
        """One job for each key, and one pop at a broker that is chosen unevenly."""
        self.broker.call("push", {"items": [{"queue": self.queue, "partition": key, "payload": 1} for key in KEYS]})
        broker, = self.random.choices(self.all, [80, 15, 5])
        broker.call(f"pop/queue/{self.queue}?autoAck=true&batch=100&partitions=3")
        return experiment_of(self.broker)

    def pairs_after_serving(self):
        return sum(group["pairs"] for group in self.serve()["groups"])

    def move_clock(self, interval):
        self.broker.sql("create or replace function queen._clock() returns timestamptz language sql volatile "
                        f"return clock_timestamp() + interval '{interval}'")

    def test_all_report_the_same_verdict_through_a_rolling_restart(self):
        started = experiment_of(self.broker)["startedAt"]
        for broker in self.others:
            pairs = self.pairs_after_serving()
            eventually(lambda: self.pairs_after_serving() > pairs)
            broker.stop()
            broker.start()
            self.assertGreater(experiment_of(broker)["groups"][0]["pairs"], pairs)
        eventually(lambda: self.serve()["verdict"].startswith("fairshare is better: policy misses"), costly=True)
        eventually(lambda: self.broker.sql("select count(*) from queen.experiment_counts") == "0")
        eventually(lambda: results_of(self.broker) == results_of(self.others[0]) == results_of(self.others[1]))
        self.assertIn("policy misses gold/*:p90=150ms for gold/initech", experiment_of(self.others[1])["verdict"])
        self.assertEqual(experiment_of(self.others[1])["startedAt"], started)
        self.assertEqual(self.broker.sql("select count(*) from queen.experiment_totals"), "1")

    def test_a_changed_route_starts_from_zero_and_the_old_results_expire(self):
        eventually(self.pairs_after_serving)
        for broker in self.all:
            self.edit_and_reload(broker, "p90=150ms", "p90=160ms")
            self.assertEqual(experiment_of(broker)["groups"], [])
        self.assertEqual(self.broker.sql("select count(*) from queen.experiments"), "2")
        started = experiment_of(self.broker)["startedAt"]
        self.move_clock("8 days")
        self.broker.ctl("reload")
        self.assertEqual(self.broker.sql("select count(*) from queen.experiments"), "1")
        self.assertEqual(experiment_of(self.broker)["startedAt"], started)

    def test_a_forgotten_broker_is_named_and_keeps_the_throughput_from_deciding(self):
        def differences():
            for broker in self.all:
                broker.ctl("reload")
            return self.broker.call("system/candidates")["differences"]

        self.others[0].kill()
        self.others[0].start()
        names = [f"{name} at {socket.gethostname()}:{broker.port}"
                 for name, broker in zip(("first", "second", "third"), self.all)]
        self.assertIn(f"routes or sources: 2 of 2. Reload each:\n  {names[1]}\n  {names[2]}",
                      self.edit_and_reload(self.broker, "+ 0.3", "+ 0.2"))
        self.assertIn("1 of 2", self.edit_and_reload(self.others[0], "+ 0.3", "+ 0.2"))
        self.assertIn(PARTIAL, experiment_of(self.broker)["verdict"])
        self.assertEqual(differences(), [])
        self.broker.sql("update queen.broker_routes set seen_at = seen_at + interval '2 minutes'")
        self.move_clock("2 minutes")
        difference, = differences()
        self.assertEqual((difference["route"], difference["brokers"]), ("exports", [names[:2], names[2:]]))
        self.assertEqual(self.broker.log().count(difference["message"]), 1)
        self.assertIn(difference["message"], self.broker.ctl("candidates").stdout)
        self.assertIn("\nqueen_differing_routes 1\n", self.broker.http("GET", "/metrics/prometheus")[1])

        self.others[1].stop()
        self.assertIn("All other brokers have the same", self.broker.ctl("reload").stdout)
        self.assertEqual(self.broker.call("system/candidates")["differences"], [])
        self.assertNotIn(PARTIAL, experiment_of(self.broker)["verdict"])

    def test_a_batch_counts_once_and_a_pair_is_judged_once(self):
        for broker in self.others:
            broker.stop()
        self.broker.sql("insert into queen.experiments values ('e', 's', '2027-01-01', now())")
        tenant = self.broker.sql("select tenant_id from queen.queues")

        def add(batch):
            self.broker.sql(f"select queen.add_experiment_counts_v1('e', '2027-01-01', '{batch:032}', '{{7,8,8}}', "
                            f"'{{{tenant},{tenant},{tenant}}}', '{{exports,exports,deleted}}', '{{a,b,c}}', '{{}}')")
            return self.broker.sql("select counts from queen.read_experiment_v1('e', 9)")

        def judge():
            return self.broker.sql("select queen.store_experiment_totals_v1('e', '2027-01-01', -1, 7, '[]', "
                                   "'{}', '{}', '{}', '', null)")

        self.assertEqual([add(1), add(1)], ["{a,b}", "{a,b}"])
        self.assertEqual([judge(), judge()], ["t", "f"])
        self.assertEqual(add(2), "{b,b}")
