"""The base class of the scenarios, which run for each library."""
import functools
import json
import os
import subprocess
import sys
import threading
import unittest
import uuid
from collections import defaultdict
from contextlib import suppress
from pathlib import Path
from urllib.parse import quote

from support.waiting import TIMEOUT, eventually

from . import forking
from .broker import Broker, shared_broker
from .proxy import Proxy

RUN = Path(__file__).parent.parent / "run"
WORK = Path(os.environ["QUEEN_CLIENTS_WORK"])
RELEASES = {"0.1.0": "e983ab5a", "0.2.0": "f71ee0b8", "0.3.0": "cdedea84", "0.4.0": "34e89153",
            "0.5.0": "97094740", "0.6.0": "05fbc96b", "0.7.0": "097c35a1", "0.8.0": "38cd2b86"}
PREVIOUS = "0.8.0"
"""The only release whose workers run beside today's. The others have left jobs in histories/."""
LANGUAGE = os.environ.get("QUEEN_CLIENTS_LANGUAGE")
PYTHON_DRIVER = Path(__file__).parent.parent / "drivers/driver.py"


@functools.cache
def released_libraries(version: str) -> Path:
    """Prepares a release's libraries for `Driver`. Skips the test if git does not have them."""
    status = subprocess.call([RUN, WORK, "released", RELEASES[version]])
    if status == 77:
        raise unittest.SkipTest("git does not have the released commit")
    assert status == 0
    return WORK / f"released-{RELEASES[version]}"


def only(language):
    return unittest.skipUnless(LANGUAGE == language, f"only {language} has this")


def steps(numbers, **fields):
    return [{"n": n, **fields} for n in numbers]


def calls(numbers, **options):
    return [{"args": step, **options} for step in steps(numbers)]


class Events:
    """What the drivers of one test report. They share a pipe, so the events have one order."""

    def __init__(self):
        reader, self.writer = os.pipe()
        self.all = []
        self._by_name = defaultdict(list)
        self._by_job = defaultdict(list)
        self._changed = threading.Condition()
        self._thread = threading.Thread(target=self._read, args=[reader], daemon=True)
        self._thread.start()

    def find(self, event, **fields):
        wanted = {"event": event, **fields}.items()
        events = self._by_job[fields["job"]] if "job" in fields else self._by_name[event]
        return [each for each in events if wanted <= each.items()]

    def of(self, job):
        """All events of a job that runs a program."""
        return self._by_job[job]

    def numbers(self, event, **fields):
        return [each["n"] for each in self.find(event, **fields)]

    def wait(self, event, count=1, **fields):
        """Returns the matching events when there are at least `count`."""
        self.until(lambda: len(self.find(event, **fields)) >= count)
        return self.find(event, **fields)

    def wait_for_log(self, text, count=1):
        self.until(lambda: sum(text in each["text"] for each in self.find("log")) >= count)

    def until(self, condition):
        with self._changed:
            assert self._changed.wait_for(condition, TIMEOUT), "\n".join(
                ["the last events:", *(" ".join(map(str, e.values())) for e in self.all[-30:])])

    def close(self):
        os.close(self.writer)
        self._thread.join()

    def _read(self, reader):
        rest = b""
        while chunk := os.read(reader, 2**16):
            *lines, rest = (rest + chunk).split(b"\n")
            with self._changed:
                for each in map(json.loads, lines):
                    self.all.append(each)
                    self._by_name[each["event"]].append(each)
                    self._by_job[each.get("job")].append(each)
                self._changed.notify_all()
        os.close(reader)


def _start_driver(language, released, env, **streams):
    if language == "typescript":
        package = released_libraries(released) / "typescript" if released else WORK / "bundled"
        command = ["node", package / "tests/driver.mjs"]
    else:
        command = [sys.executable, PYTHON_DRIVER]
        if released:
            env = {**env, "PYTHONPATH": str(released_libraries(released) / "python/src")}
    return forking.start(command, env=env, **streams)


