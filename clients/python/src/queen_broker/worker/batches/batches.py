"""Holds the jobs of one subscription's batch handlers until their batch is due.

A *batch handler* takes many jobs in one call. The scheduler passes each pop to `add`, and calls
`take` when it has a free slot. `demand` tells the fetcher how many jobs to pop. This file connects
the other parts of the folder:

- A `Collector` for each handler gathers its jobs, and says when they are due.
- A `Plan` has the calls of one batch: one at first, and more if that fails.
- The `Gate` holds calls back while they keep failing.
- `Suspects` finds the job of a batch that crashes its worker.
- `Pacing` delays the pops of an ordered queue, so that a batch can fill in the broker.

A *sequence* has the popped jobs of one ordered partition, or else a single job. It is stored in
reverse, so its next job is `[-1]`, and its last is `[0]`.
"""
import asyncio
import math
from collections import deque
from collections.abc import Callable
from time import monotonic

from ...base.durations import seconds
from ...jobs.job import Handler, task_name
from ...jobs.registry import Subscription
from ..common.delivery import Delivery, Sequence
from ..common.expiry import lifetime
from ..common.limits import MAX_POP, MAX_WAIT
from ..report.acks import Acks
from ..report.outcome import COMPLETED, Outcome
from .collector import Collector
from .gate import Gate
from .pacing import Pacing
from .plan import Plan
from .suspects import Suspects

# The most jobs in the first pop, when the size of their messages is not known yet. A guess.
_FIRST_POP = 32
# The most partitions that `_returned` remembers.
_MAX_PARTITIONS = 10_000


