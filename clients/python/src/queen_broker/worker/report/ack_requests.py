"""Encodes acks as JSON, and sends them to the broker in one request."""
import asyncio
from collections.abc import Callable
from functools import lru_cache
from time import monotonic
from typing import Any

from ...base.arguments import to_json
from ...errors import QueenError, is_invalid
from ...protocol.compat import ack_members
from ...protocol.transport import Transport, parse
from ..common.delivery import Delivery
from ..common.logs import worker_logger
from ..common.state import LEASE_PAUSE
from .outcome import RELEASED, Outcome, given_up, without_result

log = worker_logger("acks")

_quoted = lru_cache(maxsize=1024)(to_json)

Ack = tuple[Delivery, Outcome]


class AckRequests:
    def __init__(self, transport: Transport, group: str | None) -> None:
        self.pop_must_wait: Callable[[], bool] | None = None
        self._transport = transport
        self._group = group

    async def send(self, batch: list[Ack], pop: str = "") -> Any:
        try:
            response = await self._request(batch, pop)
        except QueenError as error:
            # One invalid ack fails a whole request, and a proxy may limit its size.
            if pop:
                await self.send(batch)
            elif is_invalid(error) and len(batch) > 1:
                await self.send(batch[:len(batch) // 2])
                await self.send(batch[len(batch) // 2:])
            elif is_invalid(error) and "result" in batch[0][1]:
                await self.send([(batch[0][0], without_result(*batch[0], error))])
            else:
                log.error("%d jobs of queue %s were not acknowledged and will return: %s",
                          len(batch), batch[0][0].queue, error)
            return None
        for (job, outcome), result in zip(batch, response["results"] if pop else response):
            # A job whose lease has ended is released already.
            if not result["success"] and outcome != RELEASED:
                log.warning("the ack of %s was rejected: %s", job, result["error"])
        return response

    async def transact(self, batch: list[Ack]) -> str | None:
        """Returns the reason if the transaction has not committed."""
        head = f'{{"type":"ack","consumerGroup":{to_json(self._group)},'
        operations = [head + _encode(job, outcome)[1:] for job, outcome in batch]
        operations += [f'{{"type":"push","items":[{outcome["emits"]}]}}'
                       for _, outcome in batch if "emits" in outcome]
        response = await self._transport.request(
            "transaction", f'{{"operations":[{",".join(operations)}]}}', expect="success",
            max_pause=LEASE_PAUSE)
        # The ids are random, so a duplicate means that an earlier send has committed.
        has_committed = response["success"] or response["reason"] == "duplicate"
        return None if has_committed else str(response["error"])

    async def _request(self, batch: list[Ack], pop: str) -> Any:
        """Outlasts any outage, and repeats a rejected request for the length of a lease."""
        acks = ",".join([_encode(job, outcome) for job, outcome in batch])
        body = f'{{"consumerGroup":{to_json(self._group)},"acknowledgments":[{acks}]{pop}}}'
        deadline = None
        while True:
            try:
                return await self._transport.request(
                    "ack/batch", body, expect="results" if pop else None, max_pause=LEASE_PAUSE,
                    must_wait=self.pop_must_wait if pop else None, read=_read_results)
            except QueenError as error:
                deadline = deadline or monotonic() + batch[0][0].lease.seconds
                if pop or is_invalid(error) or monotonic() > deadline:
                    raise
                log.warning("cannot acknowledge jobs of queue %s yet: %s", batch[0][0].queue, error)
            await asyncio.sleep(LEASE_PAUSE)


def _encode(job: Delivery, outcome: Outcome) -> str:
    """The default status is `completed`."""
    run = f',"taskName":{_quoted(job.task)}{job.run_fields}' if job.task else job.run_fields
    run, outcome = ack_members(job._settings.is_current, run, outcome)
    ack = f"{{{job.fence}{run}"
    if "result" in outcome:
        ack += f',"result":{outcome["result"]}'
        outcome = outcome.copy()
        del outcome["result"]
    if outcome["status"] == "completed":
        return ack + "}"
    if outcome == RELEASED:
        outcome = given_up(job)
    return f"{ack},{to_json(outcome)[1:]}"


def _read_results(text: str) -> Any:
    """Parsing them would take a tenth of an empty job's time, so one success stands for all."""
    is_list = text.startswith('[{"index":0,"') and text.endswith("}]")
    return [{"success": True}] if is_list and '"success":false' not in text else parse(text)
