"""Says where a group of only new messages begins if its worker has been slow to start."""
from collections.abc import Mapping
from datetime import datetime, timezone
from email.utils import parsedate_to_datetime
from time import monotonic, time

from ...errors import BrokerError
from ...protocol.transport import Transport

ONLY_NEW: Mapping[str, str] = {"subscriptionMode": "new"}

_RESOLUTION = 1  # seconds, of the header Date


async def first_start(transport: Transport, started_at: float) -> Mapping[str, str]:
    """Returns the parameters of the pop that creates the group. `started_at` is monotonic.

    The local clock counts only as far as the broker's agrees. If it were ahead, the group would
    skip messages that are yet to come.
    """
    if (least := monotonic() - started_at) < _RESOLUTION:
        return ONLY_NEW
    headers: list[Mapping[str, str]] = []
    try:
        await transport.request("capabilities", expect="features", on_headers=headers.append)
        date = parsedate_to_datetime(headers[-1].get("Date", "")).timestamp()
    except (BrokerError, ValueError):
        return ONLY_NEW
    most = monotonic() - started_at
    start = min(max(time() - most, date - most), date + _RESOLUTION - least)
    return {"subscriptionFrom": datetime.fromtimestamp(start, timezone.utc).isoformat()}
