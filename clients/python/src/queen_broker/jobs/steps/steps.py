"""Implements the steps, waits, races and children of a job. `Job` has the public methods.

Each call of the handler becomes an `Operation`, and follows the same course. If the journal has its
*entry*, the outcome that an earlier attempt has saved, that entry is used. Otherwise the operation
runs or waits until it has one. `Replay` then decides when the handler gets the outcome, so that
every attempt sees the same order.

Each operation is one coroutine for both plain and async handlers. Outside an event loop it blocks
instead of suspending, so `blocking` can run it to its end.

Each public operation begins with `stop_before`, which stops any owned child that the handler has
left behind. `defer` pauses an operation only in a late race, until its branch has the turn. The
flags of `_rules` say how a workflow differs from a task; see `rules`.
"""
import asyncio
import inspect
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from copy import deepcopy
from dataclasses import replace
from time import monotonic
from typing import Any, NoReturn
from urllib.parse import urlencode

from ...base.arguments import to_stored
from ...base.durations import Backoff, Duration
from ...base.greenlets import running_loop
from ...errors import (
    CodeError, LostResultError, QueenError, StepError, StepTimeoutError, Unwind, ValidationError,
    describe, drop_tracebacks, is_permanent)
from ...protocol.message import CONTINUE, Call, check_name
from . import children, fork
from .branches import Branches
from .children import Children, JoinOptions
from .continuation import continue_with
from .failures import rebuild
from .functions import Detached, Functions
from .job_protocol import StepJob
from .journal import MAX_NAMES, Journal
from .misuse import Misuses, await_correction, require_awaited
from .owned import OwnedChildren
from .race_names import to_parent
from .races import Races
from .replay import Replay
from .runner import NO_OPTIONS, StepRunner, to_step_options, unstorable_error
from .states import Attempt, Halt, Operation, Sort
from .takes import TAKEN
from .value_types import to_value
from .waits import to_wait

_MARGIN = 2  # seconds by which a replay may be late in cancelling an abandoned step; a guess
_KINDS = {"step": ("step", "unstorable"), "wait": ("signal", "timeout"),
          "receive": ("message", "timeout"), "fan-out": ("children", "timeout")}
"""For each sort of operation, the kinds of entry that it can have, apart from failures."""
_NO_CHILDREN = dict.fromkeys(children.COUNTS, 0)


