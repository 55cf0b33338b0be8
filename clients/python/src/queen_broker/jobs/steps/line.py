"""The list in which paused operations wait for `Replay`, and functions that test and resume them.

An operation, such as a step or a wait, pauses whenever its next move depends on the others.
`states.PAUSED` has the states in which it can do so.
"""
import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field

from .states import PAUSED, Operation, State


@dataclass
class Line:
    """The paused operations of one event loop, one blocking caller, or one `Lockstep`."""

    paused: list[Operation] = field(default_factory=list)
    """The paused operations that are in neither of the other two lists."""
    ready: list[tuple[tuple[float, float], int, Operation]] = field(default_factory=list)
    """A heap of the operations that have an outcome, in the order in which the handler gets them.
    Each item has the position, a counter that breaks ties, and the operation.
    """
    deferred: list[Operation] = field(default_factory=list)
    """The operations that must wait for their branch's turn in a late race; see `late`."""
    wake: Callable[[], object] | None = None
    """Wakes `task` while it sleeps. Any thread may call it."""
    task: asyncio.Task[None] | None = None
    """The task that makes the decisions for an event loop. It is None for blocking callers."""


def is_abandoned(operation: Operation) -> bool:
    """Whether the operation's entry says that the handler has cancelled it."""
    return operation.entry is not None and operation.entry["kind"] == "abandoned"


def is_due_to_start(operation: Operation, now: float) -> bool:
    """Whether the operation is queued, or is a resting step whose back-off is over.

    The timeout of an enclosing step (`overrun`) also ends a back-off, so that the resting step can
    raise that timeout at once.
    """
    return operation.state == "queued" or operation.state == "resting" and bool(
        operation.due <= now or operation.overrun)


def is_stuck(operation: Operation) -> bool:
    """Whether the operation can go on only when its race passes a turn or ends."""
    # A branch that is saved as a loser starts nothing. It only gets the outcomes that are "ready".
    return operation.state == "deferred" or (
        operation.will_lose and operation.state in PAUSED and operation.state != "ready")


def is_paused(operation: Operation) -> bool:
    """Whether the operation still waits to be resumed.

    The state alone does not show that, because it stays the same when the task is cancelled.
    """
    return operation.state in PAUSED and not (operation.resume and operation.resume.done())


def resume(operation: Operation, state: State) -> None:
    """Moves a paused operation to another state, and wakes its task if it has one."""
    operation.move(state)
    if operation.resume and not operation.resume.done():
        operation.resume.set_result(None)
    # A stopped operation raises in its task. Read that exception, or asyncio logs it as unread.
    if state == "stopped" and operation.task:
        operation.task.add_done_callback(lambda task: task.cancelled() or task.exception())
