"""Reads the settings of a queue, and applies those that the application declares."""
import logging
import math
import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import timedelta
from typing import Any
from urllib.parse import quote

from .arguments import to_json
from .durations import seconds
from .errors import BrokerError
from .transport import Transport

log = logging.getLogger(__name__)

# Ten attempts over about 40 minutes. The TypeScript library has the same values.
TASK_QUEUE = {
    "ordering": "none",
    "leaseTime": 30,
    "retryLimit": 9,
    "maxDeliveries": 10,
    "retryDelay": 5000,
    "retryBackoff": 2,
    "retryDelayMax": 3_600_000,
    "retentionEnabled": True,
    "completedRetentionSeconds": 86_400,
}
_IN_MILLISECONDS = ("retryDelay", "retryDelayMax", "minPopWaitTime")


@dataclass
class Declaration:
    """What the application's code says about a queue."""

    queue: str
    defaults: Mapping[str, Any] = field(default_factory=dict)
    options: Mapping[str, Any] | None = None
    """From `App.queue`, in the broker's names and units."""
    concurrency: int | None = None

    @property
    def merged(self) -> dict[str, Any]:
        return {**self.defaults, **(self.options or {})}


@dataclass(frozen=True)
class QueueSettings:
    """The options that a worker depends on. By default, those of a queue that a pop creates."""

    ordered: bool = True
    lease_seconds: int = 60
    retry_limit: int = 3
    max_deliveries: int = 0
    counts_failures: bool = False
    """Whether pops report a message's failures, and acks may have a retry limit."""
    is_current: bool = True
    """Whether the broker knows task names, and can report the settings without statistics."""
    encrypted: bool = False
    has_workflows: bool = False
    """Whether the broker has this feature. Only a worker asks."""


def to_broker_options(options: Mapping[str, Any]) -> dict[str, Any]:
    converted = {}
    for key, value in options.items():
        name = re.sub("_(.)", lambda match: match[1].upper(), key)
        if name in _IN_MILLISECONDS or isinstance(value, timedelta):
            value = round(seconds(key, value) * (1000 if name in _IN_MILLISECONDS else 1))
        converted[name] = value
    return converted


async def load_settings(
    transport: Transport, declared: Declaration, *, declare: bool = False, apply: bool = False,
    encrypt: bool = False, deadline: float = math.inf,
) -> QueueSettings:
    """Creates a missing queue as it is declared.

    declare: The broker remembers the declaration, in case the queue is deleted.
    apply: An existing queue takes the declared options that have changed.
    encrypt: A missing queue is encrypted, unless its options say otherwise.
    """
    queue, wanted = declared.queue, declared.options

    async def configure(**fields: object) -> Any:
        body = to_json(dict(fields, queue=queue))
        response = await transport.request("configure", body, expect="options", deadline=deadline)
        if applied := options and response.get("applied"):
            log.info("queue %s has new values for %s", queue, ", ".join(applied))
        return response["options"]

    options, is_current = await _read(transport, queue, deadline)
    if not declared.defaults and wanted is None:
        missing = QueueSettings(is_current=is_current)
        return _to_settings(options, is_current) if options else missing
    if encrypt and not options:
        declared = replace(declared, defaults={**declared.defaults, "encryptionEnabled": True})
    obstacle = None if is_current else "the broker is too old"
    if is_current and (declare or not options):
        extra = {"options": wanted} if wanted is not None and (apply or not options) else {}
        try:
            options = await configure(mode="declare", defaults=declared.defaults, **extra)
        except BrokerError as error:
            if error.status != 403:
                raise
            obstacle = str(error)
    # This changes nothing if the queue has been created meanwhile.
    options = options or await configure(mode="create", options=declared.merged)
    differing = [name for name, value in (wanted or {}).items() if options.get(name) != value]
    if apply and obstacle and differing:
        log.warning("cannot set %s of queue %s: %s", ", ".join(differing), queue, obstacle)
    return _to_settings(options, is_current)


async def has_workflows(transport: Transport, deadline: float = math.inf) -> bool:
    try:
        response = await transport.request("capabilities", expect="features", deadline=deadline)
    except BrokerError as error:
        if not error.unknown_route and error.status != 403:
            raise
        return False
    return "workflows" in response["features"]


async def _read(transport: Transport, queue: str, deadline: float) -> tuple[Any, bool]:
    """Returns the options or None, and whether the broker has the route that reads only them."""
    path = f"resources/queues/{quote(queue, safe='')}"

    async def read(suffix: str) -> Any:
        try:
            response = await transport.request(path + suffix, expect="options", deadline=deadline)
            return response["options"]
        except BrokerError as error:
            if error.status != 404 or error.unknown_route:
                raise
            return None

    try:
        return await read("/options"), True
    except BrokerError as error:
        # A token that is limited to some queues gets 403 for an unknown route.
        if not error.unknown_route and error.status != 403:
            raise
    return await read("?limit=1"), False


def _to_settings(options: Mapping[str, Any], is_current: bool) -> QueueSettings:
    ordered = options["ordering"] != "none"
    individual = not ordered or options["ackMode"] == "individual"
    return QueueSettings(ordered, options["leaseTime"], options["retryLimit"],
                         options["maxDeliveries"], is_current and individual, is_current,
                         options.get("encryptionEnabled", False))
