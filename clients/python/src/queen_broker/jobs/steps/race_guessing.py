"""Guesses which receives have lost a race that does not use `Job.race`.

A handler can race `Job.receive` against a sleep with `asyncio.wait`. If the sleep wins, the receive
is still pending, and would take the next message although nobody reads it. `Replay` therefore
leaves such receives out of its requests. `App(guess_races=False)` switches this off.

A *turn* here is the number of top-level outcomes that the handler has received so far.
"""
from collections.abc import Callable

from ...base.asyncio_internals import is_awaited
from .states import Operation


class RaceGuesser:
    """Watches the receives of one attempt."""

    def __init__(self, warn: Callable[[str], None]) -> None:
        self._warn = warn
        self._turns: dict[str, int] = {}
        """For each topic, the turn in which the handler has last called a receive of it."""
        self._was_awaited: dict[Operation, bool] = {}
        """For each open receive, whether another task has ever waited for its task."""

    def add(self, receive: Operation, topics: list[str]) -> None:
        """Begins to watch a receive. One in a branch of `Job.race` needs no guess."""
        self._turns |= dict.fromkeys(topics, receive.turn)
        if receive.task and not receive.branch:
            self._was_awaited[receive] = False

    def discard(self, operation: Operation) -> None:
        self._was_awaited.pop(operation, None)

    def observe(self) -> None:
        """Notes which receives are being awaited. Call it before the handler gets each outcome,
        because that outcome may decide a race.
        """
        for receive in list(self._was_awaited):
            if is_awaited(receive.task):
                self._was_awaited[receive] = True

    def eligible(
        self, waits: list[Operation], operations: list[Operation], turn: int
    ) -> list[Operation]:
        """Returns those of `waits` that the broker may finish now.

        operations: All open operations, including the waits.
        turn: The current turn. An operation's own `turn` is the one in which it was called.
        """
        has_work = any(each.state != "waiting" for each in operations)
        # If only losers are left, the handler must be waiting for them in some other way.
        awaited = [each for each in waits if not self._has_lost(each)] or waits
        latest = max((each.turn for each in awaited), default=0)

        def may_finish(wait: Operation) -> bool:
            # A receive cannot have lost if nothing has finished since its call. One inside a step
            # (its `parent`) or in a branch of `Job.race` is not guessed at.
            if wait.sort != "receive" or wait.turn == turn or wait.parent or wait.branch:
                return True
            # This receive may have lost unnoticed, as inside a losing `gather`. It takes no message
            # while a step is unfinished, because the receive that should get the message may follow
            # that step. It also takes none if the handler has moved on, as a loop does: newer
            # receives have asked for all its topics, and a newer wait is open.
            is_replaced = all(self._turns[topic] > wait.turn for topic in wait.wait["topics"])
            return not has_work and not (is_replaced and latest > wait.turn)

        chosen = list(filter(may_finish, awaited))
        if len(chosen) < len(waits):
            self._warn("a receive seems to have lost a race, and takes no message; write the race "
                       "with job.race, and pass guess_races=False to the App")
        return chosen

    def _has_lost(self, wait: Operation) -> bool:
        """Whether the wait's task was awaited and no longer is, as after `asyncio.wait` returns."""
        return self._was_awaited.get(wait, False) and not is_awaited(wait.task)
