"""Decides when operations start, when the handler gets their outcomes, and when the job suspends.

An operation, such as a step or a wait, pauses whenever its next move depends on the others. It then
waits in a `Line`. One decision is made each time that the handler can do nothing more. The handler
thus sees one outcome at a time, in the stored order, and has reacted to a failure before anything
else starts. That is why every attempt takes the same path. `states` has the states.

In an event loop, a task makes the decisions. Outside one, the coroutines block instead of
suspending, and each paused caller makes the decisions itself.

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
from .rivals import WAITS, holds_back, yields_to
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
from .waits import to_suspension

# These three values are guesses.
_MAX_REST = 1  # the longest back-off, in seconds, for which a job keeps its worker
_POLL_INTERVAL = 0.5  # seconds between polls of the waits while a step runs
_MAX_TURNS = 50  # the most iterations of the event loop for the handler to react to an outcome


class Replay:
    """Schedules the operations of one attempt, both saved and new ones."""

    def __init__(self, job: StepJob, attempt: Attempt, journal: Journal) -> None:
        self.operations: set[Operation] = set()
        """The operations that are open: the handler has called them, and they have not returned."""
        self.stops = StopPolicy(job, attempt)
        self.branch_tasks: set[asyncio.Task[None]] = set()
        """References to the tasks of races' branches. An event loop does not keep its tasks alive,
        and the loser of a race may still be in a step.
        """
        self.reacting_to: Operation | None = None
        """The operation to whose outcome an async handler is reacting. If the handler cancels
        something while this is None, a timer has caused that, which a replay may not repeat.
        """
        self.detached: dict[Operation, asyncio.Future[Any]] = {}
        """The steps that the handler has cancelled, each with its function that still runs."""
        self.cancelled_late: set[object] = set()
        """The tasks that were cancelled after their step had run. See `despite_timers`."""
        self._job = job
        self._attempt = attempt
        self._journal = journal
        self._rules = attempt.handler.rules
        self._lines: dict[asyncio.AbstractEventLoop, Line] = {}
        self._counter = itertools.count()
        self._turn = 0
        """How many outcomes the handler has received."""
        self._to_next_run: Callable[[], Halt] | None = None
        """After `Job.continue_with`, the function that returns the Halt for it."""
        self._watchers: set[Future[None]] = set()
        """The futures on which callers of `_until` wait for a change."""
        journal.on_response = self.changed

    def enclosing(self) -> Operation | None:
        """Returns the step of this attempt in whose function the caller runs, if any.

        The context may name another job's step, because in the test mode a step can run a job.
        """
        step = ENCLOSING.get()
        return step if step in self.operations else None

    def branch_in(self, step: Operation | None) -> Branch | None:
        """Returns the caller's branch if its race runs directly in `step`. None is the handler."""
        branch = BRANCH.get()
        return branch if branch and (branch.attempt, branch.step) == (self._attempt, step) else None

    def races(self) -> list[str]:
        """Returns the names of the races in which the caller runs, the outermost first."""
        branch = self.branch_in(self.enclosing())
        branches = branch.with_outer() if branch else ()
        return [each.race for each in branches if each.race is not None][::-1]

    def withdraw_losers(self) -> None:
        """Stops the paused operations of losing branches. Any other stops when it pauses."""
        for operation in list(self.operations):
            if operation.has_lost and is_paused(operation):
                resume(operation, "stopped")

    def open(self, name: str, sort: Sort) -> Operation:
        """Creates an operation for the caller, who must `close` it."""
        task = asyncio.current_task() if running_loop() else None
        step = self.enclosing()
        operation = Operation(
            name, sort, step, task, next(self._counter), self._turn, self.branch_in(step))
        self.operations.add(operation)
        return operation

    def close(self, operation: Operation) -> None:
        """Removes an operation. A cancelled workflow is interrupted when its last one closes."""
        self.operations.remove(operation)
        if self._attempt.phase == "stopping" and self.stops.is_cancelled and not self.operations:
            self._job._interrupt("cancelled")
        self.changed()

    async def defer(self, operation: Operation) -> None:
        """Returns when a late race lets the operation's branch go on with it; see `late`."""
        if operation.is_deferred:
            await self.pause(operation, "deferred")

    async def start(self, operation: Operation) -> None:
        """Returns when the operation may begin new work, after all outcomes that are due."""
        journal = self._journal
        # Saved outcomes go first, and a failure that the handler has caught is saved first.
        if journal.unreached or journal.unsaved or not self._is_alone():
            await self.pause(operation, "blocked" if self.stops.must_stop(operation) else "queued")
        journal.ahead.clear()  # new work begins, so the replay is over

    async def wait(self, operation: Operation) -> None:
        """Returns when the broker has finished the wait. Raises if the job suspends instead."""
        # With a `due` of 0, the wait is polled before the job suspends.
        operation.due = 0 if self._journal.may_finish(operation.wait) else monotonic()
        await self.pause(operation, "waiting")

    async def finish(self, operation: Operation) -> None:
        """Returns when the handler may see the operation's outcome."""
        task = operation.task
        is_next = operation.state == "active" and self._is_alone() and not is_abandoned(operation)
        # A lone operation skips the pause, unless other code of the handler may be about to reach
        # an earlier outcome. That is ruled out for a blocking caller, for the handler's own task
        # once nothing is left to replay, and if the loop has no callback of this attempt ready.
        if is_next and (not task or (task is self._attempt.task and not self._journal.unreached)
                        or not has_ready_callback(task.get_loop(), ATTEMPT, self._attempt)):
            self._deliver(operation)
        elif operation.state != "delivered":
            await self.pause(operation, "ready")

    async def pause(self, operation: Operation, state: State) -> None:
        """Pauses an operation in this state, and returns when a decision resumes it.

        Raises Unwind if the attempt ends first. An operation that has lost its race raises Unwind
        too, or CancelledError in an event loop.
        """
        if operation.state != state:  # it has the state already if `despite_timers` calls again
            operation.move(state)
        lockstep = None if operation.task else Lockstep.current(self)
        line = lockstep.line if lockstep else self._line() or Line()
        if operation.has_lost:
            operation.stop()
        elif state == "ready":
            # A request has no stored position, so every attempt delivers it before any entry.
            position = ((-1, operation.number) if operation.sort == "request"
                        else self._journal.position(operation.entry))
            heappush(line.ready, (position, next(self._counter), operation))
        elif state == "deferred":
            line.deferred.append(operation)
        elif not operation.will_lose:  # a known loser stays paused until its race ends
            line.paused.append(operation)
        if lockstep:  # a branch of a plain handler's race lets the other branches' threads run
            lockstep.wait_until(lambda: operation.state not in PAUSED)
        elif operation.task and operation.state in PAUSED:
            operation.resume = operation.task.get_loop().create_future()
            self.changed()
            await operation.resume
        while operation.state in PAUSED:  # any other blocking caller makes the decisions itself
            await self.decide_or_sleep(line)
        if operation.state == "stopped":
            if operation.task and operation.has_lost:  # Unwind would cancel a TaskGroup's steps
                raise asyncio.CancelledError
            raise Unwind(f"the attempt ends at {operation.name}")

    async def decide_or_sleep(self, line: Line) -> None:
        """Makes one decision for blocking callers, and sleeps briefly if no other is due."""
        if (delay := await self._decide(line)) > 0:
            time.sleep(min(delay, _POLL_INTERVAL))

    async def despite_timers(
        self, operation: Operation, run: Callable[..., Awaitable[Any]], *arguments: object
    ) -> Any:
        """Awaits `run(*arguments)`, and calls it again if a timer cancels the caller's task.

        A step that has run must not seem to have timed out, as in `asyncio.wait_for`, because a
        replay would return its value. The task is put in `cancelled_late` instead, and its next
        operation raises the cancellation if that is still requested.
        """
        while True:
            try:
                return await run(*arguments)
            except asyncio.CancelledError:
                if (self.reacting_to or self.stops.must_stop(operation)
                        or operation.state == "stopped"):
                    raise
                self.cancelled_late.add(operation.task)

    def changed(self) -> None:
        """Wakes everything that waits for a change of state. Any thread may call this."""
        for line in list(self._lines.values()) if self._lines else ():
            if wake := line.wake:
                line.wake = None
                wake()
        for watcher in list(self._watchers) if self._watchers else ():
            with suppress(InvalidStateError):
                watcher.set_result(None)

    async def drain(self) -> None:
        """Follows the handler. Returns when the running steps have finished and are saved."""
        if self._attempt.ended == "returned":
            self._cancel_detached(list(self.detached))
        if self.operations or self._journal.requests:
            await self._until(lambda: not self._journal.requests and not self._alive())

    async def join(self, step: Operation) -> None:
        """Returns when the steps that a step's function has left running have finished."""
        await self._until(lambda: not any(
            step in each.ancestors() and each.state != "waiting" for each in self._alive()))

    async def wait_for_function(self, operation: Operation) -> None:
        """Returns when the function of an operation that has lost its race has ended."""
        await self._until(lambda: operation.state != "running" or operation not in self.operations)

    async def run_again(self, step: str) -> NoReturn:
        """Ends the attempt with a wait for a saved step, so the broker releases the job at once."""
        write = to_suspension([{"name": step}], pause=None, priority=0)
        await self.halt_at(step, Halt("suspended", suspension=(step, write)))

    async def halt_at(self, name: str, halt: Halt) -> NoReturn:
        """Halts the attempt, and unwinds the caller once the running steps have finished."""
        self._attempt.halt(halt)
        await self._stop_at(name, "blocked")

    async def end_run(self, to_halt: Callable[[], Halt]) -> NoReturn:
        """Ends the run for `Job.continue_with`, once the steps of parallel branches have finished.

        Their waits take no signal or message meanwhile. `to_halt` then says how the attempt ends.
        """
        self._to_next_run = to_halt
        await self._stop_at(CONTINUE, "continuing")

    async def _stop_at(self, name: str, state: State) -> NoReturn:
        """Pauses the caller in a state that only the end of the attempt leaves."""
        operation = self.open(name, "wait")
        try:
            await self.pause(operation, state)
        finally:
            self.close(operation)
        raise AssertionError(f"an operation that is {state} can only stop")

    async def abort(self) -> None:
        """Cancels the running steps, and returns when they have ended and all saves are stored.

        The job's ack must wait for this, because it lets a retry, a hook or the job's parent run.
        """
        for operation in list(self.operations):
            if task := operation.task:
                self._job._got_stop = True
                with suppress(RuntimeError):  # its loop is closed
                    task.get_loop().call_soon_threadsafe(task.cancel)
        await self._until(lambda: not any(each.state == "running" for each in self._alive()))
        for request in list(self._journal.requests):
            await result_of(request, bool(running_loop()))

    def _is_alone(self) -> bool:
        """Whether the caller's operation is the only activity, so that nothing needs ordering."""
        return len(self.operations) == 1 and self._attempt.phase == "open" and not (
            self._lines or self._journal.requests or BRANCH.get())

    def _is_busy(self) -> bool:
        """Whether an operation is under way that can finish in this attempt.

        A running step does not count if an operation inside it must stop, or will suspend the job.
        """
        operations = list(self.operations)
        busy = {each for each in operations if each.state not in (*PAUSED, "stopped")}
        for each in set(operations) - busy:
            if each.parent and (self.stops.must_stop(each) or self._suspends_in_steps(each)):
                busy.difference_update(each.ancestors())
        return bool(busy)

    def _suspends_in_steps(self, operation: Operation) -> bool:
        """Whether this is a task's wait, which suspends the job even from inside a step."""
        return operation.state == "waiting" and self._rules.waits_in_steps

    def _alive(self) -> list[Operation]:
        """Returns the open operations, without those whose event loop has ended.

        A plain handler can leave such operations behind after `asyncio.run`.
        """
        return [each for each in list(self.operations)
                if not each.task or each.task.get_loop().is_running()]

    async def _until(self, condition: Callable[[], bool]) -> None:
        """Waits until the condition holds, and checks it after each call of `changed`."""
        while True:
            self._watchers.add(change := new_response())
            try:
                if condition():
                    return
                await result_of(change, bool(running_loop()))
            finally:
                self._watchers.discard(change)

    def _line(self) -> Line | None:
        """Returns the line of the running event loop, if any. A new line gets its own task."""
        if (loop := running_loop()) and loop not in self._lines:
            line = self._lines[loop] = Line()
            line.task = loop.create_task(self._serve(loop, line))
            line.task.add_done_callback(self._served)
        return self._lines[loop] if loop else None

    async def _serve(self, loop: asyncio.AbstractEventLoop, line: Line) -> None:
        """Makes the decisions for an event loop's line, until that is empty.

        Before each decision, it lets the handler's tasks run until they are idle.
        """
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
        """Stops a line's operations if the task that serves it was cancelled or has failed.

        The end of `asyncio.run` cancels that task, and then waits for the operations' own tasks.
        """
        if task.cancelled() or task.exception():
            line = self._lines.pop(task.get_loop())
            if not task.cancelled():
                self._attempt.halt(Halt("failed", task.exception()))
            ready = [each[2] for each in line.ready]
            for operation in filter(is_paused, [*line.paused, *ready, *line.deferred]):
                resume(operation, "stopped")

    async def _decide(self, line: Line) -> float:
        """Makes one decision, and returns the longest time to wait before the next, in seconds.

        It does the first of these that is possible: moves a late race on, delivers an outcome,
        starts operations, polls or waits, and ends the attempt.
        """
        if line.task and self._journal.requests:  # a response may bring an outcome that goes first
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
            # After `continue_with`, the parallel steps finish first, and the waits are ignored.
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
        """Moves a late race on, and returns whether it has done anything.

        It resumes the deferred operations that may now go on. If there is none, it ends the turn of
        a branch that is stuck, in the innermost race first.
        """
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
                # If the race now ends and the handler cancels something, no timer is the cause.
                self.reacting_to = line.deferred[0] if line.task else None
                branch.on_stuck()
                return True
        return False

    def _deliver_next(self, line: Line) -> float | None:
        """Gives the handler the next outcome, and returns 0. Returns None if there is none.

        If the next is a step that an earlier attempt has cancelled, it returns the seconds that the
        handler has left to cancel it again. After that time, the attempt fails.
        """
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
        if operation.entry:
            self._journal.note_seen(operation.entry)
            self._turn += 1
        resume(operation, "delivered")

    async def _start_next(self, live: list[Operation]) -> bool:
        """Starts the operations that are due, and returns whether it has done anything.

        Two things come first, each as a decision of its own: cancelling the detached steps that the
        handler has gone on without, and saving the failures that it has survived. `live` has the
        paused operations that need not stop.
        """
        goes_on_without_detached = self.detached and not self._attempt.ended and any(
            self.detached.keys().isdisjoint(each.ancestors()) for each in live)
        if goes_on_without_detached:
            self._cancel_detached(list(self.detached))
            return True
        now = monotonic()
        starting = [each for each in live
                    if not self.stops.is_held_back(each) and is_due_to_start(each, now)]
        if any(each.branch for each in starting):
            # In a race, new work lets a stored signal of another branch go first; see `rivals`.
            rivals = [each for each in live if each.sort in WAITS]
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
        """Decides what to do when nothing can start, and returns a delay as `_decide` does.

        It polls the waits if one may have finished. The job stays on its worker while a step runs
        or a back-off is short. Otherwise, it saves the failures that the handler has survived, and
        then ends the attempt.
        """
        journal, attempt, now = self._journal, self._attempt, monotonic()
        waits = sorted((each for each in live if each.state == "waiting"), key=lambda it: it.place)
        rest = min((each.due - now for each in live if each.state == "resting"
                    and not self.stops.is_held_back(each)), default=math.inf)
        # The job normally stays on its worker while a step runs. It does not for the blocking wait
        # of a job that is not a workflow. That wait may be in a thread that the step has started,
        # where it has no `parent`, and the step and the wait would then wait for each other.
        may_stay = line.task or attempt.phase == "stopping" or any(
            not self._suspends_in_steps(each) for each in live)
        stays = bool(may_stay) and self._is_busy()
        stays |= rest <= _MAX_REST or (rest < math.inf and not journal.may_suspend)
        # A postponed job sends no suspension, so only a poll fixes the deadlines of its waits.
        postpones = any(each.state == "postponed" for each in live)
        overdue = (each for each in waits if journal.has_event(each.wait))
        if stays and not self._job._interruption and holds_back(list(self.operations), overdue):
            return rest
        if yielding := [each for each in live
                        if not self.stops.is_held_back(each) and yields_to(each, waits)]:
            # Poll until no wait finishes, because a poll that finishes one may leave the events of
            # the others to the next.
            has_finished = await self._poll(waits)
            for operation in yielding:
                operation.has_checked_rivals = not has_finished
        elif any(not each.due or ((stays or postpones) and each.due <= now) for each in waits):
            await self._poll(waits)
        elif stays and not self._job._interruption:
            return min([rest, *(each.due - now for each in waits)])
        elif live and journal.unsaved and not attempt.ended:
            await journal.save_failures(live[0].names)
        else:
            self._end(line, live, waits)
        return 0

    async def _poll(self, waits: list[Operation]) -> bool:
        """Polls the waits and resumes the finished ones. Returns whether any has finished."""
        entries, remaining = await self._journal.poll([each.wait for each in waits])
        for each in filter(is_paused, waits):
            left = remaining.get(each.name, 0) / 1000
            # A poll stops at a signal or a message. Another is cheaper than a suspension that ends
            # at once.
            is_next = not left or entries and self._journal.has_event(each.wait)
            each.due = 0 if is_next else monotonic() + min(left, _POLL_INTERVAL)
            if each.name in entries:
                each.entry = entries[each.name]
                resume(each, "active")
        return bool(entries)

    def _end(self, line: Line, live: list[Operation], waits: list[Operation]) -> None:
        """Closes the attempt and stops its paused operations, because nothing more can happen.

        Unless the attempt has another reason to end, this suspends or postpones the job.
        """
        attempt, job = self._attempt, self._job
        handler_runs = not (attempt.ended or attempt.phase == "closed" or job._interruption)
        # A workflow that was asked to stop is interrupted, unless it can suspend at its waits.
        is_stopped = attempt.phase == "stopping" and (
            not live or any(map(self.stops.is_held_back, live)))
        if job._stopping and (is_stopped or any(each.has_quit for each in list(self.operations))):
            job._interrupt(job._stopping)
        elif live and not attempt.ended:
            attempt.halt(self._to_halt(live, waits))
        attempt.enter("closed")
        # An async workflow is cancelled as a whole. An exception would end only the tasks that wait
        # for an operation, and `asyncio.wait` would report those as done.
        handler = attempt.task if line.task and not self._rules.catches_halts else None
        for operation in line.paused:
            if handler and operation.resume:
                operation.resume.cancel()
            resume(operation, "stopped")
        if handler and handler_runs:
            handler.cancel()
        line.paused = []

    def _to_halt(self, live: list[Operation], waits: list[Operation]) -> Halt:
        """Returns how the job leaves its worker: postponed, or suspended for a wait or a delay."""
        # The operations that are not waits are steps in a back-off or after a `Postpone`.
        timed = sorted((each for each in live if not each.wait), key=lambda each: each.due)
        errors = [each.error for each in timed if each.state == "postponed" and each.error]
        # `Throttled` holds back the job's key or queue, which an ack can do but a suspension
        # cannot. The job is therefore postponed, and its waits are checked again after the hold.
        if throttled := [each for each in errors if isinstance(decisive(each), Throttled)]:
            return Halt("postponed", throttled[-1])
        # Without a wait or a back-off beside the postponed steps, the job needs no suspension.
        if errors and (len(errors) == len(live) or not self._journal.may_suspend):
            return Halt("postponed", errors[0])
        delay = max(timed[0].due - monotonic(), 0) if timed else None
        write = to_suspension(
            [each.wait for each in waits], delay, self._attempt.handler.resume_priority)
        return Halt("suspended", suspension=((waits or live)[0].name, write))

    def _cancel_detached(self, steps: list[Operation]) -> None:
        """Cancels the functions that detached steps have left running."""
        for function in filter(None, (self.detached.pop(each, None) for each in steps)):
            with suppress(RuntimeError):  # its loop is closed
                function.get_loop().call_soon_threadsafe(function.cancel)
