"""Queue objects, retry rules, and the times and queue of an enqueue."""
import time
from collections.abc import Callable
from functools import partial

from harness.programs import HOUR
from harness.scenario import Driver, Scenario, calls
from support.waiting import eventually

NO_JOBS = dict.fromkeys(["waiting", "running", "ready", "limited", "retrying", "scheduled",
                         "suspended", "dead", "completed", "cancelled", "removed"], 0)


def now_ms():
    return int(time.time() * 1000)


class QueueObjects(Scenario):
    def control(self, driver, method, **options):
        outcome = driver.call(queueObject=self.queue, method=method, **options)
        self.assertIn("value", outcome)
        return outcome["value"]

    def test_pause_count_resume_and_purge(self):
        self.create_queue(maxRunning=2)
        operator = self.driver(tasks=[])
        self.control(operator, "pause")
        self.broker.enqueue(self.queue, [{"n": n, "gate": "never"} for n in range(5)])
        self.worker()
        self.events.wait_for_log("consuming")
        counts = self.control(operator, "counts")
        self.assertEqual((counts["waiting"], counts["running"], counts["ready"]), (5, 0, 0))
        self.control(operator, "resume")
        self.events.wait("start", 2)
        self.assertEqual(self.control(operator, "counts"),
                         {**NO_JOBS, "waiting": 3, "running": 2, "ready": 0, "limited": 3})
        self.control(operator, "purge")
        self.assertEqual(self.broker.depth(self.queue), (0, 0))

    def test_list_jobs_and_retry_the_failed_ones(self):
        self.create_queue(retryLimit=0)
        worker = self.worker(trackAll=True, declare={
            "other": {"queue": self.queue, "handler": "step"},
            "untracked": {"queue": self.queue, "handler": "step", "track": False}})
        worker.send([{"task": task, "id": task, "args": {"n": task, "permanent": True}}
                     for task in ("step", "other", "untracked")] + calls([0], id="fine"))
        eventually(lambda: len(self.broker.dead_letters(self.queue)) == 3)
        self.wait_until_finished()
        dead = self.control(worker, "jobs", state="dead")
        self.assertCountEqual([(job["jobId"], job["task"], job["state"]) for job in dead],
                              [("step", "step", "dead"), ("other", "other", "dead")])
        self.assertEqual(len(self.control(worker, "jobs", task="step")), 2)
        self.assertEqual(len(self.control(worker, "jobs", limit=1)), 1)

        self.assertEqual(self.control(worker, "retryFailed", task="untracked"), 1)
        self.events.wait("start", 2, n="untracked")
        self.wait_until_finished()
        self.assertEqual(self.control(worker, "retryFailed"), 3)
        self.events.wait("start", 8)

    def check_every_method(self, driver: Driver, run: Callable[[], object]) -> None:
        control = partial(self.control, driver)
        unused = {"counts": NO_JOBS, "isPaused": False, "jobs": [], "workers": [], "purge": None,
                  "removeWaiting": 0, "retryFailed": 0, "clearFailed": 0, "resume": None}
        self.assertEqual({method: control(method) for method in unused}, unused)
        control("pause")
        self.assertTrue(control("isPaused"))
        control("resume")
        driver.send([{"args": {"n": n, "permanent": True}, **options}
                     for n, options in enumerate([{"jobId": "dead"}, {}])])
        driver.send(calls([2], jobId="done"))
        run()
        driver.send(calls([3], jobId="later", delayMs=HOUR))
        driver.send(calls([4], jobId="next") + calls([5]))
        counts = {**NO_JOBS, "scheduled": 1, "completed": 1}
        self.assertEqual(control("counts"), {**counts, "dead": 2, "waiting": 2, "ready": 2})
        self.assertEqual([job["jobId"] for job in control("jobs")],
                         ["next", "later", "done", "dead"])
        self.assertCountEqual(
            [(job["state"], job.get("jobId"), job["args"]["n"])
             for job in control("jobs", task="step", withArgs=True)],
            [("waiting", None, 5), ("waiting", "next", 4), ("scheduled", "later", 3),
             ("completed", "done", 2), ("dead", None, 1), ("dead", "dead", 0)])
        for job in control("jobs", state="dead", withArgs=True):
            self.assertIn("PermanentError", job["lastError"])
        self.assertEqual([control("removeWaiting"), control("clearFailed", task="other"),
                          control("clearFailed"), control("jobs", state="dead")], [2, 0, 2, []])
        self.assertEqual(control("counts"), {**counts, "removed": 1})
        control("purge")
        self.assertEqual(driver.state("later"), "removed")

    def test_every_method_with_a_broker(self) -> None:
        driver = self.driver()

        def run() -> None:
            worker = self.worker(name="shop")
            [listed] = eventually(lambda: self.control(driver, "workers"))
            self.assertEqual((listed["app"], listed["pid"]), ("shop", worker.pid))
            self.assertIn("step", listed["tasks"])
            self.wait_until_finished()
            worker.stop()

        self.check_every_method(driver, run)

    def test_every_method_in_the_test_mode(self) -> None:
        driver = self.driver(via=(proxy := self.proxy()), capture=True)

        def run() -> None:
            self.control(driver, "pause")
            driver.capture("run")
            self.assertEqual(self.events.find("start"), [])
            self.control(driver, "resume")
            driver.capture("run")
            self.assertEqual(self.control(driver, "retryFailed"), 2)
            driver.capture("run")
            self.assertCountEqual(self.events.numbers("start"), [0, 0, 1, 1, 2])

        self.check_every_method(driver, run)
        self.assertEqual(proxy.paths, [])

    def test_the_arguments_of_an_encrypted_queue_are_listed(self) -> None:
        driver = self.driver(queues={self.queue: {"encryptionEnabled": True}}, **{"async": True})
        driver.send(calls([0], jobId="a") + calls([1], delayMs=HOUR) + calls([2]))
        self.assertCountEqual([job["args"] for job in self.control(driver, "jobs", withArgs=True)],
                              [{"n": 0}, {"n": 1}, {"n": 2}])

    def test_a_queue_object_declares_nothing(self):
        operator = self.driver(tasks=[])
        for method in ("pause", "counts", "purge", "counts"):
            outcome = operator.call(queueObject=self.queue, method=method)
            self.assertEqual((outcome.get("error"), outcome.get("status")), ("BrokerError", 404))

    def test_the_concurrency_of_a_running_worker_changes(self):
        self.create_queue(maxRunning=100)  # so that nothing is prefetched
        self.broker.enqueue(self.queue, [{"n": n, "gate": "ab"[n >= 3]} for n in range(6)])
        worker = self.worker(1, embedded=True)
        self.events.wait("start")
        worker.call(concurrency=3)
        self.events.wait("start", 3)
        self.assertIn("concurrency", worker.call(concurrency=0)["text"])
        worker.call(concurrency=1)
        worker.open("a")
        self.events.wait("start", 4)
        eventually(lambda: self.broker.depth(self.queue) == (2, 1))
        worker.open("b")
        self.assert_each_ran_once(range(6))


