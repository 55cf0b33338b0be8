"""The places of failures, the percentiles of tasks, the top keys of a queue, and the history of a group."""
import re
from concurrent.futures import ThreadPoolExecutor

from clock import Clock
from harness import DAY, HOUR, Broker, Case, Queue, column, fence
from support.waiting import eventually


def setUpModule() -> None:
    global broker, clock
    broker = Broker("statistics: {interval: 1h}\nanalytics: {interval: 1s}")
    broker.disable_autovacuum()
    clock = Clock(broker)


def python_trace(*files: str) -> str:
    frames = "".join(f'  File "{file}", line {n}, in run\n    call()\n' for n, file in enumerate(files, 1))
    return f"Traceback (most recent call last):\n{frames}ValueError: no"


def node_trace(*frames: str) -> str:
    return "\n    at ".join(["Error: no", *frames])


def finish(queue: Queue, acks: list[dict[str, object]]) -> None:
    broker.post("/push", items=[queue.item(f"j{n}") for n in range(len(acks))])
    messages = queue.pop(batch=len(acks))
    broker.post("/ack/batch", acknowledgments=[
        {**fence(message), "taskName": "t", **ack} for message, ack in zip(messages, acks, strict=True)])


class Places(Case):
    def test_the_place_is_the_innermost_frame_of_the_application(self) -> None:
        library = "/venv/lib/python3.12/site-packages/requests/api.py"
        for error, place in [
                (python_trace("/app/tasks.py", "/app/mail.py", library, "/usr/lib/python3.11/ssl.py"), "mail.py:2"),
                (python_trace("/app/tasks.py", "<frozen os>"), "tasks.py:1"),
                (python_trace(library, library), "api.py:2"),
                (python_trace("C:\\app\\tasks.py"), "tasks.py:1"),
                (python_trace("/app/cause.py") + "\n\n" + python_trace("/app/tasks.py"), "tasks.py:1"),
                (python_trace("é" * 300), "é" * 61 + ":1"),
                (node_trace("JSON.parse (<anonymous>)", "get (/app/node_modules/got/a.js:1:2)", "node:net:3:4",
                            "async bill (file:///app/tasks.mjs:5:6)", "/app/main.js:7:8"), "tasks.mjs:5:6"),
                (node_trace("run (bundle.js:1:900)"), "bundle.js:1:900"),
                (node_trace("noon"), None), (python_trace("a\tb"), None), ("no stack", None)]:
            with self.subTest(error):
                queue = Queue(broker)
                finish(queue, [{"status": "dlq", "error": error}])
                self.assertEqual(column(broker.get(queue.path + "/failures")["groups"], "errorPlace"), [place])
                self.assertEqual(len(queue.dead_letters(errorPlace=place or "")), 1)
                self.assertEqual(queue.dead_letters(errorPlace="other.py:1"), [])

    def test_each_group_has_its_own_retry(self) -> None:
        queue = Queue(broker)
        # Every trace has the frame a.js:1:1, and every worker has its own directory.
        finish(queue, [{"status": status, "delayMs": HOUR, "errorType": "Error",
                        "error": node_trace(f"/{status}/a.js:{line}:1", "/app/a.js:1:1")}
                       for line in (1, 2, 3) for status in ("failed", "dlq")])
        groups = broker.get(queue.path + "/failures")["groups"]
        self.assertEqual([(each["errorPlace"], each["retrying"], each["deadLetters"]) for each in groups],
                         [("a.js:1:1", 1, 1), ("a.js:2:1", 1, 1), ("a.js:3:1", 1, 1)])
        self.assertRegex(broker.ctl("failures", queue.name).stdout, r"t +Error +a.js:2:1 +1 +1")
        self.assertEqual(broker.post(queue.path + "/retrying/run", errorPlace="a.js:1:1")["messages"], 1)
        self.assertEqual(queue.replay(errorPlace="a.js:1:1")["replayed"], 1)
        broker.ctl("jobs", "list", queue.name, "--error-place", "a.js:3:1", "--retry")
        self.assertCountEqual(column(queue.pop(batch=10), "jobId"), ["j0", "j1", "j4", "j5"])
        self.assertNotIn("a.js", broker.http("GET", "/metrics/prometheus")[1])

    def test_a_bulk_retry_counts_the_jobs_that_are_not_due(self) -> None:
        queue = Queue(broker)
        broker.wait(queue.start("suspended", taskName="t"), "paid")
        self.assertEqual(broker.ctl("jobs", "list", queue.name, "--task", "t", "--retry").stderr, "")
        for job, task in ("a", "t"), ("b", "t"), ("c", "other"):
            queue.push(job, taskName=task, delayMs=30 * DAY)
        result = broker.ctl("jobs", "list", queue.name, "--task", "t", "--retry")
        self.assertIn("scheduled jobs (2) before their time", result.stderr)
        queue.await_state("waiting", "a")


