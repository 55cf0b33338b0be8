"""Finds the handler of a job, or the outcome that the job gets without running."""
from time import monotonic

from ...errors import PermanentError, UnknownTask
from ...jobs.job import Handler
from ...jobs.notices import NO_HOOK
from ...jobs.registry import Subscription
from ..common.delivery import Delivery
from ..common.expiry import expiry_of
from ..common.limits import MAX_PREFETCH
from ..common.logs import worker_logger
from ..report.outcome import COMPLETED, RELEASED, UNDECRYPTABLE, Outcome, failed
from .hookless_tasks import HooklessTasks

log = worker_logger("admission")

# Seconds; all are guesses.
_WARNING_INTERVAL = 60
_UNKNOWN_DELAYS = (5, 300)  # the shortest and the longest, for the job of an unknown task
_MAX_NOTICE_AGE = 86_400  # after which the notice of an unknown task gets only the App's hooks


class Admission:
    """Any thread may use it."""

    def __init__(self, subscription: Subscription, hookless: HooklessTasks) -> None:
        self._subscription = subscription
        self._hookless = hookless
        self._unknown_tasks: dict[str, float] = {}

    def admit(self, job: Delivery) -> Handler | Outcome:
        if not job.may_start or job.partition_id in job.lease.superseded:
            return RELEASED
        if job.undecryptable:
            return UNDECRYPTABLE
        may_wait = (self._subscription.source is not None and job.time_in_queue <= _MAX_NOTICE_AGE
                    and not self._hookless.covers(job.payload))
        try:
            handler = self._subscription.route(job.payload, may_wait)
        except PermanentError as error:
            return failed(job, str(error), "InvalidPayload", permanent=True)
        except UnknownTask as error:
            return self._postpone_unknown(job, str(error))
        if handler is NO_HOOK:
            return COMPLETED
        job.assign(handler)
        if reason := expiry_of(job, handler):
            return failed(job, reason, "Expired", permanent=True)
        return handler

    def _postpone_unknown(self, job: Delivery, task: str) -> Outcome:
        """The delay is the job's age, so it doubles each time."""
        now, age, shown = monotonic(), job.time_in_queue, ascii(task[:200])[1:-1]
        if self._subscription.source and age > _MAX_NOTICE_AGE:
            log.warning("dropping a failure notice of queue %s for the unknown task %s",
                        self._subscription.source, shown)
            return COMPLETED
        if self._unknown_tasks.get(task, 0) <= now:
            log.warning("queue %s has jobs of the unknown task %s, which are postponed until a "
                        "worker knows it", self._subscription.queue, shown)
            if len(self._unknown_tasks) > MAX_PREFETCH:  # any producer can invent names
                self._unknown_tasks.clear()
            self._unknown_tasks[task] = now + _WARNING_INTERVAL
        job.task = task[:255].encode(errors="replace").decode()
        delay = min(max(age, _UNKNOWN_DELAYS[0]), _UNKNOWN_DELAYS[1])
        return {"status": "postponed", "delayMs": round(delay * 1000), "errorType": "UnknownTask"}
