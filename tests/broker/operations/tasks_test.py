"""Finding the jobs of a task, and acting on many of them, over HTTP and with queenctl."""
import json
import re
import uuid
from itertools import product

from harness import HOUR, Broker, Case, Queue, column, fence, unique
from support.waiting import eventually

HOSTILE = "<b>\"x\\\x1b[2J\x9b\x07\r\ny"

# id, task, partition, and the status, type and text of its ack
JOBS = [("a1", "mail", "p", "failed", "Timeout", "took 100% too long"), ("a2", "mail", "q", "failed", "Refused", "no"),
        ("a3", "mail", "p", "dlq", "Timeout", "took long"), ("b1", "sms", "q", "dlq", "Refused", "no_credit"),
        ("b2", "sms", "p", "completed", None, None), ("b%", None, "p", "dlq", None, "unnamed"),
        ("c1", None, "q", "failed", None, "unnamed"), ("c2", "sms", "q", None, None, None)]


def setUpModule():
    global broker
    broker = Broker("statistics: {interval: 1s}")


def filled():
    queue = Queue(broker, retryDelay=HOUR)
    for job, task, partition, status, kind, error in JOBS:
        queue.push(job, partition=partition, taskName=task)
        if status:
            broker.ack(queue.take(), status, taskName=task, errorType=kind, error=error, durationMs=10, waitMs=4)
    return queue


def states(queue):
    return {job["jobId"]: job["state"] for job in broker.get(f"/jobs/{queue.name}")["jobs"]}


def due(queue, count):
    """The jobs that can be delivered. Waiting pops must find `count` of them."""
    messages = [queue.take() for _ in range(count)] + [m for name in ("p", "q", "Default") for m in queue.pop(name)]
    return " ".join(sorted(column(messages, "jobId")))


def pages(path, rows, **query):
    found = []
    while True:
        page = broker.get(path, **query)
        found += column(page[rows], "jobId")
        query["after"] = page.get("pagination", page)["next"]
        if not query["after"]:
            return found


def in_pages(path, count, **body):
    total = 0
    while True:
        page = broker.post(path, limit=1, **body)
        assert page["next"] != body.get("after", ""), "the cursor has not moved"
        total, body["after"] = total + page[count], page["next"]
        if not body["after"]:
            return total


