"""Reads and constructs the exported types that 0.4.0 added or changed."""
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Literal

import queen_broker as queen

from checks import Read
from v0_1_0.types import JobState
from v0_3_0.types import Duration

FoundState = JobState | Literal["finished"]


def batch(wait: Duration) -> None:
    batch = queen.Batch(100)
    batch = queen.Batch(size=100, wait=wait, max_bytes=1024)
    Read[int](batch.size, batch.max_bytes)
    Read[Duration](batch.wait)


def running_job(job: queen.Job) -> None:
    Read[Sequence[queen.Job]](job.batch)
    Read[dict[str, int]](job.args)


def job_status(state: JobState | None) -> None:
    Read[JobState | None](queen.JobStatus("dead", hook_state=state).hook_state)


def found_job(state: FoundState) -> None:
    Read[queen.ListedJob](queen.FoundJob(state))
    Read[FoundState](queen.FoundJob(state, args={"total": 1}).state)


def removal() -> None:
    removal = queen.Removal(1, 2, 3)
    Read[tuple[int, int, int]](removal, (removal.removed, removal.started, removal.scheduled))


def group_counts() -> None:
    counts = queen.GroupCounts(waiting=1, running=1, ready=1, dead=1, lag=2, lag_seconds=0.5)
    Read[int](counts.waiting, counts.running, counts.ready, counts.dead, counts.lag)
    Read[float](counts.lag_seconds)


def dead_letter(headers: Mapping[str, int], text: str | None, time: datetime) -> None:
    letter = queen.DeadLetter("a", "Default", 1, headers, text, text, time)
    Read[str](letter.id, letter.partition)
    Read[int](letter.payload)
    Read[Mapping[str, int]](letter.headers)
    Read[str | None](letter.error, letter.error_type)
    Read[datetime](letter.failed_at)


def stored_schedule(text: str | None, seconds: float | None, time: datetime | None) -> None:
    schedule = queen.StoredSchedule("a", {"total": 1}, text, text, seconds, time)
    Read[str](schedule.name)
    Read[dict[str, int]](schedule.args)
    Read[str | None](schedule.cron, schedule.timezone)
    Read[float | None](schedule.every)
    Read[datetime | None](schedule.next_at)


def winner() -> None:
    winner = queen.Winner("paid", 1)
    Read[tuple[str, int]](winner, (winner.name, winner.value))


def invoked_child(error: str | None) -> None:
    child = queen.InvokedChild("a", "dead", 1, error)
    Read[tuple[str, str, int, str | None]](
        child, (child.job_id, child.state, child.result, child.error))


def failed_job(children: Mapping[str, queen.InvokedChild]) -> None:
    job = queen.FailedJob("a", "a", "send", "mail", {}, "dead", "failed", None, None, 1, None, {},
                          children=children)
    Read[Mapping[str, queen.InvokedChild]](job.children)
