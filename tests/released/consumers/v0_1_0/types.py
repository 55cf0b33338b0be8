"""Reads and constructs the exported types of 0.1.0."""
import threading
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any, Literal
from uuid import UUID

import queen_broker as queen
from queen_broker import testing

from checks import Read

Id = str | int | UUID
Duration = float | timedelta
FinalState = Literal["completed", "dead", "cancelled", "removed"]
JobState = Literal["staged", "scheduled", "waiting", "running", "retrying", FinalState]
Interruption = Literal["timeout", "lease_lost", "shutdown", "cancelled"]


def literals(states: list[queen.JobState], reasons: list[queen.Interruption]) -> None:
    """A list is invariant, so a value can be neither added nor removed."""
    Read[list[JobState]](states)
    Read[list[Interruption]](reasons)


def debounce(key: Id, delay: Duration) -> None:
    value = queen.Debounce(key, delay)
    value = queen.Debounce(key=key, delay=delay, max_wait=delay)
    Read[Id](value.key)
    Read[Duration | None](value.delay, value.max_wait)  # conflict: text-durations


def new_job(key: Id | None, delay: Duration) -> None:
    job = queen.NewJob("mail", {})
    job = queen.NewJob("mail", {}, "send", key, "a", key, 1, delay, {}, None, True, None, None)
    job.priority += 1
    Read[str](job.queue, job.payload)
    Read[str | None](job.task, job.job_id)
    Read[Id | None](job.id, job.partition)
    Read[int](job.priority)
    Read[Duration](job.delay)  # conflict: text-durations
    Read[dict[str, Any]](job.headers)
    Read[object](job.connection)
    Read[bool](job.track)
    Read[Callable[[Callable[[], object]], Callable[[], bool]] | None](job.after_commit)
    Read[queen.Debounce | None](job.debounce)


def receipt() -> None:
    value = queen.Receipt(id="a", duplicate=False)
    value = queen.Receipt("a", False, "a", 1.5)
    Read[str](value.id)
    Read[bool](value.duplicate)
    Read[str | None](value.job_id)
    Read[float | None](value.staged_at)


def job_status(state: JobState, at: datetime | None) -> None:
    status = queen.JobStatus(state=state)
    status = queen.JobStatus(state, 1, 2, "text", [], at, at, at, at, False, 50, "a", ("q", "a"))
    Read[JobState](status.state)
    Read[int](status.attempts, status.result, status.progress)
    Read[str | None](status.last_error, status.waits_for)
    Read[Sequence[Mapping[str, Any]]](status.errors)
    Read[datetime | None](status.created_at, status.run_at, status.started_at, status.finished_at)
    Read[bool](status.held)
    Read[tuple[str, str] | None](status.parent)


def running_job() -> None:
    job = queen.Job(id="a", queue="mail", partition="ada", payload={}, headers={}, attempt=1)
    job = queen.Job("a", "mail", "ada", {}, {}, 1, "a", "send", 0, False, False)
    Read[str](job.id, job.queue, job.partition, job.payload)
    Read[Mapping[str, Any]](job.headers)
    Read[int](job.attempt, job.failures)
    Read[str | None](job.job_id, job.task, job.waits_for)
    Read[bool](job.last_attempt, job.has_steps)
    Read[Interruption | None](job.interruption)
    Read[threading.Event](job.interrupted)


def children(done: queen.Children) -> None:
    Read[int](done.total, done.completed, done.dead, done.cancelled, done.removed, done.failed)
    Read[Iterator[queen.ChildOutcome]](done.outcomes())
    Read[AsyncIterator[queen.ChildOutcome]](done.outcomes_async())


def child_outcome(state: FinalState, text: str | None) -> None:
    child = queen.ChildOutcome(0, text, "a", state, 1, text)
    Read[int](child.index, child.result)
    Read[str](child.job_id)
    Read[str | None](child.queue, child.error)
    Read[FinalState](child.state)


def recorded_job(state: JobState) -> None:
    job = testing.RecordedJob("mail", "send", {}, "a", None, None, 0, 1.5, {}, None, state)
    Read[str](job.queue, job.id)
    Read[str | None](job.task, job.job_id, job.partition, job.last_error, job.waits_for)
    Read[int](job.priority, job.attempts, job.failures, job.result, job.progress)
    Read[float](job.delay)
    Read[dict[str, Any]](job.headers, job.steps, job.payload, job.args)
    Read[object](job.connection)
    Read[JobState](job.state)
    Read[BaseException | None](job.error)
    Read[dict[str, list[testing.RecordedJob]]](job.children)


def errors(delay: Duration) -> None:
    error = queen.BrokerError("text", status=429, code="limited", retry_after=1.5)
    Read[int](error.status)
    Read[str | None](error.code)
    Read[float](error.retry_after, queen.Postpone(delay).delay)
    Read[bool](error.temporary, error.unknown_route)
    Read[str](queen.JobFailedError("text", state="dead").state)
    Read[Exception](queen.QueenError("text"), queen.PermanentError("text"), queen.Postpone(delay))
    Read[queen.QueenError](
        queen.BrokerError("text"), queen.BufferFullError("text"), queen.JobFailedError("text"),
        queen.JobNotFoundError("text"), queen.StepError("text"), queen.UnavailableError("text"),
        queen.WaitTimeoutError("text"))
    Read[queen.PermanentError](queen.StepError("text"), queen.ValidationError("text"))
    Read[queen.StepError](queen.StepTimeoutError("text"))
    Read[TimeoutError](queen.StepTimeoutError("text"), queen.WaitTimeoutError("text"))
    Read[ValueError](queen.ValidationError("text"))
