"""The paused operations, and the functions that test and resume them."""
import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field

from .states import PAUSED, Operation, State


@dataclass
class Line:
    """The paused operations of one event loop or blocking caller."""

    paused: list[Operation] = field(default_factory=list)
    ready: list[tuple[tuple[float, float], int, Operation]] = field(default_factory=list)
    """A heap."""
    deferred: list[Operation] = field(default_factory=list)
    wake: Callable[[], object] | None = None
    task: asyncio.Task[None] | None = None


def is_abandoned(operation: Operation) -> bool:
    return operation.entry is not None and operation.entry["kind"] == "abandoned"


def is_due_to_start(operation: Operation, now: float) -> bool:
    return operation.state == "queued" or operation.state == "resting" and bool(
        operation.due <= now or operation.overrun)


def is_stuck(operation: Operation) -> bool:
    """Whether only its race can resume it."""
    return operation.state == "deferred" or (
        operation.will_lose and operation.state in PAUSED and operation.state != "ready")


def is_paused(operation: Operation) -> bool:
    """An operation whose task is cancelled keeps its state."""
    return operation.state in PAUSED and not (operation.resume and operation.resume.done())


def resume(operation: Operation, state: State) -> None:
    operation.move(state)
    if operation.resume and not operation.resume.done():
        operation.resume.set_result(None)
    if state == "stopped" and operation.task:  # asyncio would log an exception that nobody reads
        operation.task.add_done_callback(lambda task: task.cancelled() or task.exception())