class Driver:
    """A process that uses a library."""

    def __init__(self, language, settings, events, stderr=None, env=None, released=None):
        self._events = events
        self._sent = 0
        self._called = 0
        env = {**os.environ, **(env or {}), "SETTINGS": json.dumps(settings)}
        env.pop("NODE_EXTRA_CA_CERTS", None)  # parsing them would double the cost of a start
        self.process = _start_driver(
            language, released, env, stdin=subprocess.PIPE, stdout=events.writer, stderr=stderr)
        self.pid = self.process.pid

    def open(self, gate):
        self._command(open=gate)

    def shut(self, gate):
        self._command(shut=gate)

    def start_sending(self, calls, **transaction):
        self._sent += len(calls)
        self._command(send=calls, **transaction)

    def send(self, calls, **transaction):
        """Makes the calls concurrently, and returns their results."""
        self.start_sending(calls, **transaction)
        return self._events.wait("sent", self._sent, pid=self.pid)[-len(calls):]

    def start_job(self, method, job_id, **options):
        self._called += 1
        self._command(job=job_id, method=method, **options)

    def job_outcome(self):
        return self._events.wait("called", self._called, pid=self.pid)[-1]

    def job(self, method, job_id, **options):
        """Calls a method of a job's handle. Returns its `value`, or its `error` and `text`."""
        self.start_job(method, job_id, **options)
        return self.job_outcome()

    def capture(self, method, **options):
        """Calls `run`, `skip` or `clear` of the test mode, or reads its jobs with `enqueued`."""
        return self.call(capture=method, **options)

    def call(self, **command):
        """Sends a command that the driver replies to with the event `called`."""
        self._called += 1
        self._command(**command)
        return self.job_outcome()

    def state(self, job_id):
        return self.job("status", job_id)["value"]["state"]

    def exit_status(self):
        return self.process.wait(60)

    def stop(self):
        self.process.terminate()
        assert self.exit_status() == 0

    def kill(self):
        self.process.kill()
        self.process.wait()
        for pipe in filter(None, [self.process.stdin, self.process.stderr]):
            with suppress(BrokenPipeError):
                pipe.close()

    def _command(self, **command):
        print(json.dumps(command), file=self.process.stdin, flush=True)


class Scenario(unittest.TestCase):
    settings = {}
    broker_options = {}

    def setUp(self):
        self.broker = shared_broker(**self.broker_options)
        self.queue = f"a/b +%é {uuid.uuid4().hex}"  # must be escaped in paths and queries
        self.escaped_queue = quote(self.queue, safe="")
        self.events = Events()
        self.addCleanup(self.events.close)

    def tearDown(self):
        self.assertEqual(self.broker.ignored_fields(), [])

    def driver(self, *, language=LANGUAGE, via=None, stderr=None, env=None, released=None,
               **settings):
        defaults = {"urls": [(via or self.broker).url], "tasks": [self.queue], **self.settings}
        if "schedules" in settings:  # a schedule needs a named App
            defaults.setdefault("name", self.queue)
        driver = Driver(language, defaults | settings, self.events, stderr, env, released)
        self.addCleanup(driver.kill)
        return driver

    def worker(self, concurrency=10, work=None, **settings):
        return self.driver(work={"concurrency": concurrency, **(work or {})}, **settings)

    def proxy(self):
        proxy = Proxy(self.broker)
        self.addCleanup(proxy.close)
        return proxy

    def second_broker(self, config=""):
        broker = Broker(config, beside=self.broker)
        self.addCleanup(broker.close)
        return broker

    def create_queue(self, **options):
        # A job that depends on the end of its lease must ask for a short one.
        self.broker.configure(self.queue, **{"ordering": "none", "leaseTime": 600, **options})

    def wait_until_finished(self):
        eventually(lambda: self.broker.depth(self.queue) == (0, 0), costly=True)

    def assert_each_ran_once(self, numbers):
        self.wait_until_finished()
        self.events.wait("end", len(numbers))
        self.assertCountEqual(self.events.numbers("start"), numbers)
        self.assertCountEqual(self.events.numbers("end"), numbers)
