"""Limits, weights, keys, their order and Throttled."""
import subprocess
import threading

from harness.programs import HOUR
from harness.scenario import Scenario
from support.waiting import TIMEOUT, eventually

SLIDING = {"rate": "3/d", "window": "sliding"}
THROTTLES_QUEUE = {"throttle": {"delayMs": HOUR, "queue": True}, "throttleUntil": "never"}


def call(n, account=None, task="sync", **args):
    return {"task": task, "args": {"n": n, "account": account, **args}}


class Keyed(Scenario):
    def setUp(self):
        super().setUp()
        task = {"queue": self.queue, "handler": "step", "key": "account"}
        self.settings = {"declare": {"sync": task, "flow": {**task, "kind": "workflow"}}}

    def limited_worker(self, concurrency=10, via=None, **options):
        return self.worker(concurrency, via=via, queues={self.queue: {"leaseTime": 600, **options}})

    def limits(self):
        return self.broker.call(f"resources/queues/{self.escaped_queue}/limits")

    def held_keys(self):
        return {each["key"]: each["reason"] for each in self.limits()["heldKeys"]}

    def unthrottle(self):
        self.broker.call(f"resources/queues/{self.escaped_queue}/unthrottle", b"{}")


class Keys(Keyed):
    def test_a_key_is_the_partition_however_the_job_is_enqueued(self):
        worker = self.worker(schedules=[{"task": "sync", "everyMs": 1000, "headers": {"a": "b"},
                                         "args": {"n": "schedule", "account": "s"}}])
        worker.send([call("plain", "a"), call("integer", 7), call("none"),
                     {**call("explicit", "a"), "partition": "p"},
                     {**call("delay", "b"), "delayMs": 1},
                     {**call("debounce", "c"), "debounce": {"key": "k", "delayMs": 1}}])
        worker.send([call("transaction", "d")], database=self.broker.database, commit=True)
        expected = {"plain": "a", "integer": "7", "none": "Default", "explicit": "p", "delay": "b",
                    "debounce": "c", "transaction": "d", "schedule": "s"}
        self.assertEqual({n: self.events.wait("start", n=n)[0]["partition"] for n in expected},
                         expected)
        self.assertEqual(self.events.find("start", n="schedule")[0]["headers"], {"a": "b"})
        self.assertTrue(self.limits()["keyed"])

    def test_an_invalid_key_fails_its_enqueue(self):
        for sent in self.driver().send([call(0, ""), call(1, 1.5), call(2, ["a"])]):
            self.assertIn("key", sent["text"])

    def test_a_worker_makes_an_existing_queue_keyed_and_keeps_its_other_options(self):
        self.broker.call("configure", {"queue": self.queue, "mode": "declare", "options": {
            "ordering": "none", "maxRunning": 3}})
        self.worker()
        limits = eventually(lambda: (found := self.limits())["keyed"] and found)
        self.assertEqual(limits["limit"]["running"], 3)

    def test_one_pop_serves_more_than_64_keys(self):
        self.driver().send([call(n, n, gate="never") for n in range(80)])
        proxy = self.proxy()
        self.worker(80, via=proxy)
        self.events.wait("start", 80)
        first = next(path for path in proxy.paths if "/pop/" in path)
        self.assertIn("partitions=80", first)


