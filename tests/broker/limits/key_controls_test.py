"""Weights, and an operator's hold and purge of one key."""
import json
from concurrent.futures import ThreadPoolExecutor

from harness import HOUR, Case, Queue, column, shared_broker
from support.waiting import eventually

SHARES = {"weights": {"gold-*": 4}, "rateWindow": "sliding", "partitionRateWindow": "sliding"}
DEFAULTS = {"weights": {}, "rateWindow": "bucket", "partitionRateWindow": "bucket"}


def setUpModule() -> None:
    global broker
    broker = shared_broker()


def limits(*arguments: str) -> str:
    result = broker.ctl("limits", *arguments)
    assert result.returncode == 0, result.stderr
    return result.stdout


def report(queue: Queue) -> dict:
    return broker.get(queue.path + "/limits")


def weights(queue: Queue, *keys: str) -> list[int]:
    return json.loads(broker.sql("select json_agg(case when has_weights then queen._key_weight(q, k) else 1 end) "
                                 f"from queen.queues q, unnest(array{list(keys)}) k where id = {queue.id}"))


def declare(queue: Queue, options: dict) -> dict:
    return broker.post("/configure", queue=queue.name, mode="declare", defaults={}, options=options)["options"]


class Weights(Case):
    def test_an_operator_beats_the_option_and_then_the_longest_match_wins(self) -> None:
        queue = Queue(broker, weights={"g*": 2, "gold*": 3, "gold": 4})
        keys = "x", "green", "golden", "gold"
        self.assertEqual(weights(queue, *keys), [1, 2, 3, 4])
        limits("set", queue.name, "go*", "--weight", "10")
        self.assertEqual(weights(queue, *keys), [1, 2, 10, 10])
        self.assertRegex(limits("show", queue.name), r"gold +4 +option\ngo\* +10 +operator")
        self.assertEqual(queue.configure(weights={"go*": 5})["options"]["weights"], {"go*": 5})
        self.assertEqual(weights(queue, *keys), [1, 1, 10, 10])
        limits("unset", queue.name, "go*", "--weight")
        self.assertEqual(weights(queue, *keys), [1, 1, 5, 5])
        self.assertEqual(broker.status("DELETE", queue.path + "/weights/go*"), 404)
        queue.configure(weights=None)
        self.assertEqual(broker.sql(f"select has_weights from queen.queues where id = {queue.id}"), "f")

    def test_weights_and_overrides_leave_each_other_alone(self) -> None:
        queue = Queue(broker, maxInFlight=1)
        broker.push(queue.name, 5, partition="gold-a")
        limits("set", queue.name, "gold-*", "--running", "3", "--weight", "2")
        limits("set", queue.name, "gold-a", "--weight", "9")
        self.assertEqual(len(queue.pop("gold-a")), 3)
        limits("unset", queue.name, "gold-*")
        self.assertEqual(weights(queue, "gold-a", "gold-b"), [9, 2])

    def test_weights_and_windows_outlast_a_replacement_and_leave_with_their_declaration(self) -> None:
        queue = Queue(broker)
        declare(queue, {**SHARES, "rate": "5/s"})
        self.assert_has(broker.post("/configure", queue=queue.name, mode="replace", options={})["options"], **SHARES)
        self.assert_has(declare(queue, {"rate": "6/s"}), **DEFAULTS, rate="6/s")

    def test_bad_weights_are_rejected(self) -> None:
        queue = Queue(broker)
        for weight in 0, 1001, 1.5, "2", None:
            self.assertEqual(broker.status("PUT", queue.path + "/weights/a", weight=weight), 400, weight)
            self.assertEqual(broker.status("POST", "/configure", queue=queue.name, weights={"a": weight}), 400, weight)
        for value in [], {"": 1}, {"\0": 1}, dict.fromkeys(range(1001), 1):
            self.assertEqual(broker.status("POST", "/configure", queue=queue.name, weights=value), 400)
        self.assertEqual(broker.status("POST", "/configure", queue=queue.name, weights={"k" * 256: 1}), 413)
        self.assertEqual(report(queue)["weights"], [])


