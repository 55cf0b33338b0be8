"""Decides when each popped job of one subscription starts, or is given back to the broker.

Jobs wait in *sequences*: the jobs that a pop took from one ordered partition or, without ordering,
a single job. A sequence runs in one slot, and ends at the first job that does not complete. Its
other jobs are released, so no ack can complete a job that did not run, even in a cumulative queue.
The list is stored in reverse, so its next job is `[-1]`. `call.rest` has the jobs behind a call.

The jobs of batch handlers wait in `Batches` instead. A `Plan` has the calls that one batch still
needs, and each of them takes one slot. If subscriptions share their slots, `Turns` decides among
them by `wanted`.
"""
import math
from collections.abc import Callable
from time import monotonic

from ...jobs.registry import Subscription
from ..batches.batches import Batches
from ..batches.plan import Plan
from ..common.delivery import Delivery, Sequence
from ..common.expiry import is_near_removal
from ..common.lease import Lease
from ..common.limits import MAX_WAIT
from ..common.state import WorkerState
from ..report.acks import Acks
from ..report.outcome import Outcome
from ..run.call import Call
from ..run.slots import Slots
from .prefetch import Prefetch
from .turns import Turns
from .waiting import Waiting


class Scheduler:
    """Only the control loop may use it, apart from `claim_successor` and `accepts_jobs`."""

    def __init__(
        self, state: WorkerState, turns: Turns, subscription: Subscription, slots: Slots,
        acks: Acks, start: Callable[[Sequence], object], start_batch: Callable[[Plan], None],
    ) -> None:
        """`start` runs the next job of a sequence, and `start_batch` the next call of a batch."""
        self.subscription = subscription
        self.turns = turns
        self.slots = slots
        self.waiting = Waiting(acks)
        self.batches = Batches(subscription, acks, lambda: slots.concurrency, self._on_batch_due,
                               state.options.drain)
        self.prefetch = Prefetch()
        self.is_isolating = False
        """Whether a job that is suspected of a crash runs alone. `Isolation` sets it."""
        # With the option `slots` or `queue_order`, a backlog is assumed until the first pop. With
        # `processes` alone it is not, so that no process is kept idle for an empty queue.
        self.has_backlog = turns.is_shared and bool(
            state.options.slots or state.options.queue_order)
        """Whether a pop will probably find jobs, so that shared slots are kept for it."""
        self.has_released = False
        """Whether jobs were given back for lack of a shared slot, and not yet popped again."""
        self.requested = 0
        """How many jobs the pops in progress ask for. The fetcher sets it."""
        self.must_yield = False
        """Whether a freed shared slot must be offered to other subscriptions. `Turns` sets it."""
        self._state = state
        self._acks = acks
        self._start = start
        self._start_batch = start_batch
        turns.line.append(self)

    @property
    def accepts_jobs(self) -> bool:
        """False while a job runs alone, the worker stops, or a job is throttling the queue."""
        return not (self.is_isolating or self._state.stopped or self._acks.queue_holds)

    @property
    def room(self) -> int:
        """How many calls may start now. Each needs a slot of its own, and a shared one."""
        return min(self.slots.free, self.turns.free_for(self))

    @property
    def has_jobs_to_start(self) -> bool:
        return bool(self.waiting.sequences) or self.is_isolating or self.batches.due_at < math.inf

    @property
    def wanted(self) -> int:
        """How many more shared slots this subscription could use now, or after one pop."""
        if not self.accepts_jobs:  # only a job that is suspected of a crash may start
            return int(self.is_isolating and self._suspect_needs_slot())
        if self._could_pop_now():
            return max(self.slots.free, 0)
        # Each sequence needs one slot, and so does a batch that is due. `slots.free` can be
        # negative.
        ready = len(self.waiting.sequences) + self._has_due_batch(monotonic())
        return ready and max(min(ready, self.slots.free), 0)

    def add(self, sequences: list[Sequence], lease: Lease) -> None:
        """Takes the sequences of one pop, or those that have waited behind a batch."""
        if self.subscription.has_batches:
            sequences = self.batches.add(sequences)
        self.waiting.add(sequences)
        self.fill()
        if self.waiting.sequences:
            self._state.loop.call_later(MAX_WAIT, self._release_stale, lease)

    def fill(self) -> None:
        """Starts jobs while there is room. A batch that is due comes before single jobs."""
        while self.room > 0 and not self._state.stopped:
            if self.subscription.has_batches and (plan := self.batches.take()):
                self._start_batch(plan)
            elif sequence := self.waiting.take():
                self._start(sequence)
            else:
                break

    def offer_slots(self) -> None:
        """Fills the free slots, with the jobs of any subscription if slots are shared."""
        if self.turns.is_shared:
            self.turns.offer()
        else:
            self.fill()

    def note_backlog(self, has_backlog: bool) -> None:
        """Takes the result of a pop: whether it was full, so that more jobs probably wait."""
        if self.turns.is_shared:
            self.has_backlog, self.has_released = has_backlog, False
            self.turns.offer()
            self._state.notify()

    def claim_successor(self, call: Call, outcome: Outcome) -> Sequence:
        """Returns the sequence that the thread of an ended call may run next. It may be empty.

        This is a shortcut for the common case, and runs in that thread. Whenever it returns
        nothing, the control loop decides in `continue_after` and `fill`.
        """
        # `held` means that another job has throttled the queue, and "hold" that this job has
        # throttled its partition or the queue. Either way, waiting jobs must be released.
        is_disturbed = call.job._interruption or call.held or "hold" in outcome
        if is_disturbed or not self.accepts_jobs:
            return []
        if self.subscription.has_batches and self._may_involve_batch(call):
            return []
        if call.rest:
            # From `stale_at` on, the rest may have to be released; see `_must_pop_again`.
            if outcome["status"] != "completed" or call.ended_at >= call.job.lease.stale_at:
                return []
            sequence, call.rest = call.rest, []
            return sequence
        # More calls than slots are running if the application has just lowered the concurrency.
        has_too_many = len(self.slots.running) > self.slots.concurrency
        if has_too_many or self.must_yield:
            return []
        sequence = self.waiting.claim()
        call.claimed_jobs = len(sequence)
        return sequence

    def continue_after(self, call: Call, outcome: Outcome) -> None:
        """Starts or releases the jobs that have waited for a call to end."""
        if call.plan:
            if call.held:
                call.plan.release()
            self.continue_batch(call.plan)
        else:
            may_go_on = outcome["status"] == "completed" and not call.held
            self._continue_sequence(call.rest, may_go_on)

    def continue_batch(self, plan: Plan) -> None:
        """Schedules the next call of a batch or, after its last, the jobs that wait behind it."""
        self.batches.note_progress(plan)
        # An isolated plan has the suspects of a crash. It goes on although `accepts_jobs` is false,
        # unless a job is throttling the queue.
        if plan.is_isolated and not self._acks.queue_holds:
            self._state.notify()  # `Isolation` starts the next call
        elif not self.accepts_jobs:
            plan.release()
        elif plan.parts:  # the batch needs further calls
            self.batches.resume(plan)
        elif plan.tails:  # the later jobs of its ordered partitions
            self.add(plan.tails, plan.tails[-1][0].lease)

    def release_waiting(self) -> None:
        """Gives back the jobs that have not started, and sends the acks of the finished ones."""
        self._acks.flush()
        self.batches.release()
        self.waiting.release()

    def release_throttled(self, partition_id: str | None) -> None:
        """Gives back the waiting jobs of a partition, after its handler has raised `Throttled`.

        None means the whole queue. The running calls are then marked as `held`, so that the jobs
        behind them are released too.
        """
        for call in self.slots.running:
            call.held |= partition_id is None
        self.batches.release(partition_id)
        self.waiting.release(partition_id)

    def _suspect_needs_slot(self) -> bool:
        """A single suspect starts when nothing else runs, and a suspected batch when it is due."""
        return not self.slots.running or (bool(self.batches.plans) and self.slots.free > 0)

    def _could_pop_now(self) -> bool:
        """Whether a pop would be sent if a slot were free, and would probably find jobs."""
        has_batches = self.subscription.has_batches
        return self.has_backlog and (not has_batches or self.batches.demand(free_slots=1) > 0)

    def _has_due_batch(self, time: float) -> bool:
        return self.subscription.has_batches and self.batches.due_at <= time

    def _may_involve_batch(self, call: Call) -> bool:
        """Whether the next call could be that of a batch, which only the control loop starts."""
        return bool(call.plan or call.rest) or self._has_due_batch(call.ended_at)

    def _continue_sequence(self, rest: Sequence, may_go_on: bool) -> None:
        if not (may_go_on and self.accepts_jobs):
            self._acks.release(reversed(rest))
        elif self.batches.handler_of(rest[-1]):  # the next job belongs to a batch handler
            self.batches.add([rest])
        elif self._must_pop_again(rest[-1]):
            self._acks.release(reversed(rest))
        else:
            self._start(rest)

    def _must_pop_again(self, job: Delivery) -> bool:
        """Whether a job has waited so long behind the one before it that it must be released.

        Its partition would otherwise keep the slot, while other partitions wait in the broker.
        """
        # During an outage (`failing`), a new pop is impossible, so the job runs.
        if monotonic() < job.lease.stale_at or self._state.transport.failing:
            return False
        # The job also runs if a release could lose it: on its last delivery, or if only its lease
        # keeps the queue's maximum age from removing it.
        return not (job.last_delivery or is_near_removal(job))

    def _release_stale(self, lease: Lease) -> None:
        """Leaves the jobs of a pop that have found no slot in time to other workers."""
        # During an outage, no other worker could pop the jobs, so check again later.
        if self._state.transport.failing and self.waiting.sequences:
            self._state.loop.call_later(MAX_WAIT, self._release_stale, lease)
        elif self.waiting.release_older(lease.granted_at):
            self.prefetch.reset()
            self._wait_for_turn()

    def _on_batch_due(self) -> None:
        self.offer_slots()
        if self.batches.release_stale():
            self._wait_for_turn()
        self._state.notify()

    def _wait_for_turn(self) -> None:
        """Counts the jobs that have just been released as a backlog in the broker.

        The subscription thus keeps competing for a shared slot. That is not needed while a pop is
        open (`requested`), because that pop will receive the jobs again.
        """
        if self.turns.is_shared and not self.requested:
            self.has_backlog = self.has_released = True
