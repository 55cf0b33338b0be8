"""traced.py URL QUEUE plain|async: enqueues and runs jobs, and prints all spans as JSON."""
import asyncio
import json
import logging
import sys
from contextlib import suppress
from typing import Any

from opentelemetry import baggage, context, trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from queen_broker import App, PermanentError, Postpone, current_job

logged: dict[int, str] = {}


class BySpan(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        logged[trace.get_current_span().get_span_context().span_id] = record.getMessage()


logging.basicConfig(handlers=[BySpan()])
exporter = InMemorySpanExporter()
provider = TracerProvider()
provider.add_span_processor(SimpleSpanProcessor(exporter))
trace.set_tracer_provider(provider)
tracer = trace.get_tracer("application")

url, queue, kind = sys.argv[1:]
app = App(url)


def inside() -> None:
    tracer.start_span(f"inside for {baggage.get_baggage('user')}").end()


def step() -> None:
    job = current_job()
    if job.id == "good":
        job.step("charge", inside)
        with suppress(ZeroDivisionError):
            job.step("divide", lambda: 1 / 0)
    elif job.id == "bad":
        raise PermanentError("step is hopeless")
    elif job.id == "postponed":
        raise Postpone(3600)


async def step_async() -> None:
    await asyncio.sleep(0)  # the context must survive an await
    await asyncio.to_thread(step)


def slow() -> None:
    current_job().interrupted.wait()
    raise RuntimeError("interrupted")


async def slow_async() -> None:
    await asyncio.Event().wait()


def describe(span: Any) -> dict[str, object]:
    attributes = dict(span.attributes)
    job = attributes.get("messaging.message.id")
    return {
        "label": f"{span.name.split()[0]} {job}" if job else span.name,
        "name": span.name,
        "kind": span.kind.name,
        "attributes": attributes,
        "events": [event.name for event in span.events],
        "log": logged.get(span.context.span_id),
        "id": span.context.span_id,
        "parent": span.parent and span.parent.span_id,
        "error": span.status.description and [attributes["error.type"], span.status.description],
    }


task = app.task(queue=queue, name="step", track=True)(step_async if kind == "async" else step)
late = app.task(queue=queue, timeout=0.5, retries=0)(slow_async if kind == "async" else slow)
context.attach(baggage.set_baggage("user", "ada"))
with tracer.start_as_current_span("request"):
    task.options(id="good", headers={"number": 1}).enqueue()
    asyncio.run(task.options(id="bad").enqueue_async())
task.options(id="untraced", headers={"traceparent": 1}).enqueue()
task.options(id="postponed").enqueue()
late.options(id="slow").enqueue()
context.attach(context.Context())
app.work(concurrency=1, drain=True)
print(json.dumps([describe(span) for span in exporter.get_finished_spans()]))
