"""The results of a Queue's methods, and what a broker or the test mode does for them."""
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from types import MappingProxyType
from typing import Any, Literal, NamedTuple, Protocol

from .groups import GroupBackend
from .handle import JobState, JobStatus

State = JobState | Literal["suspended"]
FoundState = State | Literal["finished"]
Progress = Callable[[int], object]


class _Backlog(NamedTuple):
    waiting: int
    running: int
    ready: int
    """The waiting jobs that can start now."""
    limited: int
    """The waiting jobs that a limit holds back."""


class QueueCounts(_Backlog):
    """The jobs in each state. As a tuple, it is (waiting, running, ready, limited).

    The other counts are None with a broker before 0.3.0.
    """

    retrying: int | None = None
    """The waiting jobs whose back-off or postponement has not ended."""
    scheduled: int | None = None
    suspended: int | None = None
    dead: int | None = None
    completed: int | None = None
    """This and the following count only tracked jobs, for as long as those are kept."""
    cancelled: int | None = None
    removed: int | None = None

    def __repr__(self) -> str:
        counts = self._asdict() | vars(self)
        return f"QueueCounts({', '.join(f'{name}={count}' for name, count in counts.items())})"


NO_JOBS: Mapping[str, int] = dict.fromkeys([*_Backlog._fields, *QueueCounts.__annotations__], 0)


def to_counts(reported: Mapping[str, int]) -> QueueCounts:
    counts = QueueCounts(*(reported[name] for name in _Backlog._fields))
    vars(counts).update((name, reported.get(name)) for name in QueueCounts.__annotations__)
    return counts


@dataclass(frozen=True)
class ListedJob(JobStatus):
    """A job in the result of `Queue.jobs`."""


@dataclass(frozen=True)
class FoundJob(ListedJob):
    """A job in the result of `Queue.find`."""

    state: JobState | Literal["finished"]  # type: ignore[assignment]
    """An untracked job is "finished" if nothing records how it has ended."""


class _RemovalTotals(NamedTuple):
    removed: int
    started: int
    """The matching jobs that stay because they have started, or with `unfinished` are running."""
    scheduled: int
    """Those that stay because they are not due yet."""


class Removal(_RemovalTotals):
    """The result of `Queue.remove_matching`. As a tuple, it is (removed, started, scheduled).

    The other attributes are empty without `unfinished`.
    """

    states: Mapping[str, int] = MappingProxyType({})
    """The removed jobs by their former states: waiting, scheduled, retrying and suspended."""
    cancelled: int = 0
    """How many of the removed jobs were cancelled, so that their failure hooks run."""
    schedules: Sequence[str] = ()
    """The timer keys of the matching recurring schedules, which stay."""
    paths: Sequence[str] = ()
    """Where the values of `args` were found, such as `args.user.id`."""

    def __repr__(self) -> str:
        fields = self._asdict() | vars(self)
        return f"Removal({', '.join(f'{name}={value}' for name, value in fields.items())})"


def to_removal(pages: Sequence[Any], unfinished: bool) -> Removal:
    total = Removal(*(sum(page[name] for page in pages) for name in Removal._fields))
    if unfinished:
        total.states = {state: sum(page["states"].get(state, 0) for page in pages)
                        for state in ("waiting", "scheduled", "retrying", "suspended")}
        total.cancelled = sum(page["cancelled"] for page in pages)
        total.schedules = sorted({key for page in pages for key in page["schedules"]})
        total.paths = sorted({path for page in pages for path in page["paths"]})
    return total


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