class RetryRules(Scenario):
    def test_a_task_names_the_errors_that_it_retries(self):
        self.create_queue(retryLimit=1, retryDelay=0)
        task = {"queue": self.queue, "handler": "step"}
        worker = self.worker(declare={
            "only": {**task, "retryOn": ["Flaky"]},
            "not": {**task, "noRetryOn": ["Flaky"]},
            "both": {**task, "retryOn": ["Flaky"], "noRetryOn": ["SubFlaky"]}})
        attempts = {"only SubFlaky": 2, "only Fatal": 1, "not SubFlaky": 1, "not Fatal": 2,
                    "both Flaky": 2, "both SubFlaky": 1}
        worker.send([{"task": n.split()[0], "args": {"n": n, "raise": n.split()[1]}}
                     for n in attempts])
        eventually(lambda: len(self.broker.dead_letters(self.queue)) == len(attempts))
        self.events.wait("start", sum(attempts.values()))
        self.assertEqual({n: len(self.events.find("start", n=n)) for n in attempts}, attempts)

    def test_retry_chooses_the_delay_and_counts_as_an_attempt(self):
        self.create_queue(retryDelay=HOUR)
        worker = self.worker(declare={"picky": {"queue": self.queue, "handler": "step",
                                                "retries": 2, "retryOn": ["Flaky"]}})
        worker.send([{"task": "picky", "args": {"n": n, "failures": n, "retryInMs": 1}}
                     for n in (2, 3)])
        self.events.wait("end", n=2)
        [dead] = eventually(lambda: self.broker.dead_letters(self.queue))
        self.assertEqual((dead["data"]["args"]["n"], dead["errorType"]), (3, "Retry"))
        self.assertEqual([each["failures"] for each in self.events.find("start", n=2)], [0, 1, 2])


class EnqueueOptions(Scenario):
    def test_a_job_is_due_at_its_time_and_knows_when_it_was_enqueued(self):
        worker = self.worker()
        self.events.wait_for_log("consuming")
        before = now_ms()
        worker.send(calls(["past"], atMs=1) + calls(["plain"])
                    + calls(["later"], atMs=before + HOUR, jobId="later"))
        after = now_ms()
        self.assertEqual(worker.state("later"), "scheduled")
        self.events.wait("end", 2)
        worker.job("retry", "later")
        for each in self.events.wait("start", 3):
            self.assertTrue(before - 1 <= each["enqueuedAt"] <= after + 1, each)
        [both] = worker.send(calls([0], atMs=before, delayMs=5))
        self.assertIn("delay", both["text"])

    def test_an_enqueue_chooses_among_the_queues_of_its_task(self):
        urgent = f"{self.queue} urgent"
        worker = self.worker(tasks=[], declare={"mail": {
            "queue": self.queue, "otherQueues": [urgent], "handler": "step", "track": True}})
        [sent] = worker.send(calls([0], task="mail", toQueue=urgent))
        self.assertEqual(self.events.wait("start")[0]["queue"], urgent)
        eventually(lambda: self.broker.job(urgent, sent["jobId"])["state"] == "completed")
        self.assertEqual(self.broker.options(urgent)["ordering"], "none")
        [rejected] = worker.send(calls([1], task="mail", toQueue="elsewhere"))
        self.assertIn("other", rejected["text"])

    def test_an_eager_test_mode_runs_a_job_as_it_is_enqueued(self):
        driver = self.driver(capture="eager")
        driver.send(calls([0]))
        driver.send(calls([1], delayMs=HOUR))
        self.assertEqual(self.events.numbers("end"), [0])
        [dead] = driver.send([{"args": {"n": 2, "permanent": True}}])
        self.assertEqual(dead["error"], "JobFailedError")
        driver.capture("run")
        self.assertEqual(self.events.numbers("end"), [0, 1])
