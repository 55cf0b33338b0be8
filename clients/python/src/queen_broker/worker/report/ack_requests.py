"""Encodes acks as JSON, and sends them to the broker.

`Acks` decides when a request is sent and which acks it has. A plain request can also carry a pop.
For `emits`, the acks go in a transaction instead, with the messages that their jobs have emitted.
The JSON is built from strings, because results and emitted messages are encoded already.
"""
import asyncio
from collections.abc import Callable
from functools import lru_cache
from time import monotonic
from typing import Any

from ...base.arguments import to_json
from ...errors import QueenError, is_invalid
from ...protocol.transport import Transport, parse
from ..common.delivery import Delivery
from ..common.logs import worker_logger
from ..common.state import LEASE_PAUSE
from .outcome import RELEASED, Outcome, given_up, without_result

log = worker_logger("acks")

_quoted = lru_cache(maxsize=1024)(to_json)
"""Encodes a task's name as JSON. The same few names recur in every request."""

Ack = tuple[Delivery, Outcome]


class AckRequests:
    """Makes the requests for the acks of one consumer group."""

    def __init__(self, transport: Transport, group: str | None) -> None:
        self.pop_must_wait: Callable[[], bool] | None = None
        """Says whether a request that carries a pop must be held back. The fetcher sets this."""
        self._transport = transport
        self._group = group

    async def send(self, batch: list[Ack], pop: str = "") -> Any:
        """Sends acks, and returns the response. `pop` has the JSON field of a pop, after a comma.

        If the request fails, this returns None after it has delivered as many acks as it can. It
        tries without the pop, then in halves, and then without a single job's result. The jobs
        whose acks still fail return when their lease expires.
        """
        try:
            response = await self._request(batch, pop)
        except QueenError as error:
            # Halving helps because one invalid ack fails a whole request, and because a proxy may
            # limit the size of a request.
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
        # With a pop, the response is an object, and otherwise just the list of results. The list is
        # shorter than `batch` if `_read_results` has found no failure.
        for (job, outcome), result in zip(batch, response["results"] if pop else response):
            # A rejected release needs no warning: its lease has ended, which releases the job too.
            if not result["success"] and outcome != RELEASED:
                log.warning("the ack of %s was rejected: %s", job, result["error"])
        return response

    async def transact(self, batch: list[Ack]) -> str | None:
        """Sends acks and their jobs' emitted messages in one transaction.

        Returns None if it has committed, and otherwise the broker's reason.
        """
        head = f'{{"type":"ack","consumerGroup":{to_json(self._group)},'
        # `[1:]` drops the ack's opening brace, which `head` has already.
        operations = [head + _encode(job, outcome)[1:] for job, outcome in batch]
        operations += [f'{{"type":"push","items":[{outcome["emits"]}]}}'
                       for _, outcome in batch if "emits" in outcome]
        response = await self._transport.request(
            "transaction", f'{{"operations":[{",".join(operations)}]}}', expect="success",
            max_pause=LEASE_PAUSE)
        # Emitted messages have random ids, so a duplicate means that an earlier send of this
        # request has committed.
        has_committed = response["success"] or response["reason"] == "duplicate"
        return None if has_committed else str(response["error"])

    async def _request(self, batch: list[Ack], pop: str) -> Any:
        """Makes one request, and repeats it for as long as no broker is reachable.

        A request that the broker rejects is repeated for the length of a lease, unless it is
        invalid or carries a pop.
        """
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
    """Returns one ack as a JSON object. The status `completed` is the default, and is left out."""
    # `run` has the fields for the broker's statistics.
    run = f',"taskName":{_quoted(job.task)}{job.run_fields}' if job.task else job.run_fields
    ack = f"{{{job.fence}{run}"
    if "result" in outcome:  # it is JSON already, so `to_json` below must not encode it again
        ack += f',"result":{outcome["result"]}'
        outcome = outcome.copy()
        del outcome["result"]
    if outcome["status"] == "completed":
        return ack + "}"
    if outcome == RELEASED:
        outcome = given_up(job)  # adds whether the job had started
    return f"{ack},{to_json(outcome)[1:]}"


def _read_results(text: str) -> Any:
    """Parses the response to some acks. If all have succeeded, it returns a single success.

    Parsing each result would take a tenth of the time of an empty job.
    """
    is_list = text.startswith('[{"index":0,"') and text.endswith("}]")
    return [{"success": True}] if is_list and '"success":false' not in text else parse(text)
