"""A message on its way to the broker."""
import json
import math
import uuid
from collections.abc import Mapping
from dataclasses import dataclass

from .sql import SqlConnection
from .tracing import with_trace_context

to_json = json.JSONEncoder(allow_nan=False, separators=(",", ":")).encode


@dataclass(frozen=True)
class PushOptions:
    """See `Task.options`."""

    id: str | None = None
    partition: str | None = None
    delay: float = 0
    headers: Mapping[str, object] | None = None
    connection: SqlConnection | None = None

    def __post_init__(self) -> None:
        if not 0 <= self.delay < math.inf:
            raise ValueError(f"delay must be a number of seconds, not {self.delay}")
        if self.delay and self.connection is not None:
            raise ValueError("a message that is enqueued in a transaction cannot have a delay")


@dataclass(frozen=True)
class Receipt:
    """The result of a push."""

    id: str
    duplicate: bool
    """Whether the broker had this id already, possibly from a resend. Never with a connection."""


@dataclass(frozen=True)
class Message:
    queue: str
    id: str
    json: str
    """An item of a push, or of queen.enqueue_batch. It is ASCII."""


def encode(queue: str, payload: object, options: PushOptions) -> Message:
    """Serializes a message in the caller's thread, so that a bad payload fails its own call."""
    message_id = str(uuid.uuid4()) if options.id is None else options.id
    item = {"queue": queue, "transactionId": message_id, "payload": payload}
    if options.partition is not None:
        item["partition"] = options.partition
    if options.delay:
        item["delayMs"] = math.ceil(options.delay * 1000)
    if headers := with_trace_context(options.headers):
        item["headers"] = headers
    return Message(queue, message_id, to_json(item))
