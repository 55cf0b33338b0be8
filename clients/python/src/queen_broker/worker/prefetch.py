"""Estimates from the duration of recent jobs how many should wait in the worker."""

# A worker prefetches the jobs that it expects to start within this many seconds. A guess: several
# round trips.
_HORIZON = 0.1
_WEIGHT = 0.1  # of the newest duration in the mean; a guess
MAX_PREFETCH = 2000  # as in the TypeScript library
MAX_POP = 1000  # jobs, unless one batch has more
MAX_WAIT = 1  # seconds after which a job that has not started is released; a guess


class Prefetch:
    def __init__(self) -> None:
        self._mean = 0.0

    def target(self, concurrency: int) -> int:
        """Zero until a job has finished, and for slow jobs."""
        if not self._mean:
            return 0
        return int(min(concurrency * _HORIZON / self._mean, MAX_PREFETCH))

    def record(self, duration: float) -> None:
        self._mean = _WEIGHT * duration + (1 - _WEIGHT) * (self._mean or duration)

    def reset(self) -> None:
        """Forgets an estimate that has proved too high."""
        self._mean = 0.0
