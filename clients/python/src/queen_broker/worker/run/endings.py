"""Decides how a job ends once its call is over, and passes that outcome to the acks.

The outcome starts as the handler's own (see `results`). A timeout can replace it, and a failure
gets the retry policy. If a call with several jobs fails, none is acknowledged: they run again in
smaller calls, until the bad job fails alone. The batch's `Plan` keeps the list of those calls.
"""
import math
from collections.abc import Callable
from time import monotonic

from ...jobs.job import Handler
from ..batches.batches import Batches
from ..batches.plan import Plan
from ..common.delivery import Delivery
from ..report.acks import Acks
from ..report.outcome import COMPLETED, Outcome, is_failure, with_retry_policy
from . import job_log
from .call import Call, Refusal


class Endings:
    """Ends the jobs of one subscription."""

    def __init__(
        self, acks: Acks, batches: Batches, logs_jobs: bool, on_hold: Callable[[str | None], None]
    ) -> None:
        """`on_hold` receives the id of a partition that a job has throttled, or None for all."""
        self.failed_in_a_row = 0
        """How many calls have failed since the last one that completed, for the heartbeat."""
        self._acks = acks
        self._batches = batches
        self._logs_jobs = logs_jobs
        self._on_hold = on_hold

    def refuse(self, refusal: Refusal) -> None:
        """Ends a job that has not run, and releases the jobs that wait behind it."""
        self._acks.add(refusal.job, refusal.outcome)
        # `rest` is stored with its next job last, and acks must go in the partition's order.
        self._acks.release(reversed(refusal.rest))

    def end(self, call: Call, outcome: Outcome) -> Outcome:
        """Takes the handler's own outcome, and returns the one that counts."""
        # After a timeout, the handler's own outcome still counts in two cases. A handler that
        # completes late has done its work. A `successor` is the next job, which the handler's
        # thread takes only if it was not interrupted. That call had thus ended before the timeout,
        # and only its report to the control loop was late.
        is_own_outcome_valid = call.successor or outcome["status"] == "completed"
        if call.timeout_outcome and not is_own_outcome_valid:
            outcome = call.timeout_outcome
        if call.grace:
            call.grace.cancel()
        job, ended_at = call.job, call.ended_at or monotonic()
        if outcome["status"] == "completed":
            self.failed_in_a_row = 0
        else:
            self.failed_in_a_row += is_failure(outcome)
        if self._logs_jobs:
            job_log.ended(job, outcome, ended_at - call.created_at)
        if call.plan:
            _measure_batch(call, ended_at)
            self._end_batch(call, call.plan, outcome)
        else:
            if call.started_at is not None:
                job.measure(call.started_at, round((ended_at - call.started_at) * 1000))
            self._acknowledge(job, call.handler, outcome)
        return outcome

    def _end_batch(self, call: Call, plan: Plan, outcome: Outcome) -> None:
        """Acknowledges the jobs of a batch's call, or schedules them again in smaller calls."""
        jobs = call.batch
        self._batches.gate.leave(plan, outcome)
        # A handler that has returned has an outcome for `each` job, which `job.fail` may have set.
        outcomes = outcome.get("each", [outcome] * len(jobs))
        if outcomes.count(COMPLETED) == len(jobs):
            self._acks.complete(jobs)
            self._batches.note_completed(plan, jobs)
        elif len(jobs) > 1 and is_failure(outcome):
            # A stuck call has never returned, and keeps its slot. Its jobs run singly, because each
            # half with the job that hangs would take another slot for good.
            plan.split(jobs, size=1 if call.is_stuck else math.ceil(len(jobs) / 2))
        else:
            for job, each in zip(jobs, outcomes):
                self._batches.note_end(plan, job, self._acknowledge(job, plan.handler, each))
            plan.release({job.partition_id for job, each in zip(jobs, outcomes)
                          if _stops_partition(job, each)})

    def _acknowledge(self, job: Delivery, handler: Handler, outcome: Outcome) -> Outcome:
        """Queues a job's ack, and returns its outcome with the retry policy applied."""
        if outcome["status"] == "failed":
            outcome = with_retry_policy(outcome, job, handler)
        self._acks.add(job, outcome)
        if hold := outcome.get("hold"):  # the handler has raised `Throttled`
            self._on_hold(None if hold == "queue" else job.partition_id)
        return outcome


def _stops_partition(job: Delivery, outcome: Outcome) -> bool:
    """Whether the later jobs of this job's partition must not run now."""
    return "hold" in outcome or (job._settings.ordered and outcome["status"] != "completed")


def _measure_batch(call: Call, ended_at: float) -> None:
    """Divides the duration of a call among its jobs, for the broker's statistics."""
    if call.started_at is not None:
        # The first `extra` jobs get one more millisecond, so that the shares add up.
        share, extra = divmod(round((ended_at - call.started_at) * 1000), len(call.batch))
        for index, job in enumerate(call.batch):
            job.measure(call.started_at, share + (index < extra))
