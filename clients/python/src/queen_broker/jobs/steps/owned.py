"""Stops the children that `invoke` owns before the handler goes on without them.

The broker does that by itself for a child that fails or times out, and when the job ends. Only the
library knows that an `invoke` has lost a race, that a deploy has removed it from one, or that the
handler has cancelled it.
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
    def __init__(self, job: StepJob, attempt: Attempt, journal: Journal, replay: Replay) -> None:
        self.joins: dict[str, Operation] = {}
        """Those whose child the broker may have, until the handler has its outcome."""
        self.ended_races: set[str] = set()
        """Those that this attempt has decided."""
        self._job = job
        self._attempt = attempt
        self._journal = journal
        self._replay = replay

    def finish(self, join: Operation, entry: Any) -> bool:
        """Follows the end of a child. Returns whether it has completed."""
        self.joins.pop(join.name, None)
        for branch in join.branches if _has_completed(entry) else ():
            branch.has_completed_child = True
        return _has_completed(entry)

    async def stop_losers(self, losers: list[Branch]) -> list[str]:
        """Returns the joins whose child has not completed instead."""
        joins = [each for each in self.joins.values()
                 if not each.will_lose and any(branch in losers for branch in each.branches)]
        completed = await self._stop_all(joins)
        return [each.name for each in joins if each not in completed]

    async def stop_before(self, name: str, owns: bool = False) -> None:
        """Precedes each operation. `owns` says that it is an `invoke` that owns its child."""
        if self.joins:
            await self._stop_cancelled()
        if self._journal.unreached_in_races and name not in self._journal.names:
            await self._stop_removed([*self.ended_races, *(self._replay.races() if owns else ())])

    async def _stop_removed(self, races: list[str]) -> None:
        """Stops the children that these races own, if the handler has not reached their `invoke`.

        Any new step is too early for that while the race is open, because the `invoke` may follow.
        So is the race's error, unless the handler goes on, because a retry may reach the `invoke`.
        """
        journal, replay, labels = self._journal, self._replay, set(map(label, races))
        may_wait = self._attempt.handler.rules.waits_in_steps or not replay.enclosing()
        if self._attempt.ended or not may_wait:
            return
        if not (joins := self._unreached(labels)):
            return
        turn = replay.open(joins[0].name, "fan-out")
        try:
            await replay.start(turn)  # when the other branches have been replayed
        finally:
            replay.close(turn)
        joins = self._unreached(labels)
        if names := ", ".join(each.name for each in await self._stop_all(joins)):
            await replay.halt_at(turn.name, Halt("failed", StepError(
                f"a race no longer reaches the invoke {names}, whose child has completed; restore "
                "that code, or undo the child's effect and retry the job with `forget`")))
        for join in joins:
            journal.unreached_in_races.pop(join.name, None)

    async def _stop_cancelled(self) -> None:
        """An operation in a step cannot wait for this."""
        replay = self._replay
        if self._attempt.ended or replay.enclosing():
            return
        if any(each.resume and each.resume.cancelled() for each in self.joins.values()):
            await asyncio.sleep(0)  # lets the cancellation arrive
        for join in await self._stop_all([each for each in self.joins.values() if not (
                each in replay.operations or each.will_lose or _has_failed(each))]):
            if not join.has_lost:
                log.warning("%s has cancelled its invoke %s, but the child has completed; with "
                            "job.race, that branch would have won", self._job, join.name)

    def _unreached(self, labels: set[str]) -> list[Operation]:
        """Returns stand-ins for the joins in these races whose child may run, or has completed."""
        entries = self._journal.unreached
        joins = [Operation(name, "fan-out", None, None, 0, 0, None, entry=entries.get(name))
                 for name, races in self._journal.unreached_in_races.items() if labels & {*races}]
        return [each for each in joins if not each.entry or _has_completed(each.entry)]

    async def _stop_all(self, joins: list[Operation]) -> list[Operation]:
        """Returns those whose child has completed instead."""
        if len(waits := [_to_wait(each) for each in joins if not each.entry]) > 1:
            with suppress(StepError):  # so that none runs on while another is awaited
                await self._journal.poll(waits)
        return [each for each in joins if self.finish(each, await self._stop(each))]

    async def _stop(self, join: Operation) -> Any:
        """Returns the join's entry in its turn."""
        replay = self._replay
        stop = replay.open(join.name, "fan-out")
        try:
            await replay.wait_for_function(join)  # it may still be storing the child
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
    return {**join.names, "join": True, "stop": True}


def _has_completed(entry: Any) -> bool:
    return bool(entry["kind"] == "children" and entry["value"]["completed"])


def _has_failed(join: Operation) -> bool:
    """Such an entry takes the place of the join, and the broker then stops any child."""
    return join.entry is not None and join.entry["kind"] in FAILURES
