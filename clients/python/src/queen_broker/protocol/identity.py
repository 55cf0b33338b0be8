"""What stays the same through all attempts of a job. TypeScript derives the same keys."""
from collections.abc import Mapping
from typing import Any, NamedTuple
from uuid import UUID, uuid5

from ..errors import QueenError
from .message import check_name

REPLAY_PREFIX = "dlq:"
"""The transaction id of a replayed dead letter begins with it."""


class Resets(NamedTuple):
    """How often an operator has made a job forget everything, and each step."""

    restarts: int = 0
    forgotten: Mapping[str, int] = {}

    @classmethod
    def of(cls, listing: Any) -> "Resets":
        return cls(listing.get("restarts", 0), listing.get("forgotten", {}))


def first_ids(message: Any) -> tuple[str, str | None]:
    """Returns the producer's and the broker's id of a job's first message.

    `message` is a popped message or a notice. The second id is None if a broker has lost it.
    """
    if "originalId" in message:
        return message["originalTransactionId"], message["originalId"]
    chosen = message.get("transactionId")
    return chosen, None if chosen and chosen.startswith(REPLAY_PREFIX) else message.get("id")


def idempotency_key(origin: str | None, resets: Resets, name: str) -> str:
    check_name("the name of an idempotency key", name)
    if not origin:  # another key could repeat a payment
        raise QueenError("the job's idempotency keys are unknown, because a broker that is too old "
                         "or lacks the encryption key has handled it")
    return str(uuid5(UUID(origin), f"{resets.restarts}:{resets.forgotten.get(name, 0)}:{name}"))
