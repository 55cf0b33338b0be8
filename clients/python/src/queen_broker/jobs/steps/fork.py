"""Runs the branches of `Job.race` and `Job.all`, as asyncio tasks or as threads.

A fork is *decided* when its result or error is known. The branches that are still running are then
*withdrawn*: their waits end, and they start no further step. `races` has the rules of a race, and
this file those of `Job.all`.
"""
import asyncio
import inspect
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, NamedTuple

from ...base.background import complete
from ...base.greenlets import running_loop
from ...errors import Postpone, decisive
from .journal import Journal
from .line import Line
from .lockstep import Lockstep
from .replay import Replay
from .states import BRANCH, Attempt, Branch

Functions = Mapping[str, Callable[[], object]]


class Winner(NamedTuple):
    """The result of `Job.race`."""

    name: str
    value: Any


def are_branches(given: object) -> bool:
    return isinstance(given, Mapping) and all(
        isinstance(key, str) and callable(each) for key, each in given.items())


class Fork:
    """One execution of some branches. A subclass decides it in `_end`."""

    def __init__(
        self, replay: Replay, attempt: Attempt, functions: Functions, race: str | None
    ) -> None:
        step, call = replay.enclosing(), object()
        self.branches = {each: Branch(attempt, call, race, step, replay.branch_in(step), index)
                         for index, each in enumerate(functions)}
        self._replay = replay
        self._functions = functions
        self._outcome: Winner | BaseException | None = None
        """The result or error of the branch that has decided the fork."""
        self._decided = asyncio.Event()

    async def run(self) -> None:
        """Returns when the fork is decided."""
        await (self._run_tasks() if running_loop() else self._run_threads())

    @property
    def goes_on(self) -> bool:
        """Whether the handler can continue after the fork in this attempt.

        It can after a result or an ordinary error, but not after a `Postpone`, a cancellation or
        the end of the attempt.
        """
        outcome = self._outcome
        return isinstance(outcome, Winner) or (
            isinstance(outcome, Exception) and not isinstance(decisive(outcome), Postpone))

    def result(self) -> Winner:
        """Returns the result of the deciding branch, or raises its error."""
        if isinstance(self._outcome, Winner):
            return self._outcome
        raise self._outcome or asyncio.CancelledError

    def _end(self, branch: Branch, outcome: Winner | BaseException) -> None:
        """Is called for each branch that ends before the fork is decided."""
        raise NotImplementedError

    def _decide(self, outcome: Winner | BaseException, *kept: Branch) -> None:
        """Sets the outcome, and withdraws all branches but `kept`. Only the first call counts."""
        if self._outcome is None:
            self._outcome = outcome
            for branch in set(self.branches.values()).difference(kept):
                branch.is_withdrawn = True
            self._replay.withdraw_losers()
            self._decided.set()

    async def _run_tasks(self) -> None:
        for name in self.branches:
            task = asyncio.create_task(self._run_branch(name))
            self._replay.branch_tasks.add(task)
            task.add_done_callback(self._replay.branch_tasks.discard)
        try:
            await self._decided.wait()
        except asyncio.CancelledError as error:
            self._decide(error)
            raise

    async def _run_threads(self) -> None:
        """Runs the branches of a plain handler. A nested fork joins the outer one's Lockstep."""
        outer = Lockstep.current(self._replay)
        lockstep = outer or Lockstep(self._replay, Line())
        for name in self.branches:
            lockstep.start(partial(complete, self._run_branch(name)))
        if outer:  # the outermost fork runs all threads, so this one only waits
            return outer.wait_until(self._decided.is_set)
        try:
            await lockstep.run(lambda: self._replay.decide_or_sleep(lockstep.line))
        except BaseException as error:
            self._decide(error)
            lockstep.abandon()
            raise

    async def _run_branch(self, name: str) -> None:
        BRANCH.set(branch := self.branches[name])
        outcome: Winner | BaseException
        try:
            value: Any = self._functions[name]()
            is_async = running_loop() and inspect.isawaitable(value)
            outcome = Winner(name, await value if is_async else value)
        except BaseException as error:
            outcome = error
        if self._outcome is None:
            self._end(branch, outcome)


class All(Fork):
    """The branches of `Job.all`. The first error decides it, or else the last result.

    It saves nothing, because a replay delivers the outcomes in their first order, and so has the
    same first error. A child that a withdrawn branch owns is stopped only if the handler goes on;
    see `owned`. If the handler fails instead, its retry continues to wait for that child.
    """

    def __init__(self, replay: Replay, attempt: Attempt, functions: Functions) -> None:
        super().__init__(replay, attempt, functions, race=None)
        self._values: dict[Branch, Any] = {}

    async def values(self, journal: Journal) -> dict[str, Any]:
        """Runs the branches, and returns their values by name or raises the first error."""
        if self.branches:
            await self.run()
            # A branch may have been withdrawn between its message and the step that handles it.
            for branch in self.branches.values() if self.goes_on else ():
                if branch.is_withdrawn and branch.unused_take:
                    await journal.release(branch.unused_take)
            self.result()
        return {name: self._values[branch] for name, branch in self.branches.items()}

    def _end(self, branch: Branch, outcome: Winner | BaseException) -> None:
        if isinstance(outcome, Winner):
            self._values[branch] = outcome.value
        if not isinstance(outcome, Winner) or len(self._values) == len(self.branches):
            self._decide(outcome, branch, *self._values)
