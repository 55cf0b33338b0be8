"""Priorities, tracked jobs and cancellation."""
import itertools
import unittest

from harness.proxy import LOSE
from harness.scenario import LANGUAGE, Scenario, calls, steps
from support.runner import slow
from support.waiting import eventually

HOUR = 3_600_000
JOB_ID = "a/b +%2Fé?#"  # must be escaped in paths
LIMIT = 64 * 1024


class Priorities(Scenario):
    def test_higher_priorities_run_first(self):
        producer = self.driver()
        producer.send(calls([0]) + calls([1], priority=1) + calls([5], priority=5))
        producer.send(calls([3], priority=3), database=self.broker.database, commit=True)
        producer.send(calls([4], priority=4, delayMs=1))
        eventually(lambda: self.broker.depth(self.queue) == (5, 0))
        self.worker(1)
        self.assertEqual([each["n"] for each in self.events.wait("end", 5)], [5, 4, 3, 1, 0])

    def test_an_invalid_priority_or_job_id_fails_its_call(self):
        invalid = [{"priority": each} for each in (-1, 6, 1.5, "1")]
        invalid += [{"jobId": each} for each in ("", "é" * 128, "a\n", "\ud800", "..", 7)]
        results = self.driver().send([{"args": {"n": 0}, **each} for each in invalid] + calls([1]))
        self.assertEqual(["error" in each for each in results], [True] * len(invalid) + [False])
        self.assertEqual(self.broker.depth(self.queue), (1, 0))

    def test_an_option_that_the_queue_ignores_is_logged(self):
        self.create_queue(ordering="partition", ackMode="cumulative")
        producer = self.driver(track=True)
        [sent] = producer.send(calls([0]))
        self.events.wait_for_log("jobId")
        self.assertEqual(producer.job("result", sent["jobId"])["error"], "JobNotFoundError")


