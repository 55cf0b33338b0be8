"""Batch handlers whose calls all fail, with a real broker. batch_model has the other cases."""
import time

from batch_scenarios import BatchScenario
from harness.scenario import steps
from harness.streams import MODES
from support.waiting import eventually

ONE_RETRY = {"retries": 1, "backoffMs": [2000, 2000]}


class Outages(BatchScenario):
    def push_spread(self, count, partitions, **fields):
        self.broker.call("push", {"items": [
            {"queue": self.queue, "partition": f"p{n % partitions}", "payload": {"n": n, **fields}}
            for n in range(count)]})

    def wait_for_postponement(self, proxy, count=1):
        eventually(lambda: sum("delayMs" in ack for ack in self.acks(proxy, "postponed")) >= count)

    def check_mode(self, mode, most_dead):
        proxy = self.proxy()
        self.create_queue(**MODES[mode])
        self.push_spread(60, partitions=30, failUntil="up")
        worker = self.consume(via=proxy, batch={"size": 10}, **ONE_RETRY)
        self.wait_for_postponement(proxy, 25)
        worker.open("up")
        self.wait_for_group()
        dead = set(self.dead())
        self.assertLessEqual(len(dead), most_dead)
        ends = [each["n"] for each in self.events.wait("end", 60 - len(dead))]
        self.assertCountEqual(ends, set(range(60)) - dead)
        logged = [each for each in self.events.find("log") if "dead letter" in each["text"]]
        self.assertEqual(len(logged), len(dead))
        for n in set(range(30)) - dead if mode != "unordered" else ():
            self.assertLess(ends.index(n), ends.index(n + 30))

    def test_at_most_one_job_of_a_cumulative_queue_dies(self):
        self.check_mode("cumulative", 1)

    def test_at_most_one_job_with_individual_acks_dies(self):
        self.check_mode("individual", 1)

    def test_no_unordered_job_dies(self):
        self.check_mode("unordered", 0)

    def test_permanent_errors_are_not_spared(self):
        proxy = self.proxy()
        self.create_queue()
        self.push_spread(30, partitions=1, failUntil="up")
        self.consume(via=proxy, batch={"size": 50}, **ONE_RETRY)
        self.wait_for_postponement(proxy)
        self.broker.push(self.queue, steps(range(30, 70), permanent=True))
        eventually(lambda: set(self.dead()) == set(range(30, 70)), costly=True)

    def hang_half_of_the_slots(self, proxy, **work):
        """Returns when the handler has failed for over a second, and two calls hang."""
        self.create_queue()
        self.enqueue(*[("many", {"n": n, "failUntil": "up"}) for n in range(16)])
        worker = self.worker(4, work, via=proxy, tasks=[self.queue],
                             declare={"many": self.task(8, **ONE_RETRY)})
        self.wait_for_postponement(proxy)
        self.enqueue(*[("many", {"n": n, "gate": "up"}) for n in range(100, 132)])
        self.events.until(lambda: len(self.hanging_calls()) >= 2)
        return worker

    def hanging_calls(self):
        return [each for each in self.calls() if max(each) >= 100]

    def test_calls_that_hang_leave_half_of_the_slots_to_other_tasks(self):
        self.hang_half_of_the_slots(self.proxy())
        self.enqueue(("step", {"n": "other"}))
        self.events.wait("end", n="other")
        self.assertEqual(len(self.hanging_calls()), 2)

    def test_a_job_that_is_postponed_for_lack_of_a_slot_does_not_expire(self):
        worker = self.hang_half_of_the_slots(proxy := self.proxy())
        deadline = time.time() + 5
        self.broker.push(self.queue, [
            {"task": "many", "args": {"n": n}, "expiresAt": 1000 * deadline} for n in (200, 201)])
        eventually(lambda: any(ack["offset"] == 49 for ack in self.acks(proxy, "postponed")))
        eventually(lambda: time.time() > deadline)
        worker.open("up")
        self.wait_until_finished()
        self.assertEqual(self.dead(), {})

    def test_failing_jobs_leave_a_limit_to_other_tasks(self):
        self.create_queue(maxRunning=5, retryDelay=3_600_000)
        self.enqueue(*[("many", {"n": n, "failUntil": "up"}) for n in range(60)],
                     ("step", {"n": "other"}))
        self.worker(tasks=[self.queue], declare={"many": self.task(20)})
        self.events.wait("end", n="other")
        self.assertEqual(self.dead(), {})

    def test_a_drain_waits_for_postponed_jobs_that_have_not_failed(self):
        proxy = self.proxy()
        self.create_queue()
        self.push_spread(64, partitions=1, failUntil="up", takesMs=300)
        worker = self.consume(4, proxy, {"drain": True}, batch={"size": 4}, backoffMs=[600_000] * 2)
        self.wait_for_postponement(proxy)
        worker.open("up")
        self.assertEqual(worker.exit_status(), 0)
        self.assertEqual(len(self.events.wait("end", 64 - len(self.acks(proxy, "failed")))),
                         64 - self.counts()["waiting"])


class KnownErrors(BatchScenario):
    """The handler raises `Throttled` for an outage. One retry or delivery would be the last."""

    THROTTLED = {"throttle": {"delayMs": 50, "queue": True}, "throttleUntil": "up"}
    LIMITS = {"retryLimit": 0, "maxDeliveries": 2}

    def check(self, worker):
        self.calls(6)
        worker.open("up")
        self.assertCountEqual([each["n"] for each in self.events.wait("end", 8)], range(8))
        self.assertEqual(self.dead(), {})
        for call in self.events.find("batch"):
            self.assertEqual((set(call["failures"]), set(call["attempts"])), ({0}, {1}))

    def check_consumer(self, mode):
        self.create_queue(**MODES[mode], **self.LIMITS)
        self.broker.push(self.queue, steps(range(8), **self.THROTTLED))
        self.check(self.consume(batch={"size": 8}))

    def test_a_task_uses_no_retry_or_delivery(self):
        self.create_queue(**self.LIMITS)
        self.enqueue(*[("many", {"n": n, **self.THROTTLED}) for n in range(8)])
        self.check(self.worker(declare={"many": self.task(8)}))

    def test_nor_does_a_consumer_with_individual_acks(self):
        self.check_consumer("individual")

    def test_nor_does_one_with_cumulative_acks(self):
        self.check_consumer("cumulative")
