"""Collects the jobs of a pool's batch handlers, and decides when each batch is due."""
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

_FIRST_POP = 32  # jobs, whose size is not known yet; a guess
_MAX_PARTITIONS = 10_000  # that are remembered


class Batches:
    """Only the control loop may use it, apart from `due_at` and `handler_of`."""

    def __init__(
        self, subscription: Subscription, acks: Acks, slots: Callable[[], int],
        on_due: Callable[[], None], drains: bool,
    ) -> None:
        """`on_due` is called when a batch or a pop can start, and while a batch finds no slot."""
        self.due_at = math.inf
        self.plans: deque[Plan] = deque()
        """The batches that are between two calls."""
        self.gate = Gate(acks, slots, drains, self.note_end)
        self.suspects = Suspects(acks, self.handler_of, drains)
        self.is_cut_short = False
        """Whether the last pop was the first, and would otherwise have had more jobs."""
        self._subscription = subscription
        self._acks = acks
        self._on_due = on_due
        self._collectors: dict[Handler, Collector] = {}
        self._timer: asyncio.TimerHandle | None = None
        self._returned: dict[str, int] = {}  # the last offset of each partition that went back
        handlers = ({subscription.consumer} if subscription.consumer
                    else set(subscription.handlers.values()))
        self._jobs_per_slot = min(
            (each.batch.size if each.batch else 1 for each in handlers), default=1)
        self._max_pop: int | None = None
        # A task's pop is never put off, because a job that is not here yet may expire at any time.
        batch = subscription.consumer.batch if subscription.consumer and not drains else None
        wait = seconds("wait", batch.wait) if batch else 0
        self._pacing = Pacing(wait) if wait else None

    @property
    def filling_wait(self) -> float:
        """The `wait` of the batch that is filling, here or in the broker, or else 0."""
        if self._pacing and self._pops_at > monotonic():
            return self._pacing.wait
        return max((each.wait for each in self._collectors.values()
                    if monotonic() < each.due_at < math.inf), default=0)

    def demand(self, free_slots: int) -> int:
        """How many jobs would fill the slots, if they are like those of the last pop."""
        if not self._pops_at <= monotonic() < self.due_at:
            return 0
        wanted = min(free_slots * self._jobs_per_slot, self._max_pop or _FIRST_POP)
        held = round(sum(each.fill for each in self._collectors.values()) * self._jobs_per_slot)
        return max(min(wanted - held, self.suspects.max_jobs or wanted), 1)

    def note_pop(self, sequences: list[Sequence], requested: int) -> None:
        """A pop has at most the bytes of one batch, which bounds those that each slot holds."""
        slots, most, jobs = 0.0, math.inf, sum(map(len, sequences))
        for sequence in sequences:
            if handler := self.handler_of(job := sequence[-1]):
                collector = self._collector(handler)
                slots += len(sequence) / collector.size_for(job)
                most = min(most, collector.batch.max_bytes / job.lease.mean_bytes)
            else:
                slots += len(sequence)
        self.is_cut_short = not self._max_pop and jobs >= _FIRST_POP
        per_slot = self._jobs_per_slot = round(jobs / slots)
        self._max_pop = max(int(min(most, MAX_POP)) // per_slot, 1) * per_slot
        if pacing := self._pacing_of(job):
            is_full = jobs >= requested or len(sequences) == self.suspects.max_partitions
            pacing.note_pop([each[-1] for each in sequences], is_full)

    def handler_of(self, job: Delivery) -> Handler | None:
        """Returns None unless the job can share a call with others."""
        handler = self._subscription.consumer or self._subscription.handlers.get(
            task_name(job.payload) or "")
        return handler if handler and handler.batch and not job.last_delivery else None

    def add(self, sequences: list[Sequence]) -> list[Sequence]:
        """Returns those whose next job does not belong in a batch."""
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
        """Returns a batch that is due. Those that have begun come first."""
        if self.due_at > monotonic():
            return None
        if self.plans:
            plan = self.plans.popleft()
        else:
            plan = self._cut(min(self._collectors.values(), key=lambda each: each.due_at))
        self._update()
        return plan

    def resume(self, plan: Plan) -> None:
        """Takes a batch that needs further calls."""
        self.plans.append(plan)
        self._update()

    def note_progress(self, plan: Plan) -> None:
        """A job that has not completed, for whatever reason, may leave a backlog behind it."""
        if plan.completed < len(plan.jobs) and (pacing := self._pacing_of(plan.jobs[0])):
            for partition in {job.partition_id for job in plan.jobs}:
                pacing.expect(partition)

    def note_completed(self, plan: Plan, jobs: list[Delivery]) -> None:
        plan.completed += len(jobs)
        if pacing := self._pacing_of(jobs[0]):
            for job in jobs:
                pacing.note_end(job, COMPLETED)

    def note_end(self, plan: Plan, job: Delivery, outcome: Outcome) -> None:
        if pacing := self._pacing_of(job):
            pacing.note_end(job, outcome)
        if outcome["status"] == "completed":
            plan.completed += 1
        else:
            self._note_return(job)
        if outcome["status"] == "failed" and not plan.is_isolated:
            self.suspects.note_failure(job)

    def flush(self) -> None:
        """Makes the collected jobs due."""
        for collector in self._collectors.values():
            collector.flush()
        self._update()

    def release(self, partition_id: str | None = None) -> None:
        for plan in self.plans:
            plan.release({partition_id} if partition_id else None)
        self.plans = deque(each for each in self.plans if each.parts or each.tails)
        for collector in self._collectors.values():
            self._release_collected(collector, partition_id)
        self._update()

    def release_stale(self) -> bool:
        """Leaves the jobs that find no slot to other workers. Returns whether there were any."""
        stale = [each for each in self._collectors.values()
                 if each.due_at + MAX_WAIT <= monotonic()]
        for collector in stale:
            self._release_collected(collector)
        self._update()
        return bool(stale)

    @property
    def _pops_at(self) -> float:
        if not self._pacing or any(each.sequences for each in self._collectors.values()):
            return -math.inf
        return self._pacing.pops_at

    def _pacing_of(self, job: Delivery) -> Pacing | None:
        """Under a limit, a pop that is not full may still leave a backlog."""
        return self._pacing if job._settings.ordered and not job.lease.is_limited else None

    def _has_waited(self, job: Delivery) -> bool:
        """A job waits for a batch only once, and a backlog does not wait behind the first pop."""
        return (job.attempt > 1 or job.offset <= self._returned.get(job.partition_id, -1)
                or job.failures > 0 or self.is_cut_short and job._settings.ordered
                or bool(self._pacing and self._pacing.has_waited(job.lease.granted_at)))

    def _note_return(self, job: Delivery) -> None:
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
        collected = min((each.due_at for each in self._collectors.values()), default=math.inf)
        self.due_at = 0 if self.plans else collected
        if self._timer:
            self._timer.cancel()
        now = monotonic()
        time = self.due_at if self.due_at > now else now + MAX_WAIT
        if self._pacing and self._pacing.next_pop > now:
            time = min(time, self._pacing.next_pop)
        if time < math.inf:
            self._timer = asyncio.get_running_loop().call_later(time - now, self._on_due)
