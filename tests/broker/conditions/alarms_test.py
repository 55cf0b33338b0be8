"""Incidents and healthy queues, each with the level that it must have. All run together, in virtual time.

A scenario is a generator that yields once a minute. levels_test.py generates the common outages.
"""
from collections.abc import Callable, Iterator
from itertools import count
from typing import Any

import progress_test
from harness import DAY, HOUR, Case
from progress_test import MINUTE, Tasks, end, minutes
from support.waiting import eventually

Minutes = Iterator[object]


def setUpModule() -> None:
    global broker
    progress_test.setUpModule()
    broker = progress_test.broker


def hold_jobs(waiting: int, usual_ms: int = 300) -> Callable[[Tasks], Minutes]:
    def scenario(queue: Tasks) -> Minutes:
        queue.work(ms=usual_ms)
        queue.add(3 + waiting)
        yield queue.run(3)
    return scenario


def drain(backlog: int, arrivals: int, pace: int) -> Callable[[Tasks], Minutes]:
    def scenario(queue: Tasks) -> Minutes:
        queue.add(backlog, "campaign")
        for minute in count():
            queue.add(arrivals, "reset")
            yield end(queue.run(pace), waitMs=minute * MINUTE)
    return scenario


def postpone(key: str = "Default", **fields: Any) -> Callable[[Tasks], Minutes]:
    def scenario(queue: Tasks) -> Minutes:
        queue.add(5 if fields else 1, key=key)
        while True:
            yield end(queue.run(1, key), "postponed", delayMs=30_000, **fields)
    return scenario


def stop_worker(delay_ms: int) -> Callable[[Tasks], Minutes]:
    def scenario(queue: Tasks) -> Minutes:
        queue.add(1)
        end(queue.run(1), "failed", delayMs=delay_ms)
        queue.run(1)
        yield broker.sql(f"update queen.workers set stopped = true, seen_at = queen._clock() where id = '{queue.name}'")
    return scenario


def report_progress(queue: Tasks) -> Minutes:
    queue.work()
    job = queue.start(taskName="t")
    queue.add(3)
    for minute in count():
        yield broker.step(job, "progress", value=minute)


def await_approval(queue: Tasks) -> Minutes:
    yield broker.wait(queue.start(taskName="t"), "approval")


def share_with_a_flood(queue: Tasks) -> Minutes:
    queue.add(100, key="flood")
    for minute in count():
        end(queue.run(2, "flood"), waitMs=minute * MINUTE)
        queue.add(2, "other", "small")
        yield end(queue.run(2, "small"), waitMs=5)


def overtake(key: str) -> Callable[[Tasks], Minutes]:
    def scenario(queue: Tasks) -> Minutes:
        queue.push(taskName="reset", partition=key)
        for minute in count():
            broker.post("/push", items=[queue.item(None, taskName="campaign", priority=3)] * (5 if minute else 7))
            yield end(queue.run(5), waitMs=95)
    return scenario


def poison_a_key(queue: Tasks) -> Minutes:
    queue.add(50, "poison", "acme")
    while True:
        end(queue.run(1, "acme"), "failed", delayMs=MINUTE + 1)
        yield queue.work(100, "poison")


def fail_a_step(queue: Tasks) -> Minutes:
    job = queue.start(taskName="t")
    for attempts in count(1):
        yield broker.step(job, "save", name="charge", kind="attempt", attempts=attempts, value={"classes": ["OSError"]})


def fail_in_one_replica(queue: Tasks) -> Minutes:
    for minute in count(1):
        queue.work(6)
        queue.add(5)
        end(queue.run(5), "dlq", errorType="OSError")
        for host, failed in ("good", 0), ("bad", 5 * minute):
            broker.post("/workers", id=host, host=host, pid=1, queues=[{"name": queue.name, "failedInARow": failed}])
        broker.get("/workers")  # stores the reports
        yield broker.sql("update queen.workers set seen_at = seen_at + interval '1 day' where id in ('good', 'bad')")


def fail_a_hook(queue: Tasks) -> Minutes:
    notices = Tasks(broker, broker.post(queue.path + "/notices")["queue"])
    broker.ack(queue.start(), "dlq")
    yield broker.ack(notices.take(), "failed", delayMs=HOUR)


def skip_a_schedule(queue: Tasks) -> Minutes:
    queue.work()
    yield broker.post("/timers", operations=[{"op": "schedule", "queue": queue.name, "timerKey": "sync", "txn": "s",
                                              "payload": "MQ==", "everyMs": MINUTE, "jobId": "j", "taskName": "t"}])
    yield queue.take()
    yield eventually(lambda: broker.get("/schedules")["schedules"][0]["skipped"])


