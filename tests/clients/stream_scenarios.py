"""Consumers: their retries, their start, their groups and the messages that they emit."""
import functools
import itertools
from datetime import datetime, timedelta, timezone
from time import monotonic
from typing import Any
from urllib.parse import quote

from harness.proxy import LOSE
from harness.scenario import steps
from harness.streams import AT_ONCE, MODES, StreamScenario
from support.waiting import eventually


class Retries(StreamScenario):
    def test_the_default_back_off_holds_back_only_its_partition_and_group(self):
        proxy = self.proxy()
        self.broker.push(self.queue, [{"n": 0, "failUntil": "up"}, {"n": 1}], "a")
        self.broker.push(self.queue, [{"n": 2}], "b")
        self.consume(via=proxy, own={"by": "g"})
        self.consume(group="h", own={"by": "h"}, **AT_ONCE, retries=1000).open("up")
        self.events.wait("end", 3, by="h")
        self.events.wait("end", by="g")
        nack = eventually(lambda: self.acks(proxy, "failed"))[0]
        self.assertIn(nack["delayMs"], range(4000, 5001))
        self.assertEqual(self.events.numbers("end", by="g"), [2])

    def test_the_delay_of_the_queue_counts_even_if_it_is_zero(self):
        proxy = self.proxy()
        self.broker.configure(self.queue, retryDelay=0)
        self.broker.push(self.queue, steps([0], failsTimes=2))
        self.consume(via=proxy)
        self.events.wait("end")
        self.assertEqual([each.get("delayMs") for each in self.acks(proxy, "failed")], [None] * 2)

    def test_each_message_of_a_cumulative_queue_has_all_its_retries(self):
        self.broker.push(self.queue, [*steps(range(2), failsTimes=5), {"n": 2, "failsTimes": 6}])
        self.consume(retries=5, **AT_ONCE)
        self.wait_for_group()
        self.assertEqual([(each["n"], each["failures"]) for each in self.events.wait("start", 18)],
                         list(itertools.product(range(3), range(6))))
        self.assertEqual(list(self.dead()), [2])
        self.assertEqual(self.broker.options(self.queue)["retryLimit"], 3)

    def check_attempts(self, count: int, **options: Any) -> None:
        """Only the last attempt is logged as such."""
        self.broker.configure(self.queue, retryDelay=0, **options)
        self.broker.push(self.queue, [{"n": 0, "failUntil": "never"}, {"n": 1}])
        self.consume()
        self.events.wait("end", n=1)
        self.assertEqual([each["attempt"] for each in self.events.find("start", n=0)],
                         list(range(1, count + 1)))
        self.assertEqual(list(self.dead()), [0])
        [last] = [each for each in self.events.find("log") if "dead letter" in each["text"]]
        self.assertIn(f"attempt {count} ", last["text"])

    def test_a_consumer_has_nine_retries(self) -> None:
        self.check_attempts(10)

    def test_the_retry_limit_of_its_queue_replaces_them(self) -> None:
        self.check_attempts(1, retryLimit=0)

    def test_they_stay_within_the_deliveries_of_its_queue(self) -> None:
        self.check_attempts(6, maxDeliveries=6)

    def test_messages_that_expire_within_an_hour_keep_three(self) -> None:
        self.check_attempts(4, ttl=3600)

    def test_the_test_mode_has_nine_unless_the_queue_sets_them(self) -> None:
        driver = self.driver(capture=True, queues={self.output: {"retryLimit": 1}},
                             consumers=[{"queue": self.queue}, {"queue": self.output}])
        driver.send([{"queue": each, "payload": {"n": 0, "failUntil": "never"}}
                     for each in (self.queue, self.output)])
        driver.capture("run")
        self.assertEqual([len(self.events.find("start", queue=each))
                          for each in (self.queue, self.output)], [10, 2])

    def test_a_queue_that_was_missing_has_both_defaults(self) -> None:
        proxy = self.proxy()
        self.consume(via=proxy)
        self.assertIn("maxDeliveries=10", eventually(
            lambda: [each for each in proxy.paths if "/pop/" in each])[0])
        self.broker.push(self.queue, steps([0], failsTimes=1))
        self.assertEqual(eventually(lambda: self.acks(proxy, "failed"))[0]["retryLimit"], 9)

    def test_a_pop_that_is_sent_with_an_ack_has_the_delivery_limit(self) -> None:
        proxy = self.proxy()
        self.create_queue(maxRunning=1)
        self.broker.push(self.queue, steps(range(3)))
        self.consume(1, proxy)
        self.events.wait("end", 3)
        self.assertEqual({body["next"]["maxDeliveries"] for body in proxy.bodies("ack")
                          if body.get("next")}, {10})

    def test_only_the_message_that_crashes_ten_workers_becomes_a_dead_letter(self) -> None:
        self.broker.push(self.queue, [{"n": 0, "crash": True}, {"n": 1}], "a")
        self.broker.push(self.queue, [{"n": 2, "takesMs": 300}], "b")
        for _ in range(10):
            self.assertEqual(self.consume().exit_status(), 70)
            self.expire_leases()
        self.consume()
        self.wait_for_group()
        self.assertEqual({n: each["errorType"] for n, each in self.dead().items()},
                         {0: "MaxDeliveriesReached"})


