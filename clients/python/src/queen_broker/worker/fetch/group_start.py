"""Chooses where a new consumer group begins, if its consumer wants only new messages.

The broker creates a group at its first pop. A worker may take long to get there, for example in its
start hooks, and must not skip the messages that arrive meanwhile. The fetcher therefore asks for
the group to begin at the time of the worker's start.
"""
from collections.abc import Mapping
from datetime import datetime, timezone
from email.utils import parsedate_to_datetime
from time import monotonic, time

from ...errors import BrokerError
from ...protocol.transport import Transport

ONLY_NEW: Mapping[str, str] = {"subscriptionMode": "new"}
"""The parameters of a pop with which a new group begins at that pop."""

# The resolution of the HTTP header Date, in seconds.
_RESOLUTION = 1


async def first_start(transport: Transport, started_at: float) -> Mapping[str, str]:
    """Returns the parameters of the pop that creates the group. `started_at` is monotonic.

    The time of the start comes from the local clock, but is kept within the range that the broker's
    Date header allows. If the local clock were ahead, the group would otherwise skip messages that
    are yet to come.
    """
    # When the broker reads its clock, the worker is between `least` and `most` seconds old. The
    # header is too coarse to help a worker that is younger than its resolution.
    if (least := monotonic() - started_at) < _RESOLUTION:
        return ONLY_NEW
    headers: list[Mapping[str, str]] = []
    try:
        await transport.request("capabilities", expect="version", on_headers=headers.append)
        date = parsedate_to_datetime(headers[-1].get("Date", "")).timestamp()
    except (BrokerError, ValueError):
        return ONLY_NEW
    most = monotonic() - started_at
    # The header is rounded down. By the broker's clock, the worker has therefore started between
    # `date - most` and `date + _RESOLUTION - least`. By the local one, at `time() - most`.
    start = min(max(time() - most, date - most), date + _RESOLUTION - least)
    return {"subscriptionFrom": datetime.fromtimestamp(start, timezone.utc).isoformat()}
