"""What the code declares reaches the broker, also while two versions of it run."""
import itertools
import tempfile
from urllib.parse import quote

from harness.scenario import PREVIOUS, Scenario, calls, steps
from support.runner import slow
from support.tokens import SECRET, token
from support.waiting import eventually

QUICK_REMOVAL = {"QUEEN_SCHEDULE_RETENTION": "2"}


def yearly(*names, **fields):
    return [{"name": name, "args": {"n": name}, "cron": "0 0 1 1 *", **fields} for name in names]


class Deploys(Scenario):
    def setUp(self):
        super().setUp()
        self.other = self.queue + "-other"

    def deploy(self, **settings):
        """Starts a worker, and waits until it has applied its declarations."""
        worker = self.worker(**settings)
        self.events.until(lambda: any(
            "consuming" in each["text"] for each in self.events.find("log", pid=worker.pid)))
        return worker

    def warnings(self, text):
        return [each for each in self.events.find("log", warning=True) if text in each["text"]]

    def schedules(self, queue=None):
        return [each["timerKey"].partition(":")[2]
                for each in self.broker.timers(queue or self.queue)]

    def delete(self, queue):
        self.broker.call(f"resources/queues/{quote(queue, safe='')}", method="DELETE")

    def options(self, *names):
        options = self.broker.options(self.queue)
        return [options[name] for name in names]

    def test_an_unknown_task_costs_no_retry_and_runs_in_a_newer_worker(self):
        self.create_queue(retryLimit=0, maxDeliveries=1)
        old = self.worker(declare={"new": {"queue": self.queue}})
        old.send([{**each, "task": "new", "jobId": str(n)} for n, each in enumerate(calls("ab"))])
        self.events.wait_for_log("unknown task new")
        old.stop()
        self.assertEqual(len(self.warnings("unknown task new")), 1)
        new = self.worker(declare={"new": {"queue": self.queue, "handler": "step"}})
        for job in "01":
            new.job("retry", job)
        self.assertEqual([each["attempt"] for each in self.events.wait("start", 2)], [1, 1])

    def test_declared_options_apply_when_they_change_and_survive_a_deletion(self):
        def deploy(**options):
            worker = self.deploy(queues={self.queue: options})
            return worker, self.options("ordering", "maxInFlight", "leaseTime")

        worker, options = deploy(maxInFlight=20)
        self.assertEqual(options, ["none", 20, 30])
        worker.kill()
        self.broker.call("configure",
                         {"queue": self.queue, "mode": "merge", "options": {"maxInFlight": 1}})
        worker, options = deploy(maxInFlight=20, leaseTime=45)
        self.assertEqual(options, ["none", 1, 45])
        worker.kill()
        self.delete(self.queue)
        self.broker.enqueue(self.queue, steps([0]))
        self.assertEqual(self.options("ordering", "maxInFlight", "leaseTime"), ["none", 20, 45])
        self.assertEqual(deploy(maxInFlight=21)[1], ["none", 21, 30])

    def test_a_producer_brings_a_deleted_queue_back_as_declared(self):
        producer = self.driver(queues={self.queue: {"leaseTime": 45}})
        producer.send(calls([0]))
        self.delete(self.queue)
        producer.send(calls([1]))
        self.assertEqual(self.options("ordering", "retryLimit", "leaseTime"), ["none", 9, 45])

    def test_a_queue_has_its_own_concurrency_and_a_worker_reads_only_its_options(self):
        self.create_queue()
        self.broker.enqueue(self.queue, steps(range(5), gate="shut"))
        proxy = self.proxy()
        self.worker(via=proxy, queues={self.queue: {"concurrency": 2}})
        self.events.wait("start", 2)
        self.assertEqual(self.broker.depth(self.queue), (3, 2))
        self.assertEqual([path for path in proxy.paths if "/resources/" in path],
                         [f"/api/v1/resources/queues/{self.escaped_queue}/options"])

    @slow
    def test_a_worker_that_may_not_configure_its_queue_warns_and_goes_on(self):
        self.create_queue()
        self.broker.enqueue(self.queue, steps([0]))
        secure = self.second_broker(f"auth: {{enabled: true, algorithm: HS256, secret: {SECRET}}}")
        self.deploy(via=secure, env={"QUEEN_TOKEN": token(role="produce-consume") + "\n"},
                    tasks=[self.queue, self.other],
                    queues={queue: {"maxInFlight": 5} for queue in (self.queue, self.other)})
        self.events.wait("end")
        self.assertEqual(len(self.warnings("maxInFlight")), 1)
        self.assertEqual([self.broker.options(queue)["maxInFlight"]
                          for queue in (self.queue, self.other)], [0, 5])

    def test_a_schedule_needs_a_named_app(self):
        with tempfile.TemporaryFile("w+") as stderr:
            worker = self.worker(name=None, schedules=yearly("nightly"), stderr=stderr)
            self.assertNotEqual(worker.exit_status(), 0)
            stderr.seek(0)
            self.assertIn("schedule nightly needs an App with a name", stderr.read())
        self.assertEqual(self.schedules(), [])

    def test_a_schedule_needs_no_local_handler(self):
        self.worker(declare={"far": {"queue": self.other}}, schedules=yearly("remote", task="far"))
        eventually(lambda: self.schedules(self.other) == ["remote"])
        self.assertEqual(self.broker.options(self.other)["ordering"], "none")

    @slow
    def test_schedules_follow_the_code_once_no_worker_declares_them(self):
        unnamed = self.worker(released=PREVIOUS, name=None, schedules=yearly("released"))
        eventually(self.schedules)
        unnamed.stop()
        owned, proxy = {"name": self.queue, "env": QUICK_REMOVAL}, self.proxy()
        old = self.worker(**owned, schedules=yearly("renamed", "moved"))
        eventually(lambda: self.warnings("schedule:released"))
        self.worker(**owned, via=proxy, declare={"far": {"queue": self.other}},
                    schedules=yearly("new") + yearly("moved", task="far"))
        eventually(lambda: sum("removeAfterMs" in body for body in proxy.bodies("timers")) >= 2)
        self.assertEqual(self.schedules(), ["moved", "new", "released", "renamed"])
        old.stop()
        eventually(lambda: self.schedules() == ["new", "released"])
        self.assertEqual(self.schedules(self.other), ["moved"])

        self.delete(self.other)
        eventually(lambda: self.schedules(self.other) == ["moved"])

    def test_no_schedule_is_removed_at_the_start_or_in_the_first_request_after_an_outage(self):
        removals = []

        def fail_the_first_removal(body):
            if b'"owner"' in body:
                removals.append(b"removeAfterMs" in body)
                return (502, {}, {}) if removals[-1] and removals.count(True) == 1 else None

        proxy = self.proxy()
        proxy.inject("timers", itertools.repeat(fail_the_first_removal))
        self.worker(via=proxy, name=self.queue, env=QUICK_REMOVAL)
        eventually(lambda: True in removals[:-1])
        self.assertEqual([removals[0], removals[removals.index(True) + 1]], [False, False])
