"""Decides when the operations of one attempt start, finish and suspend the job.

An operation parks whenever its next move depends on the others. One decision is then made each
time that the handler can do nothing more. The handler thus sees one completion at a time, in the
stored order, and has reacted to a failure before anything else starts.

Outside an event loop, the coroutines block instead of suspending, and each caller decides alone.

A workflow never suspends while a step's function runs, because nothing shows what effects that
function has had or has in flight. Only a task's step may wait, and its function then runs again.
"""
import asyncio
import itertools
import math
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import Future, InvalidStateError
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import dataclass, field
from heapq import heappop, heappush
from time import monotonic
from typing import Any, Literal

from .background import result_of, running_loop
from .errors import StepError, Unwind
from .journal import Journal, Link, new_response

State = Literal["running", "starting", "finished", "waiting", "pausing", "postponing", "stopped"]

# All are guesses.
_MAX_PAUSE = 1  # seconds of back-off for which a job keeps its worker
_POLL_INTERVAL = 0.5  # seconds, for the waits beside a running step
_MAX_TURNS = 50  # of the event loop, for the handler to react to a completion


@dataclass(eq=False, slots=True)
class Attempt:
    """What the steps need of a handler's call. It is small, because most jobs have no steps."""

    link: Link
    handler: Any
    began_at: float = 0
    task: asyncio.Task[Any] | None = None
    """Of an async handler."""
    has_ended: bool = False
    hooks_task: object = False
    """The task, or None, in which middleware may use steps after the handler has ended."""

    async def watch(self, handler: Awaitable[Any]) -> Any:
        self.task = asyncio.current_task()
        try:
            return await handler
        finally:
            self.has_ended = True


ATTEMPT: ContextVar[Attempt | None] = ContextVar("queen_broker.attempt", default=None)


@dataclass(eq=False, slots=True)
class Operation:
    """A step, a wait or a fan-out that the handler has reached."""

    name: str
    parent: "Operation | None"
    """The step in whose function it was reached."""
    task: asyncio.Task[Any] | None
    entry: Any
    """How it has finished, as the broker lists it."""
    is_stored: bool
    """Whether the broker has, or is about to have, the value or the failure of its function."""
    is_seen: bool = False
    is_spoiled: bool = False
    """Whether the attempt has ended at an operation in its function."""
    is_owed: bool = False
    """Whether it was only waiting for its turn to start when the handler returned."""
    state: State = "running"
    resume: asyncio.Future[None] | None = None
    wait: dict[str, Any] | None = None
    """For the broker's `await`."""
    may_finish: bool = False
    """Whether the wait needs a poll before the job may suspend."""
    due: float = 0
    """When its wait is polled, its pause ends, or its abandonment is overdue."""
    error: BaseException | None = None

    @property
    def names(self) -> dict[str, str]:
        parent = {"parent": self.parent.name} if self.parent else {}
        return {"name": self.name, **parent}


@dataclass
class _Line:
    """The parked operations of one event loop or blocking caller."""

    parked: list[Operation] = field(default_factory=list)
    finished: list[tuple[tuple[float, float], int, Operation]] = field(default_factory=list)
    """A heap."""
    wake: Callable[[], object] | None = None
    task: asyncio.Task[None] | None = None


