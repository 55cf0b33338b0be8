"""The results of a Queue's methods, and what a broker or the test mode does for them."""
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, fields
from datetime import datetime
from typing import Any, Literal, NamedTuple, Protocol

from .groups import GroupBackend
from .status import JobState, JobStatus

State = JobState | Literal["suspended"]
FoundState = State | Literal["finished"]
Progress = Callable[[int], object]


@dataclass(frozen=True)
class QueueCounts:
    """The jobs in each state."""

    waiting: int
    running: int
    ready: int
    """The waiting jobs that can start now."""
    limited: int
    """The waiting jobs that a limit holds back."""
    retrying: int
    """The waiting jobs whose back-off or postponement has not ended."""
    scheduled: int
    suspended: int
    dead: int
    completed: int
    """This and the following count only tracked jobs, for as long as those are kept."""
    cancelled: int
    removed: int


NO_JOBS: Mapping[str, int] = {each.name: 0 for each in fields(QueueCounts)}


def to_counts(reported: Mapping[str, int]) -> QueueCounts:
    return QueueCounts(**{name: reported[name] for name in NO_JOBS})


@dataclass(frozen=True)
class ListedJob(JobStatus):
    """A job in the result of `Queue.jobs`."""


@dataclass(frozen=True)
class FoundJob(ListedJob):
    """A job in the result of `Queue.find`."""

    state: JobState | Literal["finished"]  # type: ignore[assignment]
    """An untracked job is "finished" if nothing records how it has ended."""


@dataclass(frozen=True)
class Removal:
    """The result of `Queue.remove_matching`.

    Without `unfinished`, the attributes from `states` on are empty.
    """

    removed: int
    started: int
    """The matching jobs that stay because they have started, or with `unfinished` are running."""
    scheduled: int
    """Those that stay because they are not due yet."""
    states: Mapping[str, int] = field(default_factory=dict)
    """The removed jobs by their former states: waiting, scheduled, retrying and suspended."""
    cancelled: int = 0
    """How many of the removed jobs were cancelled, so that their failure hooks run."""
    schedules: Sequence[str] = ()
    """The timer keys of the matching recurring schedules, which stay."""
    paths: Sequence[str] = ()
    """Where the values of `args` were found, such as `args.user.id`."""


def to_removal(pages: Sequence[Any], unfinished: bool) -> Removal:
    removed, started, scheduled = (sum(page[name] for page in pages)
                                   for name in ("removed", "started", "scheduled"))
    if not unfinished:
        return Removal(removed, started, scheduled)
    return Removal(
        removed, started, scheduled,
        states={state: sum(page["states"].get(state, 0) for page in pages)
                for state in ("waiting", "scheduled", "retrying", "suspended")},
        cancelled=sum(page["cancelled"] for page in pages),
        schedules=sorted({key for page in pages for key in page["schedules"]}),
        paths=sorted({path for page in pages for path in page["paths"]}))


class Search(NamedTuple):
    args: Mapping[str, object] | None
    task: str | None
    progress: Progress | None


@dataclass(frozen=True)
class WorkerInfo:
    """From a worker's last report. `slots` and `running` cover all its queues."""

    id: str
    app: str | None
    host: str | None
    pid: int | None
    slots: int | None
    running: int | None
    tasks: Sequence[str]
    """Those that it runs in this queue."""
    seen_at: datetime


class QueueBackend(Protocol):
    def group(self, name: str) -> GroupBackend: ...
    async def pause(self) -> None: ...
    async def resume(self) -> None: ...
    async def is_paused(self) -> bool: ...
    async def purge(self) -> None: ...
    async def remove_waiting(self) -> int: ...
    async def remove_matching(self, search: Search, unfinished: bool, dry_run: bool) -> Removal: ...
    async def find(self, search: Search, state: str | None, limit: int) -> list[FoundJob]: ...
    async def counts(self) -> QueueCounts: ...
    async def workers(self) -> list[WorkerInfo]: ...
    async def retry_failed(self, task: str | None) -> int: ...
    async def clear_failed(self, task: str | None) -> int: ...

    async def jobs(
        self, state: State | None, task: str | None, limit: int, with_args: bool
    ) -> list[ListedJob]: ...
