"""Calls the application's function for a step, with its span, its timeout and its cancellation.

`StepRunner` uses this for each try of a step, and `Steps` for the function that lists a fan-out's
children. A step is *cut off* if its function is stopped before it ends, so that its effect is
unknown. It is *detached* if the handler has cancelled it, but its function is left running so that
its value can still be saved.
"""
import asyncio
import inspect
import threading
from collections.abc import Callable, Coroutine
from typing import Any

from ...base.asyncio_internals import awaited_thread
from ...base.greenlets import running_loop
from ...errors import Postpone, StepError, StepOverrunError, Unwind, causes, decisive
from ..generators import is_unfinished, never_ran
from ..interruption import new_event
from ..tracing import step_span
from .job_protocol import StepJob
from .journal import Journal
from .misuse import require_awaited
from .replay import Replay
from .states import ENCLOSING, Attempt, Operation

_STOP_TIME = 3  # seconds for a step to stop after its timeout, before the attempt ends; a guess


class Detached(asyncio.CancelledError):
    """Raised when the handler has cancelled a step whose function goes on in `Replay.detached`."""


class Functions:
    """Calls and interrupts the functions of one attempt's steps."""

    def __init__(self, job: StepJob, attempt: Attempt, journal: Journal, replay: Replay) -> None:
        self._job = job
        self._attempt = attempt
        self._journal = journal
        self._replay = replay

    def interrupted(self) -> threading.Event | None:
        """Returns the event of the innermost step around the caller that has a timeout, if any."""
        step = self._replay.enclosing()
        while step and step.interrupted is None:
            step = step.parent
        return step.interrupted if step else None

    def interrupt(self, within: Operation | None = None) -> None:
        """Signals the running steps to stop: all of them, or the step `within` and those inside it.

        They are recorded as cut off at once, because their functions may never end. Any thread may
        call this.
        """
        for step in list(self._replay.operations):
            if step.state == "running" and within in (None, step, *step.ancestors()):
                self._journal.record_cut_off(step)
                if step.interrupted is not None:
                    step.interrupted.set()

    async def call(
        self, step: Operation, function: Callable[[], Any], timeout: float | None = None,
        will_retry: bool = False,
    ) -> Any:
        """Calls the function once. Returns its value, or sets `step.error` and returns None.

        will_retry: Whether the step has a retry left. If the function then fails, this first waits
            for the inner steps that still run, so that the retry does not run beside them.
        """
        step.error = step.timeout_error = step.inner = value = None
        step._saw_stop = step.got_stop = False
        step.move("running")
        if timeout is not None:
            step.interrupted = new_event(self._job._tell, step)
        timer = None if timeout is None else _Timer(self, step, timeout)
        token = ENCLOSING.set(step)
        ending = "was cut off"
        # Only a step appears in the job's log, and not the function of a fan-out.
        if output := step.sort == "step" and self._job._output:
            output.start_step(step.name)
        try:
            try:
                with step_span(self._job, step):
                    value = function()
                    # A step of a plain handler has no asyncio `task`, and cannot await. A fan-out
                    # always passes a coroutine of the library, which then blocks instead.
                    if (step.task or step.sort == "fan-out") and inspect.isawaitable(value):
                        if self._runs_apart(step):
                            value = await self._await_apart(step, value, timer)
                        else:
                            value = await value
                            step.got_stop |= self._job._got_stop
                    self.check_value(step, value)
            except Exception as error:
                # After a timeout, the step fails with that, whatever its function has raised.
                step.error = step.timeout_error or error
                if step.error is not error:
                    step.error.__cause__ = error
            if not self.has_quit(step):
                ending = _ending_of(step.error)
            if step.inner and step.error and (will_retry or step.timeout_error):
                await self._join(step, step.error)
        except Detached:
            ending = "was left running"
            raise
        except BaseException:
            self.cut_off(step)
            raise
        finally:
            ENCLOSING.reset(token)
            if output:
                output.end_step(step.name, ending)
            if timer:
                timer.cancel_after(self._replay.detached.get(step))
        self.leave(step)
        return value

    def check_value(self, step: Operation, value: object) -> None:
        """Raises if a function has returned although it may not have done its work."""
        if isinstance(value, Coroutine) and not step.task:
            value.close()
            raise StepError(f"step {step.name} has returned a coroutine, which a plain handler "
                            "cannot run; make the handler async, and use step_async")
        if self._job._unawaited:
            require_awaited(self._job)
        if is_unfinished(value):
            raise StepError(never_ran(f"step {step.name}"))
        if (timeout := step.timeout_error or step.overrun) and self._is_told(step):
            raise timeout

    def has_quit(self, step: Operation) -> bool:
        """Whether a function that has just ended was told that its job must stop."""
        return bool(self._job._unfinished_by) and self._is_told(step)

    def _is_told(self, step: Operation) -> bool:
        """The code around a step may have passed on what it has seen, so that counts too."""
        return step.got_stop or self._job._saw_stop or any(
            each._saw_stop for each in (step, *step.ancestors()))

    def leave(self, step: Operation) -> None:
        """Moves a step out of the state `running` after its function has ended.

        Raises Unwind if the attempt has ended at an operation inside the function. The function may
        have caught that exception, but its outcome must not be saved.
        """
        if step.inner:
            self._journal.drop_failures_in(step)  # the step's own outcome replaces them
            # The loser of a race is "stopped" too, but that does not end the attempt.
            if any(each.state == "stopped" and not each.has_lost for each in step.inner):
                self.cut_off(step)
                raise Unwind(f"the attempt ends in step {step.name}")
        if step.error and self._job._interruption:
            self._journal.record_cut_off(step)
        step.move("active")

    def cut_off(self, step: Operation) -> None:
        """Moves a step out of the state `running` when its function has not reached its end."""
        if not self._attempt.suspension:  # a task's step may suspend at a wait, and then runs again
            self._journal.record_cut_off(step)
        step.move("active")

    def time_out(self, step: Operation, error: Exception) -> None:
        """Interrupts a step whose timeout has passed, and the steps inside it."""
        step.timeout_error = error
        self.interrupt(step)
        self._replay.changed()

    def give_up(self, step: Operation) -> None:
        """Asks the worker to time out the whole attempt, because a step has ignored its timeout."""
        self._attempt.link(self._job, "overrun", f"{step.timeout_error}, and has not stopped")

    async def _join(self, step: Operation, error: BaseException) -> None:
        """Waits for the inner steps that a failed function has left running, because no retry or
        fallback may run beside them.

        The inner failures that have caused `error` are discarded, so that a retry runs those steps
        again. After a timeout, all are discarded. Any other failure stays, because a parallel part
        of the function may have caught it and may go on.
        """
        chain = set(map(id, causes(error, implicit=True)))
        fatal = {each.name for each in step.inner or () if id(each.error) in chain}
        self._journal.drop_failures_in(step, only=None if step.timeout_error else fatal)
        await self._replay.join(step)

    def _runs_apart(self, step: Operation) -> bool:
        """Whether an async function needs an asyncio task of its own.

        A task is expensive, so only these functions get one:

        - The step, or one around it, has a timeout, and therefore an event `interrupted`. The
          timeout must cancel the function without cancelling the handler.
        - A workflow has called the step outside the handler's own task, as in a TaskGroup. If a
          sibling fails and cancels the caller, the function must be able to go on.
        """
        return step.task is not None and step.sort == "step" and bool(
            step.interrupted is not None or self.interrupted() is not None
            or self._attempt.handler.rules.finishes_steps and step.task is not self._attempt.task)

    async def _await_apart(self, step: Operation, awaitable: Any, timer: "_Timer | None") -> Any:
        """Runs the function in a task of its own, and returns its value.

        A cancellation of the caller either detaches the step, or is passed on to the function.
        """
        function, replay, is_cancelled = asyncio.ensure_future(awaitable), self._replay, False
        if timer:
            timer.function = function
        while not function.done():
            try:
                await asyncio.wait([function])
            except asyncio.CancelledError:
                is_cancelled = True
                if step.overrun and not self._job._interruption:  # an enclosing step has timed out
                    _cancel_after_threads(function, step)
                elif self._may_detach():
                    replay.detached[step] = function
                    raise Detached from None
                elif function.cancel():
                    step.got_stop = True
                else:
                    # The function has just ended, so the step keeps its outcome. The caller's next
                    # operation raises the cancellation instead.
                    replay.cancelled_late.add(step.task)
        # If the caller was not cancelled, only the step's own timeout has cancelled the function.
        if function.cancelled() and step.timeout_error and not is_cancelled:
            raise step.timeout_error
        try:
            return function.result()
        finally:
            del function  # its error would form a cycle with this frame

    def _may_detach(self) -> bool:
        """Whether a cancelled step's function may go on. It may in a workflow, if the handler has
        cancelled the step while `reacting_to` another operation's outcome, and not after a timer.

        A TaskGroup cancels the siblings of a failed step. If the handler then fails, the siblings
        must finish, or its retry would repeat them.
        """
        return bool(self._attempt.handler.rules.finishes_steps and self._replay.reacting_to
                    and self._attempt.phase not in ("halted", "closed"))


