"""Stops the running calls of one subscription that must not go on.

The causes are a timeout, a cancellation, a lost lease and the worker's shutdown. A handler is
*interrupted* first: its job gets a flag, and an async handler is cancelled.

A thread cannot be killed, so a handler can ignore that. The worker then *abandons* the call: it
acknowledges the job, and leaves the slot taken until the handler returns. After a timeout, the
worker waits for the grace period before it abandons a call. In a shutdown, it waits for the grace
period, interrupts the calls, and abandons them a few seconds later.
"""
import asyncio
import logging
import math
from collections.abc import Callable
from time import monotonic

from ...errors import QueenError
from ...jobs.job import Interruption, Job
from ...protocol.message import job_path
from ..common.lease import Lease
from ..common.limits import MAX_WAIT
from ..common.logs import worker_logger
from ..common.state import WorkerState
from ..report.outcome import RELEASED, failed, still_running
from ..report.steps import StepRequests
from .call import Call
from .runner import Runner
from .slots import Slots

log = worker_logger("pool")

# The seconds after its timeout in which a coroutine may still be handling its cancellation. Only
# after that does a running one count as blocking the event loop. A guess.
_CANCELLATION_TIME = 1.0


class Interruptions:
    """Measures the timeouts of one subscription's calls, and stops those calls."""

    def __init__(
        self, state: WorkerState, steps: StepRequests, runner: Runner, slots: Slots,
        on_abandoned: Callable[[Call], None],
    ) -> None:
        """`on_abandoned` must end the call, whose handler still runs."""
        self._state = state
        self._steps = steps
        self._runner = runner
        self._slots = slots
        self._on_abandoned = on_abandoned
        self.lingering: dict[Call, asyncio.TimerHandle] = {}
        """The calls that have given up their lease while their threads run on. A drain or a
        shutdown still waits for them, because the exit would end those threads.
        """
        # One timer for the earliest deadline is cheaper than a timer for each call.
        self._timer: asyncio.TimerHandle | None = None
        self._due_at = math.inf
        steps.on_overrun.append(self._on_overrun)

    def watch(self, call: Call) -> None:
        """Applies the timeout to a call that has just got its slot."""
        if call.deadline < self._due_at:
            self._check_at(call.deadline)

    def catch_up(self, call: Call) -> None:
        """Applies a shutdown, a cancellation or a lost lease that this call has missed.

        A handler's thread can start its next call by itself. The control loop adds that call to
        `slots.running` only later, so the other methods here did not see it meanwhile.
        """
        if self._state.stopped:
            self._runner.ask_to_stop(call, "shutdown")
        if not call.job.may_start:
            self.on_lease_change(call.job.lease)

    def on_lease_change(self, lease: Lease) -> None:
        """Stops the calls whose job has been cancelled, or whose lease is lost."""
        for call in self._slots.running:
            job = call.job
            if job._interruption:
                continue
            # A call with a `plan` is a batch. Only a lost lease stops it, because the cancellation
            # of one job must not interrupt the others.
            if call.plan:
                if not all(each.lease.live for each in call.batch):
                    self._stop(call, "lease_lost")
                    log.warning("%s has lost its lease", job)
            # `may_start` is false if the job is cancelled or its lease is lost. A call with a
            # `grace` timer has been asked to stop already.
            elif job.lease is lease and not (call.grace or job.may_start):
                self._stop(call, "cancelled" if job.cancelled else "lease_lost")
                log.log(logging.INFO if job.cancelled else logging.WARNING, "%s has %s", job,
                        "been cancelled" if job.cancelled else "lost its lease")

    def ask_all_to_stop(self) -> None:
        """Begins the grace period of the worker's shutdown."""
        for call in self._slots.running:
            self._runner.ask_to_stop(call, "shutdown")

    def interrupt_all(self) -> None:
        """Ends the grace period of the worker's shutdown."""
        for call in self._slots.running:
            self._end_grace(call, "shutdown")

    def abandon_all(self) -> None:
        for call in list(self._slots.running):
            self._abandon(call)
        for call in list(self.lingering):
            self.forget(call)

    def forget(self, call: Call) -> None:
        """Stops waiting for a call's threads."""
        if call in self.lingering:
            self.lingering.pop(call).cancel()
            self._state.notify()

    def abandon_after_grace(self, call: Call) -> None:
        """Spares a child, because the end of its lease lets its parent go on or compensate."""
        state = self._state
        if call.grace:
            call.grace.cancel()
        call.grace = state.loop.call_later(
            state.options.grace_seconds, lambda: state.spawn(self._abandon_unless_child(call)))

    async def _abandon_unless_child(self, call: Call) -> None:
        for job in call.job.batch or [call.job]:
            if call not in self._slots.running or await self._may_have_parent(job):
                return
        if call in self._slots.running:
            # `call.deadline` is infinite if the call has timed out meanwhile.
            timeout_at = (call.started_at or call.created_at) + call.handler.timeout
            left = timeout_at + self._state.options.grace_seconds - monotonic()
            self.lingering[call] = self._state.loop.call_later(left, self.forget, call)
        self._abandon(call)

    async def _may_have_parent(self, job: Job) -> bool:
        """Asks the broker, because a pop does not name a job's parent."""
        if not job.job_id:
            return False
        try:
            path = job_path(job.queue, job.job_id)
            return bool((await self._state.transport.request(path, expect="state")).get("parent"))
        except QueenError:
            return True

    def _stop(self, call: Call, reason: Interruption) -> None:
        """Interrupts a call.

        A workflow that is not `interruptible` first gets the grace period to finish its steps.
        """
        if not call.handler.is_workflow or call.handler.interruptible:
            return self._runner.interrupt(call, reason)
        self._runner.ask_to_stop(call, reason)
        call.grace = self._state.loop.call_later(
            self._state.options.grace_seconds, self._end_grace, call, reason)

    def _end_grace(self, call: Call, reason: Interruption) -> None:
        if not call.job._interruption:
            log.warning("%s is interrupted, because the grace period has ended", call.job)
            self._runner.interrupt(call, reason)

    def _check_at(self, time: float) -> None:
        if self._timer:
            self._timer.cancel()
        self._due_at = time
        if time < math.inf:
            self._timer = self._state.loop.call_later(time - monotonic(), self._check_timeouts)

    def _check_timeouts(self) -> None:
        """Times out the calls whose deadline has passed, and sets the timer for the next one."""
        now, running = monotonic(), self._slots.running
        for call in running:
            # The first deadline counts from the call's creation. The handler may have started
            # later, and gets its whole timeout from then.
            if call.started_at is not None and not call.timeout_outcome:
                call.deadline = call.started_at + call.handler.timeout
            if call.deadline <= now:
                self._time_out(call, f"the job timed out after {call.handler.timeout:g} s")
        self._check_at(min((call.deadline for call in running), default=math.inf))

    def _on_overrun(self, job: Job, error: str) -> None:
        """Times a job out, because one of its steps has not stopped after the step's timeout."""
        for call in self._slots.running:
            if call.job is job and not call.timeout_outcome:
                call.overrun_error = error
                self._time_out(call, error)

    def _time_out(self, call: Call, error: str) -> None:
        call.deadline = math.inf
        # A job that has not started has not failed. It has waited for a blocked event loop.
        call.timeout_outcome = (
            RELEASED if call.started_at is None else failed(call.job, error, "Timeout"))
        self._runner.interrupt(call, "timeout")
        if not self._state.options.processes:  # a child process is killed instead
            grace = self._state.options.grace_seconds
            log.warning("%s keeps its slot until its handler returns, and its lease for at most "
                        "%g s", call.job, grace)
            # This is the part of `_CANCELLATION_TIME` that is left after the grace period. It is
            # positive, and has an effect, only with a very short grace period, such as 0.
            time_to_cancel = _CANCELLATION_TIME - grace
            self._state.loop.call_later(grace, self._abandon, call, time_to_cancel)

    def _abandon(self, call: Call, time_to_cancel: float = 0) -> None:
        """Ends a call whose handler does not return, and fails the worker if no job can run now.

        A coroutine that is running at this moment first gets `time_to_cancel` more seconds.
        """
        state = self._state
        if call not in self._slots.running:
            return
        # While an outage holds up the saves of steps, the handler may only be waiting for its own.
        # Check again after a second (`MAX_WAIT`).
        if self._steps.is_held_up and not state.stopped:
            state.loop.call_later(MAX_WAIT, self._abandon, call)
            return
        # This runs in another thread than the handlers' loop. If that loop is executing the call's
        # task at this very moment, the task is probably stuck in blocking code.
        blocks_loop = call.task and asyncio.current_task(call.task.get_loop()) is call.task
        if blocks_loop and time_to_cancel > 0:
            state.loop.call_later(time_to_cancel, self._abandon, call)
            return
        log.warning("the handler of %s ignores its interruption, and is left behind", call.job)
        # A step is still running, and a retry would run the same step beside it. `still_running`
        # therefore makes the job a dead letter. At a shutdown, the step ends with the process.
        if call.overrun_error and not state.stopped:
            call.timeout_outcome = still_running(call.job, call.overrun_error)
        self._on_abandoned(call)
        no_job_can_run = blocks_loop or self._slots.are_stuck
        if no_job_can_run and not state.stopped:
            held = "the event loop" if blocks_loop else f"every slot of queue {call.job.queue}"
            state.fail(QueenError(f"{held} has a handler that has outlived its timeout; "
                                  "--processes can end such handlers"))