class Lists(Case):
    FILTERS = [({}, "a1 a2 a3 b1 b2 b% c1 c2"), ({"taskName": "mail"}, "a1 a2 a3"), ({"taskName": ""}, "b% c1"),
               ({"errorType": "Timeout"}, "a1 a3"), ({"errorType": ""}, "b2 b% c1 c2"), ({"error": "%"}, "a1"),
               ({"error": "_"}, "b1"), ({"error": "long"}, "a1 a3"), ({"partition": "q"}, "a2 b1 c1 c2"),
               ({"taskName": "mail", "errorType": "Refused"}, "a2"), ({"taskName": "mai"}, "")]

    @classmethod
    def setUpClass(cls):
        cls.queue = filled()

    def test_jobs(self):
        path, middle = f"/jobs/{self.queue.name}", self.queue.job("b1")["createdAt"]
        for query, ids in self.FILTERS + [
                ({"state": "dead"}, "a3 b1 b%"), ({"state": "retrying"}, "a1 a2 c1"), ({"state": "waiting"}, "c2"),
                ({"state": "completed"}, "b2"), ({"state": "running"}, ""), ({"idPrefix": "b"}, "b1 b2 b%"),
                ({"idPrefix": "b%"}, "b%"), ({"from": middle}, "b1 b2 b% c1 c2"), ({"to": "2020-01-01T00:00:00Z"}, "")]:
            with self.subTest(query):
                self.assertEqual(pages(path, "jobs", limit=2, **query), ids.split()[::-1])
                self.assert_has(broker.get(path, count="true", **query), count=len(ids.split()), atLeast=False)

    def test_retrying_messages_and_dead_letters(self):
        for query, ids in self.FILTERS:
            with self.subTest(query):
                retrying, path = [job for job in ids.split() if job in "a1 a2 c1"], self.queue.path + "/retrying"
                self.assertCountEqual(pages(path, "messages", limit=1, consumerGroup="__QUEUE_MODE__", **query),
                                      retrying)
                self.assertEqual(broker.get(path, count="true", **query)["count"], len(retrying))
                self.assertEqual(pages("/dlq", "messages", queue=self.queue.name, limit=1, **query),
                                 [job for job in ids.split() if job in "a3 b1 b%"][::-1])

    def test_failures_are_grouped(self):
        groups = broker.get(self.queue.path + "/failures")["groups"]
        self.assertEqual([(g["taskName"], g["errorType"], g["retrying"], g["deadLetters"]) for g in groups],
                         [("mail", "Timeout", 1, 1), (None, None, 1, 1), ("mail", "Refused", 1, 0),
                          ("sms", "Refused", 0, 1)])
        self.assertEqual(column(groups, "example")[1:], ["unnamed", "no", "no_credit"])

    def test_statistics_and_metrics(self):
        mail, sms = broker.get("/tasks", queue=self.queue.name)["tasks"]
        self.assert_has(mail, taskName="mail", completed=0, failed=3, deadLettered=1, durationMs=10, waitMs=4,
                        errorTypes=[{"errorType": "Timeout", "failed": 2}, {"errorType": "Refused", "failed": 1}])
        self.assert_has(sms, taskName="sms", completed=1, failed=1)
        metrics, labels = broker.http("GET", "/metrics/prometheus")[1], f'queue="{self.queue.name}",task="mail"'
        for line in [f'attempts_total{{{labels},result="failed"}} 3', f"dead_letters_total{{{labels}}} 1",
                     f"runs_total{{{labels}}} 3", f"run_seconds_total{{{labels}}} 0.03",
                     f"starts_total{{{labels}}} 3", f"wait_seconds_total{{{labels}}} 0.012"]:
            self.assertRegex(metrics, f"(?m)^queen_task_{re.escape(line)}0*$")
        self.assertNotIn("no_credit", metrics)

    def test_bad_requests(self):
        jobs, retrying = f"/jobs/{self.queue.name}", self.queue.path + "/retrying"
        for target in [f"{jobs}?state=nonsense", f"{jobs}?after=x", f"{jobs}?from=x", f"{jobs}?taskName=%00",
                       f"{jobs}?error=%ff", f"{retrying}?after=x", "/dlq?after=x", "/dlq?errorType=%00"]:
            with self.subTest(target):
                self.assertEqual(broker.status("GET", target), 400)
        for target in "/jobs/unknown", "/resources/queues/unknown/retrying", "/resources/queues/unknown/failures":
            self.assertEqual(broker.status("GET", target), 404, target)

    def test_a_sparse_filter_returns_a_cursor(self):
        queue = Queue(broker)
        queue.push("oldest", taskName="rare")
        broker.sql("insert into queen.jobs (queue_id, job_id, transaction_id, priority, created_at, check_at, outcome,"
                   f" finished_at, timer_key) select {queue.id}, n, n, 0, now(), 'infinity', 'cancelled', now(), n "
                   "from generate_series(1, 25000) n")
        path = f"/jobs/{queue.name}"
        self.assertEqual(broker.get(path, taskName="rare", count="true"),
                         {"count": 1, "states": {"waiting": 1}, "atLeast": False})
        self.assertIn("oldest", broker.ctl("jobs", "list", queue.name, "--state", "waiting").stdout)
        self.assertEqual(pages(path, "jobs", taskName="rare"), ["oldest"])
        self.assertEqual(column(broker.get(path, idPrefix="old")["jobs"], "jobId"), ["oldest"])


