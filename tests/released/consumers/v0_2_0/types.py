"""Reads and constructs the exported types that 0.2.0 added or changed."""
from collections.abc import Mapping
from datetime import datetime
from typing import Any, Literal

import queen_broker as queen

from checks import Read
from v0_1_0.types import Duration

State = Literal["dead", "cancelled"]
Cause = Literal["failed", "expired", "cancelled"]


def limit() -> None:
    value = queen.Limit()
    value = queen.Limit(1, "1/s", 2)
    Read[int | None](value.running, value.burst)
    Read[str | None](value.rate)


def queue_counts() -> None:
    counts = queen.QueueCounts(waiting=3, running=1, ready=2, limited=1)
    Read[tuple[int, int, int, int]](counts)
    Read[int](counts.waiting, counts.running, counts.ready, counts.limited)


def child_counts() -> None:
    counts = queen.ChildCounts(5, 1, 1, 1, 1, 1)
    Read[tuple[int, int, int, int, int, int]](counts)
    Read[int](counts.total, counts.completed, counts.dead, counts.cancelled, counts.removed,
              counts.unfinished)


def job_status(children: queen.ChildCounts | None, text: str | None) -> None:
    status = queen.JobStatus(
        "dead", suspended=False, failed_step=text, children=children, job_id=text, task=text)
    Read[bool](status.suspended)
    Read[str | None](status.failed_step, status.job_id, status.task)
    Read[queen.ChildCounts | None](status.children)


def running_job(job: queen.Job) -> None:
    Read[datetime](job.enqueued_at)


def failed_job(state: State, cause: Cause, text: str | None) -> None:
    job = queen.FailedJob("a", text, text, "mail", {}, state, cause, text, text, 1, text, {})
    Read[str](job.id, job.queue)
    Read[str | None](job.job_id, job.task, job.error, job.error_type, job.failed_step)
    Read[Mapping[str, Any]](job.args, job.steps)
    Read[State](job.state)
    Read[Cause](job.cause)
    Read[int](job.attempts)


def signal() -> None:
    value = queen.Signal("paid", 1)
    Read[tuple[str, int]](value, (value.name, value.value))


def errors(delay: Duration) -> None:
    Read[TypeError](queen.ArgumentError("text"))
    Read[BaseException](queen.Interrupted("text"))
    Read[float](queen.Retry(delay).delay)
    Read[queen.Postpone](queen.Throttled(delay))
    Read[bool](queen.Throttled(delay, queue=True).queue)
