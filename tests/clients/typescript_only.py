"""OpenTelemetry in the TypeScript library."""
import json
import subprocess

from support.scenario import WORK, Scenario


class Tracing(Scenario):
    def test_a_handler_runs_in_a_span_that_continues_the_trace_of_its_producer(self):
        output = subprocess.check_output(
            ["node", WORK / "typescript/tests/traced.mjs", self.broker.url, self.queue], timeout=60)
        spans = {span.get("job", span["name"]): span for span in json.loads(output)}
        names = {span["id"]: name for name, span in spans.items()}
        self.assertEqual(
            {name: (names.get(span.get("parent")), span.get("error"))
             for name, span in spans.items()},
            {"request": (None, None), "good": ("request", None), "inside": ("good", None),
             "bad": ("request", "step is hopeless")})
        self.assertEqual(len({span["trace"] for span in spans.values()}), 1)
        self.assertEqual(spans["good"]["name"], f"process {self.queue}")
