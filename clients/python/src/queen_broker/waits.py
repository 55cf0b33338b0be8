"""Describes waits to the broker, and chooses the receives that may take a message."""
from datetime import datetime
from time import time
from typing import Any

from .compat import too_old_for
from .durations import LONGEST_WAIT, MAX_WAIT, Duration, Time, is_time, milliseconds, to_time
from .errors import StepError
from .journal import Journal
from .message import check_name
from .states import Operation

_MAX_SOURCES = 100  # the signals or topics of a wait; the broker's limit


def to_wait(
    journal: Journal, operation: Operation, sources: list[str], until: Duration | Time
) -> dict[str, Any]:
    """`sources` are signals, or the topics of a receive. Raises StepError or ValueError."""
    name, noun = operation.name, "topic" if operation.sort == "receive" else "signal"
    if not 0 < len(sources) <= _MAX_SOURCES:
        raise StepError(f"the wait {name} needs 1 to {_MAX_SOURCES} {noun}s")
    if operation.sort == "receive" and not journal.has_sagas:
        raise StepError(too_old_for("receive"))
    if not journal.is_current and sources != [name]:
        raise StepError(too_old_for("wait_for_any"))
    for each in sources:
        check_name(f"the name of a {noun}", each)
    wait: dict[str, Any] = {**operation.names, f"{noun}s": sources}
    if isinstance(until, str) and is_time(until):
        until = to_time("the time of a sleep", until)
    if isinstance(until, datetime):
        if until.utcoffset() is None:
            raise ValueError("the time of a sleep needs a time zone")
        if journal.is_current:
            return {**wait, "until": until.isoformat(timespec="milliseconds")}
        until = max(until.timestamp() - time(), 0)
    if name not in journal.pending:  # or else its deadline is fixed
        wait["timeoutMs"] = to_length(journal, until)
    return wait


def to_length(journal: Journal, duration: Duration) -> int:
    return milliseconds("a wait", duration, LONGEST_WAIT if journal.has_sagas else MAX_WAIT)


def eligible(
    waits: list[Operation], operations: list[Operation], receives: dict[str, int], turn: int
) -> list[Operation]:
    """Returns the waits that the broker may finish now, oldest first.

    A receive may have lost a race once the handler has had another completion. It then takes no
    message while a step is unfinished, because the next receive may follow that step. If later
    receives have had its topics, it also takes none while the handler has a later wait.

    receives: By topic, the turn in which the handler has reached its last receive.
    """
    has_work = any(each.state != "waiting" for each in operations)
    latest = max((each.turn for each in waits), default=0)

    def may_finish(wait: Operation) -> bool:
        if wait.sort != "receive" or wait.turn == turn or wait.parent:
            return True
        is_replaced = all(receives[topic] > wait.turn for topic in wait.wait["topics"])
        return not has_work and not (is_replaced and latest > wait.turn)

    return sorted(filter(may_finish, waits), key=lambda each: each.number)
