"""Runs the branches of `Job.race`.

A replay runs the losers too, as far as their steps are saved, because they may have changed the
handler's variables. That is also how a branch wins after it was withdrawn: its name is saved, and
the handler runs again.
"""
import asyncio
import inspect
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, NamedTuple

from ...base.background import complete, running_loop
from ...errors import Postpone, decisive
from .lockstep import Lockstep
from .owned import OwnedChildren
from .replay import Line, Replay
from .states import BRANCH, Attempt, Branch


class Winner(NamedTuple):
    """The result of `Job.race`."""

    name: str
    value: Any


class Race:
    def __init__(self, replay: Replay, attempt: Attempt,
                 functions: Mapping[str, Callable[[], object]], saved: str | None) -> None:
        step = replay.enclosing()
        self._replay = replay
        self._functions = functions
        self._branches = {
            name: Branch(attempt, step, replay.branch_in(step), saved not in (None, name))
            for name in functions}
        self._is_saved = saved is not None
        self._outcome: Winner | BaseException | None = None
        self._decided = asyncio.Event()

    async def run(self, owned: OwnedChildren) -> str | None:
        """Returns when a branch has ended, and the children that the others own have stopped.

        Returns the name of another branch if that must win, because its child has completed.
        """
        await (self._run_tasks() if running_loop() else self._run_threads())
        outcome = self._outcome
        goes_on = isinstance(outcome, Winner) or (
            isinstance(outcome, Exception) and not isinstance(decisive(outcome), Postpone))
        if self._is_saved or not goes_on:
            return None
        await owned.stop_losers([each for each in self._branches.values() if each.is_withdrawn])
        names = [name for name, each in self._branches.items() if each.has_completed_child]
        has_won = any(not self._branches[name].is_withdrawn for name in names)
        return names[0] if names and not has_won else None

    def unused_waits(self) -> list[str]:
        """Returns the waits with which the first branch has ended, for it to lose after all."""
        return next(each.last_waits for each in self._branches.values() if not each.is_withdrawn)

    def result(self) -> Winner:
        """Returns the first branch to end, or raises its error."""
        if isinstance(self._outcome, Winner):
            return self._outcome
        raise self._outcome or asyncio.CancelledError

    async def _run_tasks(self) -> None:
        for name in self._branches:
            task = asyncio.create_task(self._run_branch(name))
            self._replay.branch_tasks.add(task)
            task.add_done_callback(self._replay.branch_tasks.discard)
        try:
            await self._decided.wait()
        except asyncio.CancelledError as error:
            self._decide(None, error)
            raise

    async def _run_threads(self) -> None:
        outer = Lockstep.current(self._replay)
        lockstep = outer or Lockstep(self._replay, Line())
        for name in self._branches:
            lockstep.start(partial(complete, self._run_branch(name)))
        if outer:
            return outer.wait_until(self._decided.is_set)
        try:
            await lockstep.run(lambda: self._replay.decide_or_sleep(lockstep.line))
        except BaseException as error:
            self._decide(None, error)
            lockstep.abandon()
            raise

    async def _run_branch(self, name: str) -> None:
        BRANCH.set(branch := self._branches[name])
        outcome: Winner | BaseException
        try:
            value: Any = self._functions[name]()
            is_async = running_loop() and inspect.isawaitable(value)
            outcome = Winner(name, await value if is_async else value)
        except BaseException as error:
            outcome = error
        if not branch.is_known_loser:
            self._decide(branch, outcome)

    def _decide(self, winner: Branch | None, outcome: Winner | BaseException) -> None:
        if self._outcome is None:
            self._outcome = outcome
            for branch in self._branches.values():
                branch.is_withdrawn = branch is not winner
            self._replay.withdraw_losers()
            self._decided.set()
