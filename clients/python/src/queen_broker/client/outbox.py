"""Sends the messages of one queue.

A lone message goes out at once, and those that arrive during a request share the next one. With one
request in flight, messages are stored in the order of the calls.
"""
import math
from collections import deque
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from dataclasses import dataclass
from time import time
from typing import TypeVar

from ..errors import BrokerError, QueenError, is_invalid
from ..protocol.message import Message, Receipt
from ..protocol.transport import Transport

T = TypeVar("T")

# These are guesses, far below the broker's limits.
_MAX_ITEMS = 1000
_MAX_BYTES = 2**20
# A request has the deadline of its newest message, so this bounds how late its oldest one fails.
_MAX_DEADLINE_SPREAD = 1


@dataclass(slots=True)
class Entry:
    message: Message
    deadline: float
    receipt: Future[Receipt]


class Outbox:
    def __init__(
        self, transport: Transport, prepare: Callable[[float], Awaitable[None]],
        job_id_error: Callable[[], Awaitable[QueenError | None]],
    ) -> None:
        """`prepare` runs before each request, and receives its deadline. An error that
        `job_id_error` returns fails the messages whose callers have chosen a job id."""
        self.entries: deque[Entry] = deque()
        self._transport = transport
        self._prepare = prepare
        self._job_id_error = job_id_error

    async def run(self) -> None:
        """Returns when no entry is left."""
        while self.entries:
            latest = self.entries[0].deadline + _MAX_DEADLINE_SPREAD
            await self._send(take(self.entries, lambda entry: (
                entry.message.size if entry.deadline <= latest else math.inf)))

    async def _send(self, batch: list[Entry]) -> None:
        """Resolves the receipt of every entry, and never raises."""
        deadline = batch[-1].deadline
        try:
            await self._prepare(deadline)
            if not (batch := await self._without_rejected(batch)):
                return
            body = '{"items":[' + ",".join(entry.message.json for entry in batch) + "]}"
            results = await self._transport.request("push", body, expect=None, deadline=deadline)
            failed = []
            for entry, result in zip(batch, results, strict=True):
                if result["status"] in ("error", "failed"):
                    failed.append(entry)
                elif "taskName" in result and (error := entry.message.conflict(
                        result["taskName"], result.get("otherPartition"))):
                    entry.receipt.set_exception(error)
                else:
                    entry.receipt.set_result(entry.message.receipt(
                        result["status"] == "duplicate",
                        time() if result["status"] == "buffered" else None,
                    ))
            if len(failed) == len(batch):
                raise QueenError(f"the push failed: {results[0].get('error')}")
            # When these are sent on their own, the status says whether their failure is temporary.
            if failed:
                await self._send(failed)
        except Exception as error:
            if len(batch) > 1 and _is_caused_by_an_item(error):
                await self._send(batch[:len(batch) // 2])
                await self._send(batch[len(batch) // 2:])
                return
            for entry in batch:
                if not entry.receipt.done():
                    entry.receipt.set_exception(error)

    async def _without_rejected(self, batch: list[Entry]) -> list[Entry]:
        chosen = [entry for entry in batch if entry.message.has_chosen_job_id]
        if not chosen or not (error := await self._job_id_error()):
            return batch
        for entry in chosen:
            entry.receipt.set_exception(error)
        return [entry for entry in batch if not entry.message.has_chosen_job_id]


def take(items: deque[T], size_of: Callable[[T], float], max_size: int = _MAX_BYTES) -> list[T]:
    """Removes the items of one request, which has at least one."""
    batch = [items.popleft()]
    size = size_of(batch[0])
    while items and len(batch) < _MAX_ITEMS and (size := size + size_of(items[0])) <= max_size:
        batch.append(items.popleft())
    return batch


def _is_caused_by_an_item(error: Exception) -> bool:
    """The broker rejects a whole request for one invalid item, which must not fail the others."""
    return is_invalid(error) or (
        isinstance(error, BrokerError) and error.status == 403 and error.code != "forbidden")
