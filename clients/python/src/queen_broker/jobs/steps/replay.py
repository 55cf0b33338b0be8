"""Drives the state machine: decides when operations start and finish, and when the job suspends.

An operation pauses whenever its next move depends on the others. One decision is then made each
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
from heapq import heappop, heappush
from time import monotonic
from typing import Any, NoReturn

from ...base.asyncio_internals import has_ready_callback
from ...base.background import result_of
from ...base.greenlets import running_loop
from ...errors import StepError, Throttled, Unwind, decisive
from ...protocol.message import CONTINUE
from .job_protocol import StepJob
from .journal import Journal, new_response
from .line import Line, is_abandoned, is_due_to_start, is_paused, is_stuck, resume
from .lockstep import Lockstep
from .race_guessing import RaceGuesser
from .rivals import WAITS, yields_to
from .states import (
    ATTEMPT,
    BRANCH,
    ENCLOSING,
    PAUSED,
    Attempt,
    Branch,
    Halt,
    Operation,
    Sort,
    State,
)
from .stopping import StopPolicy

# All are guesses.
_MAX_REST = 1  # seconds of back-off for which a job keeps its worker
_POLL_INTERVAL = 0.5  # seconds, for the waits beside a running step
_MAX_TURNS = 50  # of the event loop, for the handler to react to a completion


class Replay:
    def __init__(self, job: StepJob, attempt: Attempt, journal: Journal) -> None:
        self.operations: set[Operation] = set()
        handler = attempt.handler
        self.guesser = RaceGuesser(handler.warn) if handler.guesses_races else None
        self.stops = StopPolicy(job, attempt)
        self.branch_tasks: set[asyncio.Task[None]] = set()
        """An event loop does not keep its tasks, and the loser of a race may still be in a step."""
        self.reacting_to: Operation | None = None
        """The completion to which the handler is reacting. Otherwise, a timer has woken it."""
        self.detached: dict[Operation, asyncio.Future[Any]] = {}
        """The steps that the handler has cancelled, and their functions, which still run."""
        self.cancelled_late: set[object] = set()
        """The tasks whose cancellation came after their step had run."""
        self._job = job
        self._attempt = attempt
        self._journal = journal
        self._rules = handler.rules
        self._lines: dict[asyncio.AbstractEventLoop, Line] = {}
        self._counter = itertools.count()
        self._turn = 0
        self._to_next_run: Callable[[], Halt] | None = None
        self._watchers: set[Future[None]] = set()
        journal.on_response = self.changed

    def enclosing(self) -> Operation | None:
        """In the test mode, a step's function can run another job."""
        step = ENCLOSING.get()
        return step if step in self.operations else None

    def branch_in(self, step: Operation | None) -> Branch | None:
        """Returns the caller's branch, if its race runs directly in this step or the handler."""
        branch = BRANCH.get()
        return branch if branch and (branch.attempt, branch.step) == (self._attempt, step) else None

    def races(self) -> list[str]:
        """Returns the races in which the caller is, the outermost first."""
        branch = self.branch_in(self.enclosing())
        return [each.race for each in branch.with_outer()][::-1] if branch else []

    def withdraw_losers(self) -> None:
        """Ends their paused operations. Any other ends when it pauses."""
        for operation in list(self.operations):
            if operation.has_lost and is_paused(operation):
                resume(operation, "stopped")

    def open(self, name: str, sort: Sort) -> Operation:
        task = asyncio.current_task() if running_loop() else None
        step = self.enclosing()
        operation = Operation(
            name, sort, step, task, next(self._counter), self._turn, self.branch_in(step))
        self.operations.add(operation)
        return operation

    def close(self, operation: Operation) -> None:
        self.operations.remove(operation)
        if self.guesser:
            self.guesser.discard(operation)
        if self._attempt.phase == "stopping" and self.stops.is_cancelled and not self.operations:
            self._job._interrupt("cancelled")
        self.changed()

    async def defer(self, operation: Operation) -> None:
        """Returns when the operation's branch may go on with it."""
        if operation.is_deferred:
            await self.pause(operation, "deferred")

    async def start(self, operation: Operation) -> None:
        """Returns when the operation may do something new."""
        journal = self._journal
        if journal.unreached or journal.unsaved or not self._is_alone():
            await self.pause(operation, "blocked" if self.stops.must_stop(operation) else "queued")
        journal.ahead.clear()

    async def wait(self, operation: Operation) -> None:
        """Returns when the wait has its entry."""
        operation.due = 0 if self._journal.may_finish(operation.wait) else monotonic()
        await self.pause(operation, "waiting")

    async def finish(self, operation: Operation) -> None:
        """Returns when the handler may see the operation's outcome."""
        task = operation.task
        is_next = operation.state == "active" and self._is_alone() and not is_abandoned(operation)
        if is_next and (not task or (task is self._attempt.task and not self._journal.unreached)
                        or not has_ready_callback(task.get_loop(), ATTEMPT, self._attempt)):
            self._deliver(operation)
        elif operation.state != "delivered":
            await self.pause(operation, "ready")

    async def pause(self, operation: Operation, state: State) -> None:
        """Returns when it is the operation's turn. Raises if the attempt is over."""
        if operation.state != state:  # or `despite_timers` repeats the call
            operation.move(state)
        lockstep = None if operation.task else Lockstep.current(self)
        line = lockstep.line if lockstep else self._line() or Line()
        if operation.has_lost:
            operation.stop()
        elif state == "ready":
            # A request is not stored, so every attempt gives it the next turn.
            position = ((-1, operation.number) if operation.sort == "request"
                        else self._journal.position(operation.entry))
            heappush(line.ready, (position, next(self._counter), operation))
        elif state == "deferred":
            line.deferred.append(operation)
        elif not operation.will_lose:  # or else only the end of its race resumes it
            line.paused.append(operation)
        if lockstep:
            lockstep.wait_until(lambda: operation.state not in PAUSED)
        elif operation.task and operation.state in PAUSED:
            operation.resume = operation.task.get_loop().create_future()
            self.changed()
            await operation.resume
        while operation.state in PAUSED:
            await self.decide_or_sleep(line)
        if operation.state == "stopped":
            if operation.task and operation.has_lost:  # Unwind would cancel a TaskGroup's steps
                raise asyncio.CancelledError
            raise Unwind(f"the attempt ends at {operation.name}")

    async def decide_or_sleep(self, line: Line) -> None:
        """Blocks."""
        if (delay := await self._decide(line)) > 0:
            time.sleep(min(delay, _POLL_INTERVAL))

    async def despite_timers(
        self, operation: Operation, run: Callable[..., Awaitable[Any]], *arguments: object
    ) -> Any:
        """A step that has run must not seem to have timed out, because a replay would differ."""
        while True:
            try:
                return await run(*arguments)
            except asyncio.CancelledError:
                if (self.reacting_to or self.stops.must_stop(operation)
                        or operation.state == "stopped"):
                    raise
                self.cancelled_late.add(operation.task)

    def changed(self) -> None:
        """Any thread may call this."""
        for line in list(self._lines.values()) if self._lines else ():
            if wake := line.wake:
                line.wake = None
                wake()
        for watcher in list(self._watchers) if self._watchers else ():
            with suppress(InvalidStateError):
                watcher.set_result(None)

    async def drain(self) -> None:
        """Returns when the running steps have finished and have been saved."""
        if self._attempt.ended == "returned":
            self._cancel_detached(list(self.detached))
        if self.operations or self._journal.requests:
            await self._until(lambda: not self._journal.requests and not self._alive())

    async def join(self, step: Operation) -> None:
        """Returns when the steps that a step's function has left behind have finished."""
        await self._until(lambda: not any(
            step in each.ancestors() and each.state != "waiting" for each in self._alive()))

    async def wait_for_function(self, operation: Operation) -> None:
        """Returns when the function of an operation that has lost its race has ended."""
        await self._until(lambda: operation.state != "running" or operation not in self.operations)

    async def run_again(self, step: str) -> NoReturn:
        """Ends the attempt with a wait for a saved step, so the broker releases the job at once."""
        write = self._journal.dialect.suspension([{"name": step}], None, 0)
        await self.halt_at(step, Halt("suspended", suspension=(step, write)))

    async def halt_at(self, name: str, halt: Halt) -> NoReturn:
        self._attempt.halt(halt)
        await self._stop_at(name, "blocked")

    async def end_run(self, to_halt: Callable[[], Halt]) -> NoReturn:
        """Halts when the steps of other branches have finished. Their waits take nothing more."""
        self._to_next_run = to_halt
        await self._stop_at(CONTINUE, "continuing")

    async def _stop_at(self, name: str, state: State) -> NoReturn:
        operation = self.open(name, "wait")
        try:
            await self.pause(operation, state)
        finally:
            self.close(operation)
        raise AssertionError(f"an operation that is {state} can only stop")

    async def abort(self) -> None:
        """Cancels the running steps, and returns when they have ended and all saves are stored.

        The job's ack would let a retry, a hook or the job's parent run beside such a step.
        """
        for operation in list(self.operations):
            if task := operation.task:
                with suppress(RuntimeError):  # its loop is closed
                    task.get_loop().call_soon_threadsafe(task.cancel)
        await self._until(lambda: not any(each.state == "running" for each in self._alive()))
        for request in list(self._journal.requests):
            await result_of(request, bool(running_loop()))

    def _is_alone(self) -> bool:
        return len(self.operations) == 1 and self._attempt.phase == "open" and not (
            self._lines or self._journal.requests or BRANCH.get())

    def _is_busy(self) -> bool:
        """Whether an operation is under way that can finish in this attempt."""
        operations = list(self.operations)
        busy = {each for each in operations if each.state not in (*PAUSED, "stopped")}
        for each in set(operations) - busy:
            if each.parent and (self.stops.must_stop(each) or self._suspends_in_steps(each)):
                busy.difference_update(each.ancestors())
        return bool(busy)

    def _suspends_in_steps(self, operation: Operation) -> bool:
        return operation.state == "waiting" and self._rules.waits_in_steps

    def _alive(self) -> list[Operation]:
        """A plain handler may have left operations in an event loop that has ended."""
        return [each for each in list(self.operations)
                if not each.task or each.task.get_loop().is_running()]

    async def _until(self, condition: Callable[[], bool]) -> None:
        while True:
            self._watchers.add(change := new_response())
            try:
                if condition():
                    return
                await result_of(change, bool(running_loop()))
            finally:
                self._watchers.discard(change)

    def _line(self) -> Line | None:
        """Returns the line of the running event loop, and sees to it that a task serves it."""
        if (loop := running_loop()) and loop not in self._lines:
            line = self._lines[loop] = Line()
            line.task = loop.create_task(self._serve(loop, line))
            line.task.add_done_callback(self._served)
        return self._lines[loop] if loop else None

    async def _serve(self, loop: asyncio.AbstractEventLoop, line: Line) -> None:
        await asyncio.sleep(0)  # the task may start eagerly
        while True:
            for _ in range(_MAX_TURNS):
                if not has_ready_callback(loop, ATTEMPT, self._attempt):
                    break
                await asyncio.sleep(0)
            self.reacting_to = None
            if not (line.paused or line.ready or line.deferred):
                del self._lines[loop]
                return
            if delay := await self._decide(line):
                change = asyncio.Event()
                line.wake = lambda: (change.set() if running_loop() is loop
                                     else loop.call_soon_threadsafe(change.set))
                timer = loop.call_later(min(delay, _POLL_INTERVAL), change.set)
                await change.wait()
                timer.cancel()

    def _served(self, task: asyncio.Task[None]) -> None:
        """The end of `asyncio.run` cancels the task, and then waits for the operations."""
        if task.cancelled() or task.exception():
            line = self._lines.pop(task.get_loop())
            if not task.cancelled():
                self._attempt.halt(Halt("failed", task.exception()))
            ready = [each[2] for each in line.ready]
            for operation in filter(is_paused, [*line.paused, *ready, *line.deferred]):
                resume(operation, "stopped")

    async def _decide(self, line: Line) -> float:
        """Makes one decision. Returns the seconds for which there is no other to make."""
        if line.task and self._journal.requests:  # a response may have an earlier completion
            return math.inf
        if line.deferred and self._pass_turn(line):
            return 0
        if (delay := self._deliver_next(line)) is not None:
            return delay
        line.paused = list(dict.fromkeys(filter(is_paused, line.paused)))
        if not line.paused:
            return math.inf if line.deferred else 0
        live = [each for each in line.paused if not self.stops.must_stop(each)]
        try:
            if any(each.state == "continuing" for each in live):
                live = [each for each in live if each.state not in ("waiting", "continuing")]
                if not live and self._is_busy():
                    return math.inf
                if not live and self._to_next_run and not self._attempt.ended:
                    self._attempt.halt(self._to_next_run())
            if not await self._start_next(live):
                return await self._wait_or_end(line, live)
        except Unwind:
            pass  # the response to a request has halted the attempt
        except Exception as error:
            self._attempt.halt(Halt("failed", error))
        return 0

    def _pass_turn(self, line: Line) -> bool:
        """Moves a late race on, the innermost first. Returns whether it has done anything."""
        line.deferred = [each for each in line.deferred
                         if each.state == "deferred" and is_paused(each)]
        if freed := [each for each in line.deferred if not each.is_deferred]:
            for operation in freed:
                resume(operation, "active")
            return True
        turns = {branch for each in line.deferred for branch in each.branches
                 if branch.on_stuck and branch.defers(each)}
        for branch in sorted(turns, key=lambda each: -len([*each.with_outer()])):
            if branch.on_stuck and all(
                    is_stuck(each) for each in list(self.operations) if branch in each.branches):
                self.reacting_to = line.deferred[0] if line.task else None  # and not to a timer
                branch.on_stuck()
                return True
        return False

    def _deliver_next(self, line: Line) -> float | None:
        """Returns None if no outcome is due."""
        while line.ready:
            operation = line.ready[0][2]
            if is_paused(operation) and not self.stops.must_stop(operation):
                if not is_abandoned(operation):
                    self._deliver(heappop(line.ready)[2])
                    self.reacting_to = operation if line.task else None
                    return 0
                if operation.due > monotonic():  # the handler must cancel it, as it did before
                    return operation.due - monotonic()
                self._attempt.halt(Halt("failed", StepError(
                    f"step {operation.name} was cancelled in an earlier attempt, but not in this "
                    "one; retry the job with `forget`")))
            line.paused.append(heappop(line.ready)[2])
        return None

    def _deliver(self, operation: Operation) -> None:
        if self.guesser:
            self.guesser.observe()
        if operation.entry:
            self._journal.note_seen(operation.entry)
            self._turn += not operation.parent
        resume(operation, "delivered")

    async def _start_next(self, live: list[Operation]) -> bool:
        """Starts what is due, or prepares that. Returns whether it has done anything."""
        goes_on_without_detached = self.detached and not self._attempt.ended and any(
            self.detached.keys().isdisjoint(each.ancestors()) for each in live)
        if goes_on_without_detached:
            self._cancel_detached(list(self.detached))
            return True
        now = monotonic()
        starting = [each for each in live
                    if not self.stops.is_held_back(each) and is_due_to_start(each, now)]
        if any(each.branch for each in starting):
            rivals = self._journal.dialect.pollable([each for each in live if each.sort in WAITS])
            rivals += [each for each in starting if each.sort == "step"]
            if self._is_busy():
                rivals += [each for each in list(self.operations) if each.state not in PAUSED]
            starting = [each for each in starting if not yields_to(each, rivals)]
        if starting and self._journal.unsaved:
            await self._journal.save_failures(starting[0].names)
        else:
            for operation in starting:
                resume(operation, "active")
        return bool(starting)

    async def _wait_or_end(self, line: Line, live: list[Operation]) -> float:
        journal, attempt, now = self._journal, self._attempt, monotonic()
        waits = sorted((each for each in live if each.state == "waiting"), key=lambda it: it.number)
        if self.guesser:
            waits = self.guesser.eligible(waits, list(self.operations), self._turn)
        polled: list[Operation] = journal.dialect.pollable(waits)
        rest = min((each.due - now for each in live if each.state == "resting"
                    and not self.stops.is_held_back(each)), default=math.inf)
        # The blocking wait of a task may be in a step, also in a thread that lacks its context.
        may_stay = line.task or attempt.phase == "stopping" or any(
            not self._suspends_in_steps(each) for each in live)
        stays = bool(may_stay) and self._is_busy()
        stays |= rest <= _MAX_REST or (rest < math.inf and not journal.may_suspend)
        # Only a poll fixes the deadlines if the job is postponed instead of suspended.
        postpones = any(each.state == "postponed" for each in live)
        if yielding := [each for each in live
                        if not self.stops.is_held_back(each) and yields_to(each, polled)]:
            # A receive takes no message in a poll in which another wait has finished before it.
            has_finished = await self._poll(waits)
            for operation in yielding:
                operation.has_checked_rivals = not has_finished
        elif any(not each.due or ((stays or postpones) and each.due <= now) for each in polled):
            await self._poll(waits)
        elif stays and not self._job.interruption:
            return min([rest, *(each.due - now for each in polled)])
        elif live and journal.unsaved and not attempt.ended:
            await journal.save_failures(live[0].names)
        else:
            self._end(line, live, waits)
        return 0

    async def _poll(self, waits: list[Operation]) -> bool:
        """Returns whether any has finished."""
        entries, remaining = await self._journal.poll([each.wait for each in waits])
        for each in filter(is_paused, waits):
            left = remaining.get(each.name, 0) / 1000
            each.due = monotonic() + min(left, _POLL_INTERVAL) if left else 0
            if each.name in entries:
                each.entry = entries[each.name]
                resume(each, "active")
        return bool(entries)

    def _end(self, line: Line, live: list[Operation], waits: list[Operation]) -> None:
        """Nothing more can happen in this attempt."""
        attempt, job = self._attempt, self._job
        handler_runs = not (attempt.ended or attempt.phase == "closed" or job.interruption)
        if attempt.phase == "stopping" and job.stopping and (
                not live or any(map(self.stops.is_held_back, live))):
            job._interrupt(job.stopping)
        elif live and not attempt.ended:
            attempt.halt(self._to_halt(live, waits))
        attempt.enter("closed")
        # An exception would end only the branches that wait for a step, and `asyncio.wait` would
        # report these as done.
        handler = attempt.task if line.task and not self._rules.catches_halts else None
        for operation in line.paused:
            if handler and operation.resume:
                operation.resume.cancel()
            resume(operation, "stopped")
        if handler and handler_runs:
            handler.cancel()
        line.paused = []

    def _to_halt(self, live: list[Operation], waits: list[Operation]) -> Halt:
        timed = sorted((each for each in live if not each.wait), key=lambda each: each.due)
        errors = [each.error for each in timed if each.state == "postponed" and each.error]
        # Only an ack can hold a key, so the waits are checked again after the hold.
        if throttled := [each for each in errors if isinstance(decisive(each), Throttled)]:
            return Halt("postponed", throttled[-1])
        if errors and (len(errors) == len(live) or not self._journal.may_suspend):
            return Halt("postponed", errors[0])
        delay = max(timed[0].due - monotonic(), 0) if timed else None
        write = self._journal.dialect.suspension(
            [each.wait for each in waits], delay, self._attempt.handler.resume_priority)
        return Halt("suspended", suspension=((waits or live)[0].name, write))

    def _cancel_detached(self, steps: list[Operation]) -> None:
        for function in filter(None, (self.detached.pop(each, None) for each in steps)):
            with suppress(RuntimeError):  # its loop is closed
                function.get_loop().call_soon_threadsafe(function.cancel)
