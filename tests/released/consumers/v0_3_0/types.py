"""Reads and constructs the exported types that 0.3.0 added or changed."""
from collections.abc import Collection, Sequence
from datetime import datetime, timedelta
from typing import Literal

import queen_broker as queen

from checks import Read
from v0_1_0.types import Interruption

Duration = float | timedelta | str
Errors = type[BaseException] | Collection[type[BaseException]]
Window = Literal["bucket", "sliding"]
Compensation = Literal["compensating", "compensated"]


def durations(delay: Duration) -> None:
    debounce = queen.Debounce("a", delay, delay)
    Read[Duration](debounce.delay, queen.NewJob("mail", {}, delay=delay).delay)
    Read[Duration | None](debounce.max_wait)


def task_defaults(time: Duration, errors: Errors) -> None:
    defaults = queen.TaskDefaults()
    defaults = queen.TaskDefaults(queue="mail", timeout=time, retries=1, backoff=(time, time),
                                  expires=time, retry_on=errors, no_retry_on=errors)
    Read[str](defaults["queue"])
    Read[Duration | None](defaults["timeout"], defaults["expires"])
    Read[int | None](defaults["retries"])
    Read[tuple[Duration, Duration] | None](defaults["backoff"])
    Read[Errors](defaults["retry_on"], defaults["no_retry_on"])


def limit(window: Window) -> None:
    Read[Window](queen.Limit(rate="1/s", window=window).window)


def queue_counts(counts: queen.QueueCounts) -> None:
    Read[int | None](counts.retrying, counts.scheduled, counts.suspended, counts.dead,
                     counts.completed, counts.cancelled, counts.removed)


def job_status(compensation: Compensation | None) -> None:
    status = queen.JobStatus("dead", hook_ran=True, compensation=compensation)
    Read[bool](status.hook_ran)
    Read[Compensation | None](status.compensation)


def listed_job() -> None:
    Read[queen.JobStatus](queen.ListedJob("dead"))
    Read[dict[str, int]](queen.ListedJob("dead", args={"total": 1}).args)


def worker_info(text: str | None, number: int | None, time: datetime) -> None:
    worker = queen.WorkerInfo("a", text, text, number, number, number, ["send"], time)
    Read[str](worker.id)
    Read[str | None](worker.app, worker.host)
    Read[int | None](worker.pid, worker.slots, worker.running)
    Read[Sequence[str]](worker.tasks)
    Read[datetime](worker.seen_at)


def running_job(job: queen.Job) -> None:
    Read[Interruption | None](job.stopping)
    Read[str](job.idempotency_key("charge"), job.result)


def failed_job() -> None:
    job = queen.FailedJob("a", "a", "send", "mail", {}, "dead", "failed", None, None, 1, None, {},
                          uncertain=["a"], timed_out=["a"], superseded=False)
    Read[Sequence[str]](job.uncertain, job.timed_out)
    Read[bool](job.superseded)
    Read[str](job.idempotency_key("charge"))
    Read[str | None](job.error_message)


def messages() -> None:
    received, unread = queen.ReceivedMessage("add", 1), queen.UnreadMessage("a", "add", 1)
    Read[tuple[str, int]](received, (received.topic, received.value))
    Read[tuple[str, str, int]](unread, (unread.id, unread.topic, unread.value))


def errors(delay: Duration, header: Duration | datetime | None) -> None:
    Read[queen.JobFailedError](queen.ChildFailedError("text", "cancelled"))
    Read[queen.PermanentError](queen.ChildFailedError("text"))
    Read[queen.StepTimeoutError](queen.StepOverrunError("text"))
    Read[Exception](queen.Postpone(delay), queen.Retry(delay), queen.Throttled(delay))
    Read[queen.Throttled](queen.Throttled(), queen.Throttled.from_retry_after(header, queue=True))