class BulkCommands(Case):
    def assert_changes(self, command, count, changes):
        """Runs a command twice. The second time, it must find nothing to do."""
        queue = filled()
        expected = {job: state for job, state in {**states(queue), **changes}.items() if state}
        self.assertEqual([command(queue), command(queue)], [count, 0])
        self.assertEqual(states(queue), expected)
        return queue

    def test_jobs(self):
        for body, count, changes, ids, letters in [
                ({"action": "cancel", "partition": "q"}, 3, dict.fromkeys(["a2", "c1", "c2"], "cancelled"), "", 3),
                ({"action": "retry", "errorType": "Timeout"}, 2, {"a3": "waiting"}, "a1 a3 c2", 2),
                ({"action": "delete", "taskName": "sms"}, 2, {"b1": None, "b2": None}, "c2", 2)]:
            with self.subTest(body):
                queue = self.assert_changes(lambda q, body=body: in_pages(f"/jobs/{q.name}", "changed", **body),
                                            count, changes)
                self.assertEqual(due(queue, len(ids.split())), ids)
                self.assertEqual(len(queue.dead_letters()), letters)

    def test_retries_and_dead_letters(self):
        queue = self.assert_changes(lambda q: in_pages(q.path + "/retrying/run", "messages", taskName="mail"), 2, {})
        self.assertEqual(due(queue, 3), "a1 a2 c2")
        self.assert_changes(lambda q: in_pages("/dlq/replay", "replayed", queue=q.name, partition="p"), 2,
                            {"a3": "waiting", "b%": "waiting"})
        queue = self.assert_changes(lambda q: in_pages("/dlq/delete", "deleted", queue=q.name, taskName=""), 1, {})
        self.assertEqual(column(queue.dead_letters(), "jobId"), ["b1", "a3"])

    def test_a_command_that_is_rejected_changes_nothing(self):
        queue = filled()
        before, ids = broker.get(f"/jobs/{queue.name}"), column(queue.dead_letters(), "id")
        commands = [(f"/jobs/{queue.name}", {"action": action}) for action in ("cancel", "retry", "delete")] + [
            (queue.path + "/retrying/run", {}),
            *product(["/dlq/replay", "/dlq/delete"], [{"queue": queue.name}, {"ids": ids}])]
        for path, body in commands:
            with self.subTest(path, body=list(body)):
                for caller in broker.using("produce-consume"), broker.using(queues=["other"]):
                    self.assertEqual(caller.status("POST", path, **body), 403)
                broker.using(tenant=str(uuid.uuid4())).status("POST", path, **body)
                for mistake in {"task": "mail"}, {"taskName": 1}, {"after": "x"}, {"limit": 0}:
                    self.assertEqual(broker.status("POST", path, **body, **mistake), 400, mistake)
        for path in f"/jobs/{queue.name}", f"/tasks?queue={queue.name}", "/tasks", queue.path + "/failures":
            self.assertEqual(broker.using(queues=["other"]).status("GET", path), 403, path)
        self.assertEqual(broker.using(tenant=str(uuid.uuid4())).get("/tasks")["tasks"], [])
        self.assertEqual((broker.get(f"/jobs/{queue.name}"), column(queue.dead_letters(), "id")), (before, ids))
        self.assertEqual(Queue(broker.using("read-write", [queue.name]), queue.name).replay()["replayed"], 3)


