"""Collects the jobs of a pool's batch handlers, and decides when each batch is due."""
import asyncio
import math
from collections import Counter, deque
from collections.abc import Callable, Iterable
from time import monotonic

from ...base.durations import seconds
from ...jobs.job import Handler, task_name
from ...jobs.registry import Subscription
from ..common.delivery import Delivery, Sequence
from ..common.limits import MAX_POP, MAX_WAIT
from ..report.acks import Acks
from ..report.outcome import COMPLETED, Outcome
from .gate import Gate
from .pacing import Pacing
from .plan import Plan
from .suspects import Suspects

_FIRST_POP = 32  # jobs, whose size is not known yet; a guess
_MAX_PARTITIONS = 10_000  # that are remembered


class _Collector:
    """The jobs of one handler that wait for their batch."""

    def __init__(self, handler: Handler, suspects: Suspects) -> None:
        assert handler.batch
        self._handler = handler
        self._suspects = suspects
        self.batch = handler.batch
        self.wait = seconds("wait", self.batch.wait)
        self.sequences: deque[Sequence] = deque()
        self.fill = 0.0
        """How many batches they make."""
        self.due_at = math.inf
        self.known_partitions: set[str] = set()
        """Those of earlier batches, until they are more than a batch can hold."""

    def size_for(self, job: Delivery) -> int:
        """How many jobs like this one fill a batch."""
        by_bytes = max(int(self.batch.max_bytes / job.lease.mean_bytes), 1)
        size = min(self.batch.size, by_bytes, job._settings.max_running or by_bytes)
        return self._suspects.shrink(size, job)

    def update(self, new: Iterable[Sequence], has_waited: Callable[[Delivery], bool]) -> None:
        """Follows each change of the sequences. `new` are those that `due_at` does not cover."""
        self.fill = round(sum(len(each) / self.size_for(each[-1]) for each in self.sequences), 6)
        now = monotonic()
        if not self.sequences:
            self.due_at = math.inf
        elif self.fill >= 1 or not self.wait or self._blocks_all(blocked := self._blocked()):
            self.due_at = min(self.due_at, now)
        else:
            for sequence in new:
                job = sequence[-1]
                since = -math.inf if has_waited(job) else job.lease.granted_at
                if job.partition in blocked:  # it may have waited behind the last batch
                    since = min(since, now - job.time_in_queue)
                spare = min(each.lifetime(self._handler) / 2 - each.time_in_queue
                            for each in sequence)
                self.due_at = min(self.due_at, max(min(since + self.wait, now + spare), now))

    def _blocked(self) -> set[str]:
        """A partition delivers no more while the worker holds all that it may."""
        settings = self.sequences[0][0]._settings
        if not (most := 1 if settings.ordered else settings.max_in_flight):
            return set()
        held = Counter(each[0].partition for each in self.sequences)
        return {partition for partition, count in held.items() if count >= most}

    def _blocks_all(self, blocked: set[str]) -> bool:
        return blocked == (self.known_partitions or {"Default"}) and all(
            each[0].partition in blocked for each in self.sequences)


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
        self._collectors: dict[Handler, _Collector] = {}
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
            collector = self._collector(handler)
            collector.sequences += new
            collector.update(new, self._has_waited)
        self._update()
        return others

    def take(self) -> Plan | None:
        """Returns a batch that is due. Those that have begun come first."""
        if self.due_at > monotonic():
            return None
        if self.plans:
            plan = self.plans.popleft()
        else:
            plan = self._cut(*min(self._collectors.items(), key=lambda each: each[1].due_at))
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
            if collector.sequences:
                collector.due_at = min(collector.due_at, monotonic())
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

    def _collector(self, handler: Handler) -> _Collector:
        if handler not in self._collectors:
            self._collectors[handler] = _Collector(handler, self.suspects)
        return self._collectors[handler]

    def _cut(self, handler: Handler, collector: _Collector) -> Plan:
        jobs: list[Delivery] = []
        tails, room, sequences = [], 1.000001, collector.sequences
        while sequences and (size := collector.size_for(sequences[0][-1])) * room >= 1:
            sequence, before = sequences.popleft(), len(jobs)
            if len(collector.known_partitions) <= collector.batch.size:
                collector.known_partitions.add(sequence[0].partition)
            for _ in range(min(len(sequence), int(size * room))):
                if handler.task and self.handler_of(sequence[-1]) is not handler:
                    break
                jobs.append(sequence.pop())
            room -= (len(jobs) - before) / size
            if sequence:
                tails.append(sequence)
        if len(collector.known_partitions) > collector.batch.size:
            self._pacing = None  # one job of each fills a batch
        if pacing := self._pacing_of(jobs[0]):
            pacing.note_batch(jobs, min(collector.fill, 1), jobs[0].lifetime(handler))
        collector.due_at = math.inf
        collector.update(sequences, self._has_waited)
        return Plan(handler, jobs, tails, self._acks)

    def _release_collected(self, collector: _Collector, partition_id: str | None = None) -> None:
        sequences, collector.sequences = collector.sequences, deque()
        for sequence in sequences:
            if partition_id in (None, sequence[0].partition_id):
                self._note_return(sequence[0])
                self._acks.release(reversed(sequence))
            else:
                collector.sequences.append(sequence)
        collector.update((), self._has_waited)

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
