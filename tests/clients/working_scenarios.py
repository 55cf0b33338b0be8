"""Running jobs."""
import itertools
import json
import subprocess
import unittest

from harness.scenario import LANGUAGE, Scenario, steps
from support.runner import slow
from support.waiting import eventually


class Handlers(Scenario):
    def test_a_failure_affects_only_its_own_job(self):
        self.create_queue(retryLimit=1)
        self.broker.enqueue(self.queue, [
            {"n": "recovers", "failures": 1},
            {"n": "keeps failing", "failures": 9, "error": "long \0 \ud83d\ude00" * 9000},
            {"n": "hopeless", "permanent": True},
            {"n": "bad delay", "postponeUntil": "never", "delayMs": -1},
        ])
        self.broker.push(self.queue, ["text", {"task": "step"}])
        huge = json.dumps({"items": [{"queue": self.queue, "payload": {
            "task": "step", "args": {"n": "huge", "number": "NUMBER"}}}]})
        self.broker.call("push", huge.replace('"NUMBER"', "9" * 5000).encode())
        self.worker()
        self.wait_until_finished()

        self.assertCountEqual([each["n"] for each in self.events.wait("end", 2)],
                              ["recovers", "huge"])
        dead = self.broker.dead_letters(self.queue)
        self.assertEqual(len(dead), 5)
        for text, retries in [("long", [1]), ("hopeless", [0]), (", not -", [1]),
                              ("is not a task", [0, 0])]:
            self.assertEqual([each["retryCount"] for each in dead if text in each["errorMessage"]],
                             retries, text)

    @slow
    def test_a_job_that_times_out_keeps_its_slot_and_completes_if_it_still_returns(self):
        self.create_queue(retryLimit=0)
        self.broker.enqueue(self.queue, [
            {"n": 0, "gate": "shut"}, {"n": 1, "gate": "late", "deaf": True}, {"n": 2}])
        worker = self.worker(1, timeoutMs=200)
        self.events.wait("interrupted", n=0, reason="timeout")
        self.events.wait("start", n=1)
        self.events.wait_for_log("keeps its slot", 2)
        worker.open("late")
        self.assertEqual([each["n"] for each in self.events.wait("end", 2)], [1, 2])
        self.wait_until_finished()
        errors = {each["data"]["args"]["n"]: each["errorMessage"]
                  for each in self.broker.dead_letters(self.queue)}
        told = [0, 1] if self.settings.get("async") else [0]  # 1 swallows its cancellation
        self.assertEqual(errors, dict.fromkeys(told, "the job timed out after 0.2 s"))
        worker.stop()

    def test_a_job_times_out_although_an_earlier_job_did_not(self):
        self.create_queue(retryLimit=0, ordering="partition")  # one slot runs the two in sequence
        self.broker.enqueue(self.queue, [{"n": 0, "gate": "first"}, {"n": 1, "gate": "shut"}])
        worker = self.worker(2, timeoutMs=1000)
        self.events.wait("start", n=0)
        worker.open("first")
        self.events.wait("interrupted", n=1, reason="timeout")

    @slow
    def test_a_handler_learns_that_its_lease_is_lost(self):
        self.create_queue(leaseTime=1, retryLimit=0)
        self.broker.enqueue(self.queue, steps([0], gate="work"))
        proxy = self.proxy()
        proxy.inject("lease", [(200, {}, {"success": False})])
        worker = self.worker(1, via=proxy)
        self.events.wait("interrupted", reason="lease_lost")
        worker.open("work")
        self.events.wait("end")
        self.wait_until_finished()
        self.assertEqual(self.broker.dead_letters(self.queue), [])

    def test_jobs_that_outlast_the_grace_period_are_released(self):
        self.create_queue()
        self.broker.enqueue(self.queue, steps([0], gate="shut"))
        self.broker.enqueue(self.queue, steps([1], gate="shut", deaf=True))
        worker = self.worker(work={"graceMs": 50})
        self.events.wait("start", 2)
        worker.stop()
        self.assertEqual([each["deliveryAttempt"] for each in self.broker.take(self.queue)], [1, 1])


@slow
@unittest.skipUnless(LANGUAGE == "python", "only Python has two kinds of handlers")
class AsyncHandlers(Handlers):
    settings = {"async": True}


