"""The applications of one tenant, which keep running while a test operates their broker."""
import contextlib
import itertools
import json
import os
import subprocess
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
from botocore.exceptions import BotoCoreError, ClientError, ConnectionClosedError
from psycopg.types.json import Jsonb

from deployment import ROOT, scratch
from shards import by_header, by_host
from support.waiting import eventually

MAX_WAIT = 3  # seconds that an enqueue may take outside an outage
PACE = 0.05  # seconds between the messages of a producer


class LibraryError(Exception):
    """The library's producer has reported an error, or has exited."""


def enqueue(connection, tenant, name):
    item = {"queue": "tasks", "payload": {"task": "record", "args": {"name": name}}}
    connection.execute("SELECT queen.enqueue_for_tenant(%s, %s)", [tenant, Jsonb([item])])


class Producer:
    """Sends one message after another, and records which ones were confirmed."""

    def __init__(self, test, kind, send):
        self._kind = kind
        self.confirmed = []
        self.rejected = 0
        self.problems = []
        self._outage_edges = 0  # odd during an outage
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._run, args=[send])
        self._thread.start()
        test.addCleanup(self.stop)

    def _run(self, send):
        for number in itertools.count():
            name, edges, began = f"{self._kind} {number}", self._outage_edges, time.monotonic()
            try:
                send(name)
            except (BotoCoreError, ClientError, LibraryError, psycopg.Error) as error:
                problem = repr(error)
                self.rejected += 1
            else:
                seconds = time.monotonic() - began
                problem = seconds >= MAX_WAIT and f"took {seconds:.1f} s"
                self.confirmed.append(name)
            if problem and edges == self._outage_edges and edges % 2 == 0:
                self.problems.append(f"{name}: {problem}")
            if self._stopped.wait(PACE):
                return

    def toggle_outage(self):
        self._outage_edges += 1

    def stop(self):
        self._stopped.set()
        self._thread.join()


