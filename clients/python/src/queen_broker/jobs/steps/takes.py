"""Finds the signals and messages that a wait has taken, but the handler has never seen.

That happens to the loser of a race, and to a wait that new code no longer reaches.
"""
from collections.abc import Container, Iterable
from typing import Any

TAKEN = ("signal", "message")
_WAITS = (*TAKEN, "timeout", "wait", "receive")


class Takes:
    def __init__(self) -> None:
        self._undelivered: dict[str, Any] = {}
        self._worked_until = 0
        self._unfinished_work: list[str] = []

    def load(self, entries: list[Any], pending: Iterable[Any]) -> None:
        self.add(entries)
        self._worked_until = max(
            (each.get("seq") or 0 for each in entries if each["kind"] not in _WAITS), default=0)
        self._unfinished_work = [each["name"] for each in pending if each["kind"] not in _WAITS]

    def add(self, entries: Iterable[Any]) -> None:
        self._undelivered |= {each["name"]: each for each in entries if each["kind"] in TAKEN}

    def deliver(self, name: str | None) -> None:
        self._undelivered.pop(name or "", None)

    def unseen(self, reached: Container[str]) -> dict[str, str]:
        """Returns the kinds by the waits' names. If this attempt has not reached a wait, only the
        steps and children that follow it show that an earlier attempt has seen its outcome."""
        has_left_work = any(name not in reached for name in self._unfinished_work)
        return {name: each["kind"] for name, each in self._undelivered.items() if name in reached
                or not has_left_work and (each.get("seq") or 0) > self._worked_until}