class Working(Scenario):
    def test_pops_and_acks_are_batched(self):
        self.create_queue()
        self.broker.enqueue(self.queue, steps(range(1000)))
        proxy = self.proxy()
        self.worker(via=proxy)
        self.assert_each_ran_once(range(1000))
        self.assertLess(len(proxy.bodies("pop")) + len(proxy.bodies("ack")), 1000)

    def test_slow_jobs_are_left_to_other_workers(self):
        self.create_queue()
        self.broker.enqueue(self.queue, steps(range(20), gate="work"))
        first, second = self.worker(3), self.worker(4, **{"async": True})
        self.events.wait("start", 3, pid=first.pid)
        self.events.wait("start", 4, pid=second.pid)
        self.assertEqual(self.broker.depth(self.queue), (13, 7))
        first.open("work")
        second.open("work")
        self.assert_each_ran_once(range(20))

    @slow
    def test_prefetched_jobs_are_released_when_jobs_become_slow(self):
        self.create_queue()
        self.broker.enqueue(self.queue, steps(range(100)) + steps(range(100, 120), gate="shut"))
        self.worker(2)
        self.events.wait("start", 102)
        eventually(lambda: self.broker.depth(self.queue) == (18, 2))
        self.assertEqual([each["deliveryAttempt"] for each in self.broker.take(self.queue)],
                         [1] * 18)

    def test_a_postponed_job_uses_no_retry_and_no_delivery(self):
        self.create_queue(retryLimit=0, maxDeliveries=1)
        self.broker.enqueue(self.queue, steps([0], postponeUntil="ready"))
        proxy = self.proxy()
        worker = self.worker(via=proxy)
        self.events.wait("start", 3)
        worker.open("ready")
        self.events.wait("end")
        self.assertEqual({each["attempt"] for each in self.events.find("start")}, {1})
        self.assertEqual(proxy.bodies("ack")[0]["acknowledgments"][0]["delayMs"], 50)

    def test_a_job_may_run_for_longer_than_its_lease(self):
        self.create_queue(leaseTime=2)
        self.broker.enqueue(self.queue, steps([0], gate="work"))
        proxy = self.proxy()
        worker = self.worker(via=proxy)  # its idle slots would receive a redelivery
        eventually(lambda: len(proxy.bodies("lease")) >= 4)  # one after each third of the lease
        worker.open("work")
        self.assert_each_ran_once([0])

    @slow
    def test_a_lease_that_cannot_be_renewed_is_lost(self):
        self.create_queue(leaseTime=1)
        self.broker.enqueue(self.queue, steps([0], gate="shut"))
        proxy = self.proxy()
        proxy.inject("lease", itertools.repeat((503, {}, {})))
        self.worker(1, via=proxy)
        self.assertEqual(self.events.wait("interrupted")[0]["reason"], "lease_lost")

    @slow
    def test_each_group_receives_every_message(self):
        self.broker.push(self.queue, steps(range(30)))
        groups = [{"queue": self.queue, "group": group} for group in ("a&b", "c")]
        worker = self.worker(tasks=[], consumers=groups, work={"drain": True})
        self.assertEqual(worker.exit_status(), 0)
        self.assertCountEqual([each["n"] for each in self.events.wait("end", 60)],
                              list(range(30)) * 2)

    @slow
    def test_schedules_are_registered_for_the_queues_of_a_worker(self):
        schedules = [
            {"name": "often", "args": {"n": "tick"}, "everyMs": 1000},
            {"name": "rare", "args": {"n": "rare"}, "cron": "0 0 1 1 *", "timezone": "Europe/Rome"},
        ]
        other = self.queue + "-other"
        self.worker(tasks=[self.queue, other], schedules=schedules, work={"queues": [self.queue]})
        self.events.wait("end", n="tick")
        timers = eventually(lambda: self.broker.timers(self.queue)[1:])
        self.assertEqual([(each["timerKey"], each["timezone"]) for each in timers],
                         [("schedule:rare", "Europe/Rome")])
        queues = [each["name"] for each in self.broker.call("resources/queues")["queues"]]
        self.assertNotIn(other, queues)

    @slow
    def test_an_invalid_schedule_stops_the_worker(self):
        worker = self.worker(schedules=[{"name": "bad", "args": {"n": 0}, "cron": "often"}],
                             stderr=subprocess.PIPE)
        self.assertEqual(worker.exit_status(), 1)
        self.assertIn("cron", worker.process.stderr.read())
