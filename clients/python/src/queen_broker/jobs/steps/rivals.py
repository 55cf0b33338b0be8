"""Lets a stored signal or message win a race before another branch starts new work.

Suppose that one branch sends mails, and another waits for the signal "unsubscribe". If that signal
arrived while the job was not running, no further mail may be sent. Before `Replay` starts a step or
a child in a race, it therefore asks `yields_to`. The other branches of the same race are the
operation's *rivals*.

A *fan-out* is an operation that starts children. A branch has *taken* a signal or message once the
broker has given that to one of its waits.
"""
from collections.abc import Iterable

from .states import PAUSED, Branch, Operation

WAITS = ("wait", "receive")


def yields_to(operation: Operation, others: Iterable[Operation]) -> bool:
    """Whether a queued step or fan-out must let one of `others`, in a rival branch, go first."""
    if operation.sort in WAITS or operation.state != "queued":  # "queued" means about to start
        return False
    if operation.is_resumed:  # its join must be in the poll, because it may have ended first
        return False
    # Races can be nested, so the operation has a branch in each race around it.
    branches = [each for each in operation.branches
                if each.race is not None and not _must_go_on(each, operation)]
    return any(rival.is_sibling_of(branch) and _precedes(other, rival, operation)
               for branch in branches for other in others for rival in other.branches)


def holds_back(operations: Iterable[Operation], overdue: Iterable[Operation]) -> bool:
    """Whether a step handles a signal or message that came before a rival's event.

    overdue: The waits whose events were stored before the attempt began. A worker that had been
        there in time would have run the step first.
    """
    handling = {branch for each in operations if each.sort == "step" and each.state not in PAUSED
                for branch in each.branches if branch.is_handling and branch.race is not None}
    return bool(handling) and any(rival.is_sibling_of(branch) for wait in overdue
                                  for rival in wait.branches for branch in handling)


def _must_go_on(branch: Branch, operation: Operation) -> bool:
    """Whether a branch may start the operation without regard to its rivals."""
    if operation.name in branch.inner_records:  # it only saves the result of an inner race
        return True
    if operation.sort == "step":
        # The step may handle a message or record a child's payment, which would otherwise be lost.
        has_received = branch.has_taken or branch.has_completed_child
        # The rivals get their chance once, before the branch's first new step of the attempt. Once
        # "charge" has run, the race does not check again before "receipt".
        return has_received or branch.has_run_step
    # Children may handle a taken message too. An owned child always yields, because a winning rival
    # would stop it, perhaps after it has sent its payment. A completed child is no reason to go on
    # either, or a loop of payments would ignore its stop signal.
    return branch.has_taken and not operation.owns


def _precedes(other: Operation, rival: Branch, operation: Operation) -> bool:
    """Whether `other`, an operation of the branch `rival`, goes before `operation`."""
    if other.sort == "step":
        # A rival that has taken "unsubscribe" may have to confirm it in a step before it can win.
        # That step holds nothing back while it cannot run: in the back-off before its retry
        # ("resting"), after it has raised `Postpone`, or when the attempt is ending ("blocked").
        is_stalled = other.state in ("resting", "postponed", "blocked")
        return rival.has_taken and not is_stalled
    if other.sort not in WAITS or other.state not in ("queued", "waiting"):
        return False
    # A sleep that is over brings no request to stop, so a step still starts beside it. An owned
    # child does not, because the race would stop that child as soon as the sleep wins.
    is_sleep = other.wait and other.wait.get("sleep")
    goes_first = operation.owns or not is_sleep
    # Only the broker knows whether the wait's signal is stored. `Replay` polls it, and sets
    # `has_checked_rivals` if no wait has finished. The operation then starts.
    return not operation.has_checked_rivals and goes_first
