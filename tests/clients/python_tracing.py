"""OpenTelemetry in the Python library."""
import json
import os
import subprocess
import sys
from pathlib import Path

from harness.scenario import Scenario
from harness.streams import BATCH_SPANS

DRIVER = Path(__file__).parent / "drivers/traced.py"


class Tracing(Scenario):
    def test_a_plain_handler_runs_in_a_span_that_continues_the_trace_of_its_producer(self) -> None:
        self.check("plain")

    def test_an_async_handler_runs_in_a_span_that_continues_the_trace_of_its_producer(self) -> None:
        self.check("async")

    def test_standard_names_leave_out_the_task_and_the_step(self) -> None:
        output = subprocess.check_output(
            [sys.executable, DRIVER, self.broker.url, self.queue, "plain"], timeout=60,
            env={**os.environ, "QUEEN_SPAN_NAMES": "standard"})
        self.assertEqual({span["name"] for span in json.loads(output) if span["attributes"]},
                         {f"send {self.queue}", f"process {self.queue}", "step step"})

    def check(self, kind: str) -> None:
        output = subprocess.check_output(
            [sys.executable, DRIVER, self.broker.url, self.queue, kind], timeout=60)
        spans = {span["label"]: span for span in json.loads(output)}
        labels = {span["id"]: label for label, span in spans.items()}
        self.assertEqual(
            {label: (labels.get(span["parent"]), span["error"]) for label, span in spans.items()},
            {"request": (None, None),
             "send good": ("request", None), "process good": ("send good", None),
             "step step charge": ("process good", None),
             "inside for ada": ("step step charge", None),
             "step step divide": ("process good", ["ZeroDivisionError", "division by zero"]),
             "send bad": ("request", None),
             "process bad": ("send bad", ["PermanentError", "step is hopeless"]),
             "send untraced": (None, None), "process untraced": (None, None),
             "send postponed": (None, None), "process postponed": ("send postponed", None),
             "send slow": (None, None),
             "process slow": ("send slow", ["timeout", "the job timed out"])})
        self.assertEqual(spans["process bad"]["events"], ["exception"])
        self.assertIn("step is hopeless", spans["process bad"]["log"])
        for operation, span_kind in (("send", "PRODUCER"), ("process", "CONSUMER")):
            span = spans[f"{operation} good"]
            self.assertEqual(
                (span["name"], span["kind"], span["attributes"]["messaging.operation.name"],
                 span["attributes"]["queen.task.name"]),
                (f"{operation} {self.queue} step", span_kind, operation, "step"))

    def test_an_unknown_propagator_does_not_break_the_library(self) -> None:
        program = "import sys, queen_broker; queen_broker.App(sys.argv[1]).push(sys.argv[2], 7)"
        result = subprocess.run(
            [sys.executable, "-c", program, self.broker.url, self.queue], timeout=60, text=True,
            env={**os.environ, "OTEL_PROPAGATORS": "missing"}, capture_output=True)
        self.assertIn("jobs are not traced", result.stderr)
        self.assertEqual([each["data"] for each in self.broker.take(self.queue)], [7])

    def test_the_span_of_a_batch_links_to_its_producers(self) -> None:
        output = subprocess.check_output(
            [sys.executable, DRIVER.with_name("traced_batch.py")], timeout=60)
        self.assertEqual(json.loads(output), BATCH_SPANS)