class Applications:
    """Two library workers, and producers that use the library, SQS and queen.enqueue."""

    def __init__(self, test, tenant):
        self.test, self.tenant = test, tenant
        self._folder = scratch(test)
        (self._folder / "ran").touch()
        self._database, self._database_lock = None, threading.Lock()
        self._library_lock = threading.Lock()
        self.producers = []
        self._others = []  # confirmed jobs that no Producer sent

    def start_sql(self, database):
        """Starts the producer that needs no broker. `database` is a URL."""
        self._database = database
        self.sql = Producer(self.test, "sql", self._enqueue_in_sql)
        self.producers.append(self.sql)
        self.advance()

    def start_clients(self, libraries: Path = ROOT / "clients") -> None:
        """Starts the applications that use the proxy, with the Python library in `libraries`."""
        bearer = by_host(self.tenant)["Authorization"].removeprefix("Bearer ")

        def start(program: str, argument: object) -> subprocess.Popen[str]:
            process = self.test.enterContext(subprocess.Popen(
                [sys.executable, "-B", Path(__file__).with_name(program),
                 f"http://{self.test.proxy.address}", bearer, self.tenant, str(argument)],
                env=os.environ | {"PYTHONPATH": str(libraries / "python/src")},
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
            self.test.addCleanup(process.kill)
            return process

        for _ in range(2):
            start("worker.py", self._folder)
        self._library_process = start("producer.py", 2 * MAX_WAIT)
        self._library_process.stdout.readline()
        self.library = Producer(self.test, "library", self._enqueue_with_library)
        self.test.sqs(self.tenant).create_queue(QueueName="events")
        self.sqs = self.sqs_producer("sqs", self.test.sqs(self.tenant))
        self.producers += [self.library, self.sqs]
        self.advance()

    def sqs_producer(self, kind, sqs):
        def send(name):
            try:
                sqs.send_message(QueueUrl="events", MessageBody=name)
            except ConnectionClosedError:  # a reload of HAProxy closes the idle connections
                sqs.send_message(QueueUrl="events", MessageBody=name)

        return Producer(self.test, kind, send)

    def _enqueue_with_library(self, name: str) -> None:
        with self._library_lock:
            print(name, file=self._library_process.stdin, flush=True)
            response = self._library_process.stdout.readline()
        if response != "\n":
            raise LibraryError(response.strip() or "producer.py has exited")

    def _enqueue_in_sql(self, name):
        with self._database_lock:
            if not self._database:
                raise psycopg.OperationalError("the application is stopped")
            with psycopg.connect(self._database, options="-c statement_timeout=10s") as connection:
                enqueue(connection, self.tenant, name)

    def use_database(self, url):
        """None stops the SQL producer. Returns when its transaction has ended."""
        with self._database_lock:
            self._database = url

    def open_transaction(self):
        return OpenTransaction(self, self._database)

    def expect(self, name):
        self._others.append(name)

    def start_long_job(self):
        """Returns once a worker runs it. Calling the result lets the job finish."""
        hold = self._folder / "hold long"
        hold.touch()
        self._enqueue_with_library("long")
        self.expect("long")
        eventually(lambda: "long" in self.runs())
        return hold.unlink

    def advance(self, messages=10):
        """Waits until every producer has had that many more messages confirmed."""
        goals = {producer: len(producer.confirmed) + messages for producer in self.producers}

        def reached():
            self._assert_no_problems()
            return all(len(producer.confirmed) >= goal for producer, goal in goals.items())

        eventually(reached)

    @contextlib.contextmanager
    def outage(self):
        """Inside, an enqueue may fail or wait. The producers must recover by themselves."""
        for producer in self.producers:
            producer.toggle_outage()
        yield
        self.advance()
        for producer in self.producers:
            producer.toggle_outage()

    def position(self):
        return [len(producer.confirmed) for producer in self.producers]

    def forget_since(self, position):
        """A restore loses what was confirmed after its backup began."""
        for producer, count in zip(self.producers, position):
            del producer.confirmed[count:]

    def runs(self):
        return Counter((self._folder / "ran").read_text().splitlines())

    def verify(self, *more_sqs):
        """Stops the producers, and checks that everything they had confirmed arrives."""
        self.advance()
        for producer in (*self.producers, *more_sqs):
            producer.stop()
        self._assert_no_problems()
        jobs = {*self.sql.confirmed, *self.library.confirmed, *self._others}
        self._await_none("jobs", lambda: jobs - self.runs().keys())

        client = self.test.sqs(self.tenant)
        unseen = {name for producer in (self.sqs, *more_sqs) for name in producer.confirmed}

        def receive():
            received = client.receive_message(
                QueueUrl="events", MaxNumberOfMessages=10, VisibilityTimeout=3600)
            unseen.difference_update(each["Body"] for each in received.get("Messages", []))
            return unseen

        self._await_none("SQS messages", receive)

    def _await_none(self, what, missing):
        try:
            eventually(lambda: not missing())
        except AssertionError:
            self.test.fail(f"confirmed {what} were lost: {sorted(missing())}")

    def _assert_no_problems(self):
        self.test.assertEqual([each for one in self.producers for each in one.problems], [])


class Load:
    """Pushes, pops and acks without a pause or a retry, so that no failed request stays hidden."""

    def __init__(self, test, broker, tenant):
        self._test, self._broker, self._tenant = test, broker, tenant
        self._failures = []
        self._stopped = threading.Event()
        queues = {"cumulative": {}, "individual": {"ackMode": "individual"},
                  "unordered": {"ordering": "none"}}
        self._rounds = dict.fromkeys(queues, 0)
        for queue, options in queues.items():
            self._call("POST", "/configure", {"queue": queue, "options": options})
        pool = test.enterContext(ThreadPoolExecutor(len(queues)))
        test.addCleanup(self._stopped.set)
        self._threads = [pool.submit(self._run, queue) for queue in queues]
        self._advance()

    def _call(self, method, path, body=None):
        status, text = self._broker.http(
            method, "/api/v1" + path, body and json.dumps(body), by_header(self._tenant))
        if status >= 300 and status != 503:
            self._failures.append(f"{method} {path}: {status} {text}")
        return json.loads(text) if text and status < 300 else {}

    def _run(self, queue):
        for number in itertools.takewhile(lambda _: not self._stopped.is_set(), itertools.count()):
            # After a failed ack, a partition stays leased. The next round uses another one.
            item = {"queue": queue, "partition": str(number % 100), "payload": number}
            self._call("POST", "/push", {"items": [item]})
            for message in self._call("GET", f"/pop/queue/{queue}").get("messages", []):
                ack = {key: message[key] for key in ("transactionId", "partitionId", "leaseId")}
                if self._call("POST", "/ack", {**ack, "status": "completed"}):
                    self._rounds[queue] += 1

    def _advance(self):
        goals = {queue: rounds + 20 for queue, rounds in self._rounds.items()}

        def reached():
            self._test.assertEqual(self._failures, [])
            self._test.assertEqual([each.result() for each in self._threads if each.done()], [])
            return all(self._rounds[queue] >= goal for queue, goal in goals.items())

        eventually(reached)

    def verify(self):
        """Checks that every queue still works, and that no request has failed except with 503."""
        self._advance()
        self._stopped.set()
        for thread in self._threads:
            thread.result()
        self._test.assertEqual(self._failures, [])


class OpenTransaction:
    """A transaction of the application that has enqueued a job and has not ended."""

    def __init__(self, applications, database):
        self._applications, self._database = applications, database
        self._connection = psycopg.connect(database)
        applications.test.addCleanup(self._connection.close)
        self.pid = self._connection.info.backend_pid
        self._name = f"transaction {self.pid}"
        enqueue(self._connection, applications.tenant, self._name)

    def blocks_another(self):
        with psycopg.connect(self._database) as observer:
            return observer.execute(
                "SELECT FROM pg_locks WHERE NOT granted AND %s = ANY (pg_blocking_pids(pid))",
                [self.pid]).rowcount > 0

    def commit(self):
        self._connection.commit()
        self._applications.expect(self._name)