class Holds(Case):
    def test_a_hold_covers_new_keys_and_groups_until_its_release(self) -> None:
        for ordering in "none", "partition":
            queue = Queue(broker, ordering=ordering, ackMode="individual")
            limits("hold", queue.name, "a")
            for key in "ab":
                queue.push(None, partition=key)
            self.assertEqual(report(queue)["heldKeys"],
                             [{"key": "a", "reason": "operator", "until": None, "running": 0, "waiting": 1}])
            groups = {}, {"consumerGroup": "g", "subscriptionMode": "all"}
            for group in groups:
                self.assertEqual(queue.take(**group)["partition"], "b")
                self.assertEqual(broker.pop(queue.name, **group) + queue.pop("a", **group), [])
            limits("release", queue.name, "a")
            self.assertEqual([queue.take(**group)["partition"] for group in groups], ["a", "a"])
            self.assertEqual(broker.status("DELETE", queue.path + "/holds/a"), 404)

    def test_a_held_key_stays_limited_and_no_claim_touches_it(self) -> None:
        queue = Queue(broker, keyed=True)
        broker.push(queue.name, 3, partition="a")
        running = queue.take()
        limits("hold", queue.name, "a")
        version = f"select xmin, xmax from queen.log_consumers where partition_id in {queue.partitions}"
        for change in (lambda: broker.ack(running), lambda: limits("unthrottle", queue.name),
                       lambda: limits("set", queue.name, "a", "--running", "0"),
                       lambda: broker.post("/configure", queue=queue.name, mode="replace", maxInFlight=5)):
            change()
            before = broker.sql(version)
            self.assertEqual((broker.pop(queue.name), broker.sql(version)), ([], before))
            self.assert_has(queue.depth(), ready=0, limited=2)
            self.assertIn("limited", queue.reasons())
            self.assertFalse(queue.lags())

    def test_a_hold_outlasts_its_cursor_and_its_partition(self) -> None:
        queue = Queue(broker, keyed=True, dedupWindowSeconds=0)
        broker.ack(queue.start(None, partition="a"))
        limits("hold", queue.name, "a")
        queue.expire()
        broker.sql("update queen.log_consumers set created_at = 'epoch', limited_until = now() "
                   f"where partition_id in {queue.partitions}; "
                   "update queen.log_partitions set created_at = 'epoch', last_write_at = 'epoch' "
                   f"where queue_id = {queue.id}; select queen.log_key_cleanup_step_v1(10, {queue.id}, "
                   "'00000000-0000-0000-0000-000000000000')")
        self.assertEqual(broker.sql(f"select count(*) from {queue.partitions} p"), "0")
        self.assertRegex(limits("show", queue.name), r"HELD UNTIL RELEASED.*\na ")
        queue.push(None, partition="a")
        self.assertEqual(queue.pop("a"), [])

    def test_a_release_keeps_the_spent_rate(self) -> None:
        queue = Queue(broker, partitionRate="1/h")
        broker.push(queue.name, 2, partition="a")
        queue.take()
        for action in "hold", "release":
            limits(action, queue.name, "a")
            self.assertEqual(queue.pop("a"), [])
        self.assertEqual(column(report(queue)["heldKeys"], "reason"), ["rate"])

    def test_a_release_waits_for_a_transaction_that_renews_the_deadline(self) -> None:
        queue = Queue(broker)
        broker.push(queue.name, 2, partition="a")
        queue.take()
        limits("hold", queue.name, "a")
        broker.sql(f"update queen.log_consumers set limited_until = now() where partition_id in {queue.partitions}")
        renew = f"begin; select queen._hold_cursors({queue.partitions});"
        with ThreadPoolExecutor() as pool, broker.session(renew) as session:
            released = pool.submit(limits, "release", queue.name, "a")
            eventually(lambda: released.done() or broker.sql("select count(*) from pg_locks where not granted") != "0")
            print("commit;", file=session.stdin, flush=True)
        self.assertEqual(len(queue.pop("a")), 1)

    def test_a_hold_that_would_have_no_effect_is_rejected(self) -> None:
        queue = Queue(broker, ordering="partition")
        self.assertEqual(broker.status("PUT", queue.path + "/holds/a"), 400)
        queue.configure(ackMode="individual")
        self.assertEqual([broker.status("PUT", f"{queue.path}/holds/{key}") for key in ("a*", "a", "a")],
                         [400, 200, 200])
        self.assertEqual(broker.status("POST", "/configure", queue=queue.name, ackMode="cumulative"), 400)


class Purge(Case):
    def test_it_removes_every_kind_of_job_of_one_key(self) -> None:
        queue = Queue(broker)
        for key in "ab":
            broker.wait(queue.start(f"{key}-suspended", partition=key), "signal")
            queue.start(f"{key}-running", partition=key)
        for key in "ab":
            queue.push(f"{key}-waiting", partition=key)
            queue.push(f"{key}-scheduled", partition=key, delayMs=HOUR)
            queue.push(None, partition=key, delayMs=HOUR, debounceKey=key)
        kinds = "suspended", "running", "waiting", "scheduled"
        before = [queue.state(f"b-{kind}") for kind in kinds]
        self.assertIn("a is purged", limits("purge", queue.name, "a"))
        self.assertEqual([queue.state(f"a-{kind}") for kind in kinds], ["removed"] * 4)
        self.assertEqual([queue.state(f"b-{kind}") for kind in kinds], before)
        self.assertEqual(column(queue.timers(), "partition"), ["b"] * 3)

    def test_it_frees_the_places_of_running_jobs(self) -> None:
        for options in {"maxInFlight": 1}, {"maxRunning": 1}, {"ordering": "partition"}:
            queue = Queue(broker, **options)
            broker.push(queue.name, 2, partition="a")
            queue.take()
            self.assertEqual(broker.pop(queue.name), [])
            self.assertEqual(broker.post(queue.path + "/purge-key", key="a")["purged"], 2)
            self.assertEqual(queue.start(None, partition="a")["offset"], 2)

    def test_it_needs_a_key_and_an_admin(self) -> None:
        queue = Queue(broker)
        queue.push()
        path = queue.path + "/purge-key"
        self.assertEqual([broker.status("POST", path, key=key) for key in (None, "", "other")], [400, 400, 200])
        self.assertEqual(broker.using("read-write").status("POST", path, key="Default"), 403)
        self.assertEqual(queue.pending(), 1)


class Room(Case):
    def test_other_brokers_can_learn_of_every_change_that_makes_room(self) -> None:
        queue = Queue(broker, rate="1/h")
        queue.start()
        for change in (lambda: queue.configure(rate="2/h"), lambda: declare(queue, {"rateBurst": 2}),
                       lambda: queue.configure(rateWindow="sliding"), lambda: limits("unthrottle", queue.name),
                       lambda: queue.configure(maxRunning=9), lambda: queue.configure(rate="")):
            change()
            self.assertEqual(broker.sql(f"delete from queen.hotlist_repairs where queue_name = '{queue.name}' "
                                        "returning consumer_group"), "__QUEUE_MODE__")
