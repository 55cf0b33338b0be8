"""Defines the worker's record of a job: a message that a pop has leased to this worker.

The fetcher creates a `Delivery` for each popped message. The same object then goes through every
part of the worker, and is also the `Job` that the handler receives.
"""
from functools import lru_cache
from time import monotonic, time
from typing import Any

from ...base.iso import parse_time
from ...jobs.job import Handler, Job
from ...protocol.identity import first_ids
from ...protocol.queues import QueueSettings
from .lease import Lease


class Delivery(Job):
    """A `Job` with its lease, its place in the queue, and what its ack will report."""

    output_error: str | None = None
    """The error, if values of the job's output could not be stored. The job must then neither save
    a step nor complete, because nothing would write those values again.
    """

    def __init__(
        self, queue: str, message: dict[str, Any], lease: Lease, settings: QueueSettings
    ) -> None:
        attempt = message["deliveryAttempt"]
        # These are the producer's and the broker's id of the job's first message. They stay the
        # same when an operator retries a dead job, which creates a new message.
        chosen_id, origin = first_ids(message)
        # The arguments go by position, which is faster. None and False are `task` and
        # `last_attempt`, which `assign` sets later. A broker omits `failures` if it is 0.
        super().__init__(
            chosen_id, queue, message["partition"], message["data"],
            message.get("headers", {}), attempt, message.get("jobId"), None,
            message.get("failures", 0), False, message.get("hasSteps", False), settings,
            message["createdAt"], message["transactionId"], origin,
        )
        self.partition_id: str = message["partitionId"]
        self.offset: int = message["offset"]
        self.last_delivery: bool = message.get("lastDelivery", False)
        """Whether the job is suspected of a crash, and dies if its lease is lost once more."""
        self.losses: int = max(attempt - 1 - self.failures, 0)
        """How many earlier deliveries have ended without an ack."""
        self.first_delivered_at: str | None = message.get("firstDeliveredAt")
        self.lease = lease
        self.run_fields = ',"started":false'
        """The ack's JSON fields that say whether and how long the job ran, each after a comma.
        Until `measure`, they say that it has not started, so that the broker refunds its rate.
        """
        self.has_started: bool = message.get("interrupted", False)
        """Whether the job counts as started, so that it cannot expire. Its handler has run, here or
        in a worker that gave the job up, or the job was due and `batches/gate` has postponed it.
        """

    @property
    def fence(self) -> str:
        """The JSON fields that name the message and its lease, for an ack or another write.

        The broker uses them to reject the writes of a worker that has lost the job. The ids are
        UUIDs, so they need no escaping.
        """
        return (f'"partitionId":"{self.partition_id}","offset":{self.offset},'
                f'"leaseId":"{self.lease.id}"')

    @property
    def cancelled(self) -> bool:
        return (self.partition_id, self.offset) in self.lease.cancelled

    @property
    def may_start(self) -> bool:
        """Whether the job's lease is live, and the job has not been cancelled."""
        return self.lease.live and not (self.job_id and self.cancelled)

    @property
    def needs_prompt_ack(self) -> bool:
        """Whether the job's ack must not be delayed for the option `gather`."""
        settings = self._settings
        # A redelivered job would lose yet another lease if a crash lost its ack.
        is_redelivered = self.attempt > 1 or self.last_delivery
        # With limits, ordering or keys, another job may be unable to start before this ack.
        may_block_others = (self.lease.is_limited or settings.ordered or settings.keyed
                            or settings.max_in_flight)
        # A job with a `job_id` is tracked, so a caller may be waiting for its result.
        return bool(self.job_id or is_redelivered or may_block_others)

    def renewed(self) -> "Delivery":
        """Returns a copy for another call of a batch handler, with the payload as it arrived."""
        message = self.lease.original(self.partition_id, self.offset)
        job = Delivery(self.queue, message, self.lease, self._settings)
        job.failures, job.run_fields = self.failures, self.run_fields
        job.attempt, job.has_started = self.attempt, self.has_started
        return job

    def assign(self, handler: Handler) -> None:
        """Sets the fields that depend on the job's handler, such as `task` and `last_attempt`."""
        self.task = handler.task
        # A failure hook sees the headers of the failed job, which are in the notice's payload.
        if handler.is_hook and isinstance(headers := self.payload.get("headers"), dict):
            self.headers = headers
        self._count(handler, self.failures, self.attempt)  # sets `last_attempt`

    @property
    def time_in_queue(self) -> float:
        """The seconds since the broker stored the message, by this machine's clock."""
        return max(time() - timestamp(self._created_at), 0)

    def measure(self, started_at: float, duration_ms: int) -> None:
        """Records for the ack how long the job ran and, at its first start, how long it waited.

        `started_at` is a monotonic time.
        """
        self.has_started = True
        self.run_fields = f',"durationMs":{duration_ms}'
        # A job with saved steps has run before, even if its `attempt` is 1.
        is_first_start = self.attempt == 1 and not self.has_steps
        if self.task and is_first_start:
            wait = max(self.time_in_queue - (monotonic() - started_at), 0)
            self.run_fields += f',"waitMs":{round(wait * 1000)}'


Sequence = list[Delivery]
"""Jobs that must run one after the other: those that a pop took from one ordered partition or,
without ordering, a single job. The list is reversed, so `pop()` returns the next job.
"""


@lru_cache(maxsize=64)  # the messages of one push have the same time
def timestamp(text: str) -> float:
    """Converts a time from the broker to seconds since the epoch."""
    return parse_time(text).timestamp()