class Names(Case):
    def test_every_way_to_create_a_job_stores_its_task(self):
        queue = Queue(broker)
        queue.push("delayed", delayMs=1, taskName="delayed")
        broker.post("/transaction", operations=[{"type": "push", "items": [queue.item("tx", taskName="tx")]}])
        broker.post("/timers", operations=[{"op": "schedule", "queue": queue.name, "timerKey": "k", "delayMs": 1,
                                            "txn": "t", "payload": "MQ==", "jobId": "timer", "taskName": "timer"}])
        broker.sql(f"select queen.enqueue_batch('{json.dumps([queue.item('sql', taskName='sql')])}')")
        for _ in range(4):
            message = queue.take()
            broker.ack(message, "dlq")
            self.assertEqual(queue.job(message["jobId"])["taskName"], message["jobId"])
        self.assertCountEqual(column(queue.dead_letters(), "taskName"), ["delayed", "tx", "timer", "sql"])

    def test_an_untracked_message_keeps_the_task_of_its_ack(self):
        queue = Queue(broker, ordering="partition")
        broker.ack(queue.start(None), "dlq", taskName="t", errorType="E")
        queue.configure(ackMode="individual")
        for status in "dlq", "failed":
            broker.ack(queue.start(None), status, taskName="t", errorType="E", delayMs=HOUR)
        [group] = broker.get(queue.path + "/failures")["groups"]
        self.assert_has(group, taskName="t", errorType="E", retrying=1, deadLetters=2)

    def test_a_resent_ack_counts_once(self):
        queue = Queue(broker)
        for status in "completed", "failed":
            message = queue.start(None)
            for _ in range(2):
                broker.ack(message, status, taskName="t", delayMs=HOUR)
        message = queue.start(None)
        broker.post("/transaction", operations=[{"type": "ack", **fence(message), "taskName": "t"}])
        self.assert_has(broker.get("/tasks", queue=queue.name)["tasks"][0], completed=2, failed=1)

    def test_a_resent_batch_confirms_its_completions_beside_a_nack(self):
        queue = Queue(broker)
        broker.push(queue.name, 3)
        acks = [{**fence(message), "status": status}
                for message, status in zip(queue.pop(batch=3), ("completed", "failed", "completed"))]
        first, again = (broker.post("/ack/batch", acknowledgments=acks) for _ in range(2))
        self.assertEqual([result["error"] for result in first], [None] * 3)
        self.assertEqual([result["error"] for result in again], [None, "invalid or expired lease", None])

    def test_the_number_of_names_is_bounded(self):
        for field, count in ("taskName", 250), ("errorType", 50):
            queue = Queue(broker, retryDelay=HOUR)
            broker.push(queue.name, count)
            broker.post("/ack/batch", acknowledgments=[
                {**fence(message), "status": "failed", "taskName": "t", field: unique()}
                for message in queue.pop(batch=count)])
            series = re.findall(f'(?m)^queen_task_attempts_total{{queue="{queue.name}",task="(.*)",result="failed"}} '
                                r"(\d+)", broker.http("GET", "/metrics/prometheus")[1])
            self.assertEqual(sum(int(value) for _, value in series), count)
            self.assertLessEqual(len(series), 201)
            worst = broker.get("/tasks", queue=queue.name)["tasks"][0]
            self.assertIn("__other__", [worst["taskName"], *column(worst["errorTypes"], "errorType")])
            self.assertLessEqual(len(worst["errorTypes"]), 21)

    def test_control_characters_reach_no_terminal_and_no_metric(self):
        queue = Queue(broker, retryDelay=HOUR)
        for n in range(6):
            broker.ack(queue.start(str(n), taskName=HOSTILE), "dlq" if n else "failed", taskName=HOSTILE,
                       errorType=HOSTILE, error=HOSTILE + "\0")
        eventually(lambda: broker.get("/tasks") and "failing" in queue.reasons())
        for command in "jobs list", "retrying", "failures", "tasks stats", "dlq list", "why", "jobs show":
            with self.subTest(command):
                text = broker.ctl(*command.split(), queue.name, *["0"] * (command == "jobs show")).stdout
                self.assertIn("<b>", text)
                self.assertNotRegex(text, "[\0-\t\v-\x1f\x7f-\x9f]|\ny")
        metrics = eventually(lambda: re.findall(f'(?m)^queen_task_failing{{queue="{queue.name}".*',
                                                broker.http("GET", "/metrics/prometheus")[1]))
        self.assertRegex(metrics[0], r',task="<b>\\"x\\\\[^"]*y",error_type="<b>\\"x\\\\[^"]*y"} \d+$')

    def test_the_list_of_consumers_shows_what_each_holds(self):
        for queue, tasks in (Queue(broker), ["mail"]), (Queue(broker, ordering="partition", ackMode="cumulative"), []):
            queue.push("j" if tasks else None, taskName="mail")
            for name in "busy", "idle":
                broker.native("GET", f"/pop/queue/{queue.name}?consumerId={name}")
            rows = broker.get("/resources/search/consumers", queue=queue.name)["rows"]
            self.assertEqual([(row["name"], row["held"], row["heldTasks"]) for row in rows],
                             [("busy", 1, tasks), ("idle", 0, [])])

    def test_a_listed_name_can_be_selected(self):
        queue = Queue(broker)
        queue.push(taskName=HOSTILE)
        self.assertEqual(pages(f"/jobs/{queue.name}", "jobs", taskName=queue.job()["taskName"]), ["j"])


