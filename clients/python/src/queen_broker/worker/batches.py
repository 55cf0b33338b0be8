"""Collects the jobs of a pool's batch handlers, and decides when each batch is due."""
import asyncio
import math
from collections import Counter, deque
from collections.abc import Callable
from time import monotonic

from ..base.durations import seconds
from ..jobs.job import Handler, task_name
from ..jobs.registry import Subscription
from .acks import Acks
from .batch_plan import Plan
from .delivery import Delivery, Sequence
from .outcome import Outcome
from .prefetch import MAX_POP, MAX_WAIT

# The first and the longest pause of a handler whose jobs all fail, in seconds. Both are guesses.
_PAUSES = (0.1, 5)
_SET_ASIDE: Outcome = {"status": "postponed", "delayMs": 10_000}
"""For a paused handler's further jobs, so that the other tasks of its queue go on. A guess."""


class _Collector:
    """The jobs of one handler that are not running."""

    def __init__(self, handler: Handler) -> None:
        assert handler.batch
        self.batch = handler.batch
        self.sequences: deque[Sequence] = deque()
        self.fill = 0.0
        """How many batches they make."""
        self.due_at = math.inf
        self.plans: deque[Plan] = deque()
        """The batches that are between two calls."""
        self.pause = 0.0
        self.resume_at = 0.0
        self.known_partitions: set[str] = set()
        """Those of earlier batches, until they are more than a batch can hold."""

    def size_for(self, job: Delivery) -> int:
        """How many jobs like this one fill a batch."""
        by_bytes = max(int(self.batch.max_bytes / job.lease.mean_bytes), 1)
        return min(self.batch.size, by_bytes, job._settings.max_running or by_bytes)

    def update(self) -> None:
        """Follows each change of the sequences."""
        self.fill = round(sum(len(each) / self.size_for(each[0]) for each in self.sequences), 6)
        if not self.sequences:
            self.due_at = math.inf
        elif self.fill >= 1 or self._blocks_every_partition():
            self.due_at = min(self.due_at, monotonic())
        else:
            arrived_at = min(each[0].lease.granted_at for each in self.sequences)
            due_at = max(arrived_at + seconds("wait", self.batch.wait), monotonic())
            self.due_at = min(self.due_at, due_at)

    def _blocks_every_partition(self) -> bool:
        """A partition delivers no more while the worker holds all that it may."""
        settings = self.sequences[0][0]._settings
        if not (most := 1 if settings.ordered else settings.max_in_flight):
            return False
        held = Counter(each[0].partition for each in self.sequences)
        return held.keys() == (self.known_partitions or {"Default"}) and min(held.values()) >= most


