"""Outages that are easy to miss, and healthy queues that are easy to mistake for one. The tests move the clock."""
from typing import Any

import progress_test
from harness import DAY, HOUR, column, fence
from progress_test import MINUTE, Json, Progress, Tasks, age, end, minutes, refresh_after, wait
from support.waiting import eventually


def setUpModule() -> None:
    global broker
    progress_test.setUpModule()
    broker = progress_test.broker


def critical(queue: Tasks) -> list[Json]:
    return [each for each in broker.get(queue.path + "/conditions")["conditions"] if each["level"] == "critical"]


def take(queue: Tasks, count: int, group: str) -> list[Json]:
    return queue.pop(batch=count, consumerGroup=group)


def ack(messages: list[Json], group: str, status: str = "completed", **fields: Any) -> None:
    broker.post("/ack/batch", consumerGroup=group,
                acknowledgments=[{**fence(each), "status": status, **fields} for each in messages])


def schedule(queue: Tasks, **fields: Any) -> None:
    broker.post("/timers", operations=[{"op": "schedule", "queue": queue.name, "timerKey": "s", "txn": "s",
                                        "payload": "MQ==", "everyMs": 30 * DAY, "taskName": "t", **fields}])


class Groups(Progress):
    def test_a_hung_stream_has_the_tolerance_of_its_own_history(self) -> None:
        queue = self.queue(ordering="partition")
        queue.add(10, None)
        for group, fields in {"fast": {"durationMs": 50}, "slow": {"durationMs": HOUR}, "untimed": {}}.items():
            ack(take(queue, 3, group), group, **fields)
            take(queue, 1, group)
        wait(8, 2)
        found = self.assert_found(queue, "stalled", None, cause="running", usualMs=50)
        self.assert_has(found, level="critical", group="fast")
        self.assertEqual(broker.get("/tasks", queue=queue.name)["tasks"], [])
        self.assertNotIn('task="fast"', broker.http("GET", "/metrics/prometheus")[1])

    def test_a_push_during_a_refresh_is_not_progress(self) -> None:
        queue = self.queue(ordering="partition")
        queue.add(10, None)
        ack(take(queue, 3, "g"), "g", durationMs=50)
        take(queue, 1, "g")
        wait(8, 2)
        since = self.assert_found(queue, "stalled", None)["since"]
        queue.add(1, None)  # the totals of the queue are from before it, and those of the group from after it
        broker.sql(f"select queen._store_group_stats(array[{queue.id}], null, null, queen._clock()); "
                   "select queen.check_progress_v2()")
        wait(1)
        self.assert_has(self.assert_found(queue, "stalled", None), level="critical", since=since)

    def test_hung_jobs_count_although_a_full_report_leaves_them_out(self) -> None:
        queue = self.queue()
        queue.work(3)
        queue.add(8)
        first = {name: job[name] for job in queue.run(8)[:1] for name in ("taskName", "partitionId", "offset")}
        broker.post("/workers", id=queue.name, queues=[{"name": queue.name}],
                    jobs=[{"queue": queue.name, **first}, *[{"queue": "other", "taskName": "o"}] * 9])
        eventually(lambda: broker.get("/workers", queue=queue.name)["workers"])
        wait(8, 2)
        self.assertEqual(self.assert_found(queue, "stalled", "t", cause="hanging")["level"], "critical")

    def test_a_group_that_keeps_postponing_is_stalled(self) -> None:
        for mode in "individual", "cumulative":
            queue, scheduled = (self.queue(ordering="partition", ackMode=mode) for _ in range(2))
            for each in queue, scheduled:
                each.add(5, None)
                ack(take(each, 3, "g"), "g", durationMs=50)
            ack(take(scheduled, 1, "g"), "g", "postponed", delayMs=HOUR)
            for _ in minutes(12):
                ack(take(queue, 1, "g"), "g", "postponed", delayMs=30_000)
                for each in queue, scheduled:
                    broker.sql(f"select queen._note_event({each.id}, 'polled', 'g')")
            self.assertEqual(self.assert_found(queue, "stalled", None, cause="postponed")["group"], "g", mode)
            self.assert_quiet(scheduled)

    def test_a_hung_hook_is_critical(self) -> None:
        queue = self.queue()
        notices = Tasks(broker, broker.post(queue.path + "/notices")["queue"])
        for hangs in False, False, False, True:
            queue.add(1)
            end(queue.run(1), "dlq")
            notice = notices.take(leaseSeconds=3600)
            end([] if hangs else [notice])
        wait(8, 2)
        self.assertEqual(self.assert_found(notices, "stalled", None, cause="hanging")["level"], "critical")

    def test_a_failing_group_is_named_beside_healthy_tasks(self) -> None:
        queue = self.queue()
        queue.work(100)
        ack(take(queue, 5, "audit"), "audit", "failed", errorType="OSError")
        self.assert_has(queue.conditions()["failing"], group="audit", errorType="OSError", messages=5)

    def test_expired_leases_count_as_failed_attempts(self) -> None:
        queue = self.queue()
        queue.add(3, None)
        queue.pop(batch=3, consumerGroup="audit", leaseSeconds=30)
        refresh_after(MINUTE)
        self.assertEqual(len(take(queue, 3, "audit")), 3)
        refresh_after(0)
        self.assertEqual(broker.sql("select consumer_group, error_type, failed from queen.group_minutes "
                                    f"where queue_id = {queue.id}"), "audit|LeaseExpired|3")

    def test_statistics_are_pruned_with_the_analytics(self) -> None:
        queue = self.queue()
        queue.add(1, None)
        ack(take(queue, 1, "audit"), "audit")
        refresh_after(2 * MINUTE)
        for age_ms, rows in (HOUR, "1"), (MINUTE, "0"):
            broker.sql(f"select queen.analytics_prune_v1({age_ms}, 1000000)")
            self.assertEqual(broker.sql(f"select count(*) from queen.group_minutes where queue_id = {queue.id}"), rows)


