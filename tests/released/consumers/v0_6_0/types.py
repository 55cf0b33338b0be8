"""Reads and constructs the exported types that 0.6.0 added or changed."""
from datetime import datetime
from typing import Literal

import queen_broker as queen

from checks import Read

Kind = Literal["value", "start", "gap"]
Level = Literal["debug", "info", "warning", "error"]


def job_status() -> None:
    status = queen.JobStatus("dead", stays_dead=True, args={"total": 1}, run=2)
    Read[bool](status.stays_dead)
    Read[int](status.run, status.args["total"])


def output_entry(kind: Kind, step: str | None) -> None:
    queen.OutputEntry(1, kind, None, step, 1, 0)
    entry = queen.OutputEntry(offset=1, kind=kind, value="token", step=step, attempt=1, run=0)
    Read[int](entry.offset, entry.attempt, entry.run)
    Read[Kind](entry.kind)
    Read[str](entry.value)
    Read[str | None](entry.step)


def log_line(at: datetime, level: Level, name: str | None) -> None:
    queen.LogLine(at, level, name, 1, "sent", name, name)
    line = queen.LogLine(at=at, level=level, step=name, attempt=1, text="sent", worker=name,
                         event=name)
    Read[datetime](line.at)
    Read[Level](line.level)
    Read[int](line.attempt)
    Read[str](line.text)
    Read[str | None](line.step, line.worker, line.event)