class Limits(Keyed):
    def test_both_levels_hold_over_two_workers(self):
        options = {"limit": {"running": 3}, "limitPerKey": {"running": 2}}
        workers = [self.limited_worker(**options) for _ in range(2)]
        workers[0].send([call(n, "a", gate="go") for n in range(5)])
        self.events.wait("start", 2)
        eventually(lambda: self.held_keys() == {"a": "running"})
        workers[0].send([call(n, "b", gate="go") for n in range(5, 10)])
        self.events.wait("start", 3)
        eventually(lambda: self.limits()["heldBy"] == "running")
        self.assertEqual([each["partition"] for each in self.events.find("start")], [*"aab"])
        for worker in workers:
            worker.open("go")
        self.assert_each_ran_once(range(10))

    def test_a_rate_lets_its_burst_start(self):
        worker = self.limited_worker(limit={"rate": "1/d", "burst": 3},
                                     limitPerKey={"rate": "1/d", "burst": 2})
        worker.send([call(n, "a") for n in range(3)])
        self.events.wait("end", 2)
        eventually(lambda: self.held_keys() == {"a": "rate"})
        worker.send([call(n, "b") for n in (3, 4)])
        eventually(lambda: self.broker.depth(self.queue) == (2, 0))
        self.assertEqual(self.limits()["heldBy"], "rate")
        self.assertEqual([each["partition"] for each in self.events.wait("end", 3)], [*"aab"])

    def test_a_sliding_window_lets_its_whole_count_start_and_no_more(self) -> None:
        worker = self.limited_worker(limit={**SLIDING, "rate": "5/d"}, limitPerKey=SLIDING)
        worker.send([call(n, "a") for n in range(4)])
        self.events.wait("end", 3)
        eventually(lambda: self.held_keys() == {"a": "rate"})
        worker.send([call(n, "b") for n in range(4, 8)])
        eventually(lambda: self.broker.depth(self.queue) == (3, 0))
        self.assertEqual(self.limits()["heldBy"], "rate")
        self.assertEqual([each["partition"] for each in self.events.wait("end", 5)], [*"aaabb"])

    def test_expired_and_unknown_jobs_use_no_rate(self) -> None:
        limits = {"limit": {"rate": "1/d", "burst": 2}, "limitPerKey": SLIDING}
        producer = self.driver(queues={self.queue: limits})
        producer.send([{**call("expired", "a"), "expiresAtMs": 1}] * 30)
        self.broker.push(self.queue, [{"task": "unknown", "args": {}}] * 30, "a")
        producer.send([call(n, "a") for n in range(3)])
        self.limited_worker(**limits)
        self.events.wait("end", 2)
        eventually(lambda: self.broker.depth(self.queue) == (31, 0))
        self.assertEqual(self.limits()["heldBy"], "rate")
        self.assertCountEqual(self.events.numbers("start"), [0, 1])

    def test_keys_share_the_starts_of_a_rate_by_weight(self) -> None:
        options = {"weights": {"gold-*": 4}, "limit": {"rate": "1/d", "burst": 100}}
        self.driver(queues={self.queue: options}).send(
            [call(n, account) for n in range(100) for account in ("gold-a", "b")])
        self.limited_worker(**options)
        self.events.wait("end", 100)
        self.assertAlmostEqual(len(self.events.find("end", partition="gold-a")), 80, delta=8)

    def test_a_worker_prefetches_nothing_and_pops_with_its_acks(self):
        queues = {self.queue: {"limit": {"running": 100}}}
        self.driver(queues=queues).send([call(n, "a", gate=n >= 30 and "go") for n in range(60)])
        proxy = self.proxy()
        worker = self.worker(2, via=proxy, queues=queues)
        self.events.wait("start", 32)
        eventually(lambda: self.broker.depth(self.queue) == (28, 2))
        self.assertLess(len(proxy.bodies("pop")), 10)
        self.assertEqual([body for body in proxy.bodies("ack") if "next" not in body], [])
        worker.open("go")
        self.assert_each_ran_once(range(60))

    def test_a_stopping_worker_leaves_no_job_of_a_limited_queue_leased(self):
        worker = self.limited_worker(4, limit={"running": 4})
        worker.send([call(n, n % 7) for n in range(400)])
        self.events.wait("end", 20)
        worker.stop()
        self.assertEqual(self.broker.depth(self.queue)[1], 0)
        self.limited_worker(limit={"running": 4})
        self.assert_each_ran_once(range(400))

    def test_a_worker_starts_only_if_its_limit_is_stored(self):
        self.create_queue()
        forbidden = (403, {}, {"error": "forbidden", "code": "forbidden"})
        self.settings = {}
        proxy = self.proxy()
        proxy.inject("declarations", [forbidden])
        proxy.inject("configure", [forbidden] * 9)
        worker = self.worker(via=proxy, queues={self.queue: {"limit": {"running": 2}}},
                             stderr=subprocess.DEVNULL)
        self.assertEqual(worker.exit_status(), 1)
        self.events.wait_for_log("cannot store the limit")

        self.create_queue(maxRunning=5)  # an operator's value
        proxy = self.proxy()
        proxy.inject("declarations", [forbidden])
        proxy.inject("configure", [forbidden] * 9)
        self.limited_worker(via=proxy, limit={"running": 2})
        self.broker.enqueue(self.queue, [{"n": 0}])
        self.assert_each_ran_once([0])

    def test_a_worker_exits_with_the_reason_when_its_declaration_is_rejected(self) -> None:
        ordered = {"ordering": "partition", "ackMode": "cumulative"}
        limited = {"queues": {self.queue: {**ordered, "limit": {"running": 2}}}}
        for reason, settings in {
            "partitionRate need ackMode": limited,
            "failure notices need ackMode": {"queues": {self.queue: ordered}, "onFailure": True},
        }.items():
            self.assertEqual(self.worker(stderr=subprocess.DEVNULL, **settings).exit_status(), 1)
            self.events.wait_for_log(reason)


