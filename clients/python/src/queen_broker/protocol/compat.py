"""Finds out what an older broker lacks, and adapts requests and responses to it.

Other modules pass the features on, and may `require` one. Only this module branches on them.
"""
from __future__ import annotations

import logging
import math
import re
from collections.abc import Awaitable, Callable, Collection, Mapping
from datetime import datetime
from time import time
from typing import TYPE_CHECKING, Any

from ..base.arguments import MAX_STORED, to_json
from ..base.durations import LONGEST_WAIT, MAX_WAIT, Duration, milliseconds
from ..errors import BrokerError, QueenError, StepError

if TYPE_CHECKING:
    from .transport import Transport

log = logging.getLogger(__name__)

Features = frozenset[str]

ALL_FEATURES: Features = frozenset([
    "allJobs",
    "declarations",
    "entities",
    "gather",
    "groups",
    "interruptions",
    "jobCounts",
    "jobData",
    "jobSearch",
    "limits",
    "liveWorkers",
    "notices",
    "output",
    "ownedChildren",
    "refunds",
    "removeUnfinished",
    "replayToGroup",
    "reschedule",
    "sagas",
    "seekToOffset",
    "slidingWindows",
    "stoppedChildren",
    "weights",
    "workerDetails",
    "workerHealth",
    "workers",
    "workflows",
])
"""Those that this library uses."""
DEFAULT_TENANT = "00000000-0000-0000-0000-000000000001"
TOO_OLD = "the broker is too old"

# The feature that a queue option needs.
_OPTIONS = {
    **dict.fromkeys(
        ("keyed", "maxRunning", "rate", "rateBurst", "partitionRate", "partitionRateBurst"),
        "limits"),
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


async def after_upgrade(
    transport: Transport, known: Features, deadline: float = math.inf
) -> Features:
    """Asks again, unless the broker had every feature."""
    return known if known >= ALL_FEATURES else await features(transport, deadline)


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


def is_not_found(error: BrokerError) -> bool:
    """Whether a 404 is about the queue or job, and not about the route."""
    return error.status == 404 and not error.unknown_route


def error_code(status: int, body: Mapping[str, object]) -> object:
    """Before 0.3.0, the rejection of a queue's options has no code."""
    return body.get("code", "bad_request" if status == 400 and "invalid" in body else None)


def reports_hooks(library: str | None) -> bool:
    """Whether a worker lists the tasks for which it has only hooks, as it does from 0.5.0 on."""
    return not re.search(r"/0\.[0-4]\.", library or "")


def is_suspended(job: Any) -> bool:
    return bool(job.get("suspended", job.get("waitsFor")))


def messages_of(listing: Any) -> Any:
    if "messages" not in listing:
        raise QueenError(too_old_for("messages"))
    return listing["messages"]


def require_repair(known: Features, options: Collection[str]) -> None:
    """An older broker would ignore these options, and retry the job as it is."""
    feature = "sagas" if "restart" in options or "force" in options else "workflows"
    require(known, feature, "the options of retry")


def has_notices(known: Features) -> bool:
    return "notices" in known


def records_hooks(known: Features) -> bool:
    return "sagas" in known


def has_holds(known: Features) -> bool:
    return "limits" in known


def unstarted_fields(known: Features) -> str:
    """Returns the members of an ack that refund the rate of a job that has not started."""
    return ',"started":false' if "refunds" in known else ""


def gather_query(known: Features, gather: float) -> dict[str, int]:
    """Returns the parameter with which the broker may hold a waiting pop for `gather` seconds."""
    return {"gather": math.ceil(gather * 1000)} if gather and "gather" in known else {}


def keeps_interruptions(known: Features) -> bool:
    """Whether an ack may say that the job that it postpones had started."""
    return "interruptions" in known


def ack_members(is_current: bool, run: str, outcome: Any) -> tuple[str, Any]:
    """Leaves out the description of the run and the error's type, if the broker rejects them."""
    return (run, outcome) if is_current else ("", _without(outcome, "errorType"))


async def report_worker(
    transport: Transport, known: Features, report: dict[str, Any], deadline: float
) -> Any:
    """Returns None if the broker has no list of workers."""
    if "workers" not in known:
        return None
    if "workerHealth" not in known:
        report = {**_without(report, "sharesSlots"),
                  "queues": [_without(queue, "failedInARow") for queue in report["queues"]]}
    if "workerDetails" not in known:
        report = {**report, "jobs": [_without(job, "timeoutMs") for job in report["jobs"]],
                  "queues": [_without(queue, "slots", "running") for queue in report["queues"]]}
    return await transport.request("workers", to_json(report), expect="intervalMs",
                                   deadline=deadline)


def _without(fields: Mapping[str, Any], *names: str) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if name not in names}


