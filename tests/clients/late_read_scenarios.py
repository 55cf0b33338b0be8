"""A worker reads a job's steps by its id, so a read after the lease may show a later run or job.

The proxy holds a response back for longer than a lease. The worker sees the same after a pause of
its process, in which the response has waited in its socket.
"""
import json
import threading
import time

from harness.modules import ModuleScenario
from support.waiting import TIMEOUT, eventually

LEASE = 2
TASKS = {"python": """
    @app.workflow(queue=queue)
    def bill(month):
        current_job().step("charge", lambda: emit("charged", month=month))

    @app.task(queue=queue)
    def mark(last):
        emit("marked", last=last)
        last or block("go")
""", "typescript": """
    app.workflow('bill', { queue }, ({ month }, job) =>
      job.step('charge', () => emit('charged', { month })));
    app.task('mark', { queue }, ({ last }) => emit('marked', { last }) ?? (last || wait('go')));
"""}


class LateReads(ModuleScenario):
    def setUp(self):
        super().setUp()
        self.create_queue(leaseTime=LEASE, retryLimit=5, retryDelay=0)
        self.link = self.proxy()
        self.is_held, self.may_respond = threading.Event(), threading.Event()
        self.addCleanup(self.may_respond.set)

    def subscribe(self):
        """Makes a job whose second run is due, so that its worker must read the steps."""
        self.enqueue("bill", "j", month=0)
        self.continue_with(month=1)

    def continue_with(self, month):
        """Acts as another worker, which takes the job as soon as it can."""
        pop = f"pop/queue/{self.escaped_queue}?wait=true&timeout=1000&leaseSeconds=600"
        popped = eventually(lambda: self.broker.call(pop))
        [message] = popped["messages"]
        [result] = self.broker.call("steps", {"items": [{
            "partitionId": message["partitionId"], "offset": message["offset"],
            "leaseId": popped["leaseId"], "op": "continue",
            "value": {"task": "bill", "args": {"month": month}}}]})["results"]
        self.assertEqual(result["status"], "suspended")
        eventually(lambda: self.broker.job(self.queue, "j")["state"] == "waiting")

    def hold(self, path, body=None):
        """Makes a request for the proxy, and returns its response when the test allows that."""
        response = self.broker.call(path, body)
        self.is_held.set()
        self.may_respond.wait()
        return 200, {}, response

    def start_with_held_pop(self, *options):
        self.subscribe()
        self.link.inject("pop", [lambda _: self.hold(
            next(path for path in self.link.paths if "/pop/" in path).removeprefix("/api/v1/"))])
        self.work("--concurrency", 1, *options, via=self.link, **TASKS)
        self.assertTrue(self.is_held.wait(TIMEOUT))

    def start_with_slow_pop(self):
        """The worker's first pop reaches the broker late, so its lease is good."""
        self.subscribe()
        self.link.inject("pop", [lambda _: time.sleep(LEASE)])
        self.work(via=self.link, **TASKS)

    def charged_months(self):
        """Lets the held response go, and waits until the job and then a later one have run."""
        self.may_respond.set()
        self.assertEqual(self.finished("j")["state"], "completed")
        self.enqueue("mark", last=True)
        self.events.wait("marked", last=True)
        return [each["month"] for each in self.events.find("charged")]

    def writes(self):
        return [item["op"] for body in self.link.bodies("steps") for item in body["items"]]

    def test_a_worker_whose_job_has_continued_runs_no_step_of_the_old_run(self):
        self.start_with_held_pop()
        self.continue_with(month=2)
        self.assertEqual(self.charged_months(), [2])

    def test_the_same_in_a_child_process(self):
        self.start_with_held_pop("--processes", 1)
        self.continue_with(month=2)
        self.assertEqual(self.charged_months(), [2])

    def test_the_same_after_a_pop_that_travels_with_an_ack(self):
        self.create_queue(leaseTime=LEASE, maxRunning=1)
        self.subscribe()
        self.broker.call("push", {"items": [{"queue": self.queue, "priority": 1, "payload": {
            "task": "mark", "args": {"last": False}}}]})
        self.link.inject("ack", [lambda body: self.hold("ack/batch", body)])
        self.work("--concurrency", 1, via=self.link, **TASKS)
        self.events.wait("marked")
        self.open("go")
        self.assertTrue(self.is_held.wait(TIMEOUT))
        self.assertIn("next", self.link.bodies("ack")[0])
        self.continue_with(month=2)
        self.assertEqual(self.charged_months(), [2])

    def test_a_cancelled_job_runs_no_step_with_the_records_of_its_successor(self):
        self.start_with_held_pop()
        self.broker.call(self.job_path("j"), method="DELETE")
        time.sleep(LEASE)
        self.enqueue("bill", "j", month=2)
        self.assertEqual(self.charged_months(), [2])

    def test_a_job_that_still_has_its_lease_goes_on(self):
        self.start_with_slow_pop()
        self.assertEqual((self.charged_months(), self.writes()), ([1], ["release", "save"]))
        self.assertEqual(self.broker.job(self.queue, "j")["errors"], [])

    def test_a_confirmation_that_fails_ends_the_attempt(self):
        self.link.inject("steps", [(403, {}, {"error": "not now", "code": "forbidden"})])
        self.start_with_slow_pop()
        self.assertEqual(self.charged_months(), [1])
        self.assertIn("not now", json.dumps(self.broker.job(self.queue, "j")["errors"]))

    def test_a_read_within_the_lease_costs_no_other_request(self):
        self.create_queue()
        self.subscribe()
        self.work(via=self.link, **TASKS)
        self.assertEqual((self.charged_months(), self.writes()), ([1], ["save"]))
