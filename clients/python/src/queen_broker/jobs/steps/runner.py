"""Runs a step that has no saved outcome: calls its function, retries it, and saves its value.

`Steps` passes such a step to `StepRunner.run`, which gives the operation its *entry*, the outcome
in the form in which the broker lists it. `Steps` then delivers that entry like a saved one. Waits
and fan-outs use the other public methods to start, fail and be cancelled in the same way.
"""
import asyncio
import logging
import math
from collections.abc import Callable
from contextlib import suppress
from time import monotonic
from typing import Any, NamedTuple, NoReturn

from ...base.arguments import to_json, to_stored
from ...base.durations import Backoff, Duration, check_retries, limit, retry_delay
from ...errors import (
    CodeError, Postpone, QueenError, StepError, Unwind, decisive, describe, is_permanent)
from .branches import Branches
from .failures import rebuild, to_failure
from .functions import Detached, Functions
from .job_protocol import StepJob
from .journal import Journal
from .owned import OwnedChildren
from .replay import Replay
from .states import Attempt, Halt, Operation
from .value_types import types_of

log = logging.getLogger(f"{__package__}.steps")
"""The logger of `steps.steps`, which applications may have configured by that name."""

MAX_VALUE = 2**20  # bytes of a step's value; the broker's limit


class StepOptions(NamedTuple):
    """The validated options of `Job.step`. The timeout is in seconds, for each call."""

    retries: int = 0
    backoff: Backoff = (1, 60)
    timeout: float | None = None


NO_OPTIONS = StepOptions()


def to_step_options(retries: int, backoff: Backoff, timeout: Duration | None) -> StepOptions:
    """Validates the options of `Job.step`, and converts the timeout to seconds."""
    if not retries and timeout is None:
        return NO_OPTIONS
    check_retries(retries, backoff)
    if not (length := limit("timeout", timeout)):  # `limit` gives infinity for None
        raise ValueError("the timeout of a step must be positive")
    return StepOptions(retries, backoff, length if length < math.inf else None)


