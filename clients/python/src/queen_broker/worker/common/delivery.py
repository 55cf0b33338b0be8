"""A leased message."""
from functools import lru_cache
from time import monotonic, time
from typing import Any

from ...base.iso import parse_time
from ...jobs.job import Handler, Job
from ...protocol.compat import unstarted_fields
from ...protocol.identity import first_ids
from ...protocol.queues import QueueSettings
from .lease import Lease


class Delivery(Job):
    """Adds what the worker needs to what handlers see."""

    output_error: str | None = None
    """Why some of its values are lost. It then must neither save a step nor complete."""

    def __init__(
        self, queue: str, message: dict[str, Any], lease: Lease, settings: QueueSettings
    ) -> None:
        attempt = message["deliveryAttempt"]
        chosen_id, origin = first_ids(message)
        super().__init__(  # by position, which is faster
            chosen_id, queue, message["partition"], message["data"],
            message.get("headers", {}), attempt, message.get("jobId"), None,
            message.get("failures", 0 if settings.counts_failures else attempt - 1),
            False, message.get("hasSteps", False), settings, message["createdAt"],
            message["transactionId"], origin,
        )
        self.partition_id: str = message["partitionId"]
        self.offset: int = message["offset"]
        self.last_delivery: bool = message.get("lastDelivery", False)
        self.undecryptable: bool = message.get("undecryptable", False)
        self.first_delivered_at: str | None = message.get("firstDeliveredAt")
        self.lease = lease
        self.run_fields = unstarted_fields(settings.features)
        """The fields of the ack that say whether and how long the job ran, each after a comma."""
        self.has_started: bool = message.get("interrupted", False)
        """Whether its handler has run or was due to, here or until a worker gave the job up."""

    @property
    def fence(self) -> str:
        """The JSON fields that name the message and its lease. UUIDs need no escaping."""
        return (f'"partitionId":"{self.partition_id}","offset":{self.offset},'
                f'"leaseId":"{self.lease.id}"')

    @property
    def cancelled(self) -> bool:
        return (self.partition_id, self.offset) in self.lease.cancelled

    @property
    def may_start(self) -> bool:
        return self.lease.live and not (self.job_id and self.cancelled)

    @property
    def needs_prompt_ack(self) -> bool:
        """Whether a caller or another job may wait for it, or it may be suspected of a crash."""
        settings = self._settings
        return bool(self.job_id or self.attempt > 1 or self.last_delivery or self.lease.is_limited
                    or settings.ordered or settings.keyed or settings.max_in_flight)

    def renewed(self) -> "Delivery":
        """Returns the same delivery for another call of its handler."""
        message = self.lease.original(self.partition_id, self.offset)
        job = Delivery(self.queue, message, self.lease, self._settings)
        job.failures, job.run_fields = self.failures, self.run_fields
        job.has_started = self.has_started
        return job

    def assign(self, handler: Handler) -> None:
        """Fills in the fields that depend on the task."""
        self.task = handler.task
        if handler.is_hook and isinstance(headers := self.payload.get("headers"), dict):
            self.headers = headers
        # A lease that a batch has lost does not count against the retries of its jobs.
        self._count(handler, self.failures, self.failures + 1 if handler.batch else self.attempt)

    @property
    def time_in_queue(self) -> float:
        return max(time() - timestamp(self._created_at), 0)

    def measure(self, started_at: float, duration_ms: int) -> None:
        self.has_started = True
        self.run_fields = f',"durationMs":{duration_ms}'
        is_first_start = self.attempt == 1 and not self.has_steps
        if self.task and is_first_start:
            wait = max(self.time_in_queue - (monotonic() - started_at), 0)
            self.run_fields += f',"waitMs":{round(wait * 1000)}'


Sequence = list[Delivery]
"""The jobs that a pop took from an ordered partition, or a single job. The next is the last."""


@lru_cache(maxsize=64)  # the messages of one push have the same time
def timestamp(text: str) -> float:
    return parse_time(text).timestamp()
