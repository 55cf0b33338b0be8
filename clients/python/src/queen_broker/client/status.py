"""What a broker reports about a tracked job."""
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Literal, NamedTuple

from ..base.iso import parse_time

JobState = Literal[
    "staged", "scheduled", "waiting", "running", "retrying",
    "completed", "dead", "cancelled", "removed",
]
"""The state of a tracked job. The last four mean that it has finished."""


class ChildCounts(NamedTuple):
    """The children of all steps of a job."""

    total: int
    completed: int
    dead: int
    cancelled: int
    removed: int
    unfinished: int


class UnreadMessage(NamedTuple):
    """A message that its job has not received."""

    id: str
    topic: str
    value: Any


@dataclass(frozen=True)
class JobStatus:
    """The result of `JobHandle.status`."""

    state: JobState
    attempts: int = 0
    result: Any = None
    last_error: str | None = None
    errors: Sequence[Mapping[str, Any]] = ()
    """The last ten, oldest first, each with `at`, `attempt` and `error`."""
    created_at: datetime | None = None
    run_at: datetime | None = None
    """When a scheduled or retrying job is due."""
    started_at: datetime | None = None
    finished_at: datetime | None = None
    held: bool = False
    """Whether a worker has the job. It may still complete a cancelled job that it holds."""
    progress: Any = None
    waits_for: str | None = None
    """The step for which a scheduled job is suspended."""
    parent: tuple[str, str] | None = None
    """The queue and the id of the job whose child this one is."""
    suspended: bool = False
    failed_step: str | None = None
    """The step or wait at which the last attempt has failed."""
    children: ChildCounts | None = None
    job_id: str | None = None
    task: str | None = None
    hook_ran: bool = False
    """Whether the failure hook for the job's end has started."""
    compensation: Literal["compensating", "compensated"] | None = None
    """Whether a hook is undoing the steps of a dead job, or has done so."""
    hook_state: JobState | None = None
    """The state of the failure hook's own job. A dead hook has not compensated."""
    given_up_by: tuple[str | None, str | None] | None = None
    """The queue and the id of the parent that has stopped this job and gone on, if known."""
    stays_dead: bool = False
    """Whether the job or an ancestor was cancelled while dead. Only its own `retry` runs it."""
    args: Any = None
    """As JSON. None without `with_args`, or if the broker can no longer read them."""
    run: int = 0
    """Each `continue_with` adds one, and so does each further job of an entity."""


def to_status(job: Any) -> JobStatus:
    parent, counts, get = job.get("parent"), job.get("children"), job.get
    stopper = get("givenUpBy")
    is_task = isinstance(get("data"), dict) and isinstance(job["data"].get("task"), str)
    payload = job["data"] if is_task else {}  # a producer need not name the task outside it
    created, due, started, finished = (
        get(key) and parse_time(job[key])
        for key in ("createdAt", "runAt", "startedAt", "finishedAt"))
    return JobStatus(job["state"], job["attempts"] or 0, get("result"), get("lastError"),
                     get("errors") or (), created, due, started, finished, get("held", False),
                     get("progress"), get("waitsFor"),
                     parent and (parent["queue"], parent["jobId"]),
                     get("suspended", False), get("failedStep"),
                     counts and ChildCounts(*map(counts.get, ChildCounts._fields)),
                     get("jobId"), payload.get("task", get("taskName")), get("hookRan", False),
                     get("compensation"), get("hookState"),
                     stopper and (stopper["queue"], stopper["jobId"]),
                     get("staysDead", False), payload.get("args"), get("run", 0))
