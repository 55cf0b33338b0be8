"""The position and the state of a consumer group."""
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime, timezone
from typing import Any, Literal, Protocol
from uuid import UUID

from ..base.durations import Time, is_time, to_time
from ..protocol.message import Id

Position = Literal["all", "new"] | Time
"""The oldest stored message, the next one to arrive, or the first at or after a time."""


@dataclass(frozen=True)
class GroupCounts:
    """The messages of one consumer group in each state."""

    waiting: int
    running: int
    ready: int
    """The waiting messages that can start now."""
    dead: int
    lag: int
    """The unfinished messages: `waiting` and `running`."""
    lag_seconds: float
    """The age of the oldest of them."""


@dataclass(frozen=True)
class DeadLetter:
    """A message that a consumer group has given up."""

    id: str
    """The id of the dead letter, which `queenctl dlq replay` takes."""
    partition: str
    payload: Any = field(repr=False)
    headers: Mapping[str, Any] = field(repr=False)
    error: str | None
    error_type: str | None
    failed_at: datetime


class GroupBackend(Protocol):
    async def counts(self) -> GroupCounts: ...
    async def dead_letters(self, limit: int) -> list[DeadLetter]: ...
    async def retry_failed(self, to: str | None) -> int: ...
    async def clear_failed(self) -> int: ...
    async def seek(self, time: datetime | None) -> None: ...
    async def seek_partition(self, partition: str, offset: int) -> int: ...


def time_of(name: str, position: Position) -> datetime | None:
    """Returns None for "new"."""
    if is_time(position):
        return to_time(name, position).astimezone(timezone.utc)
    if position not in ("all", "new"):
        raise ValueError(f'{name} must be "all", "new" or a time, not {position!r}')
    return datetime.fromtimestamp(0, timezone.utc) if position == "all" else None


def to_target(partition: Id, offset: int) -> tuple[str, int]:
    """Checks the arguments of `seek_partition`."""
    if isinstance(partition, bool) or not isinstance(partition, (str, int, UUID)):
        raise TypeError(f"partition must be a string, an integer or a UUID, not {partition!r}")
    if partition == "":
        raise ValueError("partition must not be empty")
    if isinstance(offset, bool) or not isinstance(offset, int):
        raise TypeError(f"offset must be an integer, not {offset!r}")
    if offset < 0:
        raise ValueError(f"offset must not be negative, but is {offset}")
    return str(partition), offset


def to_subscription(group: str | None, start: Position | None) -> dict[str, str]:
    """Returns the parameters of a pop."""
    if start is None:
        return {}
    if start == "all":
        return {"subscriptionMode": "all"}
    time = time_of("start", start)
    if not group:
        raise ValueError("start needs a group, because a consumer without one reads every message")
    return {"subscriptionFrom": time.isoformat()} if time else {"subscriptionMode": "new"}
