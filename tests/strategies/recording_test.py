"""What `queen-bench record` learns from real brokers."""
import json
import os
import subprocess
import unittest

from harness.broker import Broker
from queen_broker import App, current_job

LIMITS = """
plugins: [{name: hotlist, path: hotlist.so}, {name: paced, path: limits.so, options: {rate: ["secret=5"]}}]
candidates: {routes: [{queue: paced, source: paced}]}
"""


class Recording(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.broker = Broker(LIMITS)
        cls.addClassCleanup(cls.broker.close)
        cls.other = Broker(beside=cls.broker)
        cls.addClassCleanup(cls.other.close)
        cls.file = cls.broker.folder / "queen-recording.jsonl"

    def run_tool(self, *arguments, program="queen-bench"):
        result = subprocess.run([os.path.join(os.path.dirname(os.environ["QUEEN_BENCH"]), program), *arguments],
                                cwd=self.broker.folder, capture_output=True, text=True, check=False)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        return result.stdout

    def record(self, queue, *arguments, period="--last=1h"):
        """Returns the output, the header, and the details of each message."""
        output = self.run_tool("record", queue, "--url", self.broker.url, period, *arguments)
        header, *lines = map(json.loads, self.file.read_text().splitlines())
        return output, header, [line[-1] if isinstance(line[-1], dict) else {}
                                for line in lines for size in line[2:] if isinstance(size, int)]

    def pop(self, queue, batch=1):
        return self.broker.call(f"pop/queue/{queue}?batch={batch}&wait=true")["messages"]

    def ack(self, message, status="completed", broker=None, **more):
        names = {key: message[key] for key in ("transactionId", "partitionId", "leaseId")}
        (broker or self.broker).call("ack", {**names, "status": status, **more})

    def test_the_logs_of_two_brokers_give_durations_retries_and_open_jobs(self):
        self.broker.configure("joined", ordering="none")
        self.broker.push("joined", ["payload"] * 4)
        self.ack(*self.pop("joined"), "failed", durationMs=7, delayMs=0)
        self.ack(*self.pop("joined"), durationMs=9)
        self.ack(*self.pop("joined"), broker=self.other, durationMs=30)
        running, = self.pop("joined")

        self.assertIn("saw 2 of 3 deliveries", self.record("joined")[0])
        output, _, messages = self.record("joined", "--url", self.other.url)
        self.assertIn("saw 3 of 3 deliveries", output)
        self.assertEqual([each.pop("wait", None) is not None for each in messages], [True, True, True, False])
        self.assertEqual(messages, [{"durations": [7000, 9000], "retryAfter": [0]}, {"durations": [30000]},
                                    {"open": True}, {"open": True}])
        for private in ("payload", running["leaseId"], running["transactionId"], running["partitionId"]):
            self.assertNotIn(private, self.file.read_text())

    def test_workflows_are_noted(self):
        app = App(self.broker.url)
        self.addCleanup(app.close)

        @app.workflow(queue="flows")
        def flow() -> None:
            current_job().step("first", list)

        flow.enqueue()
        app.work(drain=True)
        self.assertEqual(self.record("flows")[1]["unmodelled"], ["workflows"])

    def test_shared_slots_are_noted(self):
        self.broker.push("shared", [1])
        self.broker.call("workers", {"id": "s", "slots": 3, "sharesSlots": True,
                                     "queues": [{"name": "shared", "slots": 3}]})
        self.assertEqual(self.record("shared")[1]["unmodelled"], ["shared slots"])

    def test_a_cumulative_ack_ends_its_batch_and_the_rest_is_the_opening_backlog(self):
        self.broker.push("batches", [1] * 8)
        self.ack(self.pop("batches", 5)[-1])
        output, header, _ = self.record("batches")
        self.assertIn("saw 5 of 5 deliveries", output)
        self.assertEqual((header["workers"]["slots"], header["workers"]["batch"]), (1, 5))
        _, header, messages = self.record("batches", period="--duration=1ms")
        self.assertEqual(messages, [{"open": True}] * 3)
        self.assertGreater(header["opens"], 0)

    def test_limits_weights_workers_and_the_source_are_recorded_and_hashed(self):
        self.broker.configure("paced", ordering="none", keyed=True, rate="100/m", weights={"sec*": 4})
        self.broker.call("resources/queues/paced/limits/secret-1", {"running": 2}, method="PUT")
        self.broker.call("workers", {"id": "w", "slots": 30, "queues": [{"name": "paced", "slots": 12}]})
        self.broker.push("paced", [1], "secret-1")
        _, header, _ = self.record("paced")
        self.assertEqual(header["options"], {"keyed": True, "rate": "100/m"})
        self.assertEqual(header["source"], {"library": "limits.so", "options": {"rate": '["secret=5"]'}})
        self.assertEqual(header["workers"]["slots"], 12)
        self.assertIn("the plugin paced serves this queue",
                      self.run_tool("limits", "show", "paced", "--url", self.broker.url, program="queenctl"))

        _, header, _ = self.record("paced", "--hash-names")
        self.assertNotRegex(self.file.read_text(), "sec|paced")
        key = json.loads(self.file.read_text().splitlines()[1])[1]
        self.assertEqual(header["overrides"], [{"key": key, "running": 2}])
        self.assertEqual(header["weights"], [{"key": key, "weight": 4, "setBy": "option"}])
