"""Failure hooks."""
import itertools
import tempfile
from urllib.parse import quote

from harness.programs import HOUR, bug, nap, step
from harness.scenario import Driver, Scenario, only
from support.runner import slow
from support.waiting import eventually


class HookScenario(Scenario):
    def declare(self, **options):
        return {"job": {"queue": self.queue, "handler": "step", "onFailure": True, **options}}

    def start(self, work=None, settings=None, **options):
        """Starts a worker whose task `job` has a hook."""
        return self.worker(work=work, tasks=[], declare=self.declare(**options), **(settings or {}))

    def send(self, driver, n, job_id=None, options=None, **args):
        call = {"task": "job", "args": {"n": n, **args}, **(options or {})}
        return driver.send([{**call, "jobId": job_id} if job_id else call])[0]

    def call(self, driver, method, job_id):
        return driver.job(method, job_id, queue=self.queue)

    def assert_hook(self, n, **fields):
        hook = self.events.wait("hook", n=n)[0]
        self.assertEqual({name: hook.get(name) for name in fields}, fields)
        return hook

    def wait_for_notices(self):
        eventually(lambda: self.broker.depth(self.queue + "$failures") == (0, 0))


class Hooks(HookScenario):
    def test_a_hook_runs_after_the_last_attempt_of_an_untracked_job(self):
        worker = self.start(retries=1, backoffMs=[0, 0])
        self.send(worker, "recovers", failures=1)
        self.events.wait("end", n="recovers")
        self.send(worker, "dies", options={"id": "m", "headers": {"user": "ada"}}, failures=2)
        hook = self.assert_hook("dies", id="m", jobId=None, task="job", queue=self.queue, steps={},
                                state="dead", cause="failed", attempts=2, headers={"user": "ada"})
        self.assertIn("step failed", hook["error"])
        self.wait_for_notices()
        self.assertEqual(self.events.numbers("hook"), ["dies"])

    def test_the_hook_of_the_app_follows_that_of_the_task_and_gets_any_payload(self):
        worker = self.start(settings={"onFailure": True})
        self.send(worker, 1, permanent=True)
        self.assertEqual([each["owner"] for each in self.events.wait("hook", 2)], ["task", "app"])
        self.broker.push(self.queue, ["not a task"])
        self.assert_hook(None, owner="app", task=None, errorType="InvalidPayload")

    def test_the_notice_of_an_unknown_task_is_dropped_after_a_day(self) -> None:
        remote = self.declare(handler=None)  # so that a worker pops only notices
        self.send(self.driver(tasks=[], declare=remote), 0)
        producer = self.driver()
        producer.send([{"args": {"n": 1}, "jobId": "a"}])
        self.call(producer, "cancel", "a")
        popped = self.broker.call(
            f"pop/queue/{self.escaped_queue}%24failures?wait=true&leaseSeconds=600")
        popped["messages"][0]["createdAt"] = "2020-01-01T00:00:00.000Z"
        proxy = self.proxy()
        proxy.inject("pop", [(200, {}, popped)])
        self.worker(via=proxy, tasks=[], declare=remote)
        self.wait_for_notices()
        self.assertEqual(self.events.find("hook"), [])

    def test_a_hook_gets_a_timeout_an_expiry_and_an_oversized_result(self):
        worker = self.start(retries=0, timeoutMs=300, track=True)
        self.send(worker, "slow", gate="never")
        self.send(worker, "late", options={"expiresAtMs": 1})
        self.send(worker, "large", result="x", repeat=70_000)
        self.assert_hook("slow", errorType="Timeout")
        self.assert_hook("late", errorType="Expired", cause="expired")
        self.assert_hook("large", errorType="InvalidResult")

    def test_a_hook_that_fails_is_retried(self):
        worker = self.start()
        self.send(worker, 1, permanent=True, hookFailures=1)
        self.events.wait("hook", 2)
        self.wait_for_notices()
        self.assertEqual(self.broker.dead_letters(self.queue + "$failures"), [])

    def test_a_job_that_is_cancelled_before_any_worker_starts_has_its_hook(self):
        producer = self.driver(tasks=[], declare=self.declare())
        self.send(producer, 1, "waits")
        self.call(producer, "cancel", "waits")
        self.start()
        self.assert_hook(1, jobId="waits", state="cancelled", cause="cancelled", attempts=0)
        self.assertEqual(self.events.find("start"), [])

    def test_a_cancelled_job_that_completes_all_the_same_has_no_hook(self):
        worker = self.start()
        self.send(worker, "deaf", "deaf", gate="work", deaf=True)
        self.send(worker, "stops", "stops", gate="never")
        self.events.wait("start", 2)
        for job in ("deaf", "stops"):
            self.call(worker, "cancel", job)
        self.assert_hook("stops", state="cancelled")
        worker.open("work")
        eventually(lambda: self.broker.job(self.queue, "deaf")["state"] == "completed")
        self.wait_for_notices()
        self.assertEqual(self.events.numbers("hook"), ["stops"])

    def test_the_hook_of_a_workflow_gets_its_saved_steps(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        worker = self.start(kind="workflow", handler="program", settings={"folder": folder},
                            onFailure={"compensates": False})
        for job, last in (("sleeps", nap()), ("dies", bug("bug", fatal=True))):
            worker.send([{"task": "job", "jobId": job, "args": {"program": [step("book"), last]}}])
        eventually(lambda: self.broker.job(self.queue, "sleeps").get("suspended"))
        self.call(worker, "cancel", "sleeps")
        self.events.wait("hook", jobId="sleeps", state="cancelled", steps={"book": "book#1"})
        self.events.wait("hook", jobId="dies", state="dead", steps={"book": "book#1"})

    def test_a_notice_waits_for_a_worker_that_knows_its_task(self):
        old = self.start()
        self.send(old, "first", permanent=True)
        self.assert_hook("first")
        self.broker.call("push", {"items": [{
            "queue": self.queue, "jobId": "j", "delayMs": 3_600_000,
            "payload": {"task": "newer", "args": {"n": "second"}}}]})
        self.call(old, "cancel", "j")
        self.events.wait_for_log("unknown task newer")
        old.stop()
        self.start(aliases=["newer"])
        notices = quote(self.queue + "$failures", safe="")
        self.broker.call(f"resources/queues/{notices}/retrying/run", method="POST")
        self.assert_hook("second", task="job")

    def test_a_hook_runs_when_the_worker_has_died_with_the_job(self):
        self.create_queue(leaseTime=1, maxDeliveries=1)
        worker = self.start()
        self.send(worker, 1, gate="never")
        self.events.wait("start")
        worker.kill()
        self.start()
        self.assert_hook(1, state="dead", cause="failed")

    @slow
    def test_a_hook_runs_in_a_child_process_after_another_has_crashed(self):
        self.start(work={"processes": 1}, retries=0)
        self.send(self.driver(tasks=[], declare=self.declare()), 1, "j", crash=True)
        self.assert_hook(1, errorType="Crash")


class HooksOfRemoteTasks(HookScenario):
    """The App has a hook and the task `step`. Another program runs the task `job`."""

    def start_other(self, **options: object) -> Driver:
        def is_listed() -> bool:
            workers = self.broker.call("workers?limit=1000")["workers"]
            return any(each["pid"] == other.pid and each["state"] == "live" for each in workers)

        other = self.start(**options)
        eventually(is_listed)
        return other

    def start_app(self, **settings: object) -> Driver:
        app = self.worker(onFailure=True, declare=self.declare(handler=None, onFailure=False),
                          **settings)
        self.events.wait_for_log(f"consuming queue {self.queue}$failures")
        return app

    def cancel_a_job(self, app: Driver) -> None:
        self.send(app, 1, "j", {"delayMs": HOUR})
        self.call(app, "cancel", "j")

    def report(self, worker: str, tasks: list[str], hooked: list[str] | None = None,
               **fields: object) -> None:
        """Describes a worker that pops nothing. With `hooked`, it claims to read notices."""
        queues = [{"name": self.queue, "tasks": tasks}]
        queues += [] if hooked is None else [{"name": self.queue + "$failures", "tasks": hooked}]
        self.broker.call("workers", {"id": f"{worker} {self.queue}", "queues": queues, **fields})
        eventually(lambda: any(each["id"] == f"{worker} {self.queue}" for each in
                               self.broker.call("workers?limit=1000")["workers"]))

    def assert_notice_waits(self, **settings: object) -> None:
        self.cancel_a_job(self.start_app(**settings))
        self.events.wait_for_log("unknown task job")
        self.assertEqual(self.events.find("hook"), [])

    def test_the_hook_of_the_app_runs_if_the_workers_of_the_task_read_no_notices(self) -> None:
        self.start_other(onFailure=False)
        self.cancel_a_job(self.start_app())
        self.assert_hook(1, owner="app", task="job")
        self.assertNotIn("unknown task", str(self.events.find("log")))

    def test_the_notice_waits_if_no_live_worker_has_the_task(self) -> None:
        self.report("other", ["another"])
        self.assert_notice_waits()

    def test_the_notice_waits_if_one_worker_of_the_task_reads_notices(self) -> None:
        self.report("old", ["job"])
        self.report("new", ["job"], [])
        self.assert_notice_waits()

    def test_the_notice_waits_for_a_program_that_has_only_a_hook_for_the_task(self) -> None:
        self.report("runner", ["job"])
        (proxy := self.proxy()).inject("pop", itertools.repeat((503, {}, {})))
        self.start_other(handler=None, settings={"via": proxy})
        self.assert_notice_waits()

    def test_the_notice_waits_while_the_program_with_the_hook_restarts(self) -> None:
        self.report("runner", ["job"])
        self.report("hook", [], ["job"], stopped=True)
        self.assert_notice_waits()

    def test_the_notice_waits_if_the_token_may_not_list_workers(self) -> None:
        self.report("runner", ["job"])
        (proxy := self.proxy()).inject("workers", itertools.repeat((403, {}, {"error": "no"})))
        self.assert_notice_waits(via=proxy)


class CapturedHooks(HookScenario):
    def test_the_test_mode_runs_a_hook_before_it_reports_the_failure(self):
        driver = self.driver(tasks=[], declare=self.declare(), capture=True)
        self.send(driver, "cancelled", "j")
        self.call(driver, "cancel", "j")
        self.send(driver, "dead", permanent=True, hookFailures=1)
        self.assertIn("error", driver.capture("run", throwOnFailure=True))
        self.assertEqual([(each["n"], each["state"]) for each in self.events.find("hook")],
                         [("cancelled", "cancelled"), ("dead", "dead"), ("dead", "dead")])
        driver.capture("run")
        self.assertEqual(len(self.events.find("hook")), 3)
        self.assertEqual(len(driver.capture("enqueued")["value"]), 2)


@only("python")
class AsyncHooks(HookScenario):
    settings = {"async": True}
    test_steps = Hooks.test_the_hook_of_a_workflow_gets_its_saved_steps
    test_a_retry = Hooks.test_a_hook_that_fails_is_retried