class Replay:
    def __init__(self, journal: Journal, attempt: Attempt) -> None:
        self.operations: set[Operation] = set()
        self.suspension: tuple[str, dict[str, Any]] | None = None
        """The first name for which the job waits, and the write that becomes its ack."""
        self.halt: BaseException | None = None
        """Ends the attempt, whatever the handler does."""
        self.has_unwound = False
        self.reacting = False
        """Whether the handler is reacting to a completion, and not to a timer."""
        self._journal = journal
        self._attempt = attempt
        self._lines: dict[asyncio.AbstractEventLoop, _Line] = {}
        self._counter = itertools.count()
        self._change: Future[None] | None = None
        journal.on_response = self.changed

    def stopped(self, operation: Operation) -> bool:
        """After the handler has ended, a running step may use steps until it is unwound."""
        attempt = self._attempt
        if self.halt or self._journal.interruption() or self._journal.is_undecryptable:
            return True
        if self.suspension:  # another thread may have started a step meanwhile
            return not (attempt.handler.is_workflow and operation.parent in self.operations)
        return attempt.has_ended and operation.task is not attempt.hooks_task and (
            self.has_unwound or not (operation.parent or operation.is_owed))

    async def start(self, operation: Operation) -> None:
        """Returns when the operation may do something new."""
        journal = self._journal
        if journal.unreached or journal.unsaved or not self._is_alone(operation):
            await self.park(operation, "starting")

    async def finish(self, operation: Operation) -> None:
        """Returns when the handler may see the operation's entry."""
        task = operation.task
        if self._is_alone(operation) and operation.entry["kind"] != "abandoned" and (
                not task or (task is self._attempt.task and not self._journal.unreached)
                or not self._is_active(task.get_loop())):
            self._hand_over(operation)
        else:
            await self.park(operation, "finished")

    async def park(self, operation: Operation, state: State) -> None:
        """Returns when it is the operation's turn. Raises if the attempt is over."""
        operation.state = state
        line = self.line() or _Line()
        if state == "finished":
            self._queue(line, operation)
        else:
            line.parked.append(operation)
        if operation.task:
            operation.resume = operation.task.get_loop().create_future()
            self.changed()
            await operation.resume
        while operation.state not in ("running", "stopped"):
            if (pause := await self._decide(line)) > 0:
                time.sleep(min(pause, _POLL_INTERVAL))
        if operation.state == "stopped":
            raise Unwind(f"the attempt ends at {operation.name}")

    def line(self) -> _Line | None:
        """Returns the line of the running event loop, and sees to it that a task serves it."""
        if (loop := running_loop()) and loop not in self._lines:
            line = self._lines[loop] = _Line()
            line.task = loop.create_task(self._serve(loop, line))
            line.task.add_done_callback(self._served)
        return self._lines[loop] if loop else None

    def changed(self) -> None:
        """Any thread may call this."""
        for line in list(self._lines.values()) if self._lines else ():
            if wake := line.wake:
                line.wake = None
                wake()
        if change := self._change:
            with suppress(InvalidStateError):
                change.set_result(None)

    async def drain(self) -> None:
        """Returns when the running steps have finished and have been saved."""
        while self.operations or self._journal.requests:
            self._change = change = new_response()
            if not self._journal.requests and all(each.task and not each.task.get_loop(
                    ).is_running() for each in list(self.operations)):
                return
            await result_of(change, bool(running_loop()))

    async def abort(self) -> None:
        """Cancels the running steps. The job's ack must not overtake the save of another."""
        for operation in list(self.operations):
            if task := operation.task:
                with suppress(RuntimeError):  # its loop is closed
                    task.get_loop().call_soon_threadsafe(task.cancel)
        for request in list(self._journal.requests):
            await result_of(request, bool(running_loop()))

    async def _serve(self, loop: asyncio.AbstractEventLoop, line: _Line) -> None:
        await asyncio.sleep(0)  # the task may start eagerly
        while True:
            for _ in range(_MAX_TURNS):
                if not self._is_active(loop):
                    break
                await asyncio.sleep(0)
            self.reacting = False
            if not line.parked and not line.finished:
                del self._lines[loop]
                return
            if pause := await self._decide(line):
                change = asyncio.Event()
                line.wake = lambda: (change.set() if running_loop() is loop
                                     else loop.call_soon_threadsafe(change.set))
                timer = loop.call_later(min(pause, _POLL_INTERVAL), change.set)
                await change.wait()
                timer.cancel()

    def _served(self, task: asyncio.Task[None]) -> None:
        """The end of `asyncio.run` cancels the task, and then waits for the operations."""
        if task.cancelled() or task.exception():
            line = self._lines.pop(task.get_loop())
            self.halt = self.halt or (None if task.cancelled() else task.exception())
            for operation in filter(_is_parked, [*line.parked, *(it[2] for it in line.finished)]):
                _resume(operation, "stopped")

    def _is_alone(self, operation: Operation) -> bool:
        return len(self.operations) == 1 and not (
            self._lines or self._journal.requests or self.stopped(operation))

    def _is_active(self, loop: asyncio.AbstractEventLoop) -> bool:
        """Whether a callback of this job is ready. Only the standard event loop can tell."""
        ready = getattr(loop, "_ready", None)
        for each in reversed(ready.copy()) if ready else ():
            if each._context.get(ATTEMPT) is self._attempt:
                return True
        return ready is None

    async def _decide(self, line: _Line) -> float:
        """Makes one decision. Returns the seconds for which there is no other to make."""
        if line.task and self._journal.requests:  # a response may have an earlier completion
            return math.inf
        while line.finished:
            operation = line.finished[0][2]
            if _is_parked(operation) and not self.stopped(operation):
                if operation.entry["kind"] != "abandoned":
                    self._hand_over(heappop(line.finished)[2])
                    self.reacting = bool(line.task)
                    return 0
                if operation.due > monotonic():  # the handler must cancel it, as it did before
                    return operation.due - monotonic()
                self.halt = StepError(f"step {operation.name} was cancelled in an earlier attempt, "
                                      "but not in this one; retry the job with `forget`")
            line.parked.append(heappop(line.finished)[2])
        line.parked = list(filter(_is_parked, line.parked))
        try:
            return await self._decide_parked(line)
        except (Exception, Unwind) as error:  # a request has failed
            self.halt = self.halt or (None if isinstance(error, Unwind) else error)
            return 0

    async def _decide_parked(self, line: _Line) -> float:
        journal, now = self._journal, monotonic()
        live = [each for each in line.parked if not self.stopped(each)]
        starting = [each for each in live
                    if each.state == "starting" or (each.state == "pausing" and each.due <= now)]
        if starting and journal.unsaved:
            await journal.save_failures(starting[0].names)
            return 0
        for operation in starting:
            _resume(operation, "running")
        if starting or not line.parked:
            return 0
        waits = [each for each in live if each.state == "waiting"]
        pause = min((each.due - now for each in live if each.state == "pausing"), default=None)
        # The blocking wait of a task may be in a step, also in a thread that lacks its context.
        may_stay = line.task or any(not self._suspends_in_steps(each) for each in live)
        stays = bool(may_stay) and self._is_busy()
        stays |= pause is not None and (pause <= _MAX_PAUSE or not journal.may_suspend)
        polled = waits if journal.is_current else []
        if any(each.may_finish or (stays and each.due <= now) for each in polled):
            await self._poll(line, waits)
        elif stays and not journal.interruption():
            return min([pause or math.inf, *(each.due - now for each in polled)])
        elif live and journal.unsaved and not self._attempt.has_ended:
            await journal.save_failures(live[0].names)
        else:
            self._unwind(line, [] if self._attempt.has_ended else live, pause)
        return 0

    def _suspends_in_steps(self, operation: Operation) -> bool:
        return operation.state == "waiting" and not self._attempt.handler.is_workflow

    def _is_busy(self) -> bool:
        """Whether a step is running that can finish in this attempt."""
        operations = list(self.operations)
        running = {each for each in operations if each.state == "running"}
        for each in operations:
            if each.parent and each.state != "running" and (
                    self.stopped(each) or self._suspends_in_steps(each)):
                while each.parent:
                    running.discard(each := each.parent)
        return bool(running)

    async def _poll(self, line: _Line, waits: list[Operation]) -> None:
        entries, remaining = await self._journal.poll([each.wait for each in waits])
        for each in waits:
            each.due = monotonic() + min(remaining.get(each.name, 0) / 1000, _POLL_INTERVAL)
            each.entry = entries.get(each.name)
            each.may_finish = each.name not in remaining and not each.entry
            if each.entry:
                line.parked.remove(each)
                self._queue(line, each)

    def _unwind(self, line: _Line, live: list[Operation], pause: float | None) -> None:
        if postponing := [each for each in live if each.state == "postponing"]:
            self.halt = postponing[0].error
        elif live:
            waits = [each.wait for each in live if each.wait]
            self.suspension = live[0].name, self._journal.to_suspension(waits, pause)
        # An exception would end only the branches that wait for a step, and `asyncio.wait` would
        # report these as done.
        cancels = self._attempt.handler.is_workflow and line.task and self._attempt.task
        for operation in line.parked:
            if cancels and operation.resume:
                operation.resume.cancel()
            _resume(operation, "stopped")
        is_over = self._attempt.has_ended or self.has_unwound or self._journal.interruption()
        if cancels and not is_over:
            cancels.cancel()
        line.parked, self.has_unwound = [], True

    def _queue(self, line: _Line, operation: Operation) -> None:
        position = self._journal.position(operation.entry)
        heappush(line.finished, (position, next(self._counter), operation))

    def _hand_over(self, operation: Operation) -> None:
        self._journal.note_seen(operation.entry)
        operation.is_seen = True
        _resume(operation, "running")


def _is_parked(operation: Operation) -> bool:
    return operation.state != "running" and not (operation.resume and operation.resume.done())


def _resume(operation: Operation, state: State) -> None:
    operation.state = state
    if operation.resume and not operation.resume.done():
        operation.resume.set_result(None)
    if state == "stopped" and operation.task:  # asyncio would log an exception that nobody reads
        operation.task.add_done_callback(lambda task: task.cancelled() or task.exception())
