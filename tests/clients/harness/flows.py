"""An application whose tasks run programs, and the base class of the scenarios that use it."""
import atexit
import functools
import hashlib
import sys
import tempfile
import unittest
import uuid
from pathlib import Path
from urllib.parse import quote

from support.waiting import TIMEOUT, eventually

from .broker import shared_broker
from .proxy import Proxy
from .scenario import LANGUAGE, Driver, Events

FINISHED = ("completed", "dead", "cancelled")
RETRIES = 3
_CONCURRENCY = 20


class Application:
    """Its tasks `workflow`, `task`, `untracked` and `ordered` run programs, and `row` is a child.

    `start` starts a process of it. The first is the `client`, which enqueues and has the handles.
    """

    def __init__(self, *, plain=False, captured=False, broker=None, queue=None, language=LANGUAGE,
                 **queue_options):
        self.captured, self.language = captured, language
        self.broker = None if captured else broker or shared_broker()
        self.queue = queue or f"a/b +%é {uuid.uuid4().hex}"
        self.events = Events()
        self.drivers = []
        self._proxies = []
        self._folder = tempfile.TemporaryDirectory(prefix="queen-flows-")
        self.folder = Path(self._folder.name)
        program = {"queue": self.queue, "handler": "program", "retries": RETRIES,
                   "backoffMs": [0, 0]}
        self.tasks = {"workflow": {**program, "kind": "workflow"}, "untracked": program,
                      "task": {**program, "track": True},
                      "row": {**program, "handler": "row", "track": True}}
        self.settings = {
            "urls": [self.broker.url if self.broker else "http://127.0.0.1:1"], "tasks": [],
            "async": not plain, "capture": captured, "folder": str(self.folder),
            "declare": self.tasks, "middleware": True}
        if self.broker:
            self.broker.configure(
                self.queue, **{"ordering": "none", "leaseTime": 600, **queue_options})

    @property
    def client(self):
        return self.drivers[0] if self.drivers else self.start()

    def start(self, via=None, language=None, released=None, stderr=None, **settings):
        settings = {**self.settings, **({"urls": [via.url]} if via else {}), **settings}
        self.drivers.append(Driver(language or self.language, settings, self.events, stderr,
                                   released=released))
        return self.drivers[-1]

    def work(self, via=None, *, language=None, released=None, declare=None, **work):
        return self.start(via, language, released, declare=declare or self.tasks,
                          work={"concurrency": _CONCURRENCY, **work})

    def add_saga(self) -> None:
        """Gives `workflow` a hook that compensates. The workflow `child` has none."""
        self.tasks["child"] = self.tasks["workflow"]
        self.settings["sagas"] = {"workflow": {"compensates": True}}

    def work_without_tasks(self) -> Driver:
        """Starts a worker of the queue that has an App's hook, and knows only `row`."""
        return self.start(declare={"row": self.tasks["row"]}, sagas={}, onFailure=True, work={})

    def replay_dead_letters(self, suffix: str = "") -> None:
        outcome = self.client.call(queueObject=self.queue + suffix, method="retryFailed")
        assert "error" not in outcome, outcome

    def seek_to_start(self) -> None:
        path = f"consumer-groups/__QUEUE_MODE__/queues/{quote(self.queue, safe='')}/seek"
        self.broker.call(path, {"timestamp": "2000-01-01T00:00:00Z"})

    def proxy(self):
        self._proxies.append(Proxy(self.broker))
        return self._proxies[-1]

    def submit_all(self, programs, task="workflow", **options):
        ids = [uuid.uuid4().hex for _ in programs]
        sent = self.client.send([
            {"task": task, "args": {"program": program, "key": job_id},
             **({} if task == "untracked" else {"jobId": job_id}), **options}
            for job_id, program in zip(ids, programs)])
        assert not any("error" in each for each in sent), sent
        return [Flow(self, job_id, self.tasks[task]["queue"]) for job_id in ids]

    def submit(self, *program, **options):
        return self.submit_all([program], **options)[0]

    def run(self):
        """Lets the test mode run what is due. A worker does that by itself."""
        if self.captured:
            outcome = self.client.capture("run")
            assert "error" not in outcome, outcome

    def pass_time(self, ms: int, flows: list["Flow"]) -> None:
        """Lets time pass, and runs nothing. With a broker, only these jobs notice it."""
        if self.captured:
            self.client.capture("skip", ms=ms)
        else:
            self.broker.age(self.queue, [flow.id for flow in flows], ms)

    def skip(self, ms):
        self.client.capture("skip", ms=ms)
        self.run()

    def until(self, probe):
        """Like `eventually`. In the test mode, a second passes between the probes."""
        if not self.captured:
            return eventually(probe)
        self.run()
        for _ in range(30):
            if result := probe():
                return result
            self.skip(1000)
        raise AssertionError(f"the condition never held: {self.events.all[-20:]}")

    def close(self):
        for driver in self.drivers:
            driver.kill()
        for proxy in self._proxies:
            proxy.close()
        self.events.close()
        self._folder.cleanup()


