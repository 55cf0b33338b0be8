"""The conditions stalled and falling_behind, and the counts of suspended jobs. The tests move the database's clock."""
from collections.abc import Iterator
from datetime import datetime
from typing import Any

from clock import Clock
from harness import DAY, HOUR, Broker, Case, Queue, column, fence, unique
from support.runner import slow
from support.waiting import eventually

MINUTE = 60_000
Json = dict[str, Any]


def setUpModule() -> None:
    global broker, clock
    broker = Broker("statistics: {interval: 1h}")
    clock = Clock(broker)


def refresh_after(milliseconds: int) -> None:
    broker.get("/tasks", minutes=1)  # stores the task statistics
    clock.advance(milliseconds)
    broker.post("/stats/refresh")


def minutes(count: int, step: int = 1) -> Iterator[int]:
    """Advances the clock after each pass of the caller's loop, and has the broker check the queues."""
    for minute in range(0, count, step):
        yield minute
        refresh_after(step * MINUTE)


def wait(count: int, step: int = 1) -> None:
    list(minutes(count, step))


def end(jobs: list[Json], status: str = "completed", ms: int = 50, **fields: Any) -> None:
    if jobs:
        broker.post("/ack/batch", acknowledgments=[
            {**fence(job), "status": status, "taskName": job.get("taskName"), "durationMs": ms, **fields}
            for job in jobs])


def age(queue: Queue, reason: str) -> int:
    """Of a condition, in minutes."""
    since = datetime.fromisoformat(queue.conditions()[reason]["since"])
    return round((float(broker.sql("select extract(epoch from queen._clock())")) - since.timestamp()) / 60)


class Tasks(Queue):
    """A queue whose leases outlast a test, with a worker of the same name."""

    def add(self, count: int, task: str | None = "t", key: str = "Default") -> None:
        broker.post("/push", items=[self.item(None, taskName=task, partition=key)] * count)

    def run(self, count: int, key: str = "Default") -> list[Json]:
        return self.pop(key, batch=count, consumerId=self.name)

    def work(self, count: int = 3, task: str = "t", key: str = "Default", ms: int = 50) -> None:
        self.add(count, task, key)
        end(self.run(count, key), ms=ms)

    def report(self, jobs: list[Json], **fields: Any) -> None:
        broker.post("/workers", id=self.name, host="web-1", pid=7, queues=[{"name": self.name}], jobs=[
            {"queue": self.name, **{name: job[name] for name in ("taskName", "partitionId", "offset")}, **fields}
            for job in jobs])
        eventually(lambda: column(broker.get("/workers", queue=self.name)["workers"], "state") == ["live"])

    def keep_worker_alive(self) -> None:
        self.report([])
        broker.sql(f"update queen.workers set seen_at = seen_at + interval '1 day' where id = '{self.name}'")

    def oldest_waiting(self) -> list[int]:
        """In seconds, as the console's lists of queues and of groups show it."""
        return [broker.get(f"/resources/search/{kind}", queue=self.name)["rows"][0]["lagSeconds"]
                for kind in ("queues", "groups")]

    def found(self) -> list[Json]:
        return [each for each in broker.get("/resources/conditions")["conditions"]
                if each["queue"] == self.name and each["reason"] in ("stalled", "falling_behind")]


