"""Decides the winner of a race in which a losing branch has already received something.

When the first branch of `Job.race` ends, another may have a completed child that it owns, or a
signal or message that it has not used. That would be lost if the branch simply stopped. Such a
branch is *late*.

`races` then saves a `Late` record, and the handler runs again. In that replay, the late branches
take turns, in which they run steps but start no wait or child. One that ends in its turn wins. The
branch that had ended first has the last turn, and does not see its last waits finish before that.

Only the saved record starts these turns, so every later attempt takes the same course.
"""
from collections.abc import Callable, Mapping
from typing import TypedDict

from .states import SORTS, Branch


class Late(TypedDict):
    """The saved record of a race that has late branches."""

    turns: list[str]
    """The names of the late branches, and then that of the branch that has ended first."""
    losers: list[str]
    """The late branches that cannot win. They have only a signal or a message, and another branch
    has a completed child, such as a payment, which counts for more.
    """
    waits: list[str]
    """The names of the waits with which the first branch has ended, after its last step or child.
    It sees their outcomes only in its own turn, so that they can be released if it loses.
    """
    stopped: list[str]
    """The names of the invokes whose children the race has stopped. The broker lists those as
    timeouts, which the branches must not see.
    """


class Turns:
    """Gives the branches of a late race their turns, by setting what each `Branch` may start."""

    def __init__(self, late: Late, branches: Mapping[str, Branch], saved: str | None,
                 decide: Callable[[Branch], None]) -> None:
        """Begins the first turn.

        saved: The winner, if an earlier attempt has saved one. No branch after it gets a turn.
        decide: Called with the winning branch, once that has ended.
        """
        names = [each for each in late["turns"] if each in branches]
        self._order = [branches[each] for each in names[:names.index(saved) + 1 if saved else None]]
        """The branches that have yet to finish their turn. The first has the current turn."""
        self._losers = {branches[each] for each in late["losers"] if each in branches}
        self._waits = set(late["waits"])
        self._decide = decide
        self._ended: set[Branch] = set()
        # No branch may start anything, or see these outcomes, until `_begin` gives it the turn.
        for branch in branches.values():
            branch.is_known_loser |= branch not in self._order
            branch.withheld = {*late["stopped"], *late["waits"]}
            branch.may_start = ()
        self._begin()

    @staticmethod
    def apply(late: Late, branches: Mapping[str, object], saved: str | None) -> bool:
        """Whether the record still applies to the race. A deploy may have removed its branches."""
        return any(each in branches and saved in (None, each) for each in late["turns"])

    def end(self, branch: Branch) -> None:
        """Notes that a branch's function has ended. It can win only in its own turn."""
        self._ended.add(branch)
        if branch is self._order[0]:
            self._begin()

    def _begin(self) -> None:
        """Begins the current turn or, if its branch has ended, lets that branch win or pass."""
        branch = self._order[0]
        # A known loser is ruled out by a saved winner. One of `_losers` wins only if it is the last
        # in the order, because no other branch is then left to win.
        must_lose = branch.is_known_loser or branch in self._losers and len(self._order) > 1
        if branch in self._ended and must_lose:
            return self._pass()
        if branch in self._ended:
            branch.free()
            return self._decide(branch)
        branch.on_stuck = self._pass  # `Replay` calls it once the branch can start nothing more
        branch.withheld -= self._waits
        if len(self._order) == 1:  # the last branch is the winner, so it may also wait
            branch.may_start = SORTS
        elif not branch.is_known_loser:
            branch.may_start = ("step",)

    def _pass(self) -> None:
        """Passes the turn on, because the current branch cannot go on or cannot win."""
        self._order[0].on_stuck = None
        # The last branch has no successor. It is stuck only if changed code awaits a child that the
        # race has stopped, so it gets that outcome after all.
        if len(self._order) == 1:
            return self._order[0].free()
        self._order.pop(0)
        self._begin()
