"""Sends the acks of one subscription.

A lone ack goes out at once, and those that arrive during a request share the next one. Only one
request is in flight: in a cumulative queue, a nack that overtook the acks before it would redeliver
their jobs.
"""
import json
import logging
from collections.abc import Iterable

from ..errors import QueenError
from .delivery import Delivery
from .outcome import RELEASED, Outcome
from .state import WorkerState

log = logging.getLogger(__name__)

_MAX_ACKS = 1000


class Acks:
    def __init__(self, state: WorkerState, group: str | None) -> None:
        self.pending = 0
        """The acks that the broker has not confirmed."""
        self._state = state
        self._group = group
        self._unsent: list[tuple[Delivery, Outcome]] = []

    def add(self, job: Delivery, outcome: Outcome) -> None:
        self._unsent.append((job, outcome))
        self.pending += 1
        if self.pending == 1:
            self._state.spawn(self._run())

    def release(self, jobs: Iterable[Delivery]) -> None:
        for job in jobs:
            self.add(job, RELEASED)

    async def _run(self) -> None:
        while self._unsent:
            batch, self._unsent = self._unsent[:_MAX_ACKS], self._unsent[_MAX_ACKS:]
            await self._send(batch)
            for job, _ in batch:
                job.lease.finish_one()
            self.pending -= len(batch)
            self._state.notify()

    async def _send(self, batch: list[tuple[Delivery, Outcome]]) -> None:
        acks = [
            dict(outcome, partitionId=job.partition_id, offset=job.offset, leaseId=job.lease.id)
            for job, outcome in batch
        ]
        body = {"consumerGroup": self._group, "acknowledgments": acks}
        try:
            results = await self._state.transport.request(
                "ack/batch", json.dumps(body, ensure_ascii=False, separators=(",", ":"))
            )
        except QueenError as error:
            log.error("%d jobs of queue %s were not acknowledged and will return: %s",
                      len(batch), batch[0][0].queue, error)
            return
        for (job, outcome), result in zip(batch, results):
            # A job whose lease has ended is released already.
            if not result["success"] and outcome is not RELEASED:
                log.warning("the ack of %s was rejected: %s", job, result["error"])