class StoredErrors(StreamScenario):
    ERROR = ("404 for 'https://ada:s3cret@maps/geocode?key=s3cret', amqp://ada:s3cret@mq/jobs and "
             "url: /v1/geocode?key=s3cret (refused)")
    STORED = "404 for 'https://maps/geocode', amqp://mq/jobs and url: /v1/geocode (refused)"

    def test_a_dead_letter_has_no_user_password_or_query_of_a_url(self) -> None:
        self.broker.push(self.queue, [{"n": 0, "failures": 1, "error": self.ERROR},
                                      {"n": 1, "failures": 1, "error": self.ERROR * 100}])
        self.consume(retries=0)
        self.wait_for_group()
        for n in 0, 1:
            self.assertIn(self.STORED, self.dead()[n]["errorMessage"])
            self.assertNotIn("ada:", self.dead()[n]["errorMessage"])
            self.assertNotIn("key=", self.dead()[n]["errorMessage"])

    def test_nor_has_one_of_the_test_mode(self) -> None:
        driver = self.driver(capture=True, consumers=[{"queue": self.queue, "group": "g"}])
        driver.send([{"queue": self.queue, "payload": {"n": 0, "failures": 10,
                                                       "error": self.ERROR}}])
        driver.capture("run")
        [letter] = driver.call(queueObject=self.queue, group="g", method="deadLetters")["value"]
        self.assertIn(self.STORED, letter["error"])


