"""Decides which subscription gets the next of the slots that all of them share.

This matters only with the option `slots` or `processes`. A subscription competes while it has a
waiting job, or a backlog in the broker. The queue order gives each a rank, and the best rank wins.
Within a rank, the one with the fewest running jobs wins. TypeScript has the same rules.
"""
from typing import Protocol

from ...jobs.registry import Subscription
from ..common.options import WorkerOptions
from ..run.slots import SharedSlots, Slots


class Member(Protocol):
    """The scheduler of one subscription."""

    subscription: Subscription
    slots: Slots
    must_yield: bool
    """Whether another member should get the next slot that this one frees. `Turns` sets it."""

    @property
    def wanted(self) -> int:
        """How many more slots it could use now, or after one pop."""

    def fill(self) -> None:
        """Starts as many jobs as it may."""


class Turns:
    """Hands out the shared slots of one worker."""

    def __init__(self, slots: SharedSlots, options: WorkerOptions, members: int) -> None:
        self.slots = slots
        self.is_shared = bool(options.slots or options.processes) and members > 1
        """Whether subscriptions compete for slots at all."""
        self.line: list[Member] = []
        """All members. The one that has waited longest for a slot comes first, and wins a tie."""
        self._ranks = {queue: rank for rank, queue in enumerate(options.queue_order or ())}

    def free_for(self, member: Member) -> int:
        """Returns how many shared slots a member may take, after those kept for the others."""
        if (free := self.slots.free) <= 0 or not self.is_shared:
            return free
        # `is_ahead` says whether `other` stands before `member` in the line, and so wins a tie.
        rank, running, is_ahead = self._rank(member), len(member.slots.running), True
        for other in self.line:
            if other is member:
                is_ahead = False
            # A better rank keeps all that it wants. Idle failure hooks, with rank -1, keep only one
            # slot, because they lose that rank as soon as one runs.
            elif (theirs := self._rank(other)) < rank:
                free -= other.wanted if theirs >= 0 else min(other.wanted, 1)
            # The same rank keeps enough to draw level. If `member` runs 5 jobs and `other` 2,
            # `other` keeps 3 slots, or 4 if it is ahead.
            elif theirs == rank and (lead := running - len(other.slots.running) + is_ahead) > 0:
                free -= min(other.wanted, lead)
            if free <= 0:
                break
        return free

    def keeps_waiting(self, member: Member) -> bool:
        """Whether the other members hold the slots that this one wants."""
        others_run = self.is_shared and self.slots.taken > len(member.slots.running)
        return others_run and member.wanted > 0 and self.free_for(member) <= 0

    def note_start(self, member: Member) -> None:
        """Sends a member that has started a call to the end of the line. Only for shared slots."""
        self.line.remove(member)
        self.line.append(member)
        # When the call ends, its thread takes the member's next job unless `must_yield` is set.
        # A short call can end before the next `offer`, so the flag is also set here.
        member.must_yield = self._is_contested(member, self.line)

    def offer(self) -> None:
        """Hands out the free slots. Call it when a slot is freed, or a member's wishes change."""
        # Each start changes what is kept for the others, so repeat until a round starts nothing.
        taken = None
        while self.slots.free > 0 and taken != self.slots.taken:
            taken = self.slots.taken
            for member in self._competing():
                member.fill()
        best = self._competing()[:2]  # two, because the first may be the member itself
        for member in self.line:
            member.must_yield = bool(member.slots.running) and self._is_contested(member, best)

    def _competing(self) -> list[Member]:
        return sorted((each for each in self.line if each.wanted), key=self._rank)

    def _is_contested(self, member: Member, others: list[Member]) -> bool:
        """Whether one of the others wants a slot, and has the same rank or a better one."""
        return any(other is not member and self._rank(other) <= self._rank(member) and other.wanted
                   for other in others)

    def _rank(self, member: Member) -> int:
        """A lower number is better. Failure hooks get their first slot before any job does."""
        # Only a subscription that runs failure hooks has a `source`: the queue of the failed jobs.
        source = member.subscription.source
        if source and not member.slots.running:
            return -1
        # The queues that the order does not name share the last rank.
        return self._ranks.get(source or member.subscription.queue, len(self._ranks))