class Batches:
    """The waiting batches of one subscription.

    Only the control loop may use it, apart from `due_at` and `handler_of`.
    """

    def __init__(
        self, subscription: Subscription, acks: Acks, slots: Callable[[], int],
        on_due: Callable[[], None], drains: bool,
    ) -> None:
        """`slots` returns the concurrency, and `drains` is the worker's option `drain`.

        `on_due` is called when a batch becomes due or a delayed pop may start. It is called again
        regularly while a due batch finds no slot.
        """
        self.due_at = math.inf
        """The monotonic time from which `take` returns a batch. Without jobs, it is infinite."""
        self.plans: deque[Plan] = deque()
        """The batches that have begun, and wait for a slot for their next call."""
        self.gate = Gate(acks, slots, drains, self.note_end)
        self.suspects = Suspects(acks, self.handler_of, drains)
        self._subscription = subscription
        self._acks = acks
        self._on_due = on_due
        self._is_cut_short = False
        """Whether the last pop was the first and reached `_FIRST_POP`, so more jobs may wait."""
        self._collectors: dict[Handler, Collector] = {}
        self._timer: asyncio.TimerHandle | None = None
        self._returned: dict[str, int] = {}
        """For each partition id, the highest offset of a job that has gone back to the broker."""
        handlers = ({subscription.consumer} if subscription.consumer
                    else set(subscription.handlers.values()))
        self._jobs_per_slot = min(
            (each.batch.size if each.batch else 1 for each in handlers), default=1)
        """An estimate, from the last pop, of how many jobs one call takes."""
        self._max_pop: int | None = None
        """The most jobs for a pop. It is None until a pop has shown the size of the messages."""
        # Only a consumer has pacing. A task's pop is never delayed, because a job that is still in
        # the broker may have an expiry of its own.
        batch = subscription.consumer.batch if subscription.consumer and not drains else None
        wait = seconds("wait", batch.wait) if batch else 0
        self._pacing = Pacing(wait) if wait else None

    @property
    def filling_wait(self) -> float:
        """The option `wait` of a batch that is filling, here or in the broker, or else 0."""
        if self._pacing and self._pops_at > monotonic():
            return self._pacing.wait
        return max((each.wait for each in self._collectors.values()
                    if monotonic() < each.due_at < math.inf), default=0)

    def demand(self, free_slots: int) -> int:
        """Returns how many jobs to pop for these slots, if they are like those of the last pop.

        That is 0 while a batch is due already, and while the pacing delays the pop.
        """
        if not self._pops_at <= monotonic() < self.due_at:
            return 0
        wanted = min(free_slots * self._jobs_per_slot, self._max_pop or _FIRST_POP)
        # The jobs that are collected already count towards `wanted`. `max_jobs` is set only during
        # the search for a crashing job.
        held = round(sum(each.fill for each in self._collectors.values()) * self._jobs_per_slot)
        return max(min(wanted - held, self.suspects.max_jobs or wanted), 1)

    def note_pop(self, sequences: list[Sequence], requested: int) -> None:
        """Learns from a pop how many jobs fill a slot, and how large the next pop may be.

        A pop is limited to about the `max_bytes` of one batch, which bounds the memory that each
        slot holds. `requested` is the number of jobs that this pop asked for.
        """
        # `slots` is how many calls these jobs would fill, and `most` how many fit in `max_bytes`.
        slots, most, jobs = 0.0, math.inf, sum(map(len, sequences))
        for sequence in sequences:
            if handler := self.handler_of(job := sequence[-1]):
                collector = self._collector(handler)
                slots += len(sequence) / collector.size_for(job)
                most = min(most, collector.batch.max_bytes / job.lease.mean_bytes)
            else:
                slots += len(sequence)
        self._is_cut_short = not self._max_pop and jobs >= _FIRST_POP
        per_slot = self._jobs_per_slot = round(jobs / slots)
        # The limit is rounded down to a whole number of calls, and is at least one call.
        self._max_pop = max(int(min(most, MAX_POP)) // per_slot, 1) * per_slot
        if pacing := self._pacing_of(job):  # any job of the pop would do
            pacing.note_pop([each[-1] for each in sequences], is_full=jobs >= requested)

    def handler_of(self, job: Delivery) -> Handler | None:
        """Returns the job's batch handler, or None if it has none or is on its last delivery."""
        handler = self._subscription.consumer or self._subscription.handlers.get(
            task_name(job.payload) or "")
        return handler if handler and handler.batch and not job.last_delivery else None

    def add(self, sequences: list[Sequence]) -> list[Sequence]:
        """Collects the sequences whose next job belongs in a batch, and returns the others."""
        others = []
        added: dict[Handler, list[Sequence]] = {}
        for sequence in sequences:
            if handler := self.handler_of(sequence[-1]):
                added.setdefault(handler, []).append(sequence)
            else:
                others.append(sequence)
        for handler, new in added.items():
            self._collector(handler).add(new)
        self._update()
        return others

    def take(self) -> Plan | None:
        """Removes and returns a batch that is due, if any. Those that have begun come first."""
        if self.due_at > monotonic():
            return None
        if self.plans:
            plan = self.plans.popleft()
        else:
            plan = self._cut(min(self._collectors.values(), key=lambda each: each.due_at))
        self._update()
        return plan

    def resume(self, plan: Plan) -> None:
        """Queues a batch that needs a further call. It is due at once."""
        self.plans.append(plan)
        self._update()

    def note_progress(self, plan: Plan) -> None:
        """Keeps the pacing from delaying pops while any job of this batch has not completed.

        Whatever the reason, such a job may leave a backlog behind it in its partition.
        """
        if plan.completed < len(plan.jobs) and (pacing := self._pacing_of(plan.jobs[0])):
            for partition in {job.partition_id for job in plan.jobs}:
                pacing.expect(partition)

    def note_completed(self, plan: Plan, jobs: list[Delivery]) -> None:
        """Like `note_end`, for a call whose jobs have all completed."""
        plan.completed += len(jobs)
        if pacing := self._pacing_of(jobs[0]):
            for job in jobs:
                pacing.note_end(job, COMPLETED)

    def note_end(self, plan: Plan, job: Delivery, outcome: Outcome) -> None:
        """Records the outcome with which a job of a batch is acknowledged."""
        if pacing := self._pacing_of(job):
            pacing.note_end(job, outcome)
        if outcome["status"] == "completed":
            plan.completed += 1
        else:
            self._note_return(job)

    def flush(self) -> None:
        """Makes all collected jobs due now, although their batches are not full."""
        for collector in self._collectors.values():
            collector.flush()
        self._update()

    def release(self, partition_id: str | None = None) -> None:
        """Gives the jobs that are not running back to the broker, or those of one partition."""
        for plan in self.plans:
            plan.release({partition_id} if partition_id else None)
        self.plans = deque(each for each in self.plans if each.parts or each.tails)
        for collector in self._collectors.values():
            self._release_collected(collector, partition_id)
        self._update()

    def release_stale(self) -> bool:
        """Releases the collected jobs that have been due for `MAX_WAIT` without finding a slot.

        Other workers can then take them. Returns whether there were any.
        """
        stale = [each for each in self._collectors.values()
                 if each.due_at + MAX_WAIT <= monotonic()]
        for collector in stale:
            self._release_collected(collector)
        self._update()
        return bool(stale)

    @property
    def _pops_at(self) -> float:
        """The earliest time for the next pop. No pop is delayed while jobs are being collected."""
        if not self._pacing or any(each.sequences for each in self._collectors.values()):
            return -math.inf
        return self._pacing.pops_at

    def _pacing_of(self, job: Delivery) -> Pacing | None:
        """Returns the pacing if it applies to this job's queue, which must be ordered.

        A queue with a limit has none, because there a pop that is not full may still leave a
        backlog.
        """
        return self._pacing if job._settings.ordered and not job.lease.is_limited else None

    def _has_waited(self, job: Delivery) -> bool:
        """Whether a job must not wait for its batch to fill, because it has waited already."""
        # A release does not raise `attempt`, so only `_returned` shows a job that was released.
        was_delivered_before = (job.attempt > 1 or job.failures > 0
                                or job.offset <= self._returned.get(job.partition_id, -1))
        # If the small first pop was full, its lease keeps the partition's further jobs waiting.
        blocks_backlog = self._is_cut_short and job._settings.ordered
        # The jobs of a pop that the pacing has delayed have waited in the broker.
        return (was_delivered_before or blocks_backlog
                or bool(self._pacing and self._pacing.has_waited(job.lease.granted_at)))

    def _note_return(self, job: Delivery) -> None:
        """Remembers that a job goes back to the broker, so that it will not wait a second time."""
        if len(self._returned) >= _MAX_PARTITIONS:
            self._returned.clear()
        self._returned[job.partition_id] = max(self._returned.get(job.partition_id, 0), job.offset)

    def _collector(self, handler: Handler) -> Collector:
        if handler not in self._collectors:
            self._collectors[handler] = Collector(handler, self.suspects, self._has_waited)
        return self._collectors[handler]

    def _cut(self, collector: Collector) -> Plan:
        """Takes the next batch from a collector, and lets the pacing set the next pop."""
        jobs, tails = collector.cut(self.handler_of)
        if collector.has_many_partitions:
            self._pacing = None  # one job of each partition fills a batch, so no pop needs to wait
        if pacing := self._pacing_of(jobs[0]):
            pacing.note_batch(jobs, min(collector.fill, 1), lifetime(jobs[0], collector.handler))
        collector.reschedule()  # this comes last, because `_has_waited` depends on the pacing
        return Plan(collector.handler, jobs, tails, self._acks)

    def _release_collected(self, collector: Collector, partition_id: str | None = None) -> None:
        for sequence in collector.remove(partition_id):
            self._note_return(sequence[0])
            self._acks.release(reversed(sequence))

    def _update(self) -> None:
        """Updates `due_at`, and sets the timer for the next call of `on_due`."""
        collected = min((each.due_at for each in self._collectors.values()), default=math.inf)
        self.due_at = 0 if self.plans else collected
        if self._timer:
            self._timer.cancel()
        now = monotonic()
        # A batch that is due already waits for a slot. After `MAX_WAIT`, `on_due` may release it.
        time = self.due_at if self.due_at > now else now + MAX_WAIT
        if self._pacing and self._pacing.next_pop > now:
            time = min(time, self._pacing.next_pop)
        if time < math.inf:
            self._timer = asyncio.get_running_loop().call_later(time - now, self._on_due)