class Declarations(Keyed):
    def test_weights_and_windows_are_stored_and_leave_with_their_declaration(self) -> None:
        self.settings = {}
        weights = {"gold-*": 4, "an_account": 2}
        for starts, (declared, expected) in enumerate([
            ({"weights": weights}, [weights, "bucket", "bucket", True]),
            ({"limit": SLIDING, "limitPerKey": SLIDING}, [{}, "sliding", "sliding", True]),
            ({"limit": {"rate": "3/d"}}, [{}, "bucket", "bucket", False]),
        ], 1):
            self.limited_worker(**declared)
            self.events.wait_for_log("consuming queue", starts)
            options = self.broker.options(self.queue)
            names = "weights", "rateWindow", "partitionRateWindow", "keyed"
            self.assertEqual([options[name] for name in names], expected)

    def test_an_invalid_weight_or_window_is_rejected_in_the_test_mode_too(self) -> None:
        for reason, options in [
            *(("weight of a", {"weights": {"a": each}}) for each in (0, 1001, 1.5)),
            ("key of weights", {"weights": {"": 2}}),
            ("option weights", {"weights": [4]}),
            ("window must", {"limit": {"rate": "1/s", "window": "fixed"}}),
            ("needs a rate", {"limit": {"running": 1, "window": "sliding"}}),
            ("no burst", {"limitPerKey": {**SLIDING, "burst": 2}}),
        ]:
            driver = self.driver(capture=True, queues={self.queue: options}, stderr=subprocess.PIPE)
            self.assertEqual(driver.exit_status(), 1)
            self.assertRegex(driver.process.stderr.read(), f"Error: .*{reason}")

    def test_the_test_mode_ignores_weights_and_windows(self) -> None:
        driver = self.driver(
            capture=True, queues={self.queue: {"limit": SLIDING, "weights": {"b": 4}}})
        driver.send([call(n, account) for n, account in enumerate("aabb")])
        driver.capture("run")
        self.assertEqual(self.events.numbers("end"), [0, 1, 2, 3])

    def test_a_window_does_not_become_a_bucket(self) -> None:
        self.create_queue(rate="3/d", partitionRate="3/d")
        forbidden = self.proxy()
        for route in "declarations", "configure":
            forbidden.inject(route, [(403, {}, {"error": "forbidden", "code": "forbidden"})] * 9)
        for level, text in (("limit", "rateWindow"), ("limitPerKey", "partitionRateWindow")):
            worker = self.worker(via=forbidden, queues={self.queue: {level: SLIDING}},
                                 stderr=subprocess.DEVNULL)
            self.assertEqual(worker.exit_status(), 1)
            self.events.wait_for_log(text)


class OrderedKeys(Keyed):
    def test_seven_keys_run_at_once_under_a_limit_of_eight(self) -> None:
        options = {"ordering": "partition", "limit": {"running": 8}}
        self.driver(queues={self.queue: options}).send(
            [call(n, n % 7, gate="go") for n in range(70)])
        worker = self.limited_worker(**options)
        self.assertCountEqual([each["n"] for each in self.events.wait("start", 7)], range(7))
        self.assertEqual(self.broker.depth(self.queue), (63, 7))
        worker.open("go")
        self.assert_each_ran_once(range(70))
        for key in range(7):
            self.assertEqual(self.events.numbers("start", partition=str(key)), [*range(key, 70, 7)])

    def test_a_key_keeps_its_order_with_a_limit_retries_and_hooks(self) -> None:
        self.settings["onFailure"] = True
        worker = self.limited_worker(ordering="partition", limit={"running": 8})
        worker.send([call(0, "a", failures=1, retryInMs=1), call(1, "a", permanent=True),
                     call(2, "a")])
        self.events.wait("hook", n=1)
        self.events.wait("end", n=2)
        self.assertEqual(self.events.numbers("start"), [0, 0, 1, 2])
        self.assertTrue(self.limits()["keyed"])

    def test_an_existing_queue_gets_individual_acks_which_a_producer_keeps(self) -> None:
        once = {"queue": self.queue, "mode": "declare", "options": {"ordering": "partition"}}
        self.assertEqual(self.broker.call("configure", once)["options"]["ackMode"], "cumulative")
        self.limited_worker(ordering="partition", limit={"running": 8})
        self.events.wait_for_log("consuming queue")
        self.assertEqual(self.broker.call("configure", once)["options"]["ackMode"], "individual")

    def test_no_job_of_another_key_starts_after_the_queue_is_throttled(self) -> None:
        self.driver(queues={self.queue: {"ordering": "partition"}}).send(
            [call(n, "a", gate="go") for n in range(3)])
        worker = self.limited_worker(ordering="partition")
        self.events.wait("start", n=0)
        worker.send([call(3, "b", **THROTTLES_QUEUE)])
        eventually(lambda: self.limits()["heldBy"] == "throttled")
        worker.open("go")
        eventually(lambda: self.broker.depth(self.queue) == (3, 0))
        self.assertEqual(self.events.numbers("start"), [0, 3])
        self.unthrottle()
        self.assertEqual([each["n"] for each in self.events.wait("end", 3)], [0, 1, 2])

    def test_the_test_mode_keeps_the_order_of_a_key(self) -> None:
        driver = self.driver(capture=True, queues={self.queue: {"ordering": "partition"}})
        driver.send([call(0, "a", postponeUntil="go"), {**call(1, "a"), "priority": 5},
                     call(2, "b")])
        driver.capture("run")
        driver.open("go")
        driver.capture("run")
        self.assertEqual(self.events.numbers("end"), [2, 0, 1])