ORDERED = {"ordering": "partition", "retryLimit": 100}
# The scenario, the queue's options, its worst level, and a part of what `queenctl why` says.
SCENARIOS = {
    "long jobs": (hold_jobs(20, 20 * MINUTE), {}, None, ""),
    "an import that reports progress": (report_progress, {}, None, ""),
    "an approval": (await_approval, {}, None, "approval"),
    "scaled to zero until a retry": (stop_worker(HOUR), {}, None, "backing_off"),
    "a throttled customer": (postpone("acme", hold="partition"), {"keyed": True}, None, ""),
    "a flood gets its share": (share_with_a_flood, {"keyed": True}, None, ""),
    "a campaign ahead of resets": (drain(300, 1, 10), {}, None, "need about 21 minutes. To be warned"),
    "120/h typed for 120/m": (drain(300, 1, 10), {"rate": "120/h"}, None, "has waited 10 minutes. At the present"),
    "a job that polls": (postpone(), {}, "warning", "keep postponing"),
    "a campaign overtakes a reset": (overtake("Default"), {}, "warning", "task reset has waited"),
    "the same across keys": (overtake("ada"), {"keyed": True}, "warning", "task reset has waited"),
    "more arrive than finish": (drain(1, 20, 4), {}, "warning", "20 jobs arrive and 4 finish"),
    "jobs hang with slots to spare": (hold_jobs(0), {}, "warning", "usually takes up to 300 ms"),
    "a poison job": (poison_a_key, {**ORDERED, "ackMode": "individual"}, "warning", "the key acme"),
    "the same with cumulative acks": (poison_a_key, ORDERED, "warning", "the key acme"),
    "a step keeps failing": (fail_a_step, {}, "warning", "usually with OSError"),
    "one replica fails": (fail_in_one_replica, {}, "warning", "attempts on bad (pid 1)"),
    "it has stopped at a rate": (stop_worker(0), {"rate": "1/3m"}, "critical", "Start a"),
    "it has stopped at a key's rate": (stop_worker(0), {"partitionRate": "1/3m"}, "critical", "Start a"),
    "a hook keeps failing": (fail_a_hook, {}, "critical", ""),
    "a schedule skips": (skip_a_schedule, {}, "critical", "skips its runs"),
}


def worst_levels() -> dict[str, str]:
    conditions = broker.get("/resources/conditions")["conditions"]
    return {each["queue"].removesuffix("$failures"): each["level"] for each in reversed(conditions)}


class Alarms(Case):
    def test_each_scenario_has_its_level_within_ten_minutes_and_never_a_worse_one(self) -> None:
        queues = {name: Tasks(broker, leaseTime=DAY // 1000, **row[1]) for name, row in SCENARIOS.items()}
        for queue in queues.values():
            queue.keep_worker_alive()
        running = [SCENARIOS[name][0](queue) for name, queue in queues.items()]
        history = []
        for _ in minutes(10):
            history.append(worst_levels())
            for scenario in running:
                next(scenario, None)
        levels, overview = worst_levels(), broker.ctl("why").stdout
        for name, (_, _, level, text) in SCENARIOS.items():
            with self.subTest(name):
                queue = queues[name].name
                why = broker.ctl("why", queue).stdout
                self.assertEqual(levels.get(queue), level, why)
                self.assertLessEqual({each.get(queue) for each in history}, {None, level, level and "warning"})
                self.assertIn(text, why)
                self.assertEqual(f"\n{queue}" in overview, bool(level))
        limited = broker.get("/resources/search/queues", queue=queues["120/h typed for 120/m"].name)["rows"][0]
        self.assertEqual(limited["oldestSeconds"], 600)
        line = f'{{queue="{queues["a job that polls"].name}",reason="stalled",task="t",level="warning"}} 1'
        eventually(lambda: line in broker.http("GET", "/metrics/prometheus")[1])

    def test_a_step_that_waits_for_its_retry_can_run_now(self) -> None:
        queue = Tasks(broker)
        job = queue.start(taskName="t")
        broker.step(job, "save", name="charge", kind="attempt", attempts=4, timeoutMs=HOUR, value={})
        broker.step(job, "await", suspend=True, waits=[], timeoutMs=HOUR)
        self.assert_has(queue.job(), stepFailures=4, waitsFor="charge")
        broker.post(queue.job_path() + "/retry")
        queue.take()
        self.assertEqual(queue.listing()["pending"][0]["remainingMs"], 0)

    def test_short_jobs_keep_one_slot_wanted(self) -> None:
        queue = Tasks(broker)
        queue.work()
        self.assertTrue(broker.get("/tasks", queue=queue.name)["tasks"][0]["lastCompletedAt"])
        for action, slots in ("pause", 0), ("resume", 1):
            broker.post(f"{queue.path}/{action}")
            self.assertEqual(queue.depth()["slotsWanted"], slots)
        progress_test.wait(3)
        self.assertEqual(queue.depth()["slotsWanted"], 0)

    def test_an_open_snapshot_is_reported(self) -> None:
        with broker.session("begin isolation level repeatable read; select 1;"):
            eventually(lambda: broker.get("/resources/conditions")["oldestSnapshotSeconds"])
        self.assertIn("\nqueen_db_oldest_snapshot_seconds ", broker.http("GET", "/metrics/prometheus")[1])
