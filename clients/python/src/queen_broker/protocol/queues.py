"""Reads the settings of a queue, and applies those that the application declares."""
import logging
import math
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import quote

from ..base.arguments import to_json
from ..errors import BrokerError, QueenError, is_not_found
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
TASK_BACKOFF = (5, 3600)
"""The same delays in seconds, for the consumers of a queue that sets none."""


@dataclass
class Declaration:
    """What the application's code says about a queue."""

    queue: str
    defaults: Mapping[str, Any] = field(default_factory=dict)
    options: Mapping[str, Any] | None = None
    """From `App.queue`, in the broker's names and units."""
    concurrency: int | None = None
    limits: Collection[str] = ()
    """The options that come from a Limit."""
    keyed: bool = False

    @property
    def is_empty(self) -> bool:
        return not self.defaults and self.options is None

    @property
    def merged(self) -> dict[str, Any]:
        return {**self.defaults, **(self.options or {})}

    @property
    def implied(self) -> dict[str, Any]:
        """Ordered tasks and limits need individual acks. That is declared as a default and not
        as an option, so that a queue can keep the cumulative acks of its consumer groups."""
        is_ordered = self.merged.get("ordering") == "partition"
        is_implied = is_ordered and (self.defaults or self.limits) and "ackMode" not in self.merged
        return {"ackMode": "individual"} if is_implied else {}


@dataclass(frozen=True)
class QueueSettings:
    """The options that a worker depends on. By default, those of a queue that a pop creates."""

    ordered: bool = True
    lease_seconds: int = 60
    retry_limit: int = 3
    max_deliveries: int = 0
    encrypted: bool = False
    keyed: bool = False
    has_notices: bool = False
    """Whether the queue is subscribed to failure notices."""
    cumulative: bool = True
    has_retry_delay: bool = False
    max_running: int = 0
    max_in_flight: int = 0
    groups: tuple[str, ...] = ()
    """The first few named groups."""
    max_age: float = math.inf
    """Seconds after which the broker may remove a message that has not been consumed."""
    redrives: bool = False
    consumer_retries: int | None = 9
    """The retry limit that the broker recommends to a consumer, unless the queue's own applies."""
    consumer_deliveries: int = 10
    """Likewise, how many leases of a consumer's message may expire, or else 0."""


async def load_settings(
    transport: Transport, declared: Declaration, *, declare: bool = False, apply: bool = False,
    encrypt: bool = False, deadline: float = math.inf,
) -> QueueSettings:
    """Creates a missing queue as it is declared.

    declare: The broker remembers the declaration, in case the queue is deleted.
    apply: An existing queue takes the declared options that have changed. This is for a worker
        whose role is too low for the broker to record its version.
    encrypt: A missing queue is encrypted, unless its options say otherwise.
    """
    queue, wanted = declared.queue, declared.options
    defaults = {**declared.defaults, **declared.implied}

    async def configure(**fields: object) -> Any:
        body = to_json(dict(fields, queue=queue))
        response = await transport.request("configure", body, expect="options", deadline=deadline)
        if applied := options and response.get("applied"):
            log.info("queue %s has new values for %s", queue, ", ".join(applied))
        log_warnings(queue, response.get("warnings", ()))
        found["unsetOptions"] = response.get("unsetOptions", ())
        return response["options"]

    found = await read_queue(transport, queue, deadline)
    options = found.get("options")
    if declared.is_empty:
        return _to_settings(options, found) if options else QueueSettings()
    if encrypt and not options:
        defaults = {**defaults, "encryptionEnabled": True}
    if options and not declare:
        return _to_settings(options, found)
    keyed = {"keyed": True} if declared.keyed else {}
    # Without App.queue, a declaration of options would erase that of another program.
    defaults, wanted = {**defaults, **keyed}, None if wanted is None else {**wanted, **keyed}
    extra = {"options": wanted} if wanted is not None and (apply or not options) else {}
    obstacle = None
    try:
        if apply and declared.implied and options and options["ackMode"] == "cumulative":
            await configure(mode="merge", options=declared.implied)
            log.info("queue %s now has individual acks", queue)
        options = await configure(mode="declare", defaults=defaults, **extra)
        if apply and keyed and wanted is None and not options["keyed"]:
            options = await configure(mode="merge", options=keyed)
    except BrokerError as error:
        if error.status != 403:
            raise
        obstacle = str(error)
    # This changes nothing if the queue has been created meanwhile.
    options = options or await configure(mode="create", options={**defaults, **(wanted or {})})
    if apply and obstacle:
        _check_unapplied(declared, {**declared.implied, **(wanted or keyed)}, options, obstacle)
    return _to_settings(options, found)


async def read_queue(transport: Transport, queue: str, deadline: float) -> Any:
    """Returns the broker's response with the queue's options, or `{}` if the queue is missing."""
    try:
        return await transport.request(f"{queue_path(queue)}/options", expect="options",
                                       deadline=deadline)
    except BrokerError as error:
        if not is_not_found(error):
            raise
        return {}


def log_warnings(queue: str, warnings: Iterable[str]) -> None:
    """For those in the response to a declaration, such as the end of an operator's value."""
    for warning in warnings:
        log.warning("queue %s: %s", queue, warning)


def _check_unapplied(declared: Declaration, wanted: Any, options: Any, obstacle: str) -> None:
    """A limit with another value is no reason to stop, because an operator may have set it."""
    differing = [name for name, value in wanted.items() if options.get(name) != value]
    for name in differing:
        is_unset = not options.get(name) or options[name] == "bucket"  # the default window
        if is_unset and (name in declared.limits or name == "encryptionEnabled"):
            kind = "limit" if name in declared.limits else "option"
            raise QueenError(
                f"cannot store the {kind} {name} of queue {declared.queue}: {obstacle}")
    if differing:
        log.warning("cannot set %s of queue %s: %s", ", ".join(differing), declared.queue, obstacle)


async def subscribe(transport: Transport, queue: str, deadline: float = math.inf) -> None:
    """Asks for the queue's failure notices."""
    await transport.request(f"{queue_path(queue)}/notices", "", expect="queue", deadline=deadline)


def queue_path(queue: str) -> str:
    return f"resources/queues/{quote(queue, safe='')}"


def _to_settings(options: Mapping[str, Any], found: Any) -> QueueSettings:
    ordered = options["ordering"] != "none"
    ages = [options.get("maxWaitTimeSeconds"),
            options.get("retentionEnabled") and options.get("retentionSeconds"),
            options.get("ttl")]
    limits = found.get("consumerLimits", {})
    return QueueSettings(
        ordered, found.get("workerLeaseTime", options["leaseTime"]), options["retryLimit"],
        options["maxDeliveries"], encrypted=options.get("encryptionEnabled", False),
        keyed=options.get("keyed", False), has_notices=found.get("failureHooks", False),
        cumulative=ordered and options.get("ackMode") != "individual",
        has_retry_delay=("retryDelay" not in found.get("unsetOptions", ())
                         or options.get("retryBackoff", 1) != 1),
        max_running=options.get("maxRunning", 0), max_in_flight=options.get("maxInFlight", 0),
        groups=tuple(found.get("consumerGroups", ())),
        max_age=min(filter(None, ages), default=math.inf),
        redrives=bool(options.get("redriveQueue")), consumer_retries=limits.get("retryLimit"),
        consumer_deliveries=limits.get("maxDeliveries", 0))