class Steps:
    """The operations of one attempt, and the parts that they share."""

    def __init__(self, job: StepJob, attempt: Attempt) -> None:
        self._job = job
        self._attempt = attempt
        self._rules = attempt.handler.rules
        self._raised: BaseException | None = None
        self.journal = Journal(job, attempt)
        self.replay = Replay(job, attempt, self.journal)
        self.functions = Functions(job, attempt, self.journal, self.replay)
        self.branches = Branches(job, self.journal, self._rules)
        self._owned = OwnedChildren(job, attempt, self.journal, self.replay)
        self._misuses = Misuses(attempt, self.journal, self.replay, self.branches)
        self._runner = StepRunner(
            job, attempt, self.journal, self.replay, self.functions, self.branches, self._owned)

    def free_frames(self) -> None:
        """Drops the tracebacks and tasks that keep the handler's variables alive after the attempt.

        The tasks must go too, because an asyncio task has its own reference to its error's
        traceback.
        """
        halt = self._attempt.halted
        for error in (self._raised, halt.error if halt else None,
                      *self.branches.child_errors.values()):
            drop_tracebacks(error)
        for operation in list(self.branches.reached.values()):
            drop_tracebacks(operation.error)
            if operation not in self.replay.operations:
                operation.task = None

    async def end(self, error: BaseException | None) -> BaseException | None:
        """Finishes the attempt after the handler has returned, or has raised `error`.

        It waits for the running steps, and reports a failed step to the broker. Returns the error
        with which the attempt ends, or None if the job completes, suspends, or waits for a
        decryption key or a correction.
        """
        self._raised = error
        job, attempt, branches = self._job, self._attempt, self.branches
        # A halt, such as a failed save, normally decides how the attempt ends. But a task may catch
        # its error and return, unless it has tried another step since, which closes the attempt.
        catches = self._rules.catches_halts
        halt = attempt.halted if error or not catches or attempt.phase == "closed" else None
        await self._drain(error)
        if not catches and attempt.halted and isinstance(attempt.halted.error, StepError):
            halt = attempt.halted  # a step that was still running has halted the attempt
        if attempt.suspension and attempt.suspension[0] == CONTINUE:  # after `continue_with`
            await self._release_unseen(TAKEN)  # the next run gets both signals and messages
        if attempt.lacks_key or attempt.suspension or attempt.code_error:
            return None
        if job._interruption:
            if job._interruption == "timeout" and branches.ended_at:
                await branches.report(branches.ended_at)  # the step that the timeout has hit
            # A closed attempt has left steps undone, so the job must not complete, even if its
            # handler has returned.
            return error or (Unwind() if attempt.phase == "closed" else None)
        # `deviation` is an error if the replay has skipped the fallback of a saved failure.
        error = (halt.error if halt else None) or error
        if not error and isinstance(error := branches.deviation(), CodeError):
            attempt.halt(Halt("miscoded", error))
            return None
        if error:
            branches.explain(error)
            await branches.record_failure(error)
        else:
            await self._release_unseen(("message",))  # signals end with their job anyway
        ends_job = not error or branches.is_final or job.last_attempt or is_permanent(error)
        if ends_job:
            branches.warn_of_unreached()
        return error

    async def step(
        self, name: str, function: Callable[[], Any], returns: Any = None, retries: int = 0,
        backoff: Backoff = NO_OPTIONS.backoff, timeout: Duration | None = None,
    ) -> Any:
        """Runs or replays a step, and returns its value. The arguments are those of `Job.step`."""
        if not callable(function):  # its effect has happened, and each retry would repeat it
            self._misuses.fail(StepError(
                f"step {name} needs a function, but has a value of type {type(function).__name__}; "
                "put lambda: before the call"), name)
        try:
            options = to_step_options(retries, backoff, timeout)
        except ValueError as error:
            self._misuses.reject(error if self._misuses.are_catchable else StepError(str(error)))
        await self._owned.stop_before(name)
        with self._operation(name, "step") as operation:
            if operation.branch:
                await self.replay.defer(operation)
            if not operation.entry:
                await self._runner.run(operation, function, options)
            elif operation.entry["kind"] == "unstorable":
                await self._runner.halt(
                    operation, unstorable_error(name, operation.entry["value"]["message"]))
            entry = await self._result(operation)
        try:
            return to_value(entry, function, returns)
        except ValidationError as error:  # a fallback must not follow a step that has run
            self._misuses.reject(error, name)

    async def wait(self, name: str, signals: Collection[str], until: Any, is_sleep: bool) -> Any:
        """Waits for one of the signals, and returns the wait's entry.

        `until` is a time or a duration. When it passes, a sleep returns, and any other wait raises
        StepTimeoutError.
        """
        await self._owned.stop_before(name)
        with self._operation(name, "wait") as operation:
            await self._wait(operation, signals, until, {"sleep": True} if is_sleep else {})
            return await self._result(operation, timeout=None if is_sleep else (
                f"the signal {' or '.join(signals)} has not arrived in time"))

    async def receive(self, name: str, topics: list[str], timeout: Duration) -> Any:
        """Waits for a message of one of the topics, and returns the wait's entry."""
        self.journal.has_mail = True  # the worker then checks for unread messages at the job's end
        await self._owned.stop_before(name)
        with self._operation(name, "receive") as operation:
            await self._wait(operation, topics, timeout, fields={})
            return await self._result(
                operation, f"no message of the topic {' or '.join(topics)} has arrived in time")

    async def race(self, name: str, branches: fork.Functions) -> fork.Winner:
        def save(step: str, value: object) -> Any:
            return self.step(step, lambda: value)

        def reach(step: str) -> None:
            with self._operation(step, "step"):
                pass

        races = Races(
            self._attempt, self.journal, self.replay, self._owned, self._misuses, save, reach)
        return await races.run(name, branches)

    async def all(self, name: str, branches: fork.Functions) -> dict[str, Any]:
        if not fork.are_branches(branches):
            self._misuses.reject(
                StepError(f"job.all needs a dictionary of names and functions for {name}"))
        return await fork.All(self.replay, self._attempt, branches).values(self.journal)

    async def invoke(self, name: str, call: Call[Any], options: JoinOptions) -> Any:
        """Runs a call as a fan-out of one child, and returns its result or raises its error."""
        if isinstance(call, Call):  # anything else is rejected when the child is created
            call = replace(call, is_invoked=True)
        done, entry = await self._fan_out(name, [call], options)
        outcomes, _ = await done._page(after=-1)
        if len(outcomes) != 1:
            self._misuses.fail(StepError(
                f"{name} invokes one child now, but is saved as a fan-out; give it a new name"))
        try:
            if not (error := children.to_error(name, outcomes[0])):
                return call.decode(outcomes[0].result)
        except (LostResultError, ValidationError) as lost:  # the child has done its work
            self._misuses.reject(lost, name)
        if entry.get("owned"):  # note the latest failed step, to see whether another fails later
            self.branches.given_up[name] = self.branches.failed[-1:]
        self._raise_for_child(name, error)

    async def children(self, name: str, calls: Any, options: JoinOptions) -> Children:
        """Runs a fan-out. It raises for failed children only if its join was stored with that rule,
        because one that has returned must return again.
        """
        done, entry = await self._fan_out(name, calls, options)
        if done.failed and options.requires_all and entry.get("requiresAll"):
            self._raise_for_child(name, await children.to_count_error(name, done))
        return done

    async def _fan_out(self, name: str, calls: Any, options: JoinOptions) -> tuple[Children, Any]:
        """Creates the children unless an earlier attempt has, and waits until all have finished.

        Returns their counts, and the join's entry.
        """
        stored = self.journal.stored(name)
        owns = bool(stored.get("owned")) if stored else options.owns
        await self._owned.stop_before(name, owns)
        with self._operation(name, "fan-out") as operation:
            await self.replay.defer(operation)
            if stored and owns:
                self._owned.joins[name] = operation
            if not stored:
                await self._create(operation, calls, options)
            elif not operation.entry:
                operation.is_resumed = True
                await self._start_wait(operation)
            if not operation.entry:
                await self._await(operation, {**operation.names, "join": True})
            entry = await self._result(
                operation, f"the children of step {name} have not finished in time")
        total, completed, dead, cancelled, removed = map(entry["value"].get, children.COUNTS)
        path = f"children?{urlencode({'name': name, 'limit': 100})}&after="

        async def read(after: int, state: str) -> Any:
            if child := self.journal.only_children.pop(name, None):  # the handler may change it
                return {"children": [child], "next": None}
            return await self._request("read", f"{path}{after}{state and f'&outcome={state}'}")

        return Children(total, completed, dead, cancelled, removed, read), entry

    def _raise_for_child(self, name: str, error: BaseException) -> NoReturn:
        self.branches.child_errors[name] = error
        self.branches.ended_at = name
        raise error

    async def continue_with(self, args: dict[str, object]) -> NoReturn:
        require_awaited(self._job)
        await continue_with(self._job, self._attempt.handler, self.journal, self.replay,
                            self.branches.reached, args)

    async def progress(self, value: object, wait: bool) -> None:
        """Reports progress. While a workflow replays, the value is old and is not sent."""
        is_in_step = self._rules.finishes_steps and self.replay.enclosing()
        if self._job._interruption or (self._attempt.suspension and not is_in_step):
            self._job._tell()
            raise Unwind(f"{self._job} must stop")
        try:
            text = f'{{"op":"progress","value":{to_stored(value)}}}'
        except Exception as error:
            raise StepError(f"the value of progress cannot be stored: {describe(error)}") from None
        # `ahead` has the saved operations that the workflow has yet to replay.
        await self._request("write" if wait else "progress", None if self.journal.ahead else text)

    async def _release_unseen(self, kinds: tuple[str, ...]) -> None:
        """Releases the waits that have taken a signal or message that the handler has never seen.

        `kinds` says which of the two to release. See `takes`.
        """
        for name, kind in self.journal.takes.unseen(self.branches.reached).items():
            if kind in kinds:
                self.journal.has_mail = True
                try:
                    await self.journal.release(name)
                except QueenError as error:
                    self._attempt.halt(Halt("failed", error))  # instead of any continuation
                    raise

    async def _request(self, kind: str, text: str | None) -> Any:
        """Makes a request that is not stored as a step, and returns its response in the replay's
        order.

        Without `text`, nothing is sent. The call then only takes the place in that order that the
        request had in an earlier attempt.
        """
        operation = self.replay.open(kind, "request")
        try:
            # Always yield to the event loop, because the response may be immediate.
            if operation.task:
                await asyncio.sleep(0)
            response = text and await self.journal.request(kind, text)
            if not operation.parent:
                await self.replay.finish(operation)
            return response
        except QueenError as error:
            # A failed read halts a workflow. If its handler caught the error, it would take a
            # branch that a replay does not take.
            if kind == "read" and not (self._rules.catches_halts or operation.parent):
                self._attempt.halt(Halt("failed", error))
            raise
        finally:
            self.replay.close(operation)

    async def _drain(self, error: BaseException | None) -> None:
        """Waits for the steps that still run after the handler has ended, or cancels them if the
        job is interrupted.
        """
        job, journal, replay = self._job, self.journal, self.replay
        operations = list(replay.operations)
        # A handler that has raised does not go on from its failures, so they are not saved. Those
        # inside a running step are kept, because its function may have caught them.
        if error:
            running = {each.name for each in operations}
            journal.unsaved = [each for each in journal.unsaved if each.get("parent") in running]
        # The handler has returned, but a step that it has called may not start, as after SIGTERM.
        # The job must then be interrupted, or it would complete without that step.
        owes_steps = not error and any(
            each.state == "queued" and replay.stops.is_held_back(each) for each in operations)
        try:
            awaits_steps = error or self._rules.finishes_steps or self._attempt.suspension
            if awaits_steps and not job._interruption:
                await replay.drain()
            if owes_steps and job._stopping:
                job._interrupt(job._stopping)
        finally:
            if job._interruption:
                try:
                    await replay.abort()
                except asyncio.CancelledError:
                    # The handler can end before the cancellation of its interruption arrives.
                    await replay.abort()
                    raise

    @contextmanager
    def _operation(self, name: str, sort: Sort) -> Iterator[Operation]:
        """Opens an operation for the length of a block, and records it if it is cancelled.

        A cancellation that was held back during the task's previous step is raised here instead.
        See `Replay.despite_timers`.
        """
        operation, replay = self._reach(name, sort), self.replay
        try:
            if (task := operation.task) in replay.cancelled_late:
                replay.cancelled_late.remove(task)
                # `Task.cancelling` says whether the cancellation is still requested. Python 3.10
                # lacks it, and `bool()` then gives False.
                if getattr(task, "cancelling", bool)():
                    raise asyncio.CancelledError
            self._misuses.check_receives(operation)
            yield operation
        except Detached:  # the step's function goes on, but its caller sees a plain cancellation
            raise asyncio.CancelledError from None
        except (asyncio.CancelledError, Unwind):
            self._runner.note_cancellation(operation)
            raise
        finally:
            self.journal.ahead.discard(name)
            if operation.task is task:  # the new task of a detached step closes it itself
                replay.close(operation)

    def _reach(self, name: str, sort: Sort) -> Operation:
        """Validates a call of the handler, and returns its new operation with any saved entry."""
        journal, branches = self.journal, self.branches
        if self._job._interruption:
            self._attempt.enter("closed")
            raise Unwind(f"{self._job} must stop: {self._job._interruption}")
        require_awaited(self._job)
        try:
            check_name("the name of a step", name)
        except ValueError as error:
            self._misuses.reject(StepError(str(error)))
        if name in branches.reached:
            self._misuses.reject(StepError(
                f"the step name {name} is used twice in one attempt; in a loop, add the item's id "
                "to the name"))
        if name not in journal.names and len(journal.names) >= MAX_NAMES:
            self._misuses.reject(StepError(
                f"a job can have at most {MAX_NAMES} steps, so {name} cannot run; use "
                "continue_with, or give each item to a child"))
        if entry := journal.unreached.get(name):
            self._check_kind(entry, name, sort)
        operation = branches.reached[name] = self.replay.open(name, sort)
        operation.entry = journal.reach(operation)
        if parent := operation.parent:
            parent.inner = parent.inner or []
            parent.inner.append(operation)
        # The handler has cancelled this operation in an earlier attempt, and gets about as long to
        # cancel it again.
        if entry and entry["kind"] == "abandoned":
            operation.due = monotonic() + entry["value"]["elapsedMs"] / 1000 + _MARGIN
        for branch in operation.branches:
            branch.reach(operation, is_new=not entry and name not in journal.pending)
        # The handler has gone on to new work, so an earlier timeout is not where the job fails.
        if sort in ("step", "fan-out") and not self._attempt.ended:
            branches.ended_at = None
        return operation

    def _check_kind(self, entry: Any, name: str, sort: Sort) -> None:
        """Fails the attempt if a name was saved for another sort of operation."""
        if entry["kind"] in ("failure", "abandoned", *_KINDS[sort]):
            return
        # A stored history may have an empty fan-out as a plain step.
        if sort == "fan-out" and entry["value"] == _NO_CHILDREN:
            return
        self._misuses.fail(StepError(
            f"{name} is a {sort} now, but is saved as a {entry['kind']}; give it a new name"))

    async def _start_wait(self, operation: Operation) -> None:
        """Returns when a wait or fan-out may begin. Inside a workflow's step, it halts the attempt.

        It halts instead of raising, because a handler might take that error for a timeout. A wait
        that the job began while it was still declared as a task is allowed, and keeps the worker.
        """
        if operation.parent and not (
                self._rules.waits_in_steps or operation.name in self.journal.pending):
            await self._runner.halt(operation, StepError(
                f"step {operation.parent.name} cannot wait for {operation.name}, because its "
                "function would run again; move the wait out of the step"))
        await self._runner.start(operation)

    async def _create(self, operation: Operation, calls: Any, options: JoinOptions) -> None:
        """Creates the children of a fan-out.

        If listing or storing them fails, the operation gets the entry of a failure.
        """
        journal = self.journal
        with self._checking(operation):
            head = {"name": operation.name} | options.to_fields()
        # The join stores its races, so that the child is found if a deploy removes this `invoke`.
        if options.owns and (races := self.replay.races()):
            head["parent"] = to_parent(races)

        async def create() -> int:
            given = calls() if callable(calls) else calls
            if running_loop() and inspect.isawaitable(given):
                given = await given
            listed = list(given)
            if self.functions.has_quit(operation):
                raise StepError(f"the list of children of {operation.name} may be incomplete")
            return await children.create(journal, head, listed, self._job._encrypted_queue,
                                         self._attempt.handler.resume_priority)

        operation.owns = options.owns
        await self._start_wait(operation)
        if options.owns:
            self._owned.joins[operation.name] = operation
        started_at = monotonic()
        count = await self.functions.call(operation, create)
        if error := operation.error:
            await self._runner.check_failure(operation, error)
            await self._runner.stop_if_quit(operation)
            if isinstance(error, CodeError):
                await_correction(self._attempt, str(error))
            if isinstance(error, children.InvalidList):
                return self._reject(operation, StepError(str(error)))
            # A plain QueenError means that the request has failed, but the list may be stored. The
            # handler must not go on to a fallback while those children run.
            if type(error) is QueenError:
                await self._runner.halt(operation, error)
            self._runner.fail(operation, error, started_at)
        elif not count:
            journal.pending[operation.name] = operation.names  # its join can finish at once

    @contextmanager
    def _checking(self, operation: Operation) -> Iterator[None]:
        """Encloses the checks of a wait's arguments, and turns ValueError into StepError."""
        try:
            yield
        except ValueError as error:
            if self._rules.catches_halts:  # a task may catch this and use the name again
                del self.branches.reached[operation.name]
            self._misuses.reject(StepError(str(error)))

    def _reject(self, operation: Operation, error: StepError) -> None:
        """Handles a wait or a fan-out that the broker rejects. For a task, it is a failure."""
        if not self._misuses.are_catchable:
            self._misuses.reject(error, operation.name)
        self._runner.fail(operation, error, monotonic())

    async def _wait(
        self, operation: Operation, sources: Collection[str], until: Any, fields: dict[str, bool]
    ) -> None:
        """Gives a wait or a receive its entry, unless it has one. `fields` are added to its
        request.
        """
        await self.replay.defer(operation)
        if not operation.entry:
            with self._checking(operation):
                wait = to_wait(self.journal, operation, sources, until) | fields
            await self._start_wait(operation)
            await self._await(operation, wait)

    async def _await(self, operation: Operation, wait: dict[str, Any]) -> None:
        """Pauses until the broker has finished a wait."""
        operation.wait = wait
        await self.replay.wait(operation)
        if operation.entry["kind"] == "rejected":
            self._reject(operation, StepError(operation.entry["value"]))

    async def _result(self, operation: Operation, timeout: str | None = None) -> Any:
        """Waits until the handler may see the outcome, and returns the entry or raises its error.

        timeout: The message of the StepTimeoutError for a wait that has timed out. Without it, a
            timeout is an ordinary result.
        """
        entry, replay = operation.entry, self.replay
        # A replay will return a saved outcome, so a timer such as that of `asyncio.wait_for` must
        # not hide it now. An abandoned step has no outcome, and waits for just that cancellation.
        if operation.is_saved and entry["kind"] != "abandoned":
            await replay.despite_timers(operation, replay.finish, operation)
        else:
            await replay.finish(operation)
        if operation.name in self._owned.joins:
            self._owned.finish(operation, entry)
        # A race must know whether the branch now holds a signal or message; see `states.Branch`.
        for branch in operation.branches if operation.sort != "step" else ():
            branch.has_taken = branch.is_handling = entry["kind"] in TAKEN
            branch.unused_take = operation.name if branch.has_taken else None
        if entry["kind"] == "failure":
            self._job._failures_seen += 1
            operation.error = operation.error or rebuild(entry["value"])
            self.branches.failed.append(operation)
            raise operation.error
        if entry["kind"] == "timeout" and timeout:
            self._job._failures_seen += 1
            self.branches.ended_at = operation.name
            raise StepTimeoutError(timeout)
        if operation.parent:  # a retry of the enclosing step needs the entry unchanged
            return deepcopy(entry)
        operation.entry = None  # the operation outlives this call, and would keep the value alive
        return entry