class Handles(Scenario):
    """Python runs these twice: with plain and with async calls and handlers."""

    settings = {"track": True}

    def test_a_handle_follows_its_job_to_the_result(self):
        result = {"text": "naïve 😀 \0 \"", "list": [0, None, False]}
        producer = self.driver()
        [sent] = producer.send([{"args": {"n": 0, "gate": "work", "result": result}}])
        job_id = sent["jobId"]
        self.assertEqual(producer.state(job_id), "waiting")
        worker = self.worker()
        self.events.wait("start", jobId=job_id)
        self.assertEqual(producer.state(job_id), "running")
        for timeout in (0, 20):
            late = producer.job("result", job_id, timeoutMs=timeout)
            self.assertEqual(late["error"], "WaitTimeoutError")
        worker.open("work")
        self.assertEqual(producer.job("result", job_id)["value"], result)

        status = self.driver().job("status", job_id)["value"]  # another program has only the id
        self.assertEqual((status["state"], status["attempts"], status["result"]),
                         ("completed", 1, result))
        self.assertLessEqual(status["createdAt"], status["finishedAt"])
        self.assertEqual(producer.job("cancel", job_id)["value"]["state"], "completed")
        self.assertIn("409", producer.job("retry", job_id)["text"])
        self.assertEqual(producer.job("status", "unknown")["error"], "JobNotFoundError")

    def test_a_failed_job_can_be_retried_early_and_reports_its_errors(self):
        self.create_queue(retryLimit=1, retryDelay=HOUR)
        producer = self.driver()
        producer.send([{"args": {"n": 0, "failures": 2, "result": 0}, "jobId": JOB_ID}])
        self.worker()
        eventually(lambda: producer.state(JOB_ID) == "retrying")
        producer.job("retry", JOB_ID)
        failure = producer.job("result", JOB_ID)
        self.assertEqual((failure["error"], failure["state"]), ("JobFailedError", "dead"))
        self.assertIn("step failed", failure["text"])
        status = producer.job("status", JOB_ID)["value"]
        self.assertIn("step failed", status["lastError"])
        self.assertEqual([each["attempt"] for each in status["errors"]], [1, 2])

    def test_a_dead_job_runs_again_under_its_id(self):
        producer = self.driver()
        producer.send([{"args": {"n": 0, "permanent": True}, "jobId": JOB_ID}])
        self.worker()
        self.assertEqual(producer.job("result", JOB_ID)["state"], "dead")
        producer.job("retry", JOB_ID)
        self.events.wait("start", 2, jobId=JOB_ID)

    def test_a_cancelled_job_does_not_start(self):
        producer = self.driver()
        producer.send(calls([0], jobId="waiting") + calls([1], jobId="later", delayMs=HOUR)
                      + calls([2], jobId="last"))
        self.assertEqual(producer.state("later"), "scheduled")
        for job_id in ("waiting", "later"):
            self.assertEqual(producer.job("cancel", job_id)["value"]["state"], "cancelled")
            self.assertEqual(producer.job("result", job_id)["state"], "cancelled")
        self.worker(1)
        self.assertIsNone(producer.job("result", "last")["value"])
        self.assert_each_ran_once([2])

    def test_a_handler_learns_that_its_job_is_cancelled(self):
        self.create_queue(leaseTime=2)
        producer = self.driver()
        producer.send([{"args": {"n": n, "gate": "work", "result": n}, "jobId": n} for n in "ab"])
        worker = self.worker()  # the two jobs share a lease
        self.events.wait("start", 2)
        producer.job("cancel", "a")
        self.events.wait("interrupted", n="a", reason="cancelled")
        worker.open("work")
        self.assertEqual(producer.job("result", "b")["value"], "b")
        self.wait_until_finished()
        self.assertEqual(producer.state("a"), "cancelled")
        self.assertCountEqual(self.events.numbers("start"), "ab")
        self.assertEqual(self.events.numbers("interrupted"), ["a"])
        self.assertEqual(self.broker.dead_letters(self.queue), [])

    def test_a_result_that_cannot_be_stored_fails_only_its_job(self):
        bad = {"large": {"result": "é", "repeat": LIMIT // 2}, "not JSON": {"badResult": True},
               "surrogate": {"resultJson": '"\\ud800"'},
               "deep": {"resultJson": "[" * 600 + "]" * 600}}
        jobs = {"before": {"result": ""}, **bad, "after": {"result": "é", "repeat": LIMIT // 2 - 1}}
        producer = self.driver()
        producer.send([{"args": {"n": n, **args}, "jobId": n} for n, args in jobs.items()])
        self.worker()
        self.wait_until_finished()
        for job_id in bad:
            failure = producer.job("result", job_id)
            self.assertEqual(failure.get("state"), "dead", job_id)
            self.assertIn("the result cannot be stored", failure["text"])
        self.assertEqual(producer.job("result", "before")["value"], "")
        self.assertEqual(self.broker.job(self.queue, "after")["result"], "é" * (LIMIT // 2 - 1))
        self.assertCountEqual(self.events.numbers("start"), jobs)


@slow
@unittest.skipUnless(LANGUAGE == "python", "only Python has two kinds of calls and handlers")
class AsyncHandles(Handles):
    settings = {"track": True, "async": True}


class Jobs(Scenario):
    settings = {"track": True}

    def hold_staged_jobs(self, enabled):
        """Push maintenance stops the relay, and sends pushes to the spool."""
        self.broker.call("system/maintenance", {"enabled": enabled})
        if enabled:
            self.addCleanup(self.hold_staged_jobs, False)

    def test_a_job_id_is_unique_until_its_job_has_finished(self):
        producer = self.driver()
        first, second, third = ([{"args": {"n": n, "result": n}, "jobId": JOB_ID}] for n in "abc")
        self.assertFalse(producer.send(first)[0]["duplicate"])
        self.assertTrue(producer.send(second)[0]["duplicate"])
        self.worker()
        self.assertEqual(producer.job("result", JOB_ID)["value"], "a")
        self.assertFalse(producer.send(third)[0]["duplicate"])
        self.assertEqual(producer.job("result", JOB_ID)["value"], "c")

    def test_a_handle_waits_for_a_job_in_a_transaction(self):
        self.check_staged(database=self.broker.database, commit=True)

    @slow
    def test_a_handle_waits_for_a_job_in_the_spool(self):
        self.check_staged()

    def check_staged(self, **transaction):
        proxy = self.proxy()
        producer = self.driver(via=proxy)
        self.worker()
        producer.send([{"args": {"n": 0, "result": "old"}, "jobId": "reused"}])
        producer.job("result", "reused")
        self.hold_staged_jobs(True)
        producer.send([{"args": {"n": 1, "result": "new"}, "jobId": job_id}
                       for job_id in ("unused", "reused")], **transaction)
        for job_id in ("unused", "reused"):
            self.assertEqual(producer.state(job_id), "staged")
            self.assertIn("still staged", producer.job("result", job_id, timeoutMs=0)["text"])
        polls = len(proxy.bodies("jobs"))
        producer.start_job("result", "reused")
        eventually(lambda: len(proxy.bodies("jobs")) > polls + 1)
        self.hold_staged_jobs(False)
        self.assertEqual(producer.job_outcome()["value"], "new")
        self.assertEqual(producer.job("result", "unused")["value"], "new")

    def test_a_staged_job_with_a_delay_can_be_cancelled(self):
        proxy = self.proxy()
        producer = self.driver(via=proxy)
        self.hold_staged_jobs(True)
        producer.send(calls([0], jobId="a", delayMs=HOUR) + calls([1], jobId="b", delayMs=HOUR),
                      database=self.broker.database, commit=True)
        producer.start_job("cancel", "a")
        eventually(lambda: len(proxy.bodies("jobs")) > 1)
        self.hold_staged_jobs(False)
        self.assertEqual(producer.job_outcome()["value"]["state"], "cancelled")
        eventually(lambda: producer.state("b") == "scheduled")
        producer.job("retry", "b")
        self.worker()
        self.assert_each_ran_once([1])

    def test_a_staged_duplicate_gets_the_result_of_the_unfinished_job(self):
        producer = self.driver()
        producer.send([{"args": {"n": 0, "result": "first"}, "jobId": "a"}])
        producer.send(calls([1], jobId="a") + calls([2], jobId="b"),
                      database=self.broker.database, commit=True)
        eventually(lambda: producer.state("b") == "waiting")
        self.worker()
        self.assert_each_ran_once([0, 2])
        self.assertEqual(producer.job("result", "a")["value"], "first")

    def test_a_job_that_was_rolled_back_stays_staged(self):
        self.create_queue()
        producer = self.driver(pushTimeoutMs=0)
        producer.send(calls([0], jobId="a"), database=self.broker.database, commit=False)
        self.assertEqual(producer.state("a"), "staged")
        self.assertEqual(producer.job("cancel", "a")["error"], "WaitTimeoutError")

    def test_a_result_outlasts_lost_responses_and_an_outage(self):
        proxy = self.proxy()
        proxy.inject("push", [LOSE])
        proxy.inject("ack", [LOSE])
        proxy.inject("jobs", [LOSE, (503, {}, {}), (502, {}, "a proxy's page")])
        producer = self.driver(via=proxy)
        self.worker(via=proxy)
        producer.send([{"args": {"n": 0, "result": 7}, "jobId": "a"}])
        self.assertEqual(producer.job("result", "a")["value"], 7)
        self.assert_each_ran_once([0])

    @slow
    def test_the_timeout_of_a_result_holds_during_an_outage(self):
        proxy = self.proxy()
        proxy.inject("jobs", itertools.repeat((503, {"Retry-After": 3600}, {})))
        late = self.driver(via=proxy).job("result", "a", timeoutMs=0)
        self.assertEqual(late["error"], "WaitTimeoutError")

    def test_closing_the_app_ends_a_wait(self):
        producer = self.driver()
        producer.send(calls([0], jobId="a"))
        self.assertIn("closed", producer.job("result", "a", close=True)["text"])

    def test_a_result_crosses_languages(self):
        result = {"text": "naïve 😀 \u2028", "list": [1.5, None]}
        producer = self.driver()
        producer.send([{"args": {"n": 0, "result": result}, "jobId": JOB_ID}])
        self.worker(language="typescript" if LANGUAGE == "python" else "python")
        self.assertEqual(producer.job("result", JOB_ID)["value"], result)

    @slow
    def test_large_results_are_split_over_several_requests(self):
        self.create_queue()
        count = 300  # more than one request can hold
        self.driver().send([{"args": step, "jobId": str(step["n"])} for step in
                            steps(range(count), gate="work", result="x", repeat=LIMIT - 2)])
        proxy = self.proxy()
        proxy.inject("ack", itertools.takewhile(
            lambda _: len(self.events.find("end")) < count, itertools.repeat((503, {}, {}))))
        self.worker(count, via=proxy).open("work")
        self.assert_each_ran_once(range(count))
        self.assertEqual(self.broker.dead_letters(self.queue), [])
        self.assertEqual(self.broker.job(self.queue, "0")["result"], "x" * (LIMIT - 2))

    @slow
    def test_a_cancelled_job_that_waits_in_the_worker_does_not_start(self):
        self.create_queue(ordering="partition", ackMode="individual", leaseTime=2)
        producer = self.driver()
        producer.send([{"args": {"n": 0, "gate": "work", "deaf": True, "result": 1}, "jobId": "a"}]
                      + calls([1], jobId="b") + calls([2], jobId="c"))
        worker = self.worker()
        self.events.wait("start")
        producer.job("cancel", "b")
        producer.job("cancel", "a")
        self.events.wait_for_log("has been cancelled")
        worker.open("work")
        self.assert_each_ran_once([0, 2])
        # A handler that returns has completed its job.
        self.assertEqual([producer.state(each) for each in "abc"],
                         ["completed", "cancelled", "completed"])

    @slow
    def test_a_schedule_with_a_job_id_does_not_overlap(self):
        schedules = [
            {"name": "a", "args": {"n": "held", "gate": "work"}, "jobId": JOB_ID, "priority": 2},
            {"name": "b", "args": {"n": "clock"}}]
        schedules = [{**each, "everyMs": 1000} for each in schedules]
        proxy = self.proxy()
        worker = self.worker(schedules=schedules)
        self.events.wait("start", n="held", jobId=JOB_ID)
        self.worker(via=proxy, schedules=schedules)  # registers them again
        eventually(lambda: len(proxy.bodies("timers")) >= 4)  # declared, both set, and confirmed
        self.events.wait("end", len(self.events.find("end")) + 3, n="clock")
        self.assertEqual(len(self.events.find("start", n="held")), 1)
        self.assertEqual(self.broker.job(self.queue, JOB_ID)["priority"], 2)
        worker.open("work")
        self.events.wait("start", 2, n="held")
