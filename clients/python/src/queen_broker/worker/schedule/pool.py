"""Connects the parts that hold the jobs of one subscription, from their pop to their ack.

A *subscription* is a queue with a consumer group and its handlers. Its pool passes each job from
one part to the next. `Scheduler` decides when the job starts, `Admission` whether it runs at all,
and `Endings` how it ends. A runner calls the handler, and `Interruptions` stops it if need be.

A *sequence* has the jobs that must run one after the other, in reverse order. A *plan* has the
calls that one batch still needs. A *successor* is a job that a handler's thread takes by itself
after its last one, because a switch to the control loop would cost more than a short job.
"""
from dataclasses import dataclass, field
from time import monotonic

from ...jobs.job import Handler, as_batch
from ...jobs.registry import Subscription
from ..batches.plan import Plan
from ..common.delivery import Sequence
from ..common.lease import Lease
from ..common.state import WorkerState
from ..report.acks import Acks
from ..report.outcome import RELEASED, Outcome
from ..report.steps import StepRequests
from ..run import job_log
from ..run.call import Call, Refusal
from ..run.endings import Endings
from ..run.interruptions import Interruptions
from ..run.runner import Runner
from ..run.slots import Slots
from .admission import Admission
from .hookless_tasks import HooklessTasks
from .scheduler import Scheduler
from .turns import Turns


@dataclass(frozen=True)
class Shared:
    """The parts that all pools and fetchers of a worker share."""

    state: WorkerState
    steps: StepRequests
    runner: Runner
    turns: Turns
    leases: set[Lease] = field(default_factory=set)
    """The leases that have unacknowledged jobs."""


class Pool:
    """Starts calls, and the runner reports on them through `follow`, `returned` and `vacate`.

    Only the control loop may use it, apart from `follow`.
    """

    def __init__(self, shared: Shared, subscription: Subscription, concurrency: int | None) -> None:
        state = self._state = shared.state
        self._runner = shared.runner
        self._turns = shared.turns
        self._link = shared.steps.link
        self._logs_jobs = job_log.is_wanted(state.options.log_jobs)
        self.subscription = subscription
        self.acks = Acks(state, shared.steps, subscription.group)
        self.slots = Slots(state, shared.turns.slots, concurrency)
        self.scheduler = Scheduler(
            state, shared.turns, subscription, self.slots, self.acks, self.start, self._start_batch)
        self.batches = self.scheduler.batches
        self.hookless = HooklessTasks(state.transport, subscription)
        self._admission = Admission(subscription, self.hookless)
        self.interruptions = Interruptions(
            state, shared.steps, shared.runner, self.slots, self._end_abandoned)
        self.endings = Endings(
            self.acks, self.batches, self._logs_jobs, self.scheduler.release_throttled)

    @property
    def busy(self) -> bool:
        """Whether a job is running, or waits to start."""
        is_running = bool(self.slots.running or self.interruptions.lingering)
        return is_running or self.scheduler.has_jobs_to_start

    @property
    def idle(self) -> bool:
        """Whether every job has ended, and the broker has confirmed its ack."""
        return not self.busy and self.acks.pending == 0

    def start(self, sequence: Sequence) -> Call | None:
        """Starts the next job of a sequence. Returns None if that job is refused."""
        if call := self._register(self._admit(sequence)):
            self._runner.start(call, self)
        return call

    def follow(self, call: Call, outcome: Outcome) -> Call | None:
        """Gives the thread of an ended call its successor. `returned` registers that job later."""
        call.ended_at = monotonic()
        if self._logs_jobs:  # a job must not start before the control loop has logged its start
            return None
        if sequence := self.scheduler.claim_successor(call, outcome):
            call.successor = self._admit(sequence)
        return call.successor if isinstance(call.successor, Call) else None

    def returned(self, call: Call, outcome: Outcome) -> None:
        """Ends a call whose handler has returned, and passes its slot on."""
        scheduler = self.scheduler
        if not call.plan:  # the prefetch is estimated from the durations of single jobs
            scheduler.prefetch.record((call.ended_at or monotonic()) - call.created_at)
        # The thread has removed these jobs from `waiting`, but only this loop may change the count.
        scheduler.waiting.jobs -= call.claimed_jobs
        if call in self.slots.running:
            self._end(call, outcome)
        else:  # `_end_abandoned` has ended the call already, but has kept its slot taken
            self.slots.free_stuck(call)
        self.interruptions.forget(call)
        if call.successor and (successor := self._register(call.successor)):
            # The successor is running already, so it has missed any throttling of the queue
            # (`held`), shutdown or cancellation since `follow`.
            successor.held = call.held
            self.interruptions.catch_up(successor)
        else:
            scheduler.offer_slots()
        self._state.notify()

    def vacate(self, call: Call, is_followed: bool) -> None:
        """Frees the slot of an interrupted async handler that has ended, while its threads run on.

        The job's ack waits for those threads, for at most the grace period. If the job
        `is_followed` by a replay or a failure hook, or is a child, the ack waits until its timeout.
        """
        if call in self.slots.running:
            self.slots.vacate(call)
            if not is_followed:
                self.interruptions.abandon_after_grace(call)
            self.scheduler.offer_slots()
            self._state.notify()

    def _admit(self, sequence: Sequence) -> Call | Refusal:
        """Removes the next job from a sequence, and finds its handler. Any thread may call this."""
        job = sequence.pop()
        if not isinstance(admitted := self._admission.admit(job), Handler):
            return Refusal(job, admitted, sequence)
        if not admitted.batch:
            return Call(job, admitted, sequence, self._link)
        # A job of a batch handler comes this way only on its last delivery, as a batch of one, and
        # only in the control loop. Its plan needs no further call, and keeps the jobs behind it.
        plan = Plan(admitted, jobs=[], tails=[sequence] if sequence else [], acks=self.acks)
        self.batches.gate.enter(plan, [job])  # it never waits
        call = Call(as_batch([job]), admitted, rest=[], link=self._link)
        call.plan = plan
        return call

    def _start_batch(self, plan: Plan) -> None:
        """Starts the next call of a batch."""
        jobs = plan.next_call(self._admission.admit)
        # While a handler's calls keep failing, the gate may postpone the jobs instead.
        if not (jobs and self.batches.gate.enter(plan, jobs)):
            return self.scheduler.continue_batch(plan)
        call = Call(as_batch(jobs), plan.handler, rest=[], link=self._link)
        call.plan = plan
        self._register(call)
        self._runner.start(call, self)

    def _register(self, admitted: Call | Refusal) -> Call | None:
        """Gives a call its slot and its timeout, or ends a refused job."""
        if isinstance(admitted, Refusal):
            self.endings.refuse(admitted)
            return None
        self.slots.add(admitted)
        if self._turns.is_shared:
            self._turns.note_start(self.scheduler)
        if self._logs_jobs:
            job_log.started(admitted.job)
        self.interruptions.watch(admitted)
        return admitted

    def _end(self, call: Call, outcome: Outcome) -> None:
        self.slots.remove(call)
        outcome = self.endings.end(call, outcome)
        if call.plan or call.rest:
            self.scheduler.continue_after(call, outcome)

    def _end_abandoned(self, call: Call) -> None:
        """Ends the job of a handler that ignores its interruption. Its slot stays taken."""
        self.slots.keep_stuck(call)
        self._end(call, call.timeout_outcome or RELEASED)
        self.scheduler.fill()
        self._state.notify()