class Batches:
    """Only the control loop may use it, apart from `due_at` and `handler_of`."""

    def __init__(self, subscription: Subscription, acks: Acks, on_due: Callable[[], None]) -> None:
        """`on_due` is called when a batch can start, and again while it finds no slot."""
        self.due_at = math.inf
        self._subscription = subscription
        self._acks = acks
        self._on_due = on_due
        self._collectors: dict[Handler, _Collector] = {}
        self._timer: asyncio.TimerHandle | None = None
        handlers = ([subscription.consumer] if subscription.consumer
                    else subscription.handlers.values())
        self._has_one_handler = len(set(handlers)) == 1
        self._jobs_per_slot = min(
            (each.batch.size if each.batch else 1 for each in handlers), default=1)
        self._max_pop = self._jobs_per_slot if self._jobs_per_slot > 1 else MAX_POP

    def demand(self, free_slots: int) -> int:
        """How many jobs would fill the slots, if they are like those of the last pop."""
        collectors = self._collectors.values()
        if self._has_one_handler and any(
                each.plans or each.resume_at > monotonic() for each in collectors):
            return 0
        wanted = min(free_slots * self._jobs_per_slot, self._max_pop)
        held = round(sum(each.fill for each in collectors) * self._jobs_per_slot)
        return max(wanted - held, 1) if self.due_at > monotonic() else 0

    def note_pop(self, sequences: list[Sequence]) -> None:
        """A pop has at most the bytes of one batch, which bounds those that each slot holds."""
        slots, most = 0.0, math.inf
        for sequence in sequences:
            if handler := self.handler_of(job := sequence[-1]):
                collector = self._collector(handler)
                slots += len(sequence) / collector.size_for(job)
                most = min(most, collector.batch.max_bytes / job.lease.mean_bytes)
            else:
                slots += len(sequence)
        per_slot = self._jobs_per_slot = round(sum(map(len, sequences)) / slots)
        self._max_pop = max(int(min(most, MAX_POP)) // per_slot, 1) * per_slot

    def handler_of(self, job: Delivery) -> Handler | None:
        """Returns None unless the job can share a call with others."""
        handler = self._subscription.consumer or self._subscription.handlers.get(
            task_name(job.payload) or "")
        return handler if handler and handler.batch and not job.last_delivery else None

    def add(self, sequences: list[Sequence]) -> list[Sequence]:
        """Returns those whose next job does not belong in a batch."""
        others = []
        for sequence in sequences:
            if not (handler := self.handler_of(sequence[-1])):
                others.append(sequence)
                continue
            collector = self._collector(handler)
            if self._has_one_handler or collector.resume_at <= monotonic():
                collector.sequences.append(sequence)
            else:
                self._acks.add(sequence.pop(), _SET_ASIDE)
                self._acks.release(reversed(sequence))
        self._update()
        return others

    def take(self) -> Plan | None:
        """Returns a batch that is due."""
        if self.due_at > monotonic():
            return None
        handler, collector = min(self._collectors.items(), key=lambda each: _start_time(each[1]))
        plan = collector.plans.popleft() if collector.plans else self._cut(handler, collector)
        self._update()
        return plan

    def resume(self, plan: Plan) -> None:
        """Takes a batch that needs further calls."""
        self._collector(plan.handler).plans.append(plan)
        self._update()

    def note_call(self, handler: Handler, jobs: list[Delivery], outcome: Outcome) -> None:
        """Pauses a handler while one job after another fails alone, and no call succeeds.

        A job that has failed before does not count, because it has its own back-off.
        """
        collector, now = self._collector(handler), monotonic()
        if outcome["status"] == "completed":
            collector.pause = collector.resume_at = 0
        elif (outcome["status"] == "failed" and len(jobs) == 1 and not jobs[0].failures
              and now >= collector.resume_at):
            collector.resume_at = now + collector.pause
            collector.pause = min(2 * collector.pause or _PAUSES[0], _PAUSES[1])
        self._update()

    def flush(self) -> None:
        """Makes the collected jobs due."""
        for collector in self._collectors.values():
            collector.due_at = min(collector.due_at, monotonic())
        self._update()

    def release(self, partition_id: str | None = None) -> None:
        for collector in self._collectors.values():
            for plan in collector.plans:
                plan.release({partition_id} if partition_id else None)
            self._release_collected(collector, partition_id)
            collector.plans = deque(each for each in collector.plans if each.parts or each.tails)
        self._update()

    def release_stale(self) -> bool:
        """Leaves the jobs that find no slot to other workers. Returns whether there were any."""
        stale = [each for each in self._collectors.values()
                 if max(each.due_at, each.resume_at) + MAX_WAIT <= monotonic()]
        for collector in stale:
            self._release_collected(collector)
        self._update()
        return bool(stale)

    def _collector(self, handler: Handler) -> _Collector:
        if handler not in self._collectors:
            self._collectors[handler] = _Collector(handler)
        return self._collectors[handler]

    def _cut(self, handler: Handler, collector: _Collector) -> Plan:
        jobs: list[Delivery] = []
        tails, room, sequences = [], 1.000001, collector.sequences
        while sequences and (size := collector.size_for(sequences[0][0])) * room >= 1:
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
        collector.due_at = math.inf
        return Plan(handler, jobs, tails, self._acks)

    def _release_collected(self, collector: _Collector, partition_id: str | None = None) -> None:
        sequences, collector.sequences = collector.sequences, deque()
        for sequence in sequences:
            if partition_id in (None, sequence[0].partition_id):
                self._acks.release(reversed(sequence))
            else:
                collector.sequences.append(sequence)

    def _update(self) -> None:
        collectors = self._collectors.values()
        for collector in collectors:
            collector.update()
        self.due_at = min(map(_start_time, collectors), default=math.inf)
        if self._timer:
            self._timer.cancel()
        now = monotonic()
        times = [self.due_at if self.due_at > now else now + MAX_WAIT,
                 *(each.resume_at for each in collectors if each.resume_at > now)]
        if min(times) < math.inf:
            self._timer = asyncio.get_running_loop().call_later(min(times) - now, self._on_due)


def _start_time(collector: _Collector) -> float:
    return max(0 if collector.plans else collector.due_at, collector.resume_at)