class Progress(Case):
    def queue(self, **options: Any) -> Tasks:
        queue = Tasks(broker, leaseTime=10 * DAY // 1000, **options)
        self.addCleanup(broker.native, "DELETE", queue.path)
        return queue

    def assert_quiet(self, *queues: Tasks) -> None:
        self.assertEqual([each for queue in queues for each in queue.found()], [])

    def assert_found(self, queue: Tasks, reason: str, task: str | None, **evidence: Any) -> Json:
        found = queue.found()
        self.assertEqual([(each["reason"], each.get("taskName")) for each in found], [(reason, task)])
        self.assert_has(found[0]["evidence"], **evidence)
        return found[0]

    def assert_metric(self, line: str) -> None:
        eventually(lambda: line in broker.http("GET", "/metrics/prometheus")[1].splitlines())


class Crashing(Progress):
    def test_a_message_whose_lease_keeps_expiring_is_named_until_it_completes(self) -> None:
        for mode in {}, {"ordering": "partition"}, {"ordering": "partition", "ackMode": "individual"}:
            crashing, retried = self.queue(**mode), self.queue(**mode)
            crashing.work(2, key="p")
            crashing.configure(leaseTime=90)
            for queue in crashing, retried:
                queue.add(1, None, "p")
            for _ in minutes(6, 2):
                self.assertNotIn("crashing", crashing.reasons())
                crashing.run(1, "p")
                end(retried.run(1, "p"), "retry")
            end(crashing.run(1, "p"), "postponed")
            retried.run(1, "p")
            wait(1)
            self.assertEqual(crashing.conditions()["crashing"]["evidence"], {"partition": "p", "offset": 2})
            self.assertNotIn("crashing", retried.reasons())
            end(crashing.run(1, "p"))
            crashing.add(1, None, "p")
            crashing.run(1, "p")
            wait(1)
            self.assertNotIn("crashing", crashing.reasons())

    def test_a_crashing_job_appears_once_under_its_task(self) -> None:
        queue = self.queue()
        queue.configure(leaseTime=90)
        queue.add(1)
        for _ in minutes(10, 2):
            queue.run(1)
        rows = broker.get(queue.path + "/conditions")["conditions"]
        self.assertEqual([row.get("taskName") for row in rows if row["reason"] == "crashing"], ["t"])


class Stalled(Progress):
    def test_a_worker_that_says_why_it_waits_is_a_consumer(self) -> None:
        queues = {cause: self.queue() for cause in ("batch", "endpoint", "slots")}
        for queue in queues.values():
            queue.add(1)
            broker.post(f"/consumer-groups/g/queues/{queue.name}/seek", timestamp="2000-01-01T00:00:00Z")

        def keep_reporting(count: int) -> None:
            for _ in range(count):
                clock.advance(2 * MINUTE)
                broker.post("/workers", id="waiting", queues=[
                    {"name": queue.name, "groups": [{"name": "g", "waitsFor": cause, "waitMs": 9 * MINUTE}]}
                    for cause, queue in queues.items()])
                eventually(lambda: broker.get("/workers", queue=queue.name)["counts"]["live"])
                refresh_after(0)

        keep_reporting(4)
        self.assertEqual(queues["batch"].reasons(), set())
        for cause in "endpoint", "slots":
            self.assertIn(cause, self.assert_found(queues[cause], "stalled", None, cause="idle")["nextStep"])
        self.assertIn(queue.name, broker.ctl("workers", "list").stdout)
        keep_reporting(3)
        self.assert_found(queues["batch"], "stalled", None, cause="idle")

    def test_hung_jobs_are_named_with_their_worker_until_one_finishes(self) -> None:
        queues = [self.queue(**limit) for limit in ({}, {"maxRunning": 4}, {"maxInFlight": 4})]
        for queue in queues:
            queue.work()
            queue.work(task="slow", ms=HOUR)
            queue.add(20)
            hung = queue.run(4)
            queue.report(hung[:2])
        wait(5)
        self.assert_quiet(*queues)
        self.assertEqual(queues[1].oldest_waiting(), [0, 0])  # so far, the limit excuses the wait
        wait(2)
        for queue in queues:
            found = self.assert_found(queue, "stalled", "t", cause="running", usualMs=50, toleratedMs=5 * MINUTE)
            self.assertEqual(found["messages"], 16)
            self.assertEqual(queue.oldest_waiting(), [7 * 60, 7 * 60])
            self.assertEqual([(job["offset"], job["worker"]["host"]) for job in found["evidence"]["jobs"]],
                             [(job["offset"], "web-1") for job in hung])
        self.assert_metric(f'queen_group_lag_seconds{{queue="{queue.name}",group="__QUEUE_MODE__"}} 420')
        self.assertRegex(broker.ctl("why", queue.name).stdout, r"(?s)stalled .* task t .*50 ms.*\nt .* web-1 +7")
        self.assert_metric(f'queen_queue_condition{{queue="{queue.name}",reason="stalled",task="t"}} 1')
        end(hung[:1])
        wait(1)
        self.assert_quiet(queue)

    def test_without_history_a_job_may_take_its_timeout(self) -> None:
        reported, plain = self.queue(), self.queue(ordering="partition")
        reported.add(5)
        reported.report(reported.run(1), timeoutMs=30 * MINUTE)
        plain.add(5, None)
        plain.pop(batch=1, consumerGroup="audit")
        wait(30, 10)
        self.assert_quiet(reported, plain)
        wait(30, 10)
        self.assert_found(reported, "stalled", "t", toleratedMs=30 * MINUTE)
        self.assert_quiet(plain)
        wait(1)
        self.assertEqual(self.assert_found(plain, "stalled", None, toleratedMs=HOUR)["group"], "audit")

    def test_timeouts_and_cancellations_are_not_progress_and_not_usual(self) -> None:
        queue, jobs = self.queue(retryLimit=100), []
        queue.work()
        queue.add(20)
        for minute in minutes(12, 4):
            end(jobs, "failed", 4 * MINUTE, errorType="Timeout")
            jobs = queue.run(1)
            queue.push(f"j{minute}")
            queue.cancel(f"j{minute}")
        self.assert_found(queue, "stalled", "t", usualMs=50)

    def test_a_hold_that_keeps_being_renewed(self) -> None:
        cases = [(self.queue(), "queue", ["Default"]), (self.queue(), "partition", ["Default"]),
                 (self.queue(keyed=True), "partition", ["a", "b", "c"])]
        for _ in minutes(7):
            for queue, hold, keys in cases:
                for key in keys:
                    queue.add(2, key=key)
                    end(queue.run(1, key), "postponed", delayMs=30_000, hold=hold)
        holds = [self.assert_found(queue, "stalled", "t", cause="hold")["evidence"]["hold"] for queue, _, _ in cases]
        self.assertEqual(column(holds, "keys"), [None, 1, 3])

    def test_one_task_stalls_while_another_finishes(self) -> None:
        postponing, blocked = self.queue(), self.queue(ordering="partition", ackMode="individual")
        postponing.add(1, key="a")
        blocked.work(key="a")
        blocked.add(2, key="a")
        blocked.report(blocked.run(1, "a"))
        for _ in minutes(7):
            end(postponing.run(1, "a"), "postponed", delayMs=30_000)
            for queue in postponing, blocked:
                queue.work(task="other")
        self.assert_found(postponing, "stalled", "t", cause="postponed")
        self.assert_found(blocked, "stalled", "t", cause="running")

    def test_a_failing_hook_lasts_through_its_retry_delay(self) -> None:
        queue = self.queue()
        notices = Tasks(broker, broker.post(queue.path + "/notices")["queue"])
        broker.ack(queue.start(), "dlq")
        broker.ack(notices.take(), "failed", errorType="KeyError", delayMs=HOUR)
        wait(6)
        for _ in minutes(54, 18):
            self.assert_found(notices, "stalled", None, cause="hook",
                              hook={"queue": queue.name, "errorType": "KeyError"})
        self.assertEqual(queue.job()["hookState"], "retrying")
        end(notices.run(1))
        self.assertEqual(queue.job()["hookState"], "completed")
        wait(1)
        self.assert_quiet(notices)

    def test_a_schedule_that_skips_behind_a_hung_job(self) -> None:
        hung, slow = self.queue(), self.queue()
        for queue, ms in (hung, 50), (slow, 20 * MINUTE):
            queue.work(ms=ms)
            broker.post("/timers", operations=[{"op": "schedule", "queue": queue.name, "timerKey": "sync", "txn": "s",
                                                "payload": "MQ==", "everyMs": MINUTE, "jobId": "j", "taskName": "t"}])
        wait(1)
        hung.take()
        slow.take()
        wait(1)
        eventually(lambda: all(column(broker.get("/schedules")["schedules"], "skipped")))
        wait(5)
        evidence = self.assert_found(hung, "stalled", "t", cause="schedule")["evidence"]
        self.assert_has(evidence["schedule"], timerKey="sync", jobId="j")
        self.assertEqual(column(evidence["jobs"], "jobId"), ["j"])
        self.assert_quiet(slow)

    def test_groups_take_turns_if_one_refresh_cannot_check_all(self) -> None:
        queue = self.queue(toleratedWaitSeconds=30)
        queue.add(2)
        for group in range(60):
            queue.pop(batch=1, consumerGroup=f"g{group}")
        wait(2)
        self.assertEqual(column(queue.found(), "reason"), ["stalled"] * 60)

    def test_a_declared_wait_replaces_the_estimate(self) -> None:
        strict, lenient = self.queue(toleratedWaitSeconds=90), self.queue(toleratedWaitSeconds=3600)
        for queue, ms in (strict, HOUR), (lenient, 50):
            queue.work(ms=ms)
            queue.add(2)
            queue.run(1)
        wait(3)
        self.assert_found(strict, "stalled", "t", toleratedMs=90_000)
        wait(50, 25)
        self.assert_quiet(lenient)


class FallingBehind(Progress):
    def test_a_slower_task_is_named_until_the_queue_catches_up(self) -> None:
        queue, lenient = self.queue(), self.queue(toleratedWaitSeconds=3600)
        for _ in minutes(2):
            queue.work(20)
        for _ in minutes(7):
            queue.work(5, "steady", "other", ms=5000)
            for each in queue, lenient:
                each.add(20)
                end(each.run(4), ms=500)
        found = self.assert_found(queue, "falling_behind", "t", usualMs=50, recentMs=500, arrivalsPerMinute=25,
                                  completionsPerMinute=9)
        self.assertIn("The task t now takes 500 ms instead of 50 ms.", found["message"])
        self.assert_quiet(lenient)
        for _ in minutes(2):
            end(queue.run(40))
        self.assert_quiet(queue)

    def test_bursts_that_exceed_the_capacity(self) -> None:
        queue = self.queue()
        for minute in minutes(16):
            if minute % 5 == 0:
                queue.add(20, None)
            end(queue.run(2))
        self.assert_found(queue, "falling_behind", None, completionsPerMinute=2)

    def test_arrivals_that_exceed_a_rate_for_an_hour(self) -> None:
        queue = self.queue(rate="10/h")
        queue.keep_worker_alive()
        for minute in minutes(64, 2):
            if minute < 60:
                self.assert_quiet(queue)
            queue.add(2)
            end(queue.run(10))
        self.assert_found(queue, "falling_behind", None)

    def test_a_declared_wait_also_applies_to_a_batch(self) -> None:
        queue = self.queue(toleratedWaitSeconds=150)
        queue.add(20)
        for _ in minutes(3):
            self.assert_quiet(queue)
            end(queue.run(2))
        self.assert_found(queue, "falling_behind", None, waitMs=3 * MINUTE, toleratedMs=150_000)


class Quiet(Progress):
    def test_jobs_that_always_take_20_minutes(self) -> None:
        """Three whole runs, of which the first has no history, and then one that hangs."""
        slots = {self.queue(maxRunning=4): 4, self.queue(): 10,
                 self.queue(ackMode="individual", ordering="partition"): 1}
        jobs: dict[Tasks, list[Json]] = {}
        for queue in slots:
            queue.add(60)
        for minute in minutes(61):
            self.assert_quiet(*slots)
            for queue, count in slots.items():
                if minute % 20 == 0:
                    end(jobs.get(queue, []), ms=20 * MINUTE)
                    jobs[queue] = queue.run(count)
                    self.assertEqual(len(jobs[queue]), count)
                elif minute % 20 < count:
                    queue.add(1)
        wait(63, 9)
        for queue in slots:
            self.assert_found(queue, "stalled", "t", usualMs=20 * MINUTE)

    def test_a_job_that_postpones_itself_while_the_first_one_runs(self) -> None:
        queue = self.queue()
        queue.add(2)
        queue.report(queue.run(1))
        for _ in minutes(7):
            end(queue.run(1), "postponed", delayMs=30_000)
        self.assert_quiet(queue)

    def test_a_backlog_at_10_an_hour(self) -> None:
        queues = [self.queue(rate="10/h"), self.queue(rate="10/h", rateWindow="sliding"),
                  self.queue(partitionRate="10/h")]
        for queue in queues:
            queue.add(50)
            queue.keep_worker_alive()
        for minute in minutes(64, 2):
            self.assert_quiet(*queues)
            for queue in queues:
                if minute < 30:
                    queue.add(1)
                end(queue.run(10))

    def test_a_nightly_batch_that_drains(self) -> None:
        queue = self.queue()
        for minute in minutes(20):
            queue.add(100 if minute < 3 else 1)
            end(queue.run(10))
            self.assert_quiet(queue)

    def test_one_throttled_customer(self) -> None:
        alone, beside, limited = self.queue(keyed=True), self.queue(keyed=True), self.queue(maxInFlight=1)
        jobs: list[Json] = []
        for _ in minutes(10):
            beside.work(key="other")
            for queue in alone, beside:
                queue.add(5, key="acme")
                end(queue.run(1, "acme"), "postponed", delayMs=30_000, hold="partition")
            limited.add(5, key="acme")
            end(jobs)
            jobs = limited.run(1, "acme")
            self.assert_quiet(alone, beside, limited)

    def test_the_time_before_a_resume_or_the_first_worker(self) -> None:
        paused, new = self.queue(), self.queue()
        paused.work()
        broker.post(paused.path + "/pause")
        paused.add(5)
        new.add(5)
        wait(72, 8)
        self.assert_quiet(paused, new)
        broker.post(paused.path + "/resume")
        self.assertTrue(paused.run(1) and new.run(1))
        wait(2)
        self.assert_quiet(paused, new)

    def test_workflows_that_work_for_long_and_then_suspend(self) -> None:
        queue = self.queue()
        for n in range(8):
            queue.push(f"j{n}", taskName="t")
        jobs = queue.run(1)
        for minute in minutes(100, 10):
            if minute % 20 == 10:
                self.assertEqual(broker.wait(jobs[0], "approval"), "suspended")
                jobs = queue.run(1)
            if minute == 10:
                queue.work(key="resumed")
            self.assert_quiet(queue)


@slow
class ManyBacklogs(Progress):
    def test_both_conditions_appear_within_ten_minutes_beside_1000_backlogs(self) -> None:
        others, hung, slow, batch = (self.queue() for _ in range(4))
        others.add(2)
        for group in range(1000):  # a check covers one group, so these take as many turns as 1,000 queues
            others.pop(batch=1, consumerGroup=f"g{group}")
        wait(1)
        hung.work()
        hung.add(5)
        hung.run(1)
        for second in range(0, 600, 20):
            slow.add(6)
            batch.add(30 if second < 180 else 1)
            end(slow.run(3) + batch.run(3))
            refresh_after(20_000)
            self.assertFalse(batch.reasons() & {"stalled", "falling_behind"})
        self.assertIn("stalled", hung.reasons())
        self.assertIn("falling_behind", slow.reasons())


class Suspended(Progress):
    def suspend(self, queue: Tasks, name: str, **wait: Any) -> None:
        result = broker.step(queue.start(unique(), taskName="order"), "await", suspend=True,
                             waits=[{"name": name, **wait}])
        self.assertEqual(result["status"], "suspended", result)

    def counts(self, queue: Tasks) -> list[tuple[str, str | None, int]]:
        broker.post("/stats/refresh")
        waits = broker.get("/tasks", queue=queue.name)["suspended"]
        return [(each["kind"], each["waitsFor"], each["jobs"]) for each in waits]

    def test_approvals_that_wait_for_days_are_counted_and_need_no_action(self) -> None:
        queue = self.queue()
        self.suspend(queue, "rest", sleep=True, timeoutMs=30 * DAY)
        for _ in minutes(3 * 1440, 1440):
            self.suspend(queue, "approval", signals=["approved"])
        self.assertEqual(self.counts(queue), [("signal", "approval", 3), ("sleep", "rest", 1)])
        self.assertEqual(queue.reasons(), {"scheduled"})
        self.assertRegex(broker.ctl("why", queue.name).stdout, r"(?m)^order +signal +approval +3 ")
        labels = f'{{queue="{queue.name}",task="order",kind="signal"}}'
        self.assert_metric(f"queen_suspended_jobs{labels} 3")
        self.assert_metric(f"queen_suspended_oldest_seconds{labels} {3 * DAY // 1000}")
        queue.purge()
        self.assertEqual(self.counts(queue), [])

    def test_the_names_of_waits_are_bounded(self) -> None:
        queue = self.queue()
        for n in range(13):
            self.suspend(queue, f"paid-{n}", signals=["paid"])
        counts = self.counts(queue)
        self.assertEqual((len(counts), counts[0]), (11, ("signal", None, 3)))
