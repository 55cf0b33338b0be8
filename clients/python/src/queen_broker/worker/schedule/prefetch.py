"""Estimates how many jobs a worker should pop before it has slots for them.

Short jobs would otherwise leave their slots idle for the round trip of each pop. Long jobs are
not prefetched, because another worker could run them meanwhile.
"""
from ..common.limits import MAX_PREFETCH

# A worker prefetches the jobs that it expects to start within this many seconds. A guess: several
# round trips.
_HORIZON = 0.1
_WEIGHT = 0.1  # the weight of the newest duration in the mean; a guess


class Prefetch:
    """Keeps the moving mean of the durations of one subscription's jobs."""

    def __init__(self) -> None:
        self._mean = 0.0  # in seconds, or 0 while it is unknown

    def target(self, concurrency: int) -> int:
        """Returns how many jobs should wait. That is 0 for slow jobs, and until one has ended."""
        if not self._mean:
            return 0
        # For example, 10 slots with jobs of 20 ms start 50 jobs within the horizon.
        return int(min(concurrency * _HORIZON / self._mean, MAX_PREFETCH))

    def record(self, duration: float) -> None:
        self._mean = _WEIGHT * duration + (1 - _WEIGHT) * (self._mean or duration)

    def reset(self) -> None:
        """Forgets the mean, after prefetched jobs have waited too long for a slot."""
        self._mean = 0.0
