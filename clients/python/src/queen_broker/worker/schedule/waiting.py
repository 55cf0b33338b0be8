"""Keeps the popped jobs of one subscription that wait for a slot, in the order of their arrival.

They wait in *sequences*: the jobs that a pop took from one ordered partition, or else a single job.
A sequence is stored in reverse, so `reversed` gives the order in which its acks must be sent.
"""
from collections import deque

from ..common.delivery import Sequence
from ..report.acks import Acks


class Waiting:
    """Only the control loop may use it, apart from `claim`."""

    def __init__(self, acks: Acks) -> None:
        self.sequences: deque[Sequence] = deque()
        self.jobs = 0
        """How many jobs the sequences have. Only the control loop may change this number, so a job
        that a handler's thread has claimed counts until `Pool.returned` subtracts it.
        """
        self._acks = acks

    def add(self, sequences: list[Sequence]) -> None:
        self.sequences += sequences
        self.jobs += sum(map(len, sequences))

    def claim(self) -> Sequence:
        """Removes the oldest sequence, or returns an empty one. Any thread may call this.

        A handler's thread uses it to take its next job without waiting for the control loop.
        """
        try:
            return self.sequences.popleft()
        except IndexError:
            return []

    def take(self) -> Sequence:
        """Like `claim`, for the control loop."""
        sequence = self.claim()
        self.jobs -= len(sequence)
        return sequence

    def release(self, partition_id: str | None = None) -> None:
        """Gives all jobs back to the broker, or those of one partition."""
        # Take all sequences, and put back those that stay. A loop over the deque itself would fail
        # if a thread claimed a sequence meanwhile.
        for sequence in list(iter(self.take, [])):
            if partition_id in (None, sequence[0].partition_id):
                self._acks.release(reversed(sequence))
            else:
                self.add([sequence])

    def release_older(self, granted_at: float) -> bool:
        """Gives back the jobs that were leased up to that time. Returns whether there were any."""
        has_released = False
        while sequence := self.claim():
            if sequence[0].lease.granted_at > granted_at:
                self.sequences.appendleft(sequence)
                break
            self.jobs -= len(sequence)
            self._acks.release(reversed(sequence))
            has_released = True
        return has_released
