"""Shares the slots of a worker among its queues. The TypeScript library has the same rules.

Among the pools of the first rank that have a fetched job or a known backlog, a free slot goes to
the one with the fewest running jobs. A pool with a backlog pops only when it has a slot, and does
not wait. Any other keeps a long poll open, for which no slot is reserved.
"""
from collections.abc import Sized
from typing import Protocol

from ..jobs.registry import Subscription
from .execution import Runner
from .options import WorkerOptions


class Member(Protocol):
    subscription: Subscription
    must_yield: bool
    """Whether another pool should get the next slot that this one frees."""

    @property
    def running(self) -> Sized: ...

    @property
    def wanted(self) -> int:
        """How many more slots it could use now, or after one pop."""

    def fill(self) -> None: ...


class Turns:
    def __init__(self, runner: Runner, options: WorkerOptions, pools: int) -> None:
        self.runner = runner
        self.is_shared = bool(options.slots or options.processes) and pools > 1
        self.line: list[Member] = []
        """Among equal pools, the one that has waited longest comes first."""
        self.taken = 0
        self.stuck = 0
        """The taken slots whose handlers may never return."""
        self._slots = options.slots
        self._ranks = {queue: rank for rank, queue in enumerate(options.queue_order or ())}

    @property
    def free(self) -> int:
        return min(self.runner.free, self._slots - self.taken) if self._slots else self.runner.free

    def free_for(self, pool: Member) -> int:
        """A pool of a higher rank keeps all that it wants, and an equal enough to draw level."""
        if (free := self.free) <= 0 or not self.is_shared:
            return free
        rank, is_ahead = self._rank(pool), True
        for other in self.line:
            if other is pool:
                is_ahead = False
            elif (theirs := self._rank(other)) < rank:
                free -= other.wanted if theirs >= 0 else min(other.wanted, 1)
            elif theirs == rank and (lead := len(pool.running) - len(other.running) + is_ahead) > 0:
                free -= min(other.wanted, lead)
            if free <= 0:
                break
        return free

    def take(self, pool: Member) -> None:
        self.taken += 1
        if self.is_shared:
            self.line.remove(pool)
            self.line.append(pool)
            # The job's thread may take the next job before `offer` has returned.
            pool.must_yield = self._is_contested(pool, self.line)

    def offer(self) -> None:
        """Call it when a slot is free, or a pool wants more or fewer."""
        taken = None
        while self.free > 0 and taken != self.taken:
            taken = self.taken
            for pool in sorted((each for each in self.line if each.wanted), key=self._rank):
                pool.fill()
        first = sorted((each for each in self.line if each.wanted), key=self._rank)[:2]
        for pool in self.line:
            pool.must_yield = bool(pool.running) and self._is_contested(pool, first)

    def _is_contested(self, pool: Member, others: list[Member]) -> bool:
        return any(other is not pool and self._rank(other) <= self._rank(pool) and other.wanted
                   for other in others)

    def _rank(self, pool: Member) -> int:
        """The failure hooks of a queue get their first slot before all jobs."""
        source = pool.subscription.source
        if source and not pool.running:
            return -1
        return self._ranks.get(source or pool.subscription.queue, len(self._ranks))