def known_options(known: Features, options: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in options.items() if _has_option(known, name)}


def _has_option(known: Features, option: str) -> bool:
    return option not in _OPTIONS or _OPTIONS[option] in known


def supported_options(
    known: Features, queue: str, options: Mapping[str, Any], limits: Collection[str],
    is_worker: bool,
) -> dict[str, Any]:
    """Returns the options that the broker knows. A worker must not start without its `limits`."""
    supported = {}
    for name, value in options.items():
        # The broker itself rejects any other option that it does not know.
        if _has_option(known, name) or not (name in limits or name == "weights"):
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
            if not is_not_found(error):
                raise
            return {}

    try:
        return await read("/options"), True
    except BrokerError as error:
        if not lacks_route(error):
            raise
    return await read("?limit=1"), False


def obstacle_to_declaring(is_current: bool) -> str | None:
    return None if is_current else TOO_OLD


def counts_failures(known: Features, is_current: bool, is_cumulative: bool) -> bool:
    """Whether pops report a message's failures."""
    return is_current and ("groups" in known or not is_cumulative)


def takes_retry_limit(is_current: bool) -> bool:
    """Whether an ack's own limit replaces the queue's."""
    return is_current


def may_poll_settings(is_current: bool, is_ordered: bool) -> bool:
    """An older broker reads every partition for them, and an ordered queue may have many."""
    return is_current or not is_ordered


def tenant_of(identity: Any, wanted: str | None) -> str:
    """Reads the response of /auth/me, in which an older broker names only the token's tenant."""
    of_token = identity["clusters"][0]["tenant_id"]
    return str(identity.get("tenant") or (of_token == DEFAULT_TENANT and wanted) or of_token)


def knows_live_workers(known: Features) -> bool:
    return "liveWorkers" in known


async def declare_version(
    transport: Transport, known: Features, fields: Mapping[str, object], deadline: float
) -> Any:
    """Returns None if the broker has no versions. During an upgrade, only some brokers have them,
    or take the worker's id."""
    if "declarations" not in known:
        return None
    body = to_json(fields if knows_live_workers(known) else _without(fields, "worker"))
    try:
        return await transport.request("declarations", body, expect="status", deadline=deadline)
    except BrokerError as error:
        if knows_live_workers(known) and "unknown field worker" in str(error):
            return await declare_version(transport, known - {"liveWorkers"}, fields, deadline)
        if not lacks_route(error):
            raise
        return None


def supported_timer(known: Features, is_current: bool, timer: dict[str, Any]) -> dict[str, Any]:
    timer = timer if is_current else _without(timer, "taskName")
    return timer if "workflows" in known else _without(timer, "track")


def repeats_timers(known: Features, owner: str | None, has_timers: bool) -> bool:
    """A broker without versions has no use for the declarations of an App without a name."""
    return bool(owner) or has_timers and "declarations" in known


def timer_declaration(
    known: Features, owner: str | None, timers: list[dict[str, Any]], retention_ms: int,
    worker: str,
) -> dict[str, object]:
    """A broker without versions takes only the names of timers, and only from an owner."""
    if "declarations" in known:
        identity = {"worker": worker} if knows_live_workers(known) else {}
        return {"owner": owner, "timers": timers, "retentionMs": retention_ms, **identity}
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


def lists_children_for_hooks(known: Features) -> bool:
    return "stoppedChildren" in known