class Groups(StreamScenario):
    def test_a_new_group_begins_at_its_start(self):
        self.broker.push(self.queue, [{"n": 0}])
        # A JavaScript date drops the microseconds, and must still be after that push.
        between = datetime.now(timezone.utc) + timedelta(milliseconds=1)
        eventually(lambda: datetime.now(timezone.utc) > between)
        starts = {"all": "all", "new": "new", "time": between.isoformat()}
        self.broker.push(self.queue, [{"n": 1}])
        self.worker(consumers=[{"queue": self.queue, "group": name, "start": at,
                                "own": {"by": name}}
                               for name, at in starts.items()])
        path = f"resources/queues/{self.escaped_queue}/options"
        eventually(lambda: self.broker.call(path)["consumerGroups"] == list(starts))
        self.broker.push(self.queue, [{"n": 2}])
        self.events.wait("end", 3, n=2)
        self.assertEqual([self.events.numbers("end", by=name) for name in starts],
                         [[0, 1, 2], [2], [1, 2]])

    def check_groups(self, driver, run):
        def call(method, group="mail", **options):
            return driver.call(queueObject=self.queue, group=group, method=method,
                               **options)["value"]

        def send(*numbers):
            driver.send([{"queue": self.queue, "payload": {"n": n}} for n in numbers])
            run()

        send(0, 1)
        self.assertEqual(call("counts"), {"waiting": 0, "running": 0, "ready": 0, "dead": 2,
                                          "lag": 0, "lagSeconds": 0})
        self.assertEqual(call("counts", "unread")["lag"], 2)
        [letter] = call("deadLetters", limit=1)
        self.assertEqual((letter["payload"], letter["partition"]), ({"n": 1}, "Default"))
        self.assertIn("the service is down", letter["error"])
        self.assertEqual((call("clearFailed", "billing"), call("clearFailed")), (0, 2))
        send(2)
        self.assertEqual(call("retryFailed"), 1)
        run()
        driver.open("up")
        self.assertGreaterEqual(call("retryFailed", group=""), 1)
        send(3)
        self.assertEqual(self.events.wait("end", 2, by="mail")[0]["n"], 2)
        self.events.wait("end", by="billing", n=3)
        self.assertEqual(self.events.numbers("end", by="billing"), [0, 1, 2, 3])
        call("seek", "billing", to="all")
        call("seek", "unread", to="new")
        run()
        self.events.wait("end", 2, by="billing", n=3)
        self.assertEqual(self.events.numbers("end", by="billing"), [0, 1, 2, 3] * 2)
        self.assertEqual(self.events.numbers("end", by="mail"), [2, 3])
        self.assertEqual(call("counts", "unread")["lag"], 0)

    def consumers(self):
        return [{"queue": self.queue, "group": "mail", "retries": 0,
                 "own": {"by": "mail", "failUntil": "up"}},
                {"queue": self.queue, "group": "billing", "own": {"by": "billing"}}]

    def test_each_group_has_its_own_dead_letters_and_position(self):
        worker = self.worker(consumers=self.consumers())
        self.check_groups(worker, lambda: [*map(self.wait_for_group, ("mail", "billing"))])
        worker.call(queueObject=self.queue, method="counts")
        self.events.wait_for_log("has the consumer groups billing, mail")

    def test_the_dead_letters_of_a_deleted_group_stay_until_another_is_named(self):
        def retry(**options):
            return client.call(queueObject=self.queue, group="old", method="retryFailed",
                               **options)["value"]

        old = self.worker(consumers=[{**self.consumers()[0], "group": "old"}])
        self.broker.push(self.queue, [{"n": 0}])
        eventually(lambda: self.broker.dead_letters(self.queue))
        old.stop()
        self.broker.call(f"consumer-groups/old/queues/{quote(self.queue, safe='')}",
                         method="DELETE")
        client = self.worker(consumers=[{**self.consumers()[1], "start": "new"}])
        self.wait_for_group("billing")
        self.assertEqual(retry(), 0)
        self.events.wait_for_log("name another group")
        self.assertEqual(retry(to="billing"), 1)
        self.events.wait("end", by="billing", n=0)

    def test_the_test_mode_sends_dead_letters_to_another_group(self):
        driver = self.driver(capture=True, consumers=self.consumers())
        driver.send([{"queue": self.queue, "payload": {"n": 0}}])
        driver.capture("run")
        self.assertEqual(driver.call(queueObject=self.queue, group="mail", method="retryFailed",
                                     to="billing")["value"], 1)
        driver.capture("run")
        self.assertEqual(self.events.numbers("end", by="billing"), [0, 0])
        counts = driver.call(queueObject=self.queue, group="mail", method="counts")["value"]
        self.assertEqual((counts["dead"], counts["lag"]), (0, 0))

    def test_the_test_mode_has_groups(self):
        driver = self.driver(capture=True, consumers=self.consumers())
        self.check_groups(driver, lambda: driver.capture("run"))