class Failures(Progress):
    def test_completions_excuse_failing_jobs_until_they_are_outnumbered_nine_to_one(self) -> None:
        outage, dead_endpoints, blip, unnamed = (self.queue(retryLimit=100) for _ in range(4))
        for queue, count in (outage, 100), (dead_endpoints, 6), (blip, 100):
            queue.add(count)
        unnamed.add(100, None)
        end(blip.run(100), "failed", delayMs=HOUR)
        for _ in minutes(10):
            for queue in outage, dead_endpoints, unnamed:
                for delay_ms in 0, 0, 1000:
                    end(queue.run(100), "failed", delayMs=delay_ms)
            for queue in outage, dead_endpoints, blip:
                queue.work(1, key="free")
            unnamed.add(1, None, "free")
            end(unnamed.run(1, "free"))
        self.assert_quiet(dead_endpoints, blip)
        for queue, task in (outage, "t"), (unnamed, None):
            self.assertEqual(self.assert_found(queue, "stalled", task, cause="retrying")["level"], "critical")

    def test_a_killed_worker_is_one_warning(self) -> None:
        queue = self.queue()
        queue.add(10)
        for job in queue.run(10):
            broker.end_lease(job)
        refresh_after(1000)
        end(queue.run(10))
        self.assertEqual([reason for reason, each in queue.conditions().items() if each["level"]], ["crashing"])

    def test_the_key_is_named_if_only_its_jobs_fail(self) -> None:
        queue = self.queue(keyed=True)
        queue.work(key="healthy")
        for status in "failed", "dlq":
            queue.add(3, key="acme")
            end(queue.run(3, "acme"), status, **({"delayMs": HOUR} if status == "failed" else {}))
        self.assertIn("The key acme has 6 of the 6 failed jobs", queue.conditions()["failing"]["message"])
        queue.add(3, key="other")
        end(queue.run(3, "other"), "failed", delayMs=HOUR)
        self.assertNotIn("The key", queue.conditions()["failing"]["message"])


