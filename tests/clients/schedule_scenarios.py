"""Schedules that a program sets while it runs, and the times of delayed jobs."""
import time
from datetime import datetime
from typing import Any

from harness.programs import DAY, HOUR
from harness.scenario import Scenario

VALID_TIMES: list[dict[str, Any]] = [
    *({"cron": each} for each in (
        " */20,59  9-17/4\t28/2 Jan,NOV-dec fri-sun ", "@Daily", "0 0 L 2 ?", "0 0 ? * 7",
        "0 0 30 2 mon", "0 0 29 2 *", "*/60 */24 */31 */12 */8", "0 0 31 2/3 *", "0 05 9 * * 0")),
    *({"cron": "@daily", "timezone": each} for each in ("europe/rome", "Etc/GMT-14", "UTC")),
    {"everyMs": 60_000}]
INVALID_TIMES: list[dict[str, Any]] = [
    *({"cron": each} for each in (
        "", "daily", "@reboot", "* * * *", "60 * * * *", "* 24 * * *", "* * 0 * *", "* * * 13 *",
        "* * * * 8", "5-1 * * * *", "-1 * * * *", "1, * * * *", "*/0 * * * *", "*/61 * * * *",
        "* * */32 * *", "*/ * * * *", "*-5 * * * *", "1/2/3 * * * *", "jan * * * *", "? * * * *",
        "* * * L *", "* * * * monday", "* * * * 5#3", "1e1 * * * *", "0 0 30 2 ?",
        "0 0 31 4,6 */2", "1," * 256 + "1 * * * *")),
    *({"cron": "@daily", "timezone": each} for each in ("CET", "UTC+3", "Europe/Rom")),
    {"everyMs": 999}, {"everyMs": HOUR, "timezone": "UTC"}]


class WithTasks(Scenario):
    def setUp(self) -> None:
        super().setUp()
        task = {"queue": self.queue, "handler": "step"}
        self.app = {"name": self.queue, "tasks": [], "declare": {
            "digest": {**task, "track": True, "key": "n"},
            "digest:user": {**task, "delayMs": HOUR}}}
        self.client = self.driver(**self.app, queues={self.queue: {"encryptionEnabled": True}})

    def call(self, method: str, *args: object, task: str = "digest", **options: object) -> Any:
        outcome = self.client.call(schedules=task, method=method, args=args, **options)
        return outcome.get("value", outcome)


class Schedules(WithTasks):
    def work(self) -> None:
        self.worker(**self.app)

    def test_a_name_belongs_to_its_task(self) -> None:
        for name in ("user:7", "a/é ?", "z"):
            self.assertIsNone(self.call("set", name, {"n": 1}, everyMs=HOUR))
        self.call("set", "7", {"n": 2}, task="digest:user", cron="0 9 * * *",
                  timezone="Europe/Rome")
        self.assertEqual([each["name"] for each in self.call("list")], ["a/é ?", "user:7", "z"])
        self.assertEqual([each["name"] for each in self.call("list", after="b", limit=1)],
                         ["user:7"])
        self.assertEqual([self.call("remove", "user:7") for _ in range(2)], [True, False])
        self.assertIsNone(self.call("get", "user:7"))
        other = self.call("get", "7", task="digest:user")
        self.assertEqual((other["args"], other["cron"], other["timezone"]),
                         ({"n": 2}, "0 9 * * *", "Europe/Rome"))

    def test_an_occurrence_has_the_newest_arguments_and_its_tasks_key_and_tracking(self) -> None:
        for n in (1, 7):
            self.call("set", "a/é ?", {"n": n}, everyMs=HOUR)
        self.assertIsNone(self.call("run", "a/é ?"))
        self.work()
        [job] = self.events.wait("start")
        self.assertEqual((job["n"], job["partition"], bool(job["jobId"])), (7, "7", True))

    def test_mistakes_are_rejected(self) -> None:
        self.assertIn("either cron or every", self.call("set", "a", {})["text"])
        self.assertIn("the name of a schedule", self.call("set", "", {}, everyMs=HOUR)["text"])
        self.assertEqual(self.call("run", "missing")["status"], 404)
        [sent] = self.client.send(
            [{"task": "digest", "args": {"n": 1}, "atMs": time.time() * 1000 + 91 * DAY}])
        self.assertIn("`at` is over 90 days ahead", sent["text"])