class Queenctl(Case):
    def ctl(self, *arguments, status=0):
        result = broker.ctl(*arguments)
        self.assertEqual(result.returncode, status, result.stderr)
        return result.stdout

    def test_lists(self):
        queue = filled()
        for command, flags, pattern in [
                ("jobs list", ["--task", "mail", "--state", "dead"], r"\A.*\n.*a3 .*mail .*\n\Z"),
                ("jobs list", ["--id-prefix", "b", "--count"], r"\A3\b"),
                ("jobs list", ["--task", "", "--count"], r"\A2\b"),
                ("retrying", ["--error-type", "Refused"], r"\A.*\n.*a2.*\n\Z"), ("retrying", ["--count"], r"\A3\b"),
                ("failures", [], r"mail +Timeout +1 +1 +took"), ("tasks stats", [], r"mail +0 +3\b")]:
            with self.subTest(command, flags=flags):
                self.assertRegex(self.ctl(*command.split(), queue.name, *flags), pattern)
                self.ctl(*command.split(), "unknown", status=0 if command == "tasks stats" else 1)
        first = broker.ctl("jobs", "list", queue.name, "--limit", "7")
        after = re.search(r"--after (\S+)", first.stdout + first.stderr)[1]
        rest = json.loads(self.ctl("jobs", "list", queue.name, "--after", after, "--json"))
        self.assertEqual(column(rest["jobs"], "jobId"), ["a1"])

    def test_commands(self):
        queue = filled()
        self.ctl("jobs", "list", queue.name, "--cancel", "--delete", status=2)
        self.ctl("retrying", queue.name, "--run", "--error", "100%")
        self.ctl("jobs", "list", queue.name, "--cancel", "--id-prefix", "c")
        self.ctl("jobs", "list", queue.name, "--delete", "--state", "completed")
        self.ctl("dlq", "purge", queue.name, "--task", "")
        self.ctl("dlq", "replay-all", queue.name, "--error-type", "Refused")
        self.assertEqual(due(queue, 2), "a1 b1")
        self.assertEqual((column(queue.dead_letters(), "jobId"), "b2" in states(queue)), (["a3"], False))
        queue.push("a3")
        self.ctl("dlq", "replay-all", queue.name, status=1)
        self.ctl("jobs", "list", queue.name, "--retry", "--task", "mail")
        self.assertEqual(due(queue, 2), "a2 a3")

    def test_a_command_covers_every_page(self):
        queue = Queue(broker, retryLimit=0)
        broker.post("/push", items=[queue.item(str(n)) for n in range(1100)])
        broker.post("/ack/batch", acknowledgments=[{**fence(message), "status": "failed"}
                                                   for message in queue.pop(batch=1100)])
        self.ctl("dlq", "replay-all", queue.name)
        self.assertEqual((queue.pending(), queue.dead_letters()), (1100, []))
        self.ctl("jobs", "list", queue.name, "--cancel")
        self.assertEqual(queue.pending(), 0)
