"""Stops the children that `invoke` owns before the handler goes on without them.

The broker does that by itself for a child that fails or times out, and when the job ends. Only the
library knows that an `invoke` has lost a race, or that the handler has cancelled it.
"""
import asyncio
import logging
from contextlib import suppress
from typing import Any

from ...errors import StepError
from .journal import FAILURES, Journal
from .replay import Replay
from .states import Attempt, Branch, Operation

log = logging.getLogger(__name__)


class OwnedChildren:
    def __init__(self, job: Any, attempt: Attempt, journal: Journal, replay: Replay) -> None:
        self.joins: dict[str, Operation] = {}
        """Those whose child the broker may have, until the handler has its outcome."""
        self._job = job
        self._attempt = attempt
        self._journal = journal
        self._replay = replay

    def finish(self, join: Operation, entry: Any) -> bool:
        """Follows the end of a child. Returns whether it has completed."""
        self.joins.pop(join.name, None)
        has_completed = entry["kind"] == "children" and entry["value"]["completed"] > 0
        for branch in join.branches if has_completed else ():
            branch.has_completed_child = True
        return bool(has_completed)

    async def stop_losers(self, losers: list[Branch]) -> None:
        await self._stop_all([each for each in self.joins.values() if not each.will_lose
                              and any(branch in losers for branch in each.branches)])

    async def stop_cancelled(self) -> None:
        """Precedes each operation, apart from those in a step, which cannot wait."""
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


def _has_failed(join: Operation) -> bool:
    """Such an entry takes the place of the join, and the broker then stops any child."""
    return join.entry is not None and join.entry["kind"] in FAILURES
