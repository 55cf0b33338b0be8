"""Keeps the lease of one pop alive, and records what the worker learns about its jobs.

A *lease* reserves the messages of a pop for this worker. If it expires, the broker delivers them
again. The fetcher creates a `Lease` for each pop that returns jobs, and each of those jobs refers
to it. All times here are monotonic.
"""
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
    """A lease that renews itself after each third of its length, until all its jobs have ended."""

    def __init__(
        self, state: WorkerState, response: dict[str, Any], seconds: int, pop_sent_at: float,
        granted_at: float, on_change: Callable[["Lease"], None], held: set["Lease"],
    ) -> None:
        """Takes the response to a pop, which began to arrive at `granted_at`.

        `on_change` is called when the lease is lost, and when one of its jobs is cancelled. The
        lease stays in `held` until all its jobs have ended, so that `fetch/lease_checks` finds it.
        """
        self.id: str = response["leaseId"]
        self.seconds = seconds
        self.granted_at = granted_at
        self.certain_until = pop_sent_at + seconds
        """The earliest time at which the lease can expire, counted from when the pop was sent.
        `live` counts from the response, so it is too optimistic if the process was paused before it
        read that.
        """
        self.stale_at = monotonic() + MAX_WAIT
        """From this time on, a job that has waited behind another of its partition does not start,
        but is released, so that other partitions get the slot too.
        """
        self.cancelled: set[tuple[str, int]] = set()
        """The partition id and offset of each job that the broker has reported as cancelled."""
        self.partitions = {message["partitionId"] for message in response["messages"]}
        """The ids of the partitions whose jobs may start. A purge, seek or pause removes some."""
        self.has_tracked_jobs = any("jobId" in message for message in response["messages"])
        self.unacknowledged = len(response["messages"])
        self.stopped_partitions: set[str] = set()
        """The ids of the ordered partitions in which a job's emitted messages may not have been
        stored. The later jobs there are released, so that none completes before that job.
        """
        self.rejections = 0
        """How many of this lease's acks the broker has rejected in transactions; see `emits`."""
        self.is_limited: bool = response.get("limited", False)
        """Whether the queue has a limit on its running jobs or its rate."""
        self.is_busy: bool = response.get("gather", False)
        """Whether acks may be delayed, by up to the option `gather`, to share a request. The broker
        allows that while jobs arrive often, and the consumer group has no backlog.
        """
        self._text: str = response.get("text", "")
        self._originals: dict[tuple[str, int], str] = {}
        self.mean_bytes = len(self._text) / len(response["messages"])
        """The mean length of a message as JSON. It is 0 unless the subscription has batches,
        because only then does the fetcher keep the text of the response.
        """
        self._state = state
        self._on_change = on_change
        self._held = held
        self._expires_at = granted_at + seconds  # an estimate; the database's clock decides
        self._renewal = state.spawn(self._keep())
        held.add(self)

    @property
    def live(self) -> bool:
        """Whether the worker still holds the lease, as far as it knows."""
        return monotonic() < self._expires_at

    @property
    def at_risk(self) -> bool:
        """Whether less than half of the lease is left, because a renewal is late or has failed."""
        return monotonic() > self._expires_at - self.seconds / 2

    def original(self, partition_id: str, offset: int) -> Any:
        """Returns a new copy of a message as it arrived, since a handler may change its payload.

        This works only for a subscription with batches.
        """
        if self._text:  # the first call splits the pop's response into the JSON of each message
            for each in parse(self._text)["messages"]:
                self._originals[each["partitionId"], each["offset"]] = to_json(each)
            self._text = ""
        return parse(self._originals[partition_id, offset])

    def finish_one(self) -> None:
        """Records that one job has been acknowledged. After the last, the renewals end."""
        self.unacknowledged -= 1
        if self.unacknowledged == 0:
            self._renewal.cancel()
            self._held.discard(self)

    def add_cancelled(self, job: dict[str, Any]) -> None:
        """Records a cancellation that the broker has reported, and calls `on_change` soon."""
        if (position := (job["partitionId"], job["offset"])) not in self.cancelled:
            self.cancelled.add(position)
            # The call waits until all cancellations of this response are recorded. Otherwise the
            # thread of an interrupted handler could start a next job that is cancelled too.
            self._state.loop.call_soon(self._on_change, self)

    async def _keep(self) -> None:
        """Renews the lease until it is lost, and then calls `on_change`."""
        while self.live:
            # Sleep until two thirds of the lease are left.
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