class Throttling(Keyed):
    def test_a_job_that_arrives_before_the_broker_has_the_hold_does_not_start(self) -> None:
        proxy, forward = self.proxy(), threading.Event()
        proxy.inject("ack", [lambda _: forward.wait(TIMEOUT) and None])
        worker = self.worker(via=proxy)
        worker.send([call(0, "a", gate="go", **THROTTLES_QUEUE)])
        eventually(lambda: len(proxy.bodies("pop")) > 1)
        worker.open("go")
        eventually(lambda: proxy.bodies("ack"))
        worker.send([call(1, "b")])
        eventually(lambda: self.broker.depth(self.queue) == (0, 2))
        worker.send([call(2, "c")])  # a round trip, in which the worker receives job 1
        forward.set()
        eventually(lambda: self.broker.depth(self.queue) == (3, 0))
        self.assertEqual(self.events.numbers("start"), [0])

    def test_throttled_holds_its_key_and_uses_no_attempt(self):
        worker = self.worker()
        throttle = {"throttle": {"delayMs": HOUR}, "throttleUntil": "never"}
        worker.send([call("task", "a", **throttle),
                     call("step", "b", task="flow", inStep=True, **throttle)])
        self.events.wait("start", 2)
        eventually(lambda: self.broker.depth(self.queue) == (2, 0))
        worker.send([call(account, account) for account in "abc"])
        self.events.wait("end", n="c")
        eventually(lambda: self.held_keys() == {"a": "throttled", "b": "throttled"})
        self.assertEqual(self.events.numbers("end"), ["c"])

        self.unthrottle()
        self.events.wait("end", 3)
        worker.open("never")
        self.broker.call(f"resources/queues/{self.escaped_queue}/retrying/run", b"{}")
        self.events.wait("end", 5)
        self.assertEqual({(each["attempt"], each["failures"])
                          for each in self.events.find("start")}, {(1, 0)})

    def test_throttled_can_hold_the_queue_and_returns_the_prefetched_jobs(self):
        self.driver().send([call(n, "a", **(THROTTLES_QUEUE if n == 50 else {}))
                            for n in range(100)])
        worker = self.worker(1)
        eventually(lambda: self.limits()["heldBy"] == "throttled")
        worker.send([call(100, "b")])
        eventually(lambda: self.broker.depth(self.queue)[1] == 0)
        self.assertEqual(self.events.numbers("start", partition="b"), [])
        self.assertLess(len(self.events.numbers("start")), 100)
        self.unthrottle()
        self.events.wait("end", 100)

    def test_in_the_test_mode_a_hold_lasts_until_the_next_run(self):
        driver = self.driver(capture=True)
        driver.send([call(0, "a", throttle={"delayMs": HOUR}, throttleUntil="go"),
                     call(1, "a"), call(2, "b")])
        driver.capture("run")
        self.assertEqual(self.events.numbers("end"), [2])
        driver.open("go")
        driver.capture("run")
        self.assertEqual(self.events.numbers("end"), [2, 0, 1])
