"""Carries trace context in a message's headers, if the application has OpenTelemetry's API."""
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext
from importlib import import_module

from .errors import Postpone, describe
from .job import Job

try:
    _propagate = import_module("opentelemetry.propagate")
    _trace = import_module("opentelemetry.trace")
    _tracer = _trace.get_tracer("queen-broker")
except ImportError:
    _tracer = None


def with_trace_context(headers: Mapping[str, object] | None) -> dict[str, object]:
    """Returns `headers` together with the caller's trace context."""
    context: dict[str, object] = {}
    if _tracer:
        _propagate.inject(context)
    return {**context, **(headers or {})}


def traced(job: Job) -> AbstractContextManager[None]:
    """Opens a span that continues the producer's trace."""
    return _span(job) if _tracer else nullcontext()


@contextmanager
def _span(job: Job) -> Iterator[None]:
    carrier = {key: value for key, value in job.headers.items() if isinstance(value, str)}
    with _tracer.start_as_current_span(
        f"process {job.queue}",
        context=_propagate.extract(carrier),
        kind=_trace.SpanKind.CONSUMER,
        attributes={
            "messaging.system": "queen",
            "messaging.destination.name": job.queue,
            "messaging.message.id": job.id,
        },
        record_exception=False,
        set_status_on_exception=False,
    ) as span:
        try:
            yield
        except Exception as error:
            if not isinstance(error, Postpone):
                span.set_status(_trace.Status(_trace.StatusCode.ERROR, describe(error)))
            raise