class _Timer:
    """The timeout of one call of a step's function.

    When it expires, it interrupts the function. If that still runs `_STOP_TIME` later, it ends the
    attempt.
    """

    def __init__(self, functions: Functions, step: Operation, seconds: float) -> None:
        self.function: asyncio.Future[Any] | None = None
        """The task of an async function, which the timeout cancels."""
        self._functions = functions
        self._step = step
        self._seconds = seconds
        self._lock = threading.Lock()
        self._pending: asyncio.TimerHandle | threading.Timer | None
        with self._lock:
            self._pending = self._after(seconds, self._expire)

    def cancel_after(self, function: asyncio.Future[Any] | None) -> None:
        """Cancels the timer now or, given the function of a detached step, when that ends."""
        if function:
            return function.add_done_callback(lambda _: self.cancel_after(None))
        with self._lock:
            if self._pending:
                self._pending.cancel()
            self._pending = self.function = None

    def _after(
        self, seconds: float, action: Callable[[], None]
    ) -> asyncio.TimerHandle | threading.Timer:
        """Schedules an action in the running event loop or, without one, in a thread."""
        def run() -> None:
            with self._lock:
                if self._pending:  # `cancel_after` may have taken the lock first
                    action()

        if loop := running_loop():
            return loop.call_later(seconds, run)
        timer = threading.Timer(seconds, run)
        timer.daemon = True
        timer.start()
        return timer

    def _expire(self) -> None:
        step = self._step
        self._functions.time_out(
            step, StepOverrunError(f"step {step.name} timed out after {self._seconds:g} s"))
        if self.function:
            _cancel_after_threads(self.function, step)
        self._pending = self._after(_STOP_TIME, lambda: self._functions.give_up(step))


def _ending_of(error: BaseException | None) -> str:
    """Returns the words with which the job's log describes the end of a step."""
    if error is None:
        return "completed"
    return "was postponed" if isinstance(decisive(error), Postpone) else "failed"


def _cancel_after_threads(function: asyncio.Future[Any], step: Operation) -> None:
    """Cancels a step's task as soon as it is not waiting for a thread.

    Cancelling it during `to_thread` would leave that thread running, and lose its value.
    """
    if thread := awaited_thread(function):
        thread.add_done_callback(lambda _: _cancel_after_threads(function, step))
    elif function.cancel():
        step.got_stop = True