class Losses(Progress):
    def test_deaths_count_since_the_last_completion(self) -> None:
        backup, unnamed, flaky = self.queue(), self.queue(), self.queue()
        for minute in minutes(200, 20):
            self.assertEqual([each for queue in (backup, unnamed, flaky) for each in critical(queue)], [])
            if minute == 100:
                flaky.work(1)
            for queue, task in (backup, "t"), (unnamed, None), (flaky, "t"):
                queue.add(1, task)
                end(queue.run(1), "dlq", errorType="OSError")
            if minute == 180:
                self.assertIn("The last 10 jobs of the task t have died", critical(backup)[0]["message"])
                self.assertEqual(column(critical(unnamed), "messages"), [10])
                self.assertEqual(age(backup, "jobs_lost"), 180)
                self.assertEqual(critical(flaky), [])
                backup.work(1)
                self.assertEqual(critical(backup), [])

    def test_a_completed_occurrence_replaces_those_that_expired_but_not_those_that_died(self) -> None:
        scheduled, plain = self.queue(), self.queue()
        schedule(scheduled)
        for queue in scheduled, plain:
            queue.add(12)
            end(queue.run(12), "dlq", errorType="Expired")
            self.assertEqual(column(critical(queue), "reason"), ["jobs_lost"])
            queue.work(1)
        self.assertEqual([len(critical(queue)) for queue in (scheduled, plain)], [0, 1])
        scheduled.add(10)
        end(scheduled.run(10), "dlq", errorType="OSError")
        self.assert_has(critical(scheduled)[0], errorType="OSError", messages=10)

    def test_a_schedule_shows_its_last_outcome(self) -> None:
        for fields in {}, {"jobId": "j"}:
            queue = self.queue()
            schedule(queue, **fields)
            last = None
            for status, state in ("dlq", "dead"), ("completed", "completed"), ("dlq", "dead"):
                broker.post(f"/schedules/{queue.name}/run/s")
                job = queue.take()
                self.assertEqual(self.last_state(queue), last)
                end([job], status)
                refresh_after(MINUTE)
                self.assertEqual(last := self.last_state(queue), state)

    def last_state(self, queue: Tasks) -> str | None:
        outcome = broker.get("/schedules", queue=queue.name)["schedules"][0]["lastOutcome"]
        return outcome and outcome["state"]


class Explanations(Progress):
    def test_a_missing_consumer_has_two_minutes_unless_retention_removes_the_work(self) -> None:
        patient, losing = self.queue(), self.queue(lossExpected=True)
        losing.add(1)
        broker.sql("select queen.log_retention_step_v1(id, 'infinity', null, 1000, 'retention') "
                   f"from {losing.partitions} p")
        for queue in patient, losing:
            queue.add(1)
        for seconds, levels in (110, ["warning", "critical"]), (20, ["critical", "critical"]):
            refresh_after(1000 * seconds)
            self.assertEqual([queue.conditions()["no_consumer"]["level"] for queue in (patient, losing)], levels)

    def test_the_option_that_a_critical_message_names_ends_it(self) -> None:
        unread, retrying, dying, hooked = (self.queue() for _ in range(4))
        notices = Tasks(broker, broker.post(hooked.path + "/notices")["queue"])
        for queue, count in (unread, 1), (retrying, 6), (dying, 10), (hooked, 1):
            queue.add(count)
        end(retrying.run(6), "failed", delayMs=HOUR)
        end(dying.run(10) + hooked.run(1), "dlq")
        end([notices.take()], "dlq")
        wait(8, 4)
        for queue, configured, option, value in [
                (unread, unread, "toleratedWaitSeconds", 3600), (retrying, retrying, "toleratedWaitSeconds", 3600),
                (dying, dying, "lossExpected", True), (hooked, notices, "lossExpected", True)]:
            [found] = critical(queue)
            self.assertIn(option, found["message"])
            self.assertEqual(notices.name in found["message"], configured is notices)
            configured.configure(**{option: value})
            refresh_after(1000)
            self.assertEqual(critical(queue), [])

    def test_a_hold_is_named_with_its_end(self) -> None:
        for hold, subject in ("partition", "the key acme"), ("queue", "the queue"):
            queue = self.queue(keyed=True)
            queue.add(2, key="acme")
            end(queue.run(1, "acme"), "postponed", delayMs=HOUR, hold=hold)
            until = broker.sql("select queen._iso(queen._clock() + interval '1 hour')")
            self.assertEqual(eventually(lambda: queue.conditions().get("limited"))["message"],
                             f"Messages are waiting for a hold. Workers hold {subject} until {until}.")

    def test_jobs_that_a_source_withholds_have_no_forecast(self) -> None:
        queue = self.queue()
        queue.add(100)
        for _ in minutes(4):
            end(queue.run(5))
        self.assertEqual(column(broker.get(queue.path + "/conditions")["backlogs"], "jobs"), [80])
        broker.sql(f"select queen._note_event({queue.id}, 'throttled', '__QUEUE_MODE__')")  # as such a source does
        self.assertEqual(broker.get(queue.path + "/conditions")["backlogs"], [])
