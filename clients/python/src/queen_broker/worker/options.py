"""The options of a worker."""
import os
import sys
from collections.abc import Collection
from dataclasses import dataclass

from ..durations import Duration, limit, seconds

DEFAULT_CONCURRENCY = 10
DEFAULT_GRACE = 20


@dataclass(frozen=True)
class Processes:
    count: int
    app: str
    """MODULE:NAME, from which each child loads the App."""
    log_level: str
    max_memory_mb: int | None
    recycle_memory_mb: int | None
    max_jobs: int | None
    kill_after: float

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
        seconds("kill-after", self.kill_after)


@dataclass(frozen=True)
class WorkerOptions:
    """See `App.work`."""

    concurrency: int = DEFAULT_CONCURRENCY
    queues: Collection[str] | None = None
    grace: Duration = DEFAULT_GRACE
    drain: bool = False
    health_file: str | os.PathLike[str] | None = None
    health_port: int | None = None
    health_host: str | None = None
    processes: Processes | None = None
    log_jobs: bool | None = None

    def __post_init__(self) -> None:
        if self.concurrency < 1:
            raise ValueError(f"concurrency must be positive, not {self.concurrency}")
        limit("grace", self.grace)

    @property
    def grace_seconds(self) -> float:
        return limit("grace", self.grace)
