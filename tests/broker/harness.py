"""A broker that checks tokens, and a queue with shortcuts for tracked jobs."""
import copy
import functools
import re
import subprocess
import unittest
import uuid
from collections import Counter
from contextlib import contextmanager
from typing import Any
from urllib.parse import quote, urlencode

from support.checked_broker import CheckedBroker
from support.tokens import SECRET, bearer
from support.waiting import eventually

HOUR = 3_600_000
DAY = 24 * HOUR


def unique():
    return uuid.uuid4().hex


def fence(message):
    return {name: message[name] for name in ("partitionId", "offset", "leaseId")}


def suspension(name: str, **fields: object) -> dict[str, Any]:
    """The operation that suspends a job until the signal `name` arrives, or until its `timeoutMs`."""
    return {"op": "await", "suspend": True, "waits": [{"name": name, "signals": [name], "sleep": True, **fields}]}


def column(rows, name):
    return [row.get(name) for row in rows]


def commit(session):
    print("commit and chain;", file=session.stdin, flush=True)


class Broker(CheckedBroker):
    """Its requests carry an admin's token."""

    def __init__(self, config="", **options):
        super().__init__(f"auth: {{enabled: true, secret: {SECRET}}}\n{config}", **options)
        self.token = bearer(role="admin")

    def using(self, role="admin", queues=None, tenant=None):
        """The same broker with another token."""
        other = copy.copy(self)
        other.token = bearer(role=role, queen_queues=queues, queen_tenant=tenant)
        return other

    def http(self, method, target, body=None, headers=None):
        return super().http(method, target, body, {**self.token, **(headers or {})})

    def ctl(self, *arguments):
        return super().ctl(*arguments, QUEEN_TOKEN=self.token["Authorization"].removeprefix("Bearer "))

    def sql_error(self, statement):
        return subprocess.run([*self.psql, "-vVERBOSITY=verbose", "-c", statement], capture_output=True, text=True,
                              check=False).stderr

    def statements(self):
        """How often the broker has run each statement."""
        page = self.http("GET", "/metrics/prometheus")[1]
        return Counter({name: int(count)
                        for name, count in re.findall(r'queen_store_statements_total{statement="(\w+)"} (\d+)', page)})

    def disable_autovacuum(self):
        """For tests that count buffers: a vacuum discards cached plans, and planning again uses hundreds."""
        for table in self.sql("select tablename from pg_tables where schemaname = 'queen'").split():
            self.sql(f"alter table queen.{table} set (autovacuum_enabled = off)")

    @contextmanager
    def session(self, statement):
        """Keeps a database session open after a statement that returns one row."""
        with subprocess.Popen(self.psql, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as session:
            print(statement, file=session.stdin, flush=True)
            session.stdout.readline()
            yield session
            # If psql only disconnected, the server could hold its locks after it has exited.
            print("rollback; select pg_advisory_unlock_all();", file=session.stdin, flush=True)

    def is_any_statement_blocked(self):
        return self.sql("select count(*) from pg_locks where not granted") != "0"

    def get(self, path, **query):
        return self.native("GET", f"{path}?{urlencode(query)}")

    def post(self, path, **body):
        return self.native("POST", path, body)

    def status(self, method, path, **body):
        return self.call(method, path, body)[0]

    def ack(self, message, status="completed", **fields):
        return self.post("/ack", **fence(message), status=status, **fields)[0]

    def step(self, message, op, **fields):
        return self.post("/steps", items=[{**fence(message), "op": op, **fields}])["results"][0]

    def save(self, message, name, value=1):
        return self.step(message, "save", name=name, value=value)

    def wait(self, message, name, **fields):
        return self.step(message, **suspension(name, **fields))["status"]

    def join(self, message: dict[str, Any], name: str) -> str:
        """Suspends a job until its children have finished. The status is `saved` if they have."""
        return self.step(message, "await", suspend=True, waits=[{"name": name, "join": True}])["status"]

    def end_lease(self, message, after_ms=0):
        return self.post(f"/lease/{message['leaseId']}/messages", messages=[
            {"partitionId": message["partitionId"], "offset": message["offset"], "leaseMs": after_ms}])["results"][0]

    def forget(self, queue):
        """Runs the maintenance of finished jobs as if two days had passed for those of a queue."""
        self.sql("update queen.jobs set check_at = check_at - interval '2 days', "
                 f"finished_at = finished_at - interval '2 days' where queue_id = {queue.id}; "
                 "select queen.forget_step_v1()")


@functools.cache
def shared_broker(encrypts: bool = False) -> Broker:
    """Serves every module of a ctest entry, because a new database session must plan each function again."""
    return Broker(f"encryption: {{key: {'ab' * 32}}}" if encrypts else "")


class Queue:
    """An unordered queue with a new name. Job ids default to `j`."""

    def __init__(self, broker, name=None, **options):
        self.broker, self.name = broker, name or unique()
        self.path = f"/resources/queues/{self.name}"
        self.id = f"(select id from queen.queues where name = '{self.name}')"
        self.partitions = f"(select id from queen.log_partitions where queue_id = {self.id})"
        if not name:
            self.configure(**{"ordering": "none", **options})

    def configure(self, **options):
        return self.broker.post("/configure", queue=self.name, mode="merge", options=options)

    def item(self, job="j", **fields):
        return {"queue": self.name, "payload": 1, **({"jobId": job} if job else {}), **fields}

    def push(self, job="j", **fields):
        return self.broker.post("/push", items=[self.item(job, **fields)])[0]

    def pop(self, partition="Default", **query):
        """Asks the database itself, so that an empty result is certain."""
        return self.broker.get(f"/pop/queue/{self.name}/partition/{partition}", **query).get("messages", [])

    def take(self, **query):
        return self.broker.take(self.name, **query)

    def start(self, job="j", **fields):
        self.push(job, **fields)
        return self.take()

    def job_path(self, job="j"):
        return f"/jobs/{self.name}/{quote(job, safe='')}"

    def job(self, job="j", **query):
        return self.broker.get(self.job_path(job), **query)

    def state(self, job="j"):
        return self.job(job)["state"]

    def cancel(self, job="j"):
        return self.broker.native("DELETE", self.job_path(job))

    def signal(self, name, value=None, job="j"):
        return self.broker.call("POST", f"{self.job_path(job)}/signals/{quote(name, safe='')}", {"value": value})

    def steps_path(self, job: str = "j", **query: object) -> str:
        return f"{self.job_path(job)}/steps?{urlencode(query)}"

    def listing(self, job: str = "j", **query: object) -> Any:
        return self.broker.native("GET", self.steps_path(job, **query))

    def steps(self, job="j"):
        """The kind and value of each saved step, and of each signal that no wait has taken."""
        listing = self.listing(job)
        return {each["name"]: (each["kind"], each["value"]) for each in listing["signals"] + listing["steps"]}

    def dead_letters(self, **query):
        return self.broker.get("/dlq", queue=self.name, **query)["messages"]

    def replay(self, **filters):
        return self.broker.post("/dlq/replay", queue=self.name, **filters)

    def purge(self):
        return self.broker.post(self.path + "/purge")

    def seek(self, **target):
        return self.broker.call("POST", f"/consumer-groups/__QUEUE_MODE__/queues/{self.name}/seek", target)

    def pending(self):
        return self.broker.pending(self.name)

    def reasons(self):
        return set(self.conditions())

    def timers(self):
        return self.broker.get(f"/timers/{self.name}")["rows"]

    def make_timers_due(self):
        self.broker.sql("update queen.job_steps set deadline = now() where deadline > now() and run_id in "
                        f"(select run_id from queen.jobs where queue_id = {self.id}); "
                        f"update queen.log_timers set deliver_at = now() where queue = '{self.name}'")
        self.broker.push("wakes-the-timer-driver", delayMs=1)

    def conditions(self):
        rows = self.broker.get(self.path + "/conditions")["conditions"]
        assert all(("since" in row) == row["needsAction"] for row in rows), rows
        return {row["reason"]: row for row in rows}

    def lags(self):
        self.conditions()  # refreshes the statistics
        return self.broker.sql(f"select count(waits_oldest) from queen.group_stats where queue_id = {self.id}") != "0"

    def depth(self):
        return self.broker.get(self.path + "/depth")

    def expire(self, rule="retention"):
        """Applies retention as if every stored message were too old."""
        self.broker.sql(f"select queen.log_retention_step_v1(id, now() + interval '1 s', null, 1000, '{rule}') "
                        f"from {self.partitions} p")

    def await_state(self, state, job="j"):
        eventually(lambda: self.state(job) == state)


class Case(unittest.TestCase):
    maxDiff = None

    def assert_has(self, actual, **expected):
        self.assertEqual({name: actual.get(name) for name in expected}, expected, actual)
