"""What the conditions say about an incident: which work, which error, how much, and what to do."""
import os
import shutil
import subprocess
from itertools import product
from pathlib import Path

import progress_test
from harness import HOUR, Broker, column, unique
from progress_test import MINUTE, Progress, Tasks, end, minutes, refresh_after, wait
from support.psql import Connection
from support.waiting import eventually


def setUpModule() -> None:
    global broker
    progress_test.setUpModule()
    broker = progress_test.broker


class Outages(Progress):
    def test_the_age_on_pages_includes_retries_and_the_lag_does_not(self) -> None:
        retried, stepped = self.queue(), self.queue()
        retried.add(5)
        end(retried.run(5), "failed", delayMs=HOUR, errorType="AuthError")
        job = stepped.start(taskName="t")
        broker.step(job, "save", name="charge", kind="attempt", attempts=1, timeoutMs=HOUR, value={})
        broker.step(job, "await", suspend=True, waits=[], timeoutMs=HOUR)
        wait(8, 4)
        self.assert_has(self.assert_found(retried, "stalled", "t", cause="retrying"),
                        level="critical", errorType="AuthError", messages=5)
        self.assert_quiet(stepped)
        for queue in retried, stepped:
            for kind in "queues", "groups":
                [row] = broker.get(f"/resources/search/{kind}", queue=queue.name)["rows"]
                self.assert_has(row, oldestSeconds=480, lagSeconds=0)

    def test_blocked_keys_are_counted_and_named_with_their_group_and_error(self) -> None:
        queue = self.queue(ordering="partition")
        for key in "abc":
            queue.add(3, None, key)
            broker.ack(queue.pop(key, consumerGroup="sink")[0], "failed", consumerGroup="sink", delayMs=HOUR,
                       error="sink is down\n  at store")
        wait(8, 4)
        found = self.assert_found(queue, "stalled", None, cause="blocked", keys=3)
        self.assert_has(found, level="critical", group="sink", messages=6)
        self.assertIn('"sink is down"', found["message"])

    def test_a_first_retry_may_wait_behind_a_backlog_that_moves(self) -> None:
        queue = self.queue()
        queue.add(8)
        end(queue.run(8), "failed", delayMs=1000)
        for _ in minutes(10, 2):
            queue.work(task="other", key="other")
        self.assertNotIn("stalled", queue.reasons())

    def test_a_failing_job_that_uses_up_the_rate_is_named(self) -> None:
        queue = self.queue(rate="1/m", retryLimit=100)
        queue.add(20)
        for _ in minutes(10):
            queue.keep_worker_alive()
            end(queue.run(1), "failed", delayMs=1000, errorType="AuthError")
        self.assert_has(self.assert_found(queue, "stalled", "t", cause="retrying"),
                        level="critical", errorType="AuthError")

    def test_the_start_of_an_at_most_once_job_is_no_failure(self) -> None:
        queue = self.queue()
        job = queue.start(taskName="t")
        broker.step(job, "save", name="$start", kind="attempt", attempts=1, value=job["transactionId"])
        end([job])
        self.assert_has(broker.get("/tasks", queue=queue.name)["tasks"][0], completed=1, failed=0)

    def test_the_age_of_a_workflow_continues_when_its_step_starts_again(self) -> None:
        queue = self.queue(retryLimit=100)
        for number in range(5):
            queue.push(f"j{number}", taskName="t")
        for minute in minutes(16, 2):
            if minute >= 10:
                self.assert_has(self.assert_found(queue, "stalled", "t", cause="retrying"), level="critical")
            for number in range(5):
                broker.post(queue.job_path(f"j{number}") + "/retry")
                job = queue.take()
                if minute % 4:  # the step has used up its retries
                    broker.step(job, "fail", name="charge")
                    end([job], "failed", delayMs=HOUR, errorType="OSError")
                else:
                    broker.step(job, "save", name="charge", kind="attempt", attempts=1, timeoutMs=HOUR, value={})
                    broker.step(job, "await", suspend=True, waits=[], timeoutMs=HOUR)

    def test_holds_on_both_keys_of_a_queue_are_critical(self) -> None:
        queue = self.queue(keyed=True)
        for _ in minutes(9):
            for key in "ab":
                queue.add(2, key=key)
                end(queue.run(1, key), "postponed", delayMs=30_000, hold="partition")
        self.assertEqual(self.assert_found(queue, "stalled", "t", cause="hold")["level"], "critical")

    def test_restarts_that_let_no_job_finish_are_critical(self) -> None:
        queue = self.queue()
        queue.add(1)
        queue.add(3, key="behind")
        queue.keep_worker_alive()
        end(queue.run(1), "postponed", interrupted=True)
        refresh_after(MINUTE // 2)
        for _ in range(18):
            jobs = queue.run(1)
            refresh_after(MINUTE // 2)
            end(jobs, "postponed", interrupted=True)
        self.assertIn("critical", column(queue.found(), "level"))

    def report_for(self, count: int, queue: Tasks, **group: object) -> None:
        for _ in range(0, count, 2):
            progress_test.clock.advance(2 * MINUTE)
            broker.post("/workers", id=queue.name, queues=[{"name": queue.name, "groups": [group]}])
            eventually(lambda: broker.get("/workers", queue=queue.name)["counts"]["live"])
            refresh_after(0)

    def test_a_worker_that_has_never_popped_gives_its_reason(self) -> None:
        queue = self.queue()
        queue.add(1)
        self.report_for(8, queue, waitsFor="endpoint")
        self.assertIn("endpoint", self.assert_found(queue, "stalled", None, cause="idle")["nextStep"])

    def test_leased_jobs_may_wait_for_their_batch(self) -> None:
        queue = self.queue()
        queue.work()
        queue.add(10)
        queue.run(10)
        self.report_for(10, queue, waitsFor="batch", waitMs=8 * MINUTE)
        self.assert_quiet(queue)
        self.report_for(4, queue)
        self.assertEqual(self.assert_found(queue, "stalled", "t", cause="hanging")["level"], "critical")

    def test_a_short_tolerated_wait_does_not_limit_how_long_jobs_run(self) -> None:
        queue = self.queue(toleratedWaitSeconds=60)
        queue.work(ms=20 * MINUTE)
        queue.add(10)
        queue.run(10)
        wait(20, 5)
        self.assert_quiet(queue)

    def test_timers_are_overdue_without_a_driver_and_before_their_queue_exists(self) -> None:
        alone, name = Broker("plugins: [{name: sqlscan, path: sqlscan.so}]\ncandidates: {default: sqlscan}"), unique()
        self.addCleanup(alone.close)
        alone.push(name, delayMs=1)
        self.assertEqual(alone.get("/resources/conditions")["conditions"], [])
        alone.sql("update queen.log_timers set deliver_at = now() - interval '1 h', "
                  "created_at = now() - interval '1 h'")
        [found] = alone.get("/resources/conditions")["conditions"]
        self.assert_has(found, queue=name, reason="timers_overdue", level="critical", messages=1)
        eventually(lambda: 'reason="timers_overdue",level="critical"' in alone.http("GET", "/metrics/prometheus")[1])

    def test_a_standby_that_holds_back_vacuum_has_an_age(self) -> None:
        folder, data = broker.folder / "standby", Path(broker.sql("show data_directory"))
        programs = Path(broker.sql("select setting from pg_config where name = 'BINDIR'"))
        broker.sql("select pg_create_physical_replication_slot('standby', true)")
        folder.mkdir(0o700)
        shutil.chown(folder, data.owner())

        def run(program: str, *arguments: str) -> None:
            subprocess.run([programs / program, "-D", folder, *arguments], check=True, cwd=folder,
                           stdout=subprocess.DEVNULL, user=data.owner() if os.getuid() == 0 else None)

        with open(broker.sql("show hba_file"), "a") as rules:
            print("local replication all trust", file=rules)
        broker.sql("select pg_reload_conf()")
        run("pg_basebackup", "-d", broker.conninfo, "-R", "-S", "standby", "--no-sync", "--checkpoint=fast")
        run("pg_ctl", "start", "-l", "standby.log", "-o", f"-k {folder} -h '' -c hot_standby_feedback=on "
            f"-c wal_receiver_status_interval=1 -N {broker.sql('show max_connections')}")
        self.addCleanup(run, "pg_ctl", "stop", "-m", "immediate")
        reader = Connection(f"{broker.conninfo} host={folder}")
        reader.run("begin isolation level repeatable read; select 1")
        eventually(lambda: broker.sql("select count(xmin) from pg_replication_slots") == "1")
        for _ in minutes(20, 10):
            self.queue()
        self.assertEqual(broker.get("/resources/conditions")["oldestSnapshotSeconds"], 600)
        reader.close()
        eventually(lambda: not broker.get("/resources/conditions")["oldestSnapshotSeconds"])


class Losses(Progress):
    def unread(self, **options: object) -> Tasks:
        """Seven messages, of which the group billing has finished two and the group search all."""
        queue = self.queue(**options)
        queue.add(7, None)
        for group, count in ("billing", 2), ("search", 7):
            queue.pop(batch=count, consumerGroup=group, autoAck="true")
        return queue

    def expire(self, queue: Tasks, rule: str = "retention") -> list[tuple[str, int, str]]:
        broker.sql(f"select queen.log_retention_step_v1(id, queen._clock() + interval '1 s', null, 1000, '{rule}') "
                   f"from {queue.partitions} p")
        return [(each["group"], each["messages"], each["level"])
                for each in broker.get(queue.path + "/conditions")["conditions"] if each["reason"] == "expired"]

    def test_retention_counts_each_unfinished_message_once(self) -> None:
        for ordering in "none", "partition":
            untouched, failed, leased, purged = (self.unread(ordering=ordering) for _ in range(4))
            for queue in failed, purged:
                broker.ack(queue.pop(batch=1, consumerGroup="billing")[0], "failed", consumerGroup="billing",
                           delayMs=HOUR)
            [message] = leased.pop(batch=1, consumerGroup="billing")
            self.assertEqual(self.expire(leased), [("billing", 4, "critical")])
            broker.ack(message, consumerGroup="billing")
            for queue, lost in (untouched, 5), (failed, 5), (leased, 4):
                self.assertEqual(self.expire(queue), [("billing", lost, "critical")])
            self.assertEqual(self.expire(purged, "purge"), [])

    def test_retries_that_a_pop_passes_as_expired_count_once(self) -> None:
        for ordering, has_newer in product(("none", "partition"), (False, True)):
            with self.subTest(ordering=ordering, has_newer=has_newer):
                queue = self.queue(ordering=ordering, retentionEnabled=True, retentionSeconds=120)
                queue.add(3)
                end(queue.run(3), "failed", delayMs=0)
                wait(3, 3)
                if has_newer:
                    queue.add(1)
                end(queue.run(5), "failed", delayMs=0)
                end(queue.run(5))
                self.assertEqual(self.expire(queue), [(None, 3, "critical")])

    def test_an_expected_loss_is_a_warning(self) -> None:
        sqs = self.unread()
        broker.sql(f"insert into queen.queue_metadata values ({sqs.id}, 1, '{{}}')")
        for queue in self.unread(lossExpected=True), self.unread(ttl=86400), sqs:
            self.assertEqual(self.expire(queue), [("billing", 5, "warning")])

    def test_a_loss_is_logged_once_and_its_counter_outlasts_the_condition(self) -> None:
        queue = self.unread()
        self.expire(queue)
        for _ in minutes(80, 40):
            self.assertIn("expired", queue.reasons())
        self.assertNotIn("expired", queue.reasons())
        self.assertEqual(broker.log().count(f'queue="{queue.name}" group="billing" messages=5'), 1)
        self.assert_metric(f'queen_group_lost_messages_total{{queue="{queue.name}",group="billing"}} 5')

    def test_jobs_that_expire_need_capacity_and_come_before_warnings(self) -> None:
        queue = self.queue()
        queue.work(9)
        queue.add(10)
        end(queue.run(10), "dlq", errorType="Expired")
        broker.post(queue.path + "/pause")
        found = queue.conditions()
        self.assertEqual(column(found.values(), "level"), ["critical", "warning", "warning", "warning"])
        self.assertIn("10 of 19 jobs of the task t have expired", found["jobs_lost"]["message"])
        self.assertIn("9 jobs have completed", found["failing"]["message"])
        for reason in "jobs_lost", "failing":
            self.assertIn("Add workers", found[reason]["nextStep"])

    def test_a_healthy_group_does_not_hide_one_whose_messages_die(self) -> None:
        queue = self.queue()
        queue.add(300, None)
        for _ in minutes(4):
            for group, dead, completed in ("billing", 5, 0), ("search", 5, 50):
                for status, count in ("dlq", dead), ("completed", completed):
                    jobs = queue.pop(batch=count, consumerGroup=group) if count else []
                    for job in jobs:
                        broker.ack(job, status, consumerGroup=group, error="Traceback (most recent):\nKeyError: 7\n")
        [lost] = [each for each in broker.get(queue.path + "/conditions")["conditions"] if each["level"] == "critical"
                  and each["reason"] == "jobs_lost"]
        self.assertIn('of the group billing have died, some with "KeyError: 7"', lost["message"])

    def test_a_group_that_keeps_up_can_lose_its_messages_too(self) -> None:
        own = Broker()
        self.addCleanup(own.close)
        queue = Tasks(own)
        own.post("/push", items=[queue.item(None)] * 12)
        for group, status in ("billing", "dlq"), ("search", "completed"):
            for job in queue.pop(batch=12, consumerGroup=group):
                own.ack(job, status, consumerGroup=group)
        own.stop()  # stores the queue's statistics
        own.start()
        self.assert_has(queue.conditions()["jobs_lost"], level="critical", group="billing", messages=12)

    def test_jobs_that_leave_no_dead_letter_are_lost_too(self) -> None:
        queue = self.queue(retryLimit=0, deadLetterQueue=False, dlqAfterMaxRetries=False)
        queue.add(10)
        end(queue.run(10), "failed")
        self.assertEqual(queue.dead_letters(), [])
        self.assert_has(queue.conditions()["jobs_lost"], level="critical", taskName="t", messages=10)

    def test_jobs_that_die_without_an_ack_are_lost_too(self) -> None:
        queue = self.queue(maxDeliveries=2)
        queue.add(10)
        while jobs := queue.run(10):
            for job in jobs:
                broker.end_lease(job)
        eventually(lambda: not queue.run(10) and len(queue.dead_letters()) == 10)
        self.assert_has(queue.conditions()["jobs_lost"], level="critical", taskName="t", messages=10)

    def test_a_dead_hook_appears_on_its_queue_until_it_is_replayed(self) -> None:
        queue = self.queue()
        notices = Tasks(broker, broker.post(queue.path + "/notices")["queue"])
        broker.ack(queue.start(), "dlq")
        end([notices.take()], "dlq", errorType="KeyError")
        self.assert_has(queue.conditions()["hook_dead"], level="critical", errorType="KeyError")
        self.assertIn(notices.name, queue.conditions()["hook_dead"]["nextStep"])
        notices.replay()
        self.assertNotIn("hook_dead", queue.reasons())
