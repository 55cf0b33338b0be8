"""Runs a batch that emits a message, and prints its spans as JSON."""
import json

from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from queen_broker import App, Batch
from queen_broker.testing import capture

exporter, provider = InMemorySpanExporter(), TracerProvider()
provider.add_span_processor(SimpleSpanProcessor(exporter))
trace.set_tracer_provider(provider)

app = App()
app.consumer("in", batch=Batch(2))(lambda jobs: jobs[0].emit("out", 0))
with capture(app) as recorder:
    for n in range(2):
        app.push("in", n)
    recorder.run()
spans = exporter.get_finished_spans()
names = {span.context.span_id: span.name for span in spans}
print(json.dumps([[span.name, span.parent and names[span.parent.span_id],
                   [names[link.context.span_id] for link in span.links]] for span in spans]))
