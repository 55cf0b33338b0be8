"""Stops the children that a job owns before its handler goes on without them.

A job *owns* a child that it has started with `invoke`, unless `cancel_on_timeout` was false. Such a
child must never run after its parent has gone on, for example to a fallback. The operation that
waits for the child is its *join*.

The broker stops the child by itself if the child fails or times out, and when the job ends. Only
the library knows that an `invoke` has lost a race, that a deploy has removed it from one, or that
the handler or an error in `Job.all` has cancelled it. `Steps` and `Races` call this file for those
cases.

A join's `entry` is its outcome, once it has one. Its `will_lose` is true if an earlier attempt has
saved that its branch loses a race. That attempt has stopped the join's child already.
"""
import asyncio
import logging
from contextlib import suppress
from typing import Any

from ...errors import StepError
from .job_protocol import StepJob
from .journal import FAILURES, Journal
from .race_names import label
from .replay import Replay
from .states import Attempt, Branch, Halt, Operation

log = logging.getLogger(__name__)


class OwnedChildren:
    """Tracks and stops the owned children of one attempt."""

    def __init__(self, job: StepJob, attempt: Attempt, journal: Journal, replay: Replay) -> None:
        self.joins: dict[str, Operation] = {}
        """The joins whose child may exist in the broker, by name. Each stays until its outcome is
        known.
        """
        self.ended_races: set[str] = set()
        """The names of the races that have been decided in this attempt."""
        self._job = job
        self._attempt = attempt
        self._journal = journal
        self._replay = replay

    def finish(self, join: Operation, entry: Any) -> bool:
        """Notes the end of a join, also in its race's branches. Returns whether the child
        completed.
        """
        self.joins.pop(join.name, None)
        for branch in join.branches if _has_completed(entry) else ():
            branch.has_completed_child = True
        return _has_completed(entry)

    async def stop_losers(self, losers: list[Branch]) -> list[str]:
        """Stops the children of a race's losing branches, and returns the names of their joins.

        A child that completes before it can be stopped is left out.
        """
        joins = [each for each in self.joins.values()
                 if not each.will_lose and any(branch in losers for branch in each.branches)]
        completed = await self._stop_all(joins)
        return [each.name for each in joins if each not in completed]

    async def stop_before(self, name: str, owns: bool = False) -> None:
        """Stops the children that the handler has left behind, before it begins the operation
        `name`.

        owns: Whether that operation is an `invoke` that owns its child.
        """
        if self.joins:
            await self._stop_cancelled()
        # Only a new operation counts. One with a known name repeats what earlier code has done.
        if self._journal.unreached_in_races and name not in self._journal.names:
            await self._stop_removed([*self.ended_races, *(self._replay.races() if owns else ())])

    async def _stop_removed(self, races: list[str]) -> None:
        """Stops the children that these races own, if the handler has not reached their `invoke`.

        A deploy has then removed that `invoke`. For example, it has renamed "card" to "pay", and
        the child of "card" must stop before that of "pay" starts. If the old child has completed,
        the attempt fails.

        `races` has those that have ended and, if another owned child is about to start, those
        around the caller. A new step in an open race stops nothing, because the `invoke` may still
        follow. An error of a race stops nothing until the handler goes on from it, because a retry
        may reach the `invoke`.
        """
        journal, replay, labels = self._journal, self._replay, set(map(label, races))  # as stored
        # Stopping a child is a wait, and a workflow cannot wait inside a step.
        may_wait = self._attempt.handler.rules.waits_in_steps or not replay.enclosing()
        if self._attempt.ended or not may_wait:
            return
        if not (joins := self._unreached(labels)):
            return
        turn = replay.open(joins[0].name, "fan-out")
        try:
            await replay.start(turn)  # returns when the other branches have been replayed
        finally:
            replay.close(turn)
        joins = self._unreached(labels)  # those branches may have reached some of the joins
        if names := ", ".join(each.name for each in await self._stop_all(joins)):
            await replay.halt_at(turn.name, Halt("failed", StepError(
                f"a race no longer reaches the invoke {names}, whose child has completed; restore "
                "that code, or undo the child's effect and retry the job with `forget`")))
        for join in joins:
            journal.unreached_in_races.pop(join.name, None)

    async def _stop_cancelled(self) -> None:
        """Stops the children whose `invoke` the handler has cancelled.

        Inside a step it does nothing, because stopping a child is a wait, and a step cannot wait.
        """
        replay = self._replay
        if self._attempt.ended or replay.enclosing():
            return
        if any(each.resume and each.resume.cancelled() for each in self.joins.values()):
            await asyncio.sleep(0)  # lets the cancellation arrive
        # A join that is withdrawn or closed, and has no outcome from the broker, was cancelled.
        for join in await self._stop_all([each for each in self.joins.values() if not (
                each in replay.operations and not each.has_lost or each.will_lose
                or _has_failed(each))]):
            if not join.has_lost:
                log.warning("%s has cancelled its invoke %s, but the child has completed; with "
                            "job.race, that branch would have won", self._job, join.name)

    def _unreached(self, labels: set[str]) -> list[Operation]:
        """Returns stand-in operations for the unreached joins of the races with these labels.

        Only the joins whose child may still run, or has completed, are included.
        """
        entries = self._journal.unreached
        joins = [Operation(name, "fan-out", parent=None, task=None, number=0, turn=0, branch=None,
                           entry=entries.get(name))
                 for name, races in self._journal.unreached_in_races.items() if labels & {*races}]
        return [each for each in joins if not each.entry or _has_completed(each.entry)]

    async def _stop_all(self, joins: list[Operation]) -> list[Operation]:
        """Stops the joins' children, and returns the joins whose child has completed instead."""
        if len(waits := [_to_wait(each) for each in joins if not each.entry]) > 1:
            # Ask for all stops in one request, so that no child runs on while another is awaited.
            with suppress(StepError):
                await self._journal.poll(waits)
        return [each for each in joins if self.finish(each, await self._stop(each))]

    async def _stop(self, join: Operation) -> Any:
        """Stops one child, waits for its end, and returns the join's entry in replay order."""
        replay = self._replay
        # The join itself may have been cancelled or stopped, so a new operation does the waiting.
        stop = replay.open(join.name, "fan-out")
        try:
            await replay.wait_for_function(join)  # the join may still be creating the child
            stop.entry = join.entry
            if not stop.entry:
                await replay.start(stop)
                stop.wait = _to_wait(join)
                await replay.wait(stop)
            if stop.is_saved and not _has_failed(stop):
                await replay.finish(stop)
            return stop.entry
        finally:
            replay.close(stop)


def _to_wait(join: Operation) -> dict[str, Any]:
    """Returns the wait that makes the broker stop a join's child."""
    return {**join.names, "join": True, "stop": True}


def _has_completed(entry: Any) -> bool:
    """Whether a join's entry says that its child has completed."""
    return bool(entry["kind"] == "children" and entry["value"]["completed"])


def _has_failed(join: Operation) -> bool:
    """Whether the join has failed or was cancelled by the handler.

    The entry of such a failure replaces the join in the broker, which then stops any child itself.
    """
    return join.entry is not None and join.entry["kind"] in FAILURES
