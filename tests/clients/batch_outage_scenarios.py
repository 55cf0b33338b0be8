"""Batch handlers whose calls all fail, through an outage of their sink or a run of bad jobs."""
import time

from batch_scenarios import BatchScenario
from harness.scenario import steps
from harness.streams import AT_ONCE, MODES
from support.waiting import eventually


class Outages(BatchScenario):
    def push_spread(self, count, partitions):
        self.broker.call("push", {"items": [
            {"queue": self.queue, "partition": f"p{n % partitions}",
             "payload": {"n": n, "failUntil": "up"}} for n in range(count)]})

    def wait_for_probes(self, count):
        self.events.until(lambda: sum(len(each) == 1 for each in self.calls()) >= count)

    def assert_few(self, jobs, began_at):
        """Eight jobs may use a retry soon, and then one every 5 s."""
        self.assertLessEqual(jobs, 8 + (time.monotonic() - began_at) / 5)

    def check_mode(self, mode):
        """The batches are more than the worker may hold, so some go back to the broker."""
        self.create_queue(**MODES[mode])
        self.push_spread(60, partitions=30)
        began_at = time.monotonic()
        worker = self.consume(3, batch={"size": 10}, retries=1, **AT_ONCE)
        self.wait_for_probes(13)
        worker.open("up")
        self.wait_for_group()
        self.assertEqual(self.dead(), {})
        ends = [each["n"] for each in self.events.wait("end", 60)]
        self.assertCountEqual(ends, range(60))
        self.assert_few(len({n for call in self.events.find("batch")
                             for n, used in zip(call["ns"], call["failures"]) if used}), began_at)
        for n in range(30) if mode != "unordered" else ():
            self.assertLess(ends.index(n), ends.index(n + 30))

    def test_no_job_of_a_cumulative_queue_dies(self):
        self.check_mode("cumulative")

    def test_no_job_with_individual_acks_dies(self):
        self.check_mode("individual")

    def test_no_unordered_job_dies(self):
        self.check_mode("unordered")

    def test_few_jobs_without_retries_die_and_only_those_are_logged_as_dead(self):
        self.create_queue(**MODES["individual"])
        self.push_spread(60, partitions=60)
        began_at = time.monotonic()
        worker = self.consume(batch={"size": 60}, retries=0)
        self.wait_for_probes(13)
        worker.open("up")
        self.wait_for_group()
        dead = len(self.dead())
        self.assert_few(dead, began_at)
        self.events.wait("end", 60 - dead)
        logged = [each for each in self.events.find("log") if "dead letter" in each["text"]]
        self.assertEqual(len(logged), dead)

    def test_permanent_errors_are_not_put_off(self):
        self.create_queue()
        self.push_spread(8, partitions=1)
        self.consume(batch={"size": 50})
        self.wait_for_probes(8)
        self.broker.push(self.queue, steps(range(8, 48), permanent=True))
        eventually(lambda: set(self.dead()) == set(range(8, 48)), costly=True)

    def test_probes_that_hang_leave_half_of_the_slots_to_other_tasks(self):
        self.create_queue()
        self.enqueue(*[("many", {"n": n, "failUntil": "up"}) for n in range(8)])
        self.worker(4, tasks=[self.queue], declare={"many": self.task(8)})
        self.wait_for_probes(8)
        self.enqueue(*[("many", {"n": n, "gate": "never"}) for n in range(100, 132)])

        def hanging():
            return [len(each) for each in self.calls() if each[0] >= 100]

        self.events.until(lambda: len(hanging()) >= 2)
        self.enqueue(("step", {"n": "other"}))
        self.events.wait("end", n="other")
        self.assertEqual(hanging(), [1, 1])

    def test_waiting_jobs_leave_a_limit_to_other_tasks(self):
        self.create_queue(maxRunning=5, retryDelay=3_600_000)
        self.enqueue(*[("many", {"n": n, "failUntil": "up"}) for n in range(60)],
                     ("step", {"n": "other"}))
        self.worker(tasks=[self.queue], declare={"many": self.task(20)})
        self.events.wait("end", n="other")
        self.assertLess(len(self.calls()), 60)

    def test_jobs_do_not_expire_while_they_wait_for_probes(self):
        self.create_queue()
        self.enqueue(*[("many", {"n": n, "failUntil": "up"}) for n in range(8)])
        worker = self.worker(tasks=[self.queue], declare={"many": self.task(8, **AT_ONCE)})
        self.wait_for_probes(8)
        deadline = time.time() + 8
        self.broker.push(self.queue, [
            {"task": "many", "args": {"n": n, "failUntil": "up"}, "expiresAt": 1000 * deadline}
            for n in range(100, 132)])
        eventually(lambda: time.time() > deadline)
        worker.open("up")
        self.wait_until_finished()
        self.assertEqual(self.dead(), {})

    def test_a_cancellation_makes_its_batch_leave_the_worker(self):
        """The queue's maximum age would otherwise keep the batch there."""
        proxy = self.proxy()
        self.create_queue(ttl=3600, retentionEnabled=True)
        self.enqueue(*[("many", {"n": n, "failUntil": "up"}) for n in range(200)])
        self.worker(via=proxy, declare={"many": self.task(200, **AT_ONCE)})
        self.wait_for_probes(8)
        self.broker.call(f"jobs/{self.escaped_queue}/100", method="DELETE")
        calls = len(self.calls())
        eventually(lambda: any(ack["offset"] == 100 for ack in self.acks(proxy, "postponed")))
        self.assertLess(len(self.calls()), calls + 10)

    def test_a_drain_waits_for_postponed_jobs_and_for_the_retries_of_an_outage(self):
        proxy = self.proxy()
        self.create_queue(maxRunning=5)
        self.push_spread(20, partitions=1)
        worker = self.consume(via=proxy, work={"drain": True}, batch={"size": 5},
                              backoffMs=[4000, 4000])
        # Such a job has started, so it must not expire afterwards.
        eventually(lambda: any(ack.get("interrupted") and ack.get("delayMs")
                               for ack in self.acks(proxy, "postponed")))
        worker.open("up")
        self.assertEqual(worker.exit_status(), 0)
        self.assertEqual(self.counts()["waiting"], 0)
        self.events.wait("end", 20)


class BadRuns(BatchScenario):
    def test_good_jobs_are_found_behind_more_than_the_worker_may_hold(self):
        self.create_queue()
        self.broker.push(self.queue, steps(range(224), failsTimes=1) + steps(range(224, 240)))
        self.consume(4, batch={"size": 16}, retries=0)
        self.events.wait("end", 16)
        self.assertLess(len(self.calls()), 224)
