"""Ends a race in which a withdrawn branch has a completed owned child, or an unused message.

Such a branch is late. The race saves that, and the handler runs again. The late branches then take
turns, in which they run steps but start no wait or child. One that ends in its turn wins. The
branch that had ended first has the last turn, and does not see its last waits finish before that.

Only the saved record enables this, so every later attempt takes the same course.
"""
from collections.abc import Callable, Mapping
from typing import TypedDict

from .states import SORTS, Branch


class Late(TypedDict):
    """The saved record."""

    turns: list[str]
    """The late branches, and then the one that has ended first."""
    losers: list[str]
    """The late branches that cannot win, because another has a completed child and they do not."""
    waits: list[str]
    """Those with which the first branch has ended."""
    stopped: list[str]
    """The joins whose children the race has stopped. Their timeouts are not real."""


class Turns:
    def __init__(self, late: Late, branches: Mapping[str, Branch], saved: str | None,
                 decide: Callable[[Branch], None]) -> None:
        """`decide` receives the winner, when that has ended."""
        names = [each for each in late["turns"] if each in branches]
        self._order = [branches[each] for each in names[:names.index(saved) + 1 if saved else None]]
        self._losers = {branches[each] for each in late["losers"] if each in branches}
        self._waits = set(late["waits"])
        self._decide = decide
        self._ended: set[Branch] = set()
        for branch in branches.values():
            branch.is_known_loser |= branch not in self._order
            branch.withheld = {*late["stopped"], *late["waits"]}
            branch.may_start = ()
        self._begin()

    @staticmethod
    def apply(late: Late, branches: Mapping[str, object], saved: str | None) -> bool:
        """A deploy may have removed the branches."""
        return any(each in branches and saved in (None, each) for each in late["turns"])

    def end(self, branch: Branch) -> None:
        self._ended.add(branch)
        if branch is self._order[0]:
            self._begin()

    def _begin(self) -> None:
        branch = self._order[0]
        must_lose = branch.is_known_loser or branch in self._losers and len(self._order) > 1
        if branch in self._ended and must_lose:
            return self._pass()
        if branch in self._ended:
            branch.free()
            return self._decide(branch)
        branch.on_stuck = self._pass
        branch.withheld -= self._waits
        if len(self._order) == 1:
            branch.may_start = SORTS
        elif not branch.is_known_loser:
            branch.may_start = ("step",)

    def _pass(self) -> None:
        self._order[0].on_stuck = None
        if len(self._order) == 1:  # changed code awaits a child that was stopped
            return self._order[0].free()
        self._order.pop(0)
        self._begin()
