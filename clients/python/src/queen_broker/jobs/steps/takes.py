"""Finds the signals and messages that a wait has taken, but the handler has never seen.

The broker gives each signal or message to only one wait, which *takes* it. The handler never sees
it if that wait has lost a race, or if new code no longer reaches the wait. Before a job completes
or continues, `Steps` releases those waits, so that their messages are not lost.
"""
from collections.abc import Container, Iterable
from typing import Any

TAKEN = ("signal", "message")
"""The kinds of entry for a wait that has taken something."""
_WAITS = (*TAKEN, "timeout", "wait", "receive")
"""The kinds of record that belong to waits. Any other, a step or children, counts as work."""


class Takes:
    """Tracks the taken signals and messages of one attempt. `Journal` keeps it up to date."""

    def __init__(self) -> None:
        self._undelivered: dict[str, Any] = {}
        """The entries that have taken something and that the handler has not received, by name."""
        self._worked_until = 0
        """The highest `seq` of the work that had finished before this attempt. The broker numbers
        all finished steps and waits of a job with `seq`, in the order in which they have finished.
        """
        self._unfinished_work: list[str] = []
        """The names of the work that earlier attempts have begun, but not finished."""

    def load(self, entries: list[Any], pending: Iterable[Any]) -> None:
        """Starts from the finished and the unfinished records of earlier attempts."""
        self.add(entries)
        self._worked_until = max(
            (each.get("seq") or 0 for each in entries if each["kind"] not in _WAITS), default=0)
        self._unfinished_work = [each["name"] for each in pending if each["kind"] not in _WAITS]

    def add(self, entries: Iterable[Any]) -> None:
        self._undelivered |= {each["name"]: each for each in entries if each["kind"] in TAKEN}

    def deliver(self, name: str | None) -> None:
        """Notes that the handler has received the outcome of this operation."""
        self._undelivered.pop(name or "", None)

    def unseen(self, reached: Container[str]) -> dict[str, str]:
        """Returns the kind of each take that no attempt has seen, by the name of its wait.

        `reached` has the operations that the handler has called in this attempt.
        """
        # The take of a wait that is reached but undelivered is unseen, as after a lost race. If the
        # wait is not reached, older code may have handled its message, which must not be handled
        # twice. That take counts as unseen only if no work can have followed it: none has finished
        # after the wait, and the handler has reached all unfinished work.
        has_left_work = any(name not in reached for name in self._unfinished_work)
        return {name: each["kind"] for name, each in self._undelivered.items() if name in reached
                or not has_left_work and (each.get("seq") or 0) > self._worked_until}