class Percentiles(Case):
    def test_they_cover_all_minutes_and_outcomes(self) -> None:
        queue = Queue(broker)
        for first, status in (1, "completed"), (41, "completed"), (81, "dlq"):
            finish(queue, [{"status": status, "errorType": "E", "durationMs": 10 * n, "waitMs": 1000 * n}
                           for n in range(first, min(first + 40, 101))])
            [task] = broker.get("/tasks", queue=queue.name)["tasks"]
            clock.advance(60_000 if first > 1 else 1)
        self.assert_has(task, durationP50Ms=500, durationP95Ms=950, waitP50Ms=50_000, waitP95Ms=95_000)
        self.assertRegex(broker.ctl("tasks", "stats", queue.name).stdout, "500 +950 +50000 +95000")
        metrics = broker.http("GET", "/metrics/prometheus")[1]
        for name, expected in ("run", {0.01: 1, 0.3: 30, 1: 100}), ("wait", {0.3: 0, 60: 60, float("inf"): 100}):
            buckets = re.findall(f'queen_task_{name}_duration_seconds_bucket{{queue="{queue.name}",task="t",'
                                 r'le="(.*)"} (\d+)', metrics)
            self.assertLessEqual(expected.items(), {float(bound): int(n) for bound, n in buckets}.items())

    def test_a_report_waits_for_counts_that_are_being_stored(self) -> None:
        queue = Queue(broker)
        blocked = "select count(*) from pg_locks where relation = 'queen.task_minutes'::regclass and not granted"
        with ThreadPoolExecutor() as pool, broker.session("begin; lock queen.task_minutes in share mode; select 1;"):
            finish(queue, [{"durationMs": 10}])
            pool.submit(broker.get, "/tasks")
            eventually(lambda: clock.session.run(blocked) != "0")
            report = pool.submit(broker.get, "/tasks", queue=queue.name)
            broker.sql("select")  # takes longer than a report that does not wait
        self.assertEqual(column(report.result()["tasks"], "completed"), [1])

    def test_the_broker_and_the_database_agree_on_every_bucket(self) -> None:
        queue, times = Queue(broker), {0, 365 * DAY, *(round(1.15 ** n) for n in range(170))}
        finish(queue, [{"taskName": str(time), "waitMs": time} for time in times])
        tasks = broker.get("/tasks", queue=queue.name)["tasks"]
        self.assertEqual(len(tasks), len(times))
        for task in tasks:
            time = int(task["taskName"])
            self.assertAlmostEqual(task["waitP50Ms"], time, delta=1 + time / 6)
            self.assertIsNone(task["durationP50Ms"])


class TopKeys(Case):
    def customers(self) -> Queue:
        queue = Queue(broker, keyed=True, maxInFlight=2, leaseTime=3600, weights={"gold-*": 4})
        for key, jobs in ("served", 1), ("early", 3), ("gold-big", 9):
            broker.post("/push", items=[queue.item(None, partition=key)] * jobs)
            queue.pop(key, batch=10)
            clock.advance(60_000)
        return queue

    def test_a_job_that_is_held_by_a_limit_waits(self) -> None:
        queue = self.customers()
        report = broker.get(queue.path + "/top-keys")
        self.assert_has(report, partial=False, rankedAt=None, busiest=[
            {"key": "gold-big", "backlog": 9, "running": 2, "weight": 4, "waitSeconds": 60},
            {"key": "early", "backlog": 3, "running": 2, "weight": 1, "waitSeconds": 120},
            {"key": "served", "backlog": 1, "running": 1, "weight": 1, "waitSeconds": None}])
        self.assertEqual(column(report["longestWaiting"], "key"), ["early", "gold-big"])
        self.assertRegex(broker.ctl("limits", "top-keys", queue.name).stdout, r"LONGEST WAITING.*\nearly +3 +2 +1 +120")
        self.assertEqual(broker.status("GET", "/resources/queues/unknown/top-keys"), 404)

    def test_a_large_queue_costs_less_than_a_page_for_each_key(self) -> None:
        queue, keys = self.customers(), 4000
        broker.post("/push", items=[queue.item(None, partition=f"k{n}") for n in range(keys)])
        self.assertTrue(broker.get(queue.path + "/top-keys")["partial"])
        broker.post("/stats/refresh")
        report = broker.get(queue.path + "/top-keys")
        self.assertFalse(report["partial"])
        self.assertEqual(column(report["busiest"], "key")[:2], ["gold-big", "early"])
        self.assertEqual(column(report["longestWaiting"], "key")[:2], ["early", "gold-big"])
        call = f"select queen.top_keys_v1(tenant_id, name) from queen.queues where id = {queue.id}"
        plan = clock.session.run(f"{call}; explain (analyze, buffers) {call}")
        self.assertLess(int(re.findall(r"shared hit=(\d+)", plan)[0]), keys / 2)


class GroupHistory(Case):
    def setUp(self) -> None:
        self.queue = Queue(broker)
        broker.push(self.queue.name, 9)
        eventually(lambda: broker.sql("select count(*) from queen.broker_minutes") != "0")

    def consume(self, **counts: int) -> None:
        for group, count in counts.items():
            self.queue.pop(consumerGroup=group, batch=count, autoAck="true")
        self.queue.conditions()  # refreshes the statistics
        clock.advance(60_000)

    def history(self, **group: str) -> list[int]:
        return column(broker.get("/analytics/queue-ops", queue=self.queue.name, **group)["backlog"], "messages")

    def test_each_group_has_its_own_changes_until_it_is_deleted(self) -> None:
        self.consume(fast=4, slow=1)
        self.consume(fast=4)
        self.assertEqual([self.history(group="fast"), self.history(group="slow"), self.history()], [[5, 1], [8], [8]])
        broker.native("DELETE", "/consumer-groups/fast")
        self.consume()
        self.assertEqual(self.history(group="fast"), [])

    def test_a_group_keeps_120_changes(self) -> None:
        self.consume(g=1)
        rows = f"from queen.group_backlogs where queue_id = {self.queue.id}"
        broker.sql("insert into queen.group_backlogs "
                   f"select queue_id, consumer_group, minute - generate_series(1, 200) * interval '1 day', 9 {rows}")
        self.consume(g=1)
        self.assertEqual(broker.sql(f"select count(*) {rows}"), "120")
        self.assertEqual(self.history(group="g"), [9, 8, 7])