class CapturedSchedules(Schedules):
    settings = {"capture": True, "async": True}

    def work(self) -> None:
        self.client.capture("run")


class TimesInTheTestMode(WithTasks):
    def test_it_rejects_what_the_broker_rejects_for_the_same_reason(self) -> None:
        real, captured = self.client, self.driver(**self.app, capture=True)
        for times in VALID_TIMES + INVALID_TIMES:
            with self.subTest(times):
                expected, actual = (
                    each.call(schedules="digest", method="set", args=["a", {"n": 1}], **times)
                    for each in (real, captured))
                failure = (None, None) if times in VALID_TIMES else ("BrokerError", 400)
                for outcome in (expected, actual):
                    self.assertEqual((outcome.get("error"), outcome.get("status")), failure)
                self.assertIn(actual.get("text", ""), expected.get("text", ""))
        self.assertTrue(self.call("remove", "a"))

    def test_it_warns_of_a_declared_schedule_that_a_broker_would_reject(self) -> None:
        self.driver(**self.app, capture=True,
                    schedules=[{"task": "digest", "args": {"n": 1}, "cron": "0 24 * * *"}])
        self.events.wait_for_log("would reject schedule digest: cron: '24' is not a valid hour")


class Timers(WithTasks):
    def test_only_other_times_move_the_next_occurrence(self) -> None:
        times = []
        for n, every in ((1, HOUR), (2, HOUR), (2, DAY)):
            self.call("set", "a", {"n": n}, everyMs=every)
            times.append(self.call("get", "a")["nextAt"])
        self.assertTrue(times[0] == times[1] < times[2], times)

    def test_it_fires_and_outlasts_a_deploy_that_removes_a_declared_schedule(self) -> None:
        self.call("set", "a", {"n": 1}, everyMs=1000, priority=3)
        declared = [{"task": "digest", "args": {"n": 2}, "everyMs": DAY}]
        env = {"QUEEN_SCHEDULE_RETENTION": "0.3"}
        old = self.worker(**self.app, schedules=declared, env=env)
        job_id = self.events.wait("start", n=1)[0]["jobId"]
        self.assertEqual(self.broker.job(self.queue, job_id)["priority"], 3)
        old.stop()
        self.worker(**self.app, env=env)
        self.events.wait_for_log("schedule:digest")
        found = self.broker.call(f"schedules?queue={self.escaped_queue}&search=DIGEST:A")
        self.assertEqual([each["timerKey"] for each in found["schedules"]], ["task:digest:a"])

    def test_jobs_for_one_instant_are_due_at_that_instant(self) -> None:
        at = int(time.time()) + 3600
        self.client.send([{"task": "digest:user", "args": {"n": 1}, "atMs": at * 1000}] * 50)
        self.assertEqual({datetime.fromisoformat(each["deliverAt"]).timestamp()
                          for each in self.broker.timers(self.queue)}, {at})

    def test_a_task_has_a_default_delay(self) -> None:
        call = {"task": "digest:user", "args": {"n": 1}}
        self.client.send([call, call, {**call, "delayMs": 0}])
        self.assertEqual((len(self.broker.timers(self.queue)), self.broker.depth(self.queue)),
                         (2, (1, 0)))

    def test_a_rate_can_have_milliseconds(self) -> None:
        self.client.send([{"task": "digest", "args": {"n": 1}}] * 3)
        self.worker(**self.app, queues={self.queue: {"limit": {"rate": "2/500ms"}}})
        self.events.wait("end", 3)
        self.assertEqual(self.broker.options(self.queue)["rate"], "2/500ms")
