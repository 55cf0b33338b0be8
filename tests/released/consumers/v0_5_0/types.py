"""Reads and constructs the exported types that 0.5.0 added or changed."""
from collections.abc import Mapping, Sequence

import queen_broker as queen

from checks import Read

Parent = tuple[str | None, str | None]


def running_job(job: queen.Job) -> None:
    Read[int](job.offset)


def job_status(parent: Parent | None) -> None:
    Read[Parent | None](queen.JobStatus("dead", given_up_by=parent).given_up_by)


def removal() -> None:
    removal = queen.Removal(removed=1, started=2, scheduled=3)
    Read[Mapping[str, int]](removal.states)
    Read[int](removal.cancelled)
    Read[Sequence[str]](removal.schedules, removal.paths)