class LateStarts(StreamScenario):
    """A group that wants only new messages begins when its worker starts."""

    def setUp(self) -> None:
        super().setUp()
        self.broker.push(self.queue, [{"n": 0}])
        self.settings = {"tasks": [],
                         "consumers": [{"queue": self.queue, "group": "g", "start": "new"}]}

    def start_slowly(self, **settings: Any) -> None:
        worker = self.worker(startGate="ready", **settings)
        self.events.wait("starting")
        self.broker.push(self.queue, [{"n": 1}])
        late = monotonic() + 1
        eventually(lambda: monotonic() > late)
        worker.open("ready")

    def test_a_slow_start_hook_skips_nothing(self) -> None:
        self.start_slowly()
        self.events.wait_for_log("consuming")
        self.broker.push(self.queue, [{"n": 2}])
        self.events.wait("end", n=1)
        self.assertEqual([each["n"] for each in self.events.wait("end", 2)], [1, 2])

    def test_only_the_first_pop_names_the_time_and_by_the_clock_of_the_broker(self) -> None:
        proxy, capabilities = self.proxy(), self.broker.call("capabilities")
        proxy.inject("capabilities", itertools.repeat(
            (200, {"Date": "Thu, 02 Jan 2020 00:00:00 GMT"}, capabilities)))
        self.start_slowly(via=proxy)

        def pops() -> list[str]:
            return [path for path in proxy.paths if "/pop/" in path]

        eventually(lambda: len(pops()) >= 2)
        first, second, *_ = pops()
        self.assertIn("subscriptionFrom=2020-01-01T23", first)
        self.assertIn("subscriptionMode=new", second)

    def test_the_group_exists_while_another_queue_has_every_slot(self) -> None:
        urgent = self.queue + " urgent"
        self.broker.enqueue(urgent, steps(range(10, 20), gate="idle"))
        worker = self.worker(tasks=[urgent], work={"slots": 1, "queueOrder": [urgent]})
        path = f"resources/queues/{self.escaped_queue}/options"
        eventually(lambda: self.broker.call(path)["consumerGroups"] == ["g"])
        self.broker.push(self.queue, [{"n": 1}])
        worker.open("idle")
        self.events.wait("end", n=1)
        self.assertEqual(self.events.find("start", n=0), [])


class Seeking(StreamScenario):
    def call(self, driver, method="seekPartition", **options):
        return driver.call(queueObject=self.queue, group="g", method=method, **options)

    def check_offsets(self, driver, run):
        def seek(offset, partition="a/é ?"):
            return self.call(driver, partition=partition, offset=offset)

        for n, partition in enumerate(["7", *["a/é ?"] * 3]):
            driver.send([{"queue": self.queue, "payload": {"n": n}, "partition": partition}])
        self.assertEqual([seek(2)["value"], seek(1, 7)["value"]], [2, 1])
        self.assertEqual([seek(4)["status"], seek(0, "missing")["status"]], [400, 404])
        for offset in (-1, 0.5, True, None):
            self.assertIn("offset", (outcome := seek(offset))["text"])
            self.assertNotEqual(outcome["error"], "BrokerError")
        run()
        self.assertEqual(seek(1)["value"], 1)
        run()
        self.assertEqual([each["n"] for each in self.events.wait("start", 3)], [3, 2, 3])
        self.assertEqual([each["offset"] for each in self.events.wait("start", 3)], [2, 1, 2])

    def test_one_partition_moves_to_an_offset(self):
        consume = functools.cache(self.consume)
        self.check_offsets(self.driver(), lambda: (consume(), self.wait_for_group()))

    def test_the_test_mode_moves_to_an_offset(self):
        driver = self.driver(capture=True, consumers=[{"queue": self.queue, "group": "g"}],
                             **{"async": True})
        self.check_offsets(driver, lambda: driver.capture("run"))

    def test_a_start_does_not_skip_a_partition_that_is_newer_than_a_seek(self):
        self.broker.push(self.queue, [{"n": 0}], "old")
        self.assertNotIn("error", self.call(self.driver(), "seek", to="new"))
        self.broker.push(self.queue, [{"n": 1}], "new")
        self.assertEqual(self.consume(start="new", work={"drain": True}).exit_status(), 0)
        self.assertEqual([each["n"] for each in self.events.wait("end")], [1])

    def test_a_seek_in_a_declared_queue_without_partitions_warns(self):
        driver = self.driver(queues={self.queue: {"maxDeliveries": 10}})
        self.assertNotIn("error", self.call(driver, "seek", to="new"))
        self.events.wait_for_log("the seek of group g has no effect")


