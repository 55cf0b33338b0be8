"""The public option `Batch`, with which a task or consumer takes many jobs in one call.

This file only validates the option. The worker collects the batches.
"""
from dataclasses import dataclass

from ..base.durations import Duration, seconds
from ..base.options import checked_constructor

MAX_SIZE = 10_000  # the broker's limit on the messages of one pop
_MAX_WAIT = 3600  # seconds


@checked_constructor  # checks the names and types of the arguments
@dataclass(frozen=True)
class Batch:
    """The handler receives a list of up to `size` jobs.

    wait: How long the first job may wait in the worker for the batch to fill.
    max_bytes: A batch is also full when its messages have about this size as JSON.
    """

    size: int
    wait: Duration = 0
    max_bytes: int = 8 * 2**20

    def __post_init__(self) -> None:
        if not (isinstance(self.size, int) and 1 <= self.size <= MAX_SIZE):
            raise ValueError(f"the size of a batch must be from 1 to {MAX_SIZE}, not {self.size!r}")
        if not self.max_bytes >= 1:  # unlike `< 1`, this also rejects NaN
            raise ValueError(f"max_bytes must be positive, not {self.max_bytes}")
        seconds("wait", self.wait, _MAX_WAIT)  # raises if the duration is invalid or too long
