"""Decides, just before a job would start, whether it runs and with which handler.

A job that does not run gets its outcome here. It may have been cancelled, have lost its lease or
have expired, or its payload may be unusable or name an unknown task. The pool asks for every job.

A subscription with a `source` reads *failure notices*: messages that describe the dead jobs of that
queue, and whose handlers are failure hooks.
"""
from time import monotonic

from ...errors import PermanentError, UnknownTask
from ...jobs.job import Handler
from ...jobs.notices import NO_HOOK
from ...jobs.registry import Subscription
from ..common.delivery import Delivery
from ..common.expiry import expiry_of
from ..common.limits import MAX_PREFETCH
from ..common.logs import worker_logger
from ..report.outcome import COMPLETED, RELEASED, Outcome, delay_for_other_code, failed
from .hookless_tasks import HooklessTasks

log = worker_logger("admission")

# Seconds; all are guesses.
_WARNING_INTERVAL = 60
# The age at which the notice of an unknown task stops waiting for a worker that knows the task.
_MAX_NOTICE_AGE = 86_400


class Admission:
    """Admits the jobs of one subscription. Any thread may use it."""

    def __init__(self, subscription: Subscription, hookless: HooklessTasks) -> None:
        self._subscription = subscription
        self._hookless = hookless
        self._unknown_tasks: dict[str, float] = {}
        """For each unknown task, the monotonic time from which it may be logged again."""

    def admit(self, job: Delivery) -> Handler | Outcome:
        """Returns the job's handler, or the outcome that the job gets without running."""
        # `may_start` is false after a cancellation or a lost lease. A purge, a seek or a pause
        # takes a partition out of the lease.
        if not job.may_start or job.partition_id not in job.lease.partitions:
            return RELEASED
        # With `may_wait`, `route` raises UnknownTask for the notice of an unknown task, because a
        # worker with newer code may have a hook for that task. Without it, the App's general hooks
        # run. `covers` says that the list of workers shows that no worker has such a hook.
        may_wait = (self._subscription.source is not None and job.time_in_queue <= _MAX_NOTICE_AGE
                    and not self._hookless.covers(job.payload))
        try:
            handler = self._subscription.route(job.payload, may_wait)
        except PermanentError as error:
            return failed(job, str(error), "InvalidPayload", permanent=True)
        except UnknownTask as error:
            return self._postpone_unknown(job, str(error))
        if handler is NO_HOOK:  # a notice for which this App has no hook
            return COMPLETED
        job.assign(handler)
        if reason := expiry_of(job, handler):
            return failed(job, reason, "Expired", permanent=True)
        return handler

    def _postpone_unknown(self, job: Delivery, task: str) -> Outcome:
        """Postpones the job of a task that this worker lacks, because another worker may have it.

        A notice that is too old is dropped.
        """
        # Any producer can invent a name, so the log gets it shortened, escaped and without quotes.
        now, age, shown = monotonic(), job.time_in_queue, ascii(task[:200])[1:-1]
        if self._subscription.source and age > _MAX_NOTICE_AGE:
            log.warning("dropping a failure notice of queue %s for the unknown task %s",
                        self._subscription.source, shown)
            return COMPLETED
        if self._unknown_tasks.get(task, 0) <= now:
            log.warning("queue %s has jobs of the unknown task %s, which are postponed until a "
                        "worker knows it", self._subscription.queue, shown)
            # The number of names must be bounded too. Any large limit would do.
            if len(self._unknown_tasks) > MAX_PREFETCH:
                self._unknown_tasks.clear()
            self._unknown_tasks[task] = now + _WARNING_INTERVAL
        # The ack names the task for the broker's statistics, in valid UTF-8 of limited length.
        job.task = task[:255].encode(errors="replace").decode()
        return {"status": "postponed", "delayMs": delay_for_other_code(age),
                "errorType": "UnknownTask"}