class StepRunner:
    """Runs the new steps of one attempt."""

    def __init__(self, job: StepJob, attempt: Attempt, journal: Journal, replay: Replay,
                 functions: Functions, branches: Branches, owned: OwnedChildren) -> None:
        self._job, self._attempt, self._rules = job, attempt, attempt.handler.rules
        self._journal, self._replay, self._functions = journal, replay, functions
        self._branches, self._owned = branches, owned

    def note_cancellation(self, operation: Operation) -> None:
        """Records that an operation was cancelled, by the end of the attempt or by the handler.

        If the handler has cancelled it, as `asyncio.wait_for` does, later attempts must take the
        same course. The operation then gets an entry of the kind "abandoned".
        """
        if self._job._interruption:
            self._branches.ended_at = operation.name  # after a timeout, this is the failed step
            self._attempt.enter("closed")
        is_wait = (operation.sort in ("wait", "receive") or operation.wait
                   or operation.name in self._owned.joins)
        # A wait needs no entry if the handler has cancelled it in reaction to another outcome. A
        # replay delivers that outcome again, and the handler then cancels the wait again.
        has_lost_race = is_wait and self._replay.reacting_to
        has_outcome = operation.is_saved or operation.state == "saving"
        # The handler is not the cause if `Job.race` has withdrawn the branch (`has_lost`), the
        # attempt is ending (`must_stop`), or an enclosing step has timed out (`overrun`).
        if operation.has_lost or self._replay.stops.must_stop(operation):
            operation.stop()
        elif not (has_outcome or has_lost_race or operation.overrun):
            # The time tells a replay how long the handler may take to cancel the operation again.
            elapsed = math.ceil((monotonic() - self._attempt.began_at) * 1000)
            operation.entry = {
                **operation.names, "kind": "abandoned", "value": {"elapsedMs": elapsed}}
            self._journal.note_seen(operation.entry)

    async def start(self, operation: Operation) -> None:
        """Returns when the operation may begin new work.

        Halts the attempt instead if the replay deviates. For example, the saved failure of "card"
        led to the step "wallet" in an earlier attempt, but the handler now skips "wallet".
        """
        # Count before the pause. The handler may not have reacted yet to a later failure.
        # The step that saves a race's winner is new if a deploy has put old code into that race.
        failures = operation.name not in self._owned.ended_races and len(self._branches.failed)
        await self._replay.start(operation)
        if failures and (error := self._branches.deviation(failures)):
            await self.halt(operation, error)

    async def run(
        self, step: Operation, function: Callable[[], Any], options: StepOptions
    ) -> None:
        """Calls a step's function until it returns or has no retry left, and sets `step.entry`.

        If the job was suspended during a back-off, the count of tries and the remaining time come
        from the broker's pending record.
        """
        record = self._journal.pending.get(step.name, {})
        attempts = record.get("attempts") or 0
        rest = record.get("remainingMs") if attempts else None  # the back-off before the next try
        await self.start(step)
        for branch in step.branches:
            branch.start_step(step)
        while True:
            if rest is not None:
                step.due = monotonic() + rest / 1000
                await self._replay.pause(step, "resting")
            step.raise_if_overrun()
            started_at = monotonic()
            try:
                value = await self._functions.call(
                    step, function, options.timeout, will_retry=attempts < options.retries)
            except Detached:  # the handler has cancelled the step, but its function goes on
                self._detach(step, started_at)
                raise
            if error := step.error:
                await self.check_failure(step, error)
            await self.stop_if_quit(step)
            if not error:
                return await self.save(step, value, started_at)
            # `decisive` looks inside an exception group. A `Postpone` gets here only inside another
            # step, where it acts as a back-off that uses no retry.
            if isinstance(postponed := decisive(error), Postpone):
                rest = postponed.delay * 1000
            elif (attempts := attempts + 1) <= options.retries and self._may_retry(error):
                log.warning("step %s of %s failed in attempt %d: %s", step.name, self._job,
                            attempts, describe(error), exc_info=error)
                rest = await self._save_attempt(step, error, started_at, attempts, options.backoff)
            else:
                return self.fail(step, error, started_at)
            self._branches.reset_inner(step)

    async def check_failure(self, operation: Operation, error: BaseException) -> None:
        """Returns if the function's error is the operation's own, and otherwise raises.

        An error that comes from the job's interruption, or from the timeout of an enclosing step,
        must not be saved as this operation's failure. Nor must a `Postpone`.
        """
        # `catches_halts` is true for a task. A workflow gets Unwind, which is not an Exception.
        if self._job._interruption:
            raise error if self._rules.catches_halts else Unwind()
        operation.raise_if_overrun()
        if isinstance(postponed := decisive(error), Postpone):
            if self._rules.catches_halts:
                raise error
            # Outside all steps, the pause ends the attempt. Inside one, that would run the
            # enclosing function again, so this returns, and the caller waits out the delay.
            if operation.parent not in self._replay.operations:
                operation.due = monotonic() + postponed.delay
                await self._replay.pause(operation, "postponed")

    async def stop_if_quit(self, operation: Operation) -> None:
        """Ends the attempt, once the other steps have finished, if the function was told to stop.

        Its value may be incomplete, and its error must not lead to a fallback.
        """
        if self._functions.has_quit(operation):
            operation.has_quit = True
            self._journal.record_cut_off(operation)
            await self._replay.pause(operation, "blocked")  # raises when the attempt has closed

    def _may_retry(self, error: BaseException) -> bool:
        """Whether a step's retries apply to this error.

        They do not if a saved failure of an inner step has caused it, because every retry would
        replay that failure.
        """
        return not (is_permanent(decisive(error)) or self._attempt.handler.forbids_retry(error)
                    or self._branches.saved_causes(error))

    def _detach(self, step: Operation, started_at: float) -> None:
        """Takes over a step that the handler has cancelled while its function still runs.

        A new task saves the value if the function returns before the handler goes on without it.
        """
        function = self._replay.detached[step]

        async def finish() -> None:
            try:
                value = await function
                step.got_stop |= self._job._got_stop
                self._functions.check_value(step, value)
                self._functions.leave(step)
                await self.stop_if_quit(step)
                await self.save(step, value, started_at)
            except (Exception, asyncio.CancelledError, Unwind):
                if step.state == "running":
                    self._functions.cut_off(step)
                self.note_cancellation(step)
            finally:
                self._replay.detached.pop(step, None)

        step.task = asyncio.create_task(finish())
        step.task.add_done_callback(lambda _: self._replay.close(step))

    async def save(self, operation: Operation, value: object, started_at: float) -> None:
        """Saves a value and sets the operation's entry. Halts the attempt if that fails."""
        journal, name, parent = self._journal, operation.name, operation.parent
        try:
            text, types = to_stored(value, MAX_VALUE), types_of(value)
        except Exception as error:
            await self._save_unstorable(operation, describe(error), started_at)
        members = {"types": to_json(types)} if types else {}
        request = journal.send_save(text, name, "step", parent.name if parent else None,
                                    durationMs=_since(started_at), **members)
        operation.move("saving")
        try:
            operation.entry = await self._replay.despite_timers(
                operation, journal.saved, request, "step", text, types)
        except QueenError as error:
            operation.move("active")
            if isinstance(error, StepError):  # the broker has rejected the value
                await self._save_unstorable(operation, str(error), started_at)
            # The request has failed. A failure hook must still learn that the step may have run.
            journal.record_cut_off(operation)
            await self.halt(operation, error)
        operation.move("active")

    async def _save_unstorable(self, step: Operation, cause: str, started_at: float) -> NoReturn:
        """Fails the attempt because a step's value cannot be stored.

        It first records that the step has run, so that a retry does not repeat its effect.
        """
        cause = cause[:500].encode(errors="replace").decode()  # within the broker's 4 KiB
        error = unstorable_error(step.name, cause)
        self._attempt.halt(Halt("failed", error))
        with suppress(QueenError):
            await self._journal.response(self._journal.send_save(
                to_json({"message": cause}), **_fields(step, "unstorable", started_at)))
        await self.halt(step, error)

    async def _save_attempt(
        self, step: Operation, error: BaseException, started_at: float, attempts: int,
        backoff: Backoff,
    ) -> int:
        """Records a failed try of a step, and returns the milliseconds until its next try."""
        rest = retry_delay(backoff, attempts - 1)
        request = self._journal.send_save(
            to_json(to_failure(error)), **_fields(step, "attempt", started_at),
            attempts=attempts, timeoutMs=rest)
        try:
            rest = (await self._journal.response(request)).get("remainingMs", rest)
        except QueenError as failure:
            await self.halt(step, failure)
        return rest

    def fail(self, operation: Operation, error: BaseException, started_at: float) -> None:
        """Gives the operation the entry of a failure, which is not saved yet.

        A workflow gets a copy of the error, as it will in a replay. An error that an inner
        operation has raised is such a copy already.
        """
        value, operation.error = to_failure(error), error
        operation.entry = {**_fields(operation, "failure", started_at), "value": value}
        if self._rules.keeps_failures and all(
                error is not each.error for each in self._branches.failed):
            operation.error = rebuild(value).with_traceback(error.__traceback__)
            operation.error.__cause__ = error.__cause__

    async def halt(self, operation: Operation, error: BaseException) -> NoReturn:
        """Ends the attempt with an error at this operation.

        A workflow's handler is unwound without seeing the error. A task's handler may catch it,
        unless it is a `Postpone`, but can start no further step.
        """
        self._attempt.halt(Halt("miscoded" if isinstance(error, CodeError) else "failed", error))
        operation.error = error
        self._branches.failed.append(operation)
        if not self._rules.catches_halts or isinstance(error, Postpone):
            await self._replay.pause(operation, "blocked")  # raises when the attempt has closed
        raise error


def unstorable_error(name: str, cause: str) -> StepError:
    """Returns the error for a value that cannot be stored."""
    return StepError(f"the value of step {name} cannot be stored: {cause}; the step has run, and "
                     "runs again only if the job is retried with `forget`")


def _fields(operation: Operation, kind: str, started_at: float) -> dict[str, Any]:
    """Returns the fields of a step's record, apart from its value."""
    return {**operation.names, "kind": kind, "durationMs": _since(started_at)}


def _since(started_at: float) -> int:
    """Returns the milliseconds since a monotonic time."""
    return round((monotonic() - started_at) * 1000)
