"""Lets a stored signal or message win a race before another branch starts new work."""
from collections.abc import Iterable

from .states import Branch, Operation

WAITS = ("wait", "receive")


def yields_to(operation: Operation, others: Iterable[Operation]) -> bool:
    """Whether a queued step or child must let one of the others go first."""
    if operation.sort in WAITS or operation.state != "queued":
        return False
    branches = [each for each in operation.branches if not _must_go_on(each, operation)]
    return any(
        rival is not branch and rival.race == branch.race and _precedes(other, rival, operation)
        for branch in branches for other in others for rival in other.branches)


def _must_go_on(branch: Branch, operation: Operation) -> bool:
    """A branch uses what it has received, and nothing comes between its consecutive steps."""
    if operation.sort == "step":
        return branch.has_taken or branch.has_completed_child or branch.has_run_step
    return branch.has_taken and not operation.owns


def _precedes(other: Operation, rival: Branch, operation: Operation) -> bool:
    """A rival's wait may have finished. The steps with which it then ends go first too."""
    if other.sort == "step":
        return rival.has_taken and other.state not in ("resting", "postponed", "blocked")
    if other.sort not in WAITS or other.state not in ("queued", "waiting"):
        return False
    is_sleep = other.wait and other.wait.get("sleep")
    return not operation.has_checked_rivals and (operation.owns or not is_sleep)