class StepDialect:
    """What a broker understands of steps.

    Without `workflows`, it saves only values, and a job has one wait at a time. Without `sagas`, it
    has no messages, no steps without a value, and no waits of over 90 days.
    """

    def __init__(self, known: Features) -> None:
        self._known = known

    @property
    def listing_path(self) -> str:
        return steps_query(self._known) if "workflows" in self._known else "steps"

    @property
    def max_value(self) -> int:
        """The bytes of a step's value."""
        return 2**20 if "workflows" in self._known else MAX_STORED

    @property
    def releases_waits(self) -> bool:
        """Whether a wait can give back the signal or message that it has taken."""
        return "ownedChildren" in self._known

    def learn(self, listing: Any) -> None:
        """The brokers may have changed since the worker asked."""
        others = self._known - {"workflows"}
        self._known = others | {"workflows"} if "pending" in listing else others

    def require_workflows(self) -> None:
        require(self._known, "workflows", "workflows")

    def stores(self, kind: str) -> bool:
        """Whether the broker has records of this kind, which is not `step`."""
        return ("sagas" if kind in ("unstorable", "interrupted") else "workflows") in self._known

    def kind_of(self, entry: Any) -> str | None:
        """Returns None if the broker does not tell steps from signals."""
        return entry["kind"] if "workflows" in self._known else None

    def save_fields(
        self, kind: str, parent: str | None, numbers: Mapping[str, int], renews: bool
    ) -> str:
        """Returns JSON members, each after a comma. The encoder would cost a tenth of a step."""
        if "workflows" not in self._known:
            return ""
        fields = f',"kind":"{kind}"' + (f',"parent":{to_json(parent)}' if parent else "")
        for key in numbers:
            fields += f',"{key}":{numbers[key]}'
        return fields + ',"renew":true' if renews else fields

    def check_wait(self, wait: Mapping[str, Any]) -> None:
        if "topics" in wait and "sagas" not in self._known:
            raise StepError(too_old_for("receive"))
        if "workflows" not in self._known and wait.get("signals") != [wait["name"]]:
            raise StepError(too_old_for("wait_for_any"))

    def timeout(self, length: Duration) -> dict[str, Any]:
        """Like `deadline` and `join_timeout`, it returns the field that limits a wait."""
        longest = LONGEST_WAIT if "sagas" in self._known else MAX_WAIT
        return {"timeoutMs": milliseconds("a wait", length, longest)}

    def deadline(self, until: datetime) -> dict[str, Any]:
        if "workflows" in self._known:
            return {"until": until.isoformat(timespec="milliseconds")}
        return self.timeout(max(until.timestamp() - time(), 0))

    def owns_children(self, warn: Callable[[str], None]) -> bool:
        if "ownedChildren" not in self._known and "stoppedChildren" in self._known:
            warn(f"{TOO_OLD} to stop a child with cancel_on_timeout that has lost a race, or whose "
                 "error its parent has caught")
        return "ownedChildren" in self._known

    def join_timeout(self, length: Duration | None, cancels: bool, owns: bool) -> dict[str, Any]:
        if cancels and "stoppedChildren" not in self._known:
            raise StepError(too_old_for("cancel_on_timeout"))
        fields = {key: True for key, on in [("cancelOnTimeout", cancels), ("owned", owns)] if on}
        if length is None:
            return fields
        if "sagas" not in self._known:
            raise StepError(too_old_for("the timeout of children"))
        return self.timeout(length) | fields

    def pollable(self, waits: list[Any]) -> list[Any]:
        """Returns those that the broker can check without suspending their job."""
        return waits if "workflows" in self._known else []

    def suspension(self, waits: list[Any], pause: float | None, priority: int) -> dict[str, Any]:
        """Returns the write that suspends a job, for at most `pause` seconds."""
        if "workflows" not in self._known:
            return {"op": "wait", "name": waits[0]["name"],
                    "timeoutMs": waits[0].get("timeoutMs", MAX_WAIT * 1000)}
        timeout = {} if pause is None else {"timeoutMs": math.ceil(pause * 1000)}
        raised = {"priority": priority} if priority and "stoppedChildren" in self._known else {}
        return {"op": "await", "waits": waits, "suspend": True, **timeout, **raised}
