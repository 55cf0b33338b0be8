"""Declares the App's queue options and schedules, at the start and for as long as the worker runs.

A *declaration* tells the broker what this worker's code says about a queue. Its content is a
*version*. During a deploy, workers declare different versions, and the broker applies the newest
one among the live workers. A worker counts as live for the *retention period* after each
declaration, so it repeats them.

`Control` uses this file, and `timers` does the same for schedules. docs/reference/declarations.md
has the rules.
"""
import asyncio
import math
import os
from time import monotonic
from urllib.parse import quote
from uuid import uuid4

from ...base.arguments import to_json
from ...errors import BrokerError, QueenError, describe
from ...jobs.registry import Registry
from ...protocol.queues import Declaration, load_settings, log_warnings
from ...protocol.transport import Transport
from ..common.logs import worker_logger
from .timers import Timers

log = worker_logger("declarations")

_DECLARATIONS_PER_RETENTION = 5  # a guess; a worker thus stays live if a few of them fail
_STOP_TIMEOUT = 3  # seconds; a guess


class Declarations:
    """The declarations of one worker. Call `start_queues`, `start_schedules`, `keep` and `stop`."""

    def __init__(
        self, transport: Transport, registry: Registry, consumed: set[str], is_restricted: bool
    ) -> None:
        """`consumed` has the names of the queues that the worker pops from.

        `is_restricted` says whether the option `queues` limits the worker to some of the App's.
        """
        self._transport = transport
        self._registry = registry
        self._retention = float(os.environ.get("QUEEN_SCHEDULE_RETENTION") or 300)
        if not 0 < self._retention < math.inf:
            raise ValueError("QUEEN_SCHEDULE_RETENTION must be a positive number of seconds")
        self._retention_ms = math.ceil(self._retention * 1000)
        # The worker declares the queues that it consumes, unless the code says nothing about them.
        # An unrestricted worker also declares every other queue to which `App.queue` gives options.
        self._queues = [each for name, each in registry.queues.items() if not each.is_empty and (
            name in consumed or (each.options is not None and not is_restricted))]
        self._worker = str(uuid4())
        """The worker's id in declarations. It is random, because containers may share a host name
        and a process id.
        """
        self._timers = Timers(transport, registry, consumed, self._retention_ms, self._worker)
        self._has_started = False
        self._problems: dict[str, str | None] = {}
        """The last problem with each queue's declaration, so that it is logged only once."""
        self._warnings: dict[str, list[str]] = {}
        """The warnings in the last response for each queue, so that they are logged only once."""

    async def start_queues(self) -> None:
        """Declares each queue for the first time, and waits for a broker if need be."""
        await self._transport.check_version()
        self._has_started = True
        for declared in self._queues:
            if not await self._declare(declared, is_first=True):
                # The broker has recorded no version, so configure the queue directly. This raises
                # if the worker must not run with the options as they are.
                await load_settings(self._transport, declared, declare=True, apply=True)

    async def start_schedules(self) -> None:
        await self._timers.start()

    async def keep(self) -> None:
        """Repeats the declarations until it is cancelled, and removes what the code no longer has.

        It removes schedules and queue options only after it has declared for a whole retention
        period without a gap. After an outage, the workers of another version thus have time to
        declare theirs again.
        """
        interval = self._retention / _DECLARATIONS_PER_RETENTION
        # The first and the last declaration of the current run without a gap.
        since = latest = monotonic()
        while True:
            await asyncio.sleep(interval)
            try:
                await asyncio.gather(*map(self._repeat, self._queues))
                if (now := monotonic()) - latest > 2 * interval:  # a whole round has been missed
                    since = now
                # `stale` has the queues whose options no worker of the App declares any more.
                stale = await self._timers.repeat(removes=now - since >= self._retention)
                latest = now
                await asyncio.gather(*map(self._withdraw, stale))
            except QueenError as error:
                latest = -math.inf  # an error counts as a gap
                log.warning("cannot declare the schedules, so old ones stay: %s", error)

    async def stop(self) -> None:
        """Ends this worker's declarations, so that an older version can apply at once.

        If that fails, they end after the retention period.
        """
        if not self._has_started:  # nothing has been declared
            return
        bodies = [to_json(dict(self._identity(each.queue), stopped=True)) for each in self._queues]
        requests = asyncio.gather(self._timers.stop(), *(
            self._transport.request("declarations", body, expect="status", deadline=monotonic())
            for body in bodies), return_exceptions=True)
        try:
            for result in await asyncio.wait_for(requests, _STOP_TIMEOUT):
                if isinstance(result, Exception):
                    raise result
        except (QueenError, asyncio.TimeoutError) as error:
            log.info("cannot end the worker's declarations: %s", describe(error))

    def _identity(self, queue: str) -> dict[str, object]:
        return {"queue": queue, "owner": self._registry.name or None, "worker": self._worker}

    async def _repeat(self, declared: Declaration) -> None:
        try:
            await self._declare(declared, is_first=False)
        except QueenError as error:
            self._report(declared.queue, str(error))

    async def _declare(self, declared: Declaration, is_first: bool) -> bool:
        """Declares one queue, and logs the changes and problems that the broker reports.

        Returns False if the worker may not declare, or if its role is too low for its first
        declaration.
        """
        # `options` come from `App.queue`. `defaults` are the library's for a queue of tasks, and
        # `implied` has what follows from the other values, such as individual acks.
        queue, keyed = declared.queue, {"keyed": True} if declared.keyed else {}
        fields = {
            **self._identity(queue), "retentionMs": self._retention_ms,
            "defaults": {**declared.defaults, **declared.implied, **keyed},
            "options": None if declared.options is None else {**declared.options, **keyed}}
        try:
            # A deadline of now means that each broker is tried only once.
            response = await self._transport.request(
                "declarations", to_json(fields), expect="status",
                deadline=math.inf if is_first else monotonic())
        except BrokerError as error:
            if error.status != 403:
                raise
            return False
        if is_first and response["status"] == "forbidden":
            return False
        if response["applied"]:
            log.info("queue %s has new values for %s", queue, ", ".join(response["applied"]))
        logged, self._warnings[queue] = self._warnings.get(queue, []), response.get("warnings", [])
        log_warnings(queue, (each for each in self._warnings[queue] if each not in logged))
        self._report(queue, response.get("detail"))
        return True

    async def _withdraw(self, queue: str) -> None:
        """Removes the App's declaration of a queue that none of its workers declares any more."""
        declared = self._registry.queues.get(queue)
        # If this worker's code has options for the queue, they are not obsolete. The workers that
        # declare them are only down.
        if declared and declared.options is not None:
            return
        path = f"declarations/{quote(queue, safe='')}/{quote(self._registry.name or '', safe='')}"
        try:
            await self._transport.request(path, method="DELETE", expect="applied",
                                          deadline=monotonic())
            log.info("removed the options of queue %s, which no worker declares", queue)
        except QueenError as error:
            self._report(queue, str(error))

    def _report(self, queue: str, problem: str | None) -> None:
        """Logs a problem with a queue's declaration, unless it is the same as the last time."""
        if problem and problem != self._problems.get(queue):
            log.warning("cannot apply the declaration of queue %s: %s", queue, problem)
        self._problems[queue] = problem
