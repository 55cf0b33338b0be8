"""What a worker reports about itself."""
import itertools
import socket
from urllib.parse import parse_qs, urlsplit

from harness.scenario import LANGUAGE, Scenario
from support.waiting import eventually

OFTEN = (200, {}, {"intervalMs": 1000})


class Reports(Scenario):
    def reported(self, **fields):
        def find():
            listed = self.broker.call(f"workers?queue={self.escaped_queue}")["workers"]
            return next((each for each in listed if fields.items() <= each.items()), None)

        return eventually(find)

    def test_a_worker_reports_its_tasks_its_longest_jobs_and_its_end(self):
        proxy = self.proxy()
        proxy.inject("workers", itertools.repeat(OFTEN))
        worker = self.worker(12, via=proxy, name="shop", timeoutMs=900_000, declare={
            "new": {"queue": self.queue, "handler": "step", "aliases": ["old"]}})
        worker.send([{"args": {"n": "first", "gate": "work"}, "jobId": "first"}])
        self.events.wait("start")
        worker.send([{"args": {"n": n, "gate": "work"}} for n in range(11)])
        self.events.wait("start", 12)
        proxy.inject("workers", [])
        report = self.reported(running=12)
        self.assertEqual([report[key] for key in ("state", "app", "host", "pid", "slots")],
                         ["live", "shop", socket.gethostname(), worker.pid, 12])
        self.assertRegex(report["library"], rf"^{LANGUAGE}/\d")
        [queue] = report["queues"]
        self.assertCountEqual(queue["tasks"], ["step", "new", "old"])
        self.assertEqual((queue["running"], queue["slots"]), (12, 12))
        self.assertEqual(len(report["jobs"]), 10)
        self.assertEqual([report["jobs"][0][key] for key in ("queue", "taskName", "jobId")],
                         [self.queue, "step", "first"])
        self.assertEqual(report["jobs"][0]["timeoutMs"], 900_000)
        self.assertEqual(self.broker.job(self.queue, "first")["worker"]["pid"], worker.pid)
        pop = next(path for path in proxy.paths if "/pop/" in path)
        self.assertEqual(parse_qs(urlsplit(pop).query)["consumerId"], [report["id"]])
        worker.open("work")
        worker.stop()
        self.reported(state="stopped", running=0)

    def test_a_long_list_of_tasks_is_shortened(self):
        aliases = [f"{n:0200}" for n in range(400)]
        self.worker(declare={"new": {"queue": self.queue, "handler": "step", "aliases": aliases}})
        [queue] = self.reported()["queues"]
        self.assertTrue(queue["moreTasks"])
        self.assertIn("step", queue["tasks"])

    def test_reports_that_fail_do_not_affect_the_work(self):
        proxy = self.proxy()
        proxy.inject("workers", itertools.repeat((503, {}, {"error": "no", "code": "unavailable"})))
        worker = self.worker(via=proxy)
        eventually(lambda: proxy.bodies("workers"))
        worker.send([{"args": {"n": 1}}])
        self.assert_each_ran_once([1])
        worker.stop()
