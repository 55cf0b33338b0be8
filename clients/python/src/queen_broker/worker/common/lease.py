"""The lease of one pop."""
import asyncio
import math
from collections.abc import Callable
from time import monotonic
from typing import Any

from ...base.arguments import to_json
from ...errors import QueenError
from ...protocol.transport import parse
from .limits import MAX_WAIT
from .logs import worker_logger
from .state import LEASE_PAUSE, WorkerState

log = worker_logger("lease")


class Lease:
    """Is renewed after each third of its length until all its messages are acknowledged."""

    def __init__(
        self, state: WorkerState, response: dict[str, Any], seconds: int, pop_sent_at: float,
        granted_at: float, on_change: Callable[["Lease"], None], tracked: set["Lease"],
    ) -> None:
        """`on_change` is called when the lease is lost, and when it has cancelled jobs.

        While the lease has tracked jobs it is in `tracked`, which is checked for cancellations.
        """
        self.id: str = response["leaseId"]
        self.seconds = seconds
        self.granted_at = granted_at
        self.certain_until = pop_sent_at + seconds
        """The earliest time at which the lease can expire. `live` counts from the pop's response,
        so it is wrong if that response has waited for a paused worker."""
        self.stale_at = monotonic() + MAX_WAIT
        """After this, a job that has waited for the one before it is released and popped again."""
        self.cancelled: set[tuple[str, int]] = set()
        """The partition ids and offsets that the broker has reported."""
        self.superseded: set[str] = set()
        """The ordered partitions that a later pop has delivered. Their jobs must not start."""
        self.stopped_partitions: set[str] = set()
        """The ordered partitions in which a job's emitted messages may not have been stored."""
        self.rejections = 0
        """How many of its jobs the broker has rejected as no longer held, in transactions."""
        self.is_limited: bool = response.get("limited", False)
        """Whether the queue has a limit."""
        self.is_busy: bool = response.get("gather", False)
        """Whether the group is busy and has caught up, so that acks may wait for `gather`."""
        self._text: str = response.get("text", "")
        self._originals: dict[tuple[str, int], str] = {}
        self.mean_bytes = len(self._text) / len(response["messages"])
        """Of a message. Only a subscription with batches has this and `original`."""
        self._state = state
        self._on_change = on_change
        self._tracked = tracked
        self._messages = len(response["messages"])
        self._expires_at = granted_at + seconds  # an estimate; the database's clock decides
        self._renewal = state.spawn(self._keep())
        if any("jobId" in message for message in response["messages"]):
            tracked.add(self)
            state.notify()

    @property
    def live(self) -> bool:
        return monotonic() < self._expires_at

    @property
    def has_jobs(self) -> bool:
        return self._messages > 0

    @property
    def at_risk(self) -> bool:
        """Whether a renewal is overdue, or has failed."""
        return monotonic() > self._expires_at - self.seconds / 2

    def original(self, partition_id: str, offset: int) -> Any:
        """Returns a message as it has arrived. A handler may have changed its payload since."""
        if self._text:
            for each in parse(self._text)["messages"]:
                self._originals[each["partitionId"], each["offset"]] = to_json(each)
            self._text = ""
        return parse(self._originals[partition_id, offset])

    def finish_one(self) -> None:
        """Records that one of the messages has been acknowledged."""
        self._messages -= 1
        if self._messages == 0:
            self._renewal.cancel()
            self._tracked.discard(self)

    def add_cancelled(self, job: dict[str, Any]) -> None:
        if (position := (job["partitionId"], job["offset"])) not in self.cancelled:
            self.cancelled.add(position)
            # An interrupted handler's thread takes the next job, which the same response may name.
            self._state.loop.call_soon(self._on_change, self)

    async def _keep(self) -> None:
        while self.live:
            await asyncio.sleep(self._expires_at - self.seconds * 2 / 3 - monotonic())
            sent_at = monotonic()
            try:
                response = await self._state.transport.request(
                    f"lease/{self.id}/extend", to_json({"seconds": self.seconds}),
                    expect="success", deadline=self._expires_at, max_pause=LEASE_PAUSE)
                self._expires_at = sent_at + self.seconds if response["success"] else -math.inf
                for job in response.get("cancelled", ()):
                    self.add_cancelled(job)
            except QueenError as error:
                log.warning("cannot renew lease %s: %s", self.id, error)
                await asyncio.sleep(min(LEASE_PAUSE, self._expires_at - monotonic()))
        self._on_change(self)