class Declaring(StreamScenario):
    def test_a_new_stream_has_the_default_lease_of_the_broker(self):
        proxy = self.proxy()
        proxy.inject("configure", [(403, {}, {"error": "forbidden", "code": "forbidden"})])
        consumed, pushed, restricted = names = [f"{self.queue} {n}" for n in range(3)]
        options = {"retentionEnabled": True, "retentionSeconds": 3600}
        self.worker(consumers=[{"queue": consumed, "group": "g"}], queues={consumed: options},
                    work={"drain": True}).exit_status()
        for name, via in ((pushed, None), (restricted, proxy)):
            self.driver(queues={name: options}, via=via).send([{"queue": name, "payload": 1}])
        self.assertEqual([(each["leaseTime"], each["retentionSeconds"])
                          for each in map(self.broker.options, names)], [(300, 3600)] * 3)

    def test_a_worker_asks_for_a_shorter_lease_unless_someone_has_set_one(self) -> None:
        self.broker.configure(f"{self.queue} configured", retryLimit=5)
        for name, options, seconds in (("new", {"retryLimit": 5}, 60),
                                       ("set", {"leaseTime": 300}, 300),
                                       ("configured", {"retryLimit": 5}, 300)):
            queue = f"{self.queue} {name}"
            self.worker(consumers=[{"queue": queue, "group": "g"}], queues={queue: options})
            queue_id = f"(select id from queen.queues where name = '{queue}')"
            eventually(lambda: self.broker.sql(f"select {queue_id}"))
            self.broker.push(queue, [{"n": 0, "gate": "never"}])
            self.events.wait("start", queue=queue)
            minutes = self.broker.sql(
                "select round(extract(epoch from lease_expires_at - lease_acquired_at) / 60) "
                "from queen.log_consumers where partition_id in "
                f"(select id from queen.log_partitions where queue_id = {queue_id})")
            self.assertEqual(60 * int(minutes), seconds, name)


class Emitting(StreamScenario):
    mode = "cumulative"

    def setUp(self):
        super().setUp()
        self.create_queue(**MODES[self.mode])

    def test_messages_appear_once_despite_failures_and_lost_responses(self):
        proxy = self.proxy()
        proxy.inject("transaction", [LOSE, None, (503, {}, {"error": "down", "code": "x"}), LOSE])
        self.broker.push(self.queue, [
            {"n": n} if n % 3 == 2 else self.emitting(n, failsTimes=n % 2) for n in range(12)], "a")
        self.consume(via=proxy, **AT_ONCE)
        self.wait_for_group()
        self.assertEqual(self.emitted(), {"a": [0, 1, 3, 4, 6, 7, 9, 10]})

    def test_an_invalid_message_fails_only_its_own_job(self):
        bad = self.emitting(2)
        bad["emits"].append({"queue": "x" * 5000, "payload": 0})
        self.broker.push(self.queue, [bad if n == 2 else self.emitting(n) for n in range(6)])
        self.consume()
        self.wait_for_group()
        self.assertEqual(self.emitted(), {"Default": [0, 1, 3, 4, 5]})
        self.assertEqual([(n, each["errorType"]) for n, each in self.dead().items()],
                         [(2, "InvalidEmit")])

    def test_later_acks_do_not_pass_a_transaction_that_fails(self):
        proxy = self.proxy()
        failure = (200, {}, {"success": False, "reason": "db_error", "error": "locked"})
        proxy.inject("transaction", itertools.repeat(
            lambda body: failure if b'"payload":0' in body else None))
        self.broker.push(self.queue, [self.emitting(0), {"n": 1}, self.emitting(2)])
        self.consume(via=proxy)
        eventually(lambda: len(self.acks(proxy, "postponed")) >= 3)
        self.assertEqual(sum(map(self.counts().get, ("waiting", "running"))), 3)


class EmittingWithIndividualAcks(Emitting):
    mode = "individual"


class EmittingTasks(StreamScenario):
    def test_a_task_emits_unless_it_has_steps(self):
        declared = {"queue": self.queue, "handler": "step"}
        worker = self.worker(declare={"task": {**declared, "track": True},
                                      "flow": {**declared, "kind": "workflow"}})
        worker.send([{"task": "task", "jobId": "plain", "args": self.emitting(0, result=7)},
                     {"task": "task", "jobId": "step", "args": self.emitting(1, inStep=True)},
                     {"task": "flow", "jobId": "flow", "args": self.emitting(2)}])
        self.assertEqual(worker.job("result", "plain")["value"], 7)
        for job_id in ("step", "flow"):
            self.assertIn("a job with steps cannot emit", worker.job("result", job_id)["text"])
        self.assertEqual(self.emitted(), {"Default": [0]})