class Flow:
    """A job that runs a program."""

    def __init__(self, app, job_id, queue=None):
        self.app, self.id, self.queue = app, job_id, queue or app.queue

    def try_call(self, method, *args, **options):
        return self.app.client.job(method, self.id, queue=self.queue, args=args, **options)

    def call(self, method, *args, **options):
        outcome = self.try_call(method, *args, **options)
        assert "error" not in outcome, outcome
        return outcome["value"]

    def status(self):
        return self.call("status")

    def signal(self, name, value=None):
        return self.call("signal", name, value)

    def open(self, gate):
        (self.app.folder / hashlib.md5(f"{self.id} {gate}".encode()).hexdigest()).touch()

    def find(self, event, **fields):
        return self.app.events.find(event, job=self.id, **fields)

    def wait(self, event, count=1, **fields):
        self.app.run()
        return self.app.events.wait(event, count, job=self.id, **fields)

    def effects(self):
        """The names of the steps whose functions have run. Call it when the job rests."""
        return [each["name"] for each in self.find("ran")]

    def suspended(self, name=None):
        """Waits until the job is suspended, and returns its status."""
        def probe():
            status = self.status()
            assert status["state"] not in FINISHED, status
            return status.get("waitsFor") and name in (None, status["waitsFor"]) and status
        return self.app.until(probe)

    def reaches(self, **fields: object) -> None:
        self.app.until(lambda: fields.items() <= self.status().items())

    def wake(self):
        self.suspended("nap")
        self.signal("nap")
        return self

    def finished(self, state):
        """Waits for the job's end. The events share a pipe with the status, so all have arrived."""
        if not self.app.captured:
            self.try_call("result", timeoutMs=TIMEOUT * 800)
        status = self.app.until(lambda: (status := self.status()) and (
            status["state"] in FINISHED or not self.app.captured) and status)
        assert status["state"] == state, (status, self.app.events.of(self.id)[-20:])
        return status

    def code_error(self) -> str:
        """Waits until the job is postponed for an error in its code, and returns that error."""
        if self.app.captured:
            outcome = self.app.client.capture("run")
            assert outcome.get("error") == "CodeError", outcome
            return outcome["text"]
        status = eventually(lambda: (status := self.status()).get("lastError") and status)
        assert status["state"] not in FINISHED and "CodeError" in status["lastError"], status
        return status["lastError"]

    def deploy(self, gate: str) -> "Flow":
        """Changes the code of a postponed job, and ends its delay."""
        self.open(gate)
        self.call("retry")
        return self

    def result(self):
        return self.finished("completed")["result"]

    def error(self):
        return self.finished("dead")["lastError"]


@functools.cache
def _shared(plain, captured):
    app = Application(plain=plain, captured=captured)
    atexit.register(app.close)
    ordered = app.queue + "-ordered"
    app.tasks["ordered"] = {**app.tasks["workflow"], "queue": ordered}
    app.settings["queues"] = {ordered: {"ordering": "partition", "ackMode": "individual"}}
    app.start() if captured else app.work()
    return app


class FlowScenario(unittest.TestCase):
    """`app` has one worker for all scenarios, because a start costs more than most of them."""

    plain = False
    captured = False
    maxDiff = None

    @functools.cached_property
    def app(self):
        app = _shared(self.plain, self.captured)
        if self.captured:
            app.client.capture("clear")
        return app

    def own_app(self, **options):
        """Replaces `app` with one that has no process yet."""
        self.app = Application(plain=self.plain, captured=self.captured, **options)
        self.addCleanup(self.app.close)
        return self.app

    def submit(self, *program, **options):
        return self.app.submit(*program, **options)

    def tearDown(self):
        if not self.captured:
            self.assertEqual(shared_broker().ignored_fields(), [])


def also(*, plain=False, captured=False):
    """Repeats a class of scenarios with Python's plain handlers, and in the test mode."""
    def repeat(case):
        for is_plain in {False, plain and LANGUAGE == "python"}:
            for is_captured in {False, captured}:
                name = case.__name__ + "Plain" * is_plain + "Captured" * is_captured
                members = {"plain": is_plain, "captured": is_captured or case.captured,
                           "__module__": case.__module__}
                if is_plain or is_captured:
                    setattr(sys.modules[case.__module__], name, type(name, (case,), members))
        return case
    return repeat
