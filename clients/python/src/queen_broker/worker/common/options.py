"""Holds and validates the options of a worker.

`App` and the command line create them, and all parts of the worker read them from `WorkerState`.
`App.work` describes each option for users.
"""
import os
import re
import sys
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from ...base.durations import Duration, limit, seconds

DEFAULT_CONCURRENCY = 10
DEFAULT_GRACE = 20
DEFAULT_GATHER = 0.025

# In seconds; the broker's limit.
_MAX_GATHER = 1
_LABEL_PART = re.compile(r"[^=,\x00-\x1f\x7f]+")
"""Matches the name or the value of a label. `=` and `,` are the separators of `label_text`."""


def concurrency_of(given: int | None, *shared: int | None) -> int:
    """Returns the concurrency of a queue that declares none of its own.

    `shared` has the options `slots` and `processes`. Unless a concurrency is `given`, the first of
    those that is set applies, so that one queue can use all slots or processes.
    """
    return next(each for each in (given, *shared, DEFAULT_CONCURRENCY) if each is not None)


@dataclass(frozen=True)
class Processes:
    """The options of a worker that runs its handlers in child processes."""

    count: int
    app: str
    """The App as MODULE:NAME, from which each child loads it."""
    log_level: str
    max_memory_mb: int | None
    """A child that uses more memory is killed at once, which fails its job."""
    recycle_memory_mb: int | None
    """A child that uses more memory after a job is replaced."""
    max_jobs: int | None
    """A child is replaced after this many jobs."""
    kill_after: float
    """The seconds from the interruption of a job until its child is killed."""

    def __post_init__(self) -> None:
        if self.count < 1:
            raise ValueError(f"processes must be positive, not {self.count}")
        if os.name != "posix":
            raise ValueError("processes are not available on this system")
        for name, size in (("max", self.max_memory_mb), ("recycle", self.recycle_memory_mb)):
            if size is not None and (size < 1 or sys.platform != "linux"):
                raise ValueError(f"{name}-memory must be positive, and needs Linux")
        if self.max_jobs is not None and self.max_jobs < 1:
            raise ValueError(f"max-jobs must be positive, not {self.max_jobs}")
        seconds("kill-after", self.kill_after)  # raises if the duration is invalid


@dataclass(frozen=True)
class WorkerOptions:
    """The options of `App.work`, which describes them. An invalid one raises ValueError."""

    concurrency: int = DEFAULT_CONCURRENCY
    queues: Collection[str] | None = None
    grace: Duration = DEFAULT_GRACE
    drain: bool = False
    health_file: str | os.PathLike[str] | None = None
    health_port: int | None = None
    health_host: str | None = None
    processes: Processes | None = None
    log_jobs: bool | None = None
    labels: Mapping[str, str] | None = None
    slots: int | None = None
    queue_order: Sequence[str] | None = None
    gather: Duration = DEFAULT_GATHER
    ready_path: str | None = None

    def __post_init__(self) -> None:
        if self.slots is not None and self.slots < 1:
            raise ValueError(f"slots must be positive, not {self.slots}")
        if self.queue_order and not (self.slots or self.processes):
            raise ValueError("a queue order needs slots or processes, which the queues then share")
        if self.concurrency < 1:
            raise ValueError(f"concurrency must be positive, not {self.concurrency}")
        if self.ready_path is not None and (self.health_port is None or self.ready_path[:1] != "/"):
            raise ValueError("a ready path must begin with a slash, and needs a health port")
        limit("grace", self.grace)  # raises if the duration is invalid
        if self.gather_seconds > _MAX_GATHER:
            raise ValueError(f"gather must be at most 1s, such as 25ms, not {self.gather}")
        for label in (self.labels or {}).items():
            if not all(isinstance(part, str) and _LABEL_PART.fullmatch(part) for part in label):
                raise ValueError(f"a label needs a name and a value without = or , not {label}")
        if len(self.labels or ()) > 8 or len(self.label_text.encode()) > 255:
            raise ValueError("a worker may have 8 labels, of 255 bytes together")

    @property
    def label_text(self) -> str:
        """The labels in the broker's format, such as `region=eu,gpu=yes`."""
        return ",".join(f"{name}={value}" for name, value in (self.labels or {}).items())

    @property
    def gather_seconds(self) -> float:
        return seconds("gather", self.gather)

    @property
    def grace_seconds(self) -> float:
        """The grace period. Unlike `seconds`, `limit` also accepts an infinite duration."""
        return limit("grace", self.grace)
