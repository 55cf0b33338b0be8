"""Validates the arguments of a wait, a sleep or a receive, and converts them for the broker.

`Steps` keeps the result in `Operation.wait`. It becomes one of the `waits` in the requests that
poll for it or suspend the job; see docs/reference/http/steps.md.
"""
import math
from collections.abc import Collection
from datetime import datetime
from typing import Any, NamedTuple

from ...base.durations import LONGEST_WAIT, Duration, Time, is_time, milliseconds, to_time
from ...protocol.message import check_name
from .journal import Journal
from .states import Operation

_MAX_SOURCES = 100  # the broker's limit on the signals or topics of one wait


class Signal(NamedTuple):
    """The result of `Job.wait_for_any`."""

    name: str
    value: Any


class ReceivedMessage(NamedTuple):
    """The result of `Job.receive`."""

    topic: str
    value: Any


def to_wait(
    journal: Journal, operation: Operation, sources: Collection[str], until: Duration | Time
) -> dict[str, Any]:
    """Returns the JSON object that describes a wait. Raises ValueError.

    sources: The names of the signals or, for a receive, the topics.
    until: The wait's timeout, or the time at which a sleep ends.
    """
    name, noun = operation.name, "topic" if operation.sort == "receive" else "signal"
    if isinstance(sources, str):
        raise ValueError(f"the {noun}s of {name} must be a list of names, not a string")
    if not 0 < len(sources) <= _MAX_SOURCES:
        raise ValueError(f"the wait {name} needs 1 to {_MAX_SOURCES} {noun}s")
    for each in sources:
        check_name(f"the name of a {noun}", each)
    wait: dict[str, Any] = {**operation.names, f"{noun}s": list(sources)}
    if isinstance(until, str) and is_time(until):  # a string can also be a duration, such as "1d"
        until = to_time("the time of a sleep", until)
    if isinstance(until, datetime):
        if until.utcoffset() is None:
            raise ValueError("the time of a sleep needs a time zone")
        return wait | {"until": until.isoformat(timespec="milliseconds")}
    if name in journal.pending:  # an earlier attempt has fixed the wait's deadline
        return wait
    return wait | to_timeout(until)


def to_timeout(length: Duration) -> dict[str, Any]:
    """Returns the field that limits a wait. Raises ValueError."""
    return {"timeoutMs": milliseconds("a wait", length, LONGEST_WAIT)}


def to_suspension(waits: list[Any], pause: float | None, priority: int) -> dict[str, Any]:
    """Returns the write that suspends a job, for at most `pause` seconds.

    priority: The least priority with which the job continues.
    """
    timeout = {} if pause is None else {"timeoutMs": math.ceil(pause * 1000)}
    raised = {"priority": priority} if priority else {}
    return {"op": "await", "waits": waits, "suspend": True, **timeout, **raised}
