"""Implements `Job.race`: runs its branches, saves the winner, and stops the losers.

The winner's name is saved as a step with the race's name, so that every attempt has the same
winner. A replay runs the losers too, as far as their steps are saved, because they may have changed
the handler's variables.

A loser is *withdrawn*: its waits end, and it starts no further step. It is *late* if it holds
something that would be lost: the result of an owned child, or a signal or message that it has not
used. For example, the branch "paid" invokes a payment, records it in a step and sleeps, while
"stopped" waits for a signal. The signal ends "stopped", but the payment completes before it can be
stopped, so "paid" is late. The race saves that, and the handler runs again, with one *turn* for
each of the two:

1. In its turn, a late branch runs steps, but starts no wait or child. "paid" records the payment,
   and loses at its sleep. Had it returned or raised instead, it would have won, and the signal
   would have been released.
2. The branch that had ended first has the last turn, so "stopped" wins now. With an earlier turn it
   would end and win at once, and the payment would never be recorded.

`late` gives the turns.
"""
from collections.abc import Awaitable, Callable

from ...errors import StepError
from .fork import Fork, Functions, Winner, are_branches
from .journal import Journal
from .late import Late, Turns
from .misuse import Misuses
from .owned import OwnedChildren
from .race_names import late_record
from .replay import Replay
from .states import Attempt, Branch


class Races:
    """Runs a race and stores how it has ended. It also stops the children that the losers own."""

    def __init__(self, attempt: Attempt, journal: Journal, replay: Replay, owned: OwnedChildren,
                 misuses: Misuses, save: Callable[[str, object], Awaitable[object]],
                 reach: Callable[[str], None]) -> None:
        """`Steps` provides the two functions.

        save: Runs a step with this name that returns this value.
        reach: Marks a saved step as reached, without waiting for its place in the replay's order.
        """
        self._attempt = attempt
        self._journal = journal
        self._replay = replay
        self._owned = owned
        self._misuses = misuses
        self._save = save
        self._reach = reach

    async def run(self, name: str, functions: Functions) -> Winner:
        """Returns the winner, or raises its error.

        If the race turns out to have late branches, this saves them and ends the attempt instead.
        """
        if not (are_branches(functions) and functions):
            self._misuses.reject(
                StepError(f"the race {name} needs a dictionary of names and functions"))
        journal = self._journal
        # `unreached` has what earlier attempts have saved, and this one has yet to replay.
        saved = journal.unreached.get(name, {}).get("value")  # the winner's name
        if saved not in (None, *functions):
            self._misuses.fail(StepError(
                f"the race {name} no longer has its saved winner {saved}; restore that branch"))
        record = late_record(name, journal.times_forgotten(name))
        outer = self._replay.branch_in(self._replay.enclosing())
        # A branch that has taken a message can be late until it begins a step, which is assumed to
        # handle the message. The steps `name` and `record` only store this race's result, so in the
        # branches around it they must not count as such.
        for branch in outer.with_outer() if outer else ():
            branch.inner_records |= {name, record}
        late: Late | None = journal.unreached.get(record, {}).get("value")
        if late:
            self._reach(record)
        race = Race(self._replay, self._attempt, name, functions, saved, late)
        await race.run()
        # The "first" branch is the one that had ended when the others were found to be late.
        first_has_won = late is not None and race.winner == late["turns"][-1]
        if saved is None and race.goes_on:
            stopped = await self._owned.stop_losers(race.losers)
            self._owned.ended_races.add(name)
            if late and not first_has_won:
                # The first branch has lost after all, so another wait may take its signal.
                for wait in late["waits"]:
                    await journal.release(wait)
            elif not late and (late := race.find_late(stopped)):
                await self._save(record, late)
                await self._replay.run_again(record)  # never returns; the replay has the turns
        # If the winner has raised, `result` raises before the winner is saved. That save is a step,
        # so it would also save the failure behind the error, and a retry would then get that
        # failure instead of running its step again.
        race.result()
        await self._save(name, race.winner)
        return race.result()


class Race(Fork):
    """One execution of a race's branches. The first to end decides it, unless it is late."""

    def __init__(self, replay: Replay, attempt: Attempt, name: str, functions: Functions,
                 saved: str | None, late: Late | None) -> None:
        """`saved` is the saved winner and `late` the saved record of late branches, if any."""
        super().__init__(replay, attempt, functions, race=name)
        for each, branch in self.branches.items():
            branch.is_known_loser = saved not in (None, each)
        self._endings: dict[Branch, Winner | BaseException] = {}
        """In a late race, the result or error of each branch that has ended."""
        self._turns = (Turns(late, self.branches, saved, self._let_win)
                       if late and Turns.apply(late, functions, saved) else None)

    @property
    def winner(self) -> str | None:
        """The name of the winning branch of a decided race, or None if the race was cancelled."""
        return next((name for name, each in self.branches.items() if not each.is_withdrawn), None)

    @property
    def losers(self) -> list[Branch]:
        return [each for each in self.branches.values() if each.is_withdrawn]

    def find_late(self, stopped: list[str]) -> Late | None:
        """Returns the record to save if any losing branch is late, and otherwise None.

        Call it when the losers' children have stopped.

        stopped: The names of the invokes whose children the race has stopped.
        """
        if (first := self.winner) is None:
            return None
        completed = [name for name, each in self.branches.items() if each.has_completed_child]
        takers = [name for name, each in self.branches.items()
                  if each.unused_take and name not in (first, *completed)]
        # A completed child, such as a payment, counts for more than a signal or a message. If the
        # first branch has one itself, the other branches with one are not late. The takers always
        # get a turn to handle their messages, but cannot win over a completed child.
        if not (late := takers if first in completed else takers + completed):
            return None
        return {"turns": [*late, first], "losers": takers if completed else [],
                "waits": self.branches[first].last_waits, "stopped": stopped}

    def _end(self, branch: Branch, outcome: Winner | BaseException) -> None:
        if self._turns:  # the race is late
            self._endings[branch] = outcome
            self._turns.end(branch)
        elif not branch.is_known_loser:
            self._decide(outcome, branch)

    def _let_win(self, branch: Branch) -> None:
        self._decide(self._endings[branch], branch)
