"""The batches that wait for their next call, which an open breaker may put off for long."""
import math
from collections import defaultdict
from collections.abc import Callable
from time import monotonic

from ..jobs.job import Handler
from .acks import postponed
from .batch_breaker import Breaker, recency
from .batch_plan import Plan
from .delivery import Delivery
from .outcome import Outcome
from .prefetch import MAX_WAIT

# All constants are guesses, and times are in seconds.
_MAX_HOLD = 30  # of a batch, because the sink may work for another worker
_DELAYS = (1, 10)  # the shortest and the longest, for the jobs that go back to the broker
# They return one batch after another, so that pops also reach the jobs behind them.
_TIME_PER_BATCH = 0.05
_TIME_PER_JOB = 0.01
_SLACK = 2  # for a pop to bring them


class PlanQueue:
    def __init__(
        self, slots: Callable[[], int], drains: bool,
        on_postponed: Callable[[Plan, Delivery, Outcome], None],
    ) -> None:
        self.waiting: list[Plan] = []
        self.breakers: defaultdict[Handler, Breaker] = defaultdict(Breaker)
        self._slots = slots
        self._drains = drains
        self._on_postponed = on_postponed
        self._returns_at = 0.0  # of the last postponed job, if its ack has taken no time
        self._longest_delay = 0.0  # since the last call of `expects_jobs`
        self._expected_until = 0.0

    @property
    def due_at(self) -> float:
        return min(map(self._calls_at, self.waiting), default=math.inf)

    def take(self) -> Plan | None:
        """Returns a batch whose next call may start."""
        now = monotonic()
        if not (plan := next((each for each in self.waiting if self._calls_at(each) <= now), None)):
            return None
        plan.probe = None
        breaker = self.breakers[plan.handler]
        if not plan.is_isolated and breaker.needs_probe and (heads := self._heads(plan.handler)):
            if self._drains and plan.handler.batch:
                jobs = sum(len(each.jobs) for each in self._plans_of(plan.handler))
                breaker.note_drain(jobs / plan.handler.batch.size)
            probe = breaker.choose(list(heads))
            plan = heads[probe.job]
            plan.single_out(probe)
            if self._blocks_limit(plan):
                self._postpone(plan, kept=probe.job)
        self.waiting.remove(plan)
        return plan

    def trim(self) -> None:
        """Postpones the batches that must not wait here any longer."""
        now = monotonic()
        for handler in {each.handler for each in self.waiting if self._calls_at(each) > now}:
            own = self._plans_of(handler)
            for plan in own:
                plan.suspend_expiry()
            leaving = list(filter(self._must_leave, own))
            for plan in leaving + self._surplus([each for each in own if each not in leaving]):
                self.waiting.remove(plan)
                self._postpone(plan)

    def release(self, partition_id: str | None) -> None:
        for plan in self.waiting:
            plan.release({partition_id} if partition_id else None)
        self.waiting = [each for each in self.waiting if each.parts or each.tails]

    def note_end(self, plan: Plan, job: Delivery, outcome: Outcome) -> None:
        """A job that has probably failed through an outage must not be left behind by a drain."""
        if (outcome["status"] == "failed" and not (job.failures or job.last_attempt)
                and self.breakers[plan.handler].rations_retries):
            delay = min(outcome.get("delayMs", math.inf) / 1000, _DELAYS[1])
            self._expected_until = max(self._expected_until, monotonic() + delay)

    def expects_jobs(self) -> bool:
        """Whether a drain must still wait for jobs to return.

        Call it only when the broker has every ack, because a delay begins with its ack.
        """
        now = monotonic()
        self._expected_until = max(self._expected_until, now + self._longest_delay)
        self._longest_delay = 0
        return now < self._expected_until

    def _calls_at(self, plan: Plan) -> float:
        return 0 if plan.is_isolated else self.breakers[plan.handler].calls_at(self._slots())

    def _plans_of(self, handler: Handler) -> list[Plan]:
        return [each for each in self.waiting if each.handler is handler and not each.is_isolated]

    def _heads(self, handler: Handler) -> dict[Delivery, Plan]:
        return {job: plan for plan in self._plans_of(handler) for job in plan.heads()}

    def _surplus(self, plans: list[Plan]) -> list[Plan]:
        """One batch may wait for each slot, to bound memory. Those that promise a success stay.

        They are the last to arrive, the half with the newest untried jobs, and then those with the
        most jobs that have not failed.
        """
        room = max(self._slots(), 2)
        if len(plans) <= room:
            return []
        is_untried = self.breakers[plans[0].handler].is_untried
        unfailed = {plan: [job for job in plan.heads() if not job.failures] for plan in plans[:-1]}

        def promise(plan: Plan) -> tuple[tuple[str, int], int]:
            newest = max(map(recency, filter(is_untried, unfailed[plan])), default=("", 0))
            return newest, len(unfailed[plan])

        older = sorted(unfailed, key=promise)[:-(room // 2)]
        return sorted(older, key=lambda plan: len(unfailed[plan]))[:len(plans) - room]

    def _must_leave(self, plan: Plan) -> bool:
        """A queue with a maximum age could remove the jobs, and a cancellation needs their acks."""
        is_overdue = monotonic() - plan.created_at > _MAX_HOLD
        return self._blocks_limit(plan) or any(
            not job.may_start or (is_overdue and job._settings.max_age == math.inf)
            for job in plan.heads())

    def _blocks_limit(self, plan: Plan) -> bool:
        """Waiting jobs count against the queue's limits, so they keep all others from running."""
        breaker = self.breakers[plan.handler]
        return (bool(plan.jobs) and plan.jobs[0].lease.is_limited and breaker.is_open
                and monotonic() - breaker.failing_since > MAX_WAIT)

    def _postpone(self, plan: Plan, kept: Delivery | None = None) -> None:
        now, heads = monotonic(), [job for job in plan.heads() if job is not kept]
        spacing = _TIME_PER_BATCH + len(heads) * _TIME_PER_JOB
        delay = min(max(self._returns_at - now, _DELAYS[0]) + spacing, _DELAYS[1])
        self._returns_at = now + delay
        self._longest_delay = max(self._longest_delay, delay)
        self.breakers[plan.handler].note_postponed(heads, now + delay + _SLACK)
        outcomes = {job: postponed(job, delay) for job in heads}
        for job, outcome in outcomes.items():
            self._on_postponed(plan, job, outcome)
        plan.give_up(outcomes, kept)
