"""Lets a stored signal or message win a race before another branch starts new work.

Suppose that one branch sends mails, and another waits for the signal "unsubscribe". If that signal
arrived while the job was not running, no further mail may be sent. Before `Replay` starts a step or
a child in a race, it therefore asks `yields_to`. The other branches of the same race are the
operation's *rivals*.
"""
from collections.abc import Iterable

from .states import Branch, Operation

WAITS = ("wait", "receive")


def yields_to(operation: Operation, others: Iterable[Operation]) -> bool:
    """Whether a queued step or fan-out must let one of `others`, in a rival branch, go first."""
    if operation.sort in WAITS or operation.state != "queued":
        return False
    branches = [each for each in operation.branches if not _must_go_on(each, operation)]
    return any(
        rival is not branch and rival.race == branch.race and _precedes(other, rival, operation)
        for branch in branches for other in others for rival in other.branches)


def _must_go_on(branch: Branch, operation: Operation) -> bool:
    """Whether a branch may start the operation without regard to its rivals.

    A step may if it follows a signal, a message or a completed child, which the branch must use, or
    follows another step of this attempt. A fan-out may only after a signal or a message, and not if
    it owns its child.
    """
    if operation.sort == "step":
        return branch.has_taken or branch.has_completed_child or branch.has_run_step
    return branch.has_taken and not operation.owns


def _precedes(other: Operation, rival: Branch, operation: Operation) -> bool:
    """Whether `other`, an operation of the branch `rival`, goes before `operation`.

    A wait does until a poll has shown that it has not finished, but a sleep holds back only an
    owned child. A step does if it follows a signal or message that the rival has taken.
    """
    if other.sort == "step":
        return rival.has_taken and other.state not in ("resting", "postponed", "blocked")
    if other.sort not in WAITS or other.state not in ("queued", "waiting"):
        return False
    is_sleep = other.wait and other.wait.get("sleep")
    return not operation.has_checked_rivals and (operation.owns or not is_sleep)
