"""OpenTelemetry in the TypeScript library. The folder `typescript` has its other tests."""
import json
import subprocess

from harness.scenario import WORK, Scenario
from harness.streams import BATCH_SPANS
from support.runner import slow

PROGRAM = WORK / "typescript/tests/traced.mjs"
PRODUCER, CONSUMER = 3, 4


def label(span):
    attributes = span["attributes"]
    if "messaging.system" not in attributes:
        return span["name"]
    return f"{attributes['messaging.operation.name']} {attributes['messaging.message.id']}"


class Tracing(Scenario):
    def test_spans_and_baggage_lead_from_the_producer_into_the_handler(self):
        self.check(PROGRAM)

    def test_the_span_of_a_batch_links_to_its_producers(self):
        output = subprocess.check_output(["node", PROGRAM.with_name("traced-batch.mjs")],
                                         timeout=60)
        self.assertEqual(json.loads(output), BATCH_SPANS)

    def test_standard_names_leave_out_the_task_and_the_step(self):
        output = subprocess.check_output(
            ["env", "QUEEN_SPAN_NAMES=standard", "node", PROGRAM, self.broker.url, self.queue],
            timeout=60)
        self.assertEqual({span["name"] for span in json.loads(output) if span["attributes"]},
                         {f"send {self.queue}", f"process {self.queue}", "step step"})

    @slow
    def test_tracing_works_in_a_bundle(self):
        bundle = WORK / "traced.cjs"
        subprocess.run(["esbuild", PROGRAM, "--bundle", "--platform=node", "--log-level=warning",
                        f"--outfile={bundle}"], check=True)
        self.check(bundle)

    def check(self, program):
        output = subprocess.check_output(["node", program, self.broker.url, self.queue], timeout=60)
        spans = {label(span): span for span in json.loads(output)}
        names = {span["id"]: name for name, span in spans.items()}
        self.assertEqual(
            {name: (names.get(span.get("parent")), span["attributes"].get("error.type"))
             for name, span in spans.items()},
            {"request": (None, None),
             **{f"send {job}": ("request", None) for job in ("good", "bad", "slow")},
             "process good": ("send good", None), "step step charge": ("process good", None),
             "inside ada": ("step step charge", None),
             "step step fail": ("process bad", "PermanentError"),
             "process bad": ("send bad", "PermanentError"),
             "process slow": ("send slow", "timeout")})
        self.assertEqual([spans[name]["error"] for name in ("process bad", "process slow")],
                         ["step is hopeless", "the job timed out"])
        for operation, kind in [("send", PRODUCER), ("process", CONSUMER)]:
            span = spans[f"{operation} good"]
            self.assertEqual((span["name"], span["kind"], span["attributes"]["queen.task.name"]),
                             (f"{operation} {self.queue} step", kind, "step"))
