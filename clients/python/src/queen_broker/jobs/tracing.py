"""Creates OpenTelemetry spans for the enqueueing of a job, its handler and each of its steps.

OpenTelemetry is optional. The producer and `middleware` use `send_span` and `process_span` as hooks
only if `available` returns true. `process_span` leaves its trace context in the job's attribute
`_trace`, and the other functions do nothing for a job without that attribute.
"""
import logging
import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from functools import cache
from importlib import import_module
from types import SimpleNamespace
from typing import Any, Protocol

from ..errors import Postpone, decisive, describe
from ..protocol.message import NewJob
from .steps.states import Operation

log = logging.getLogger(__name__)

_NO_SPAN = nullcontext()


class TracedJob(Protocol):
    """The members of `Job` that spans use. `Job` itself depends on this file, through its steps."""

    id: str
    queue: str
    task: str | None
    headers: Mapping[str, Any]

    @property
    def _interruption(self) -> str | None: ...

    @property
    def batch(self) -> Sequence["TracedJob"]: ...


@cache
def _api() -> Any:
    """Returns OpenTelemetry's modules and the library's tracer, or None if they are unavailable."""
    try:
        api = SimpleNamespace(**{name: import_module(f"opentelemetry.{name}")
                                 for name in ("context", "propagate", "trace")})
    except ImportError:
        return None
    except Exception as error:  # such as an unknown name in OTEL_PROPAGATORS
        log.warning("jobs are not traced, because OpenTelemetry failed: %s", describe(error))
        return None
    api.tracer = api.trace.get_tracer("queen-broker")
    return api


def available() -> bool:
    return _api() is not None


@contextmanager
def send_span(job: NewJob) -> Iterator[None]:
    """A hook that puts a span around an enqueue, and passes the trace context and the baggage on in
    the job's headers.
    """
    with _span("send", _api().trace.SpanKind.PRODUCER, job):
        carrier: dict[str, object] = {}
        _api().propagate.inject(carrier)
        job.headers = {**carrier, **job.headers}  # a header that the caller has set wins
        yield


@contextmanager
def process_span(job: TracedJob) -> Iterator[None]:
    """A hook that puts a span around a handler, as a child of the producer's span."""
    api = _api()
    # A span has only one parent, so the span of a batch links to its jobs' producers instead.
    producers = (api.trace.get_current_span(_context_of(each)).get_span_context()
                 for each in job.batch)
    links = [api.trace.Link(each) for each in producers if each.is_valid]
    token = api.context.attach(api.context.Context() if job.batch else _context_of(job))
    try:
        with _span("process", api.trace.SpanKind.CONSUMER, job, len(job.batch), links):
            vars(job)["_trace"] = api.context.get_current()
            yield
    finally:
        api.context.detach(token)


def _context_of(job: TracedJob) -> Any:
    """Returns the trace context that the producer has put in the job's headers."""
    carrier = {key: value for key, value in job.headers.items() if isinstance(value, str)}
    return _api().propagate.extract(carrier, _api().context.Context())


def step_span(job: TracedJob, step: Operation) -> AbstractContextManager[None]:
    """Returns the span for one call of a step's function. A replayed step has no span."""
    return _step_span(job, step) if "_trace" in vars(job) and step.sort == "step" else _NO_SPAN


@contextmanager
def _step_span(job: TracedJob, step: Operation) -> Iterator[None]:
    api = _api()
    # A thread that the handler has started may lack the trace context, and then uses the job's.
    has_parent = api.trace.get_current_span().get_span_context().is_valid
    with api.tracer.start_as_current_span(
        _name("step", job.task, step.name),
        context=None if has_parent else vars(job)["_trace"],  # None means the current context
        attributes={"queen.task.name": job.task or "", "queen.step.name": step.name},
        # OpenTelemetry would mark every exception as a failure, even a `Postpone`.
        record_exception=False, set_status_on_exception=False,
    ) as span:
        try:
            yield
        except Exception as error:
            # `decisive` looks inside an exception group.
            if not job._interruption and not isinstance(decisive(error), Postpone):
                # If the step has timed out, its error is only the reaction to that timeout.
                cause = step.timeout_error or error
                _mark(span, type(cause).__qualname__, describe(cause))
                span.record_exception(error)
            raise


@contextmanager
def in_trace_of(job: TracedJob) -> Iterator[None]:
    """Restores the job's trace context, so that a log record gets the ids of the job's span.

    The worker needs this to log a failure, because the span has ended by then.
    """
    token = _api().context.attach(context) if (context := vars(job).get("_trace")) else None
    try:
        yield
    finally:
        if token:
            _api().context.detach(token)


@contextmanager
def _span(operation: str, kind: object, job: TracedJob | NewJob, batch_size: int = 0,
          links: Sequence[object] = ()) -> Iterator[None]:
    """Opens a span with OpenTelemetry's attributes for messaging.

    An exception marks the span as failed, unless it is a `Postpone` or comes from an interruption
    other than the job's timeout.
    """
    subject: dict[str, object] = ({"messaging.batch.message_count": batch_size} if batch_size
                                  else {"messaging.message.id": str(job.id)})
    attributes = {
        "messaging.system": "queen",
        "messaging.operation.name": operation,
        "messaging.operation.type": operation,
        "messaging.destination.name": job.queue,
        **subject,
        **({"queen.task.name": job.task} if job.task else {}),
    }
    with _api().tracer.start_as_current_span(
        _name(operation, job.queue, job.task), kind=kind, attributes=attributes,
        links=links, record_exception=False, set_status_on_exception=False,
    ) as span:
        try:
            yield
        except BaseException as error:
            # A NewJob, which is being enqueued, has no `_interruption`.
            if (interruption := getattr(job, "_interruption", None)) == "timeout":
                _mark(span, "timeout", "the job timed out")
            elif not interruption and not isinstance(decisive(error), Postpone):
                _mark(span, type(error).__qualname__, describe(error))
                span.record_exception(error)
            raise


def _name(operation: str, subject: str | None, detail: str | None) -> str:
    """Returns the name of a span.

    With `QUEEN_SPAN_NAMES=standard`, the name omits the detail, because OpenTelemetry's convention
    is to have few distinct names and to leave details to attributes.
    """
    is_standard = os.environ.get("QUEEN_SPAN_NAMES") == "standard"
    return " ".join(filter(None, (operation, subject, None if is_standard else detail)))


def _mark(span: Any, error_type: str, description: str) -> None:
    """Marks a span as failed."""
    trace = _api().trace
    span.set_attribute("error.type", error_type)
    span.set_status(trace.Status(trace.StatusCode.ERROR, description))
