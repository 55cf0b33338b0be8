"""Finds out what an older broker lacks, and adapts requests and responses to it.

Other modules only ask whether a broker has a feature, by its name in the capabilities route.
"""
import logging
import math
from collections.abc import Awaitable, Callable, Collection, Mapping
from typing import Any

from .errors import BrokerError, QueenError
from .transport import Transport

log = logging.getLogger(__name__)

Features = frozenset[str]

ALL_FEATURES: Features = frozenset([
    "declarations",
    "jobCounts",
    "limits",
    "notices",
    "refunds",
    "sagas",
    "slidingWindows",
    "weights",
    "workerDetails",
    "workers",
    "workflows",
])
"""Those that this library uses."""
DEFAULT_TENANT = "00000000-0000-0000-0000-000000000001"
TOO_OLD = "the broker is too old"

# The feature that a queue option needs.
_OPTIONS = {
    **dict.fromkeys(
        ("maxRunning", "rate", "rateBurst", "partitionRate", "partitionRateBurst"), "limits"),
    "rateWindow": "slidingWindows",
    "partitionRateWindow": "slidingWindows",
    "weights": "weights",
}


async def features(transport: Transport, deadline: float = math.inf) -> Features:
    """A broker that cannot be asked has none."""
    try:
        response = await transport.request("capabilities", expect="features", deadline=deadline)
    except BrokerError as error:
        if not lacks_route(error):
            raise
        return frozenset()
    return frozenset(response["features"])


def require(known: Features, feature: str, purpose: str) -> None:
    if feature not in known:
        raise QueenError(too_old_for(purpose))


def too_old_for(purpose: str) -> str:
    return f"{TOO_OLD} for {purpose}"


def lacks_route(error: Exception) -> bool:
    """A token that is limited to some queues gets 403 for a route that the broker does not have."""
    return isinstance(error, BrokerError) and (error.unknown_route or error.status == 403)


def steps_query(known: Features) -> str:
    """Returns the end of the path that lists a job's steps."""
    return "steps?version=2&sagas=true" if "sagas" in known else "steps?version=2"


def has_option(known: Features, option: str) -> bool:
    return option not in _OPTIONS or _OPTIONS[option] in known


def supported_options(
    known: Features, queue: str, options: Mapping[str, Any], limits: Collection[str],
    is_worker: bool,
) -> dict[str, Any]:
    """Returns the options that the broker knows. A worker must not start without its `limits`."""
    supported = {}
    for name, value in options.items():
        # The broker itself rejects any other option that it does not know.
        if has_option(known, name) or not (name in limits or name == "weights"):
            supported[name] = value
        elif is_worker and name in limits:
            raise QueenError(f"cannot store the limit of queue {queue} ({name}): {TOO_OLD}")
        else:
            log.warning("cannot set %s of queue %s: %s", name, queue, TOO_OLD)
    return supported


async def read_queue(transport: Transport, path: str, deadline: float) -> tuple[Any, bool]:
    """Returns the response, or nothing, and whether the broker can report only the options.

    A broker that cannot is also older than declarations, task names and counted failures.
    """
    async def read(suffix: str) -> Any:
        try:
            return await transport.request(path + suffix, expect="options", deadline=deadline)
        except BrokerError as error:
            if error.status != 404 or error.unknown_route:
                raise
            return {}

    try:
        return await read("/options"), True
    except BrokerError as error:
        if not lacks_route(error):
            raise
    return await read("?limit=1"), False


def tenant_of(identity: Any, wanted: str | None) -> str:
    """Reads the response of /auth/me, in which an older broker names only the token's tenant."""
    of_token = identity["clusters"][0]["tenant_id"]
    return str(identity.get("tenant") or (of_token == DEFAULT_TENANT and wanted) or of_token)


async def declare_version(transport: Transport, known: Features, body: str, deadline: float) -> Any:
    """Returns None if the broker has no versions. During an upgrade, only some brokers do."""
    if "declarations" not in known:
        return None
    try:
        return await transport.request("declarations", body, expect="status", deadline=deadline)
    except BrokerError as error:
        if not lacks_route(error):
            raise
        return None


def timer_declaration(
    known: Features, owner: str | None, timers: list[dict[str, Any]], retention_ms: int
) -> dict[str, object]:
    """A broker without versions takes only the names of timers, and only from an owner."""
    if "declarations" in known:
        return {"owner": owner, "timers": timers, "retentionMs": retention_ms}
    names = [{"queue": each["queue"], "timerKey": each["timerKey"]} for each in timers if owner]
    return {"owner": owner, "timers": names}


async def read_counts(read: Callable[[str, str], Awaitable[Any]], path: str) -> Any:
    """An older broker counts only the jobs that are in the queue."""
    try:
        return await read(f"{path}/counts", "waiting")
    except BrokerError as error:
        if not lacks_route(error):
            raise
    depth = await read(f"{path}/depth?group=&limit=1", "pending")
    return {"waiting": depth["pending"], "running": depth["processing"], "ready": depth["ready"],
            "limited": depth.get("limited", 0)}
