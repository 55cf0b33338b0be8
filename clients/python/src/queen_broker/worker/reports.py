"""Reports the worker and its longest-running jobs to the broker, for operators."""
import asyncio
import logging
import os
import socket
from bisect import bisect
from datetime import datetime, timezone
from itertools import accumulate, zip_longest
from time import monotonic, time
from typing import Any

from ..base.arguments import to_json
from ..errors import BrokerError, QueenError
from ..protocol.compat import Features, after_upgrade, report_worker
from ..protocol.workers import takes_groups, takes_labels
from ..version import __version__
from .pool import Pool
from .state import WorkerState

log = logging.getLogger(__name__)

_INTERVAL = 8  # seconds, unless the broker names another
# The broker's limits are 100 queues, 10 jobs and 64 KiB.
_MAX_QUEUES = 100
_MAX_JOBS = 10
_MAX_TASK_BYTES = 20_000
_MAX_TIMEOUT = 10**9  # seconds; JSON has no infinity


class Reports:
    """A report that fails does not affect the work."""

    def __init__(self, state: WorkerState, app: str | None, pools: list[Pool]) -> None:
        self._state = state
        self._pools = pools
        self._features: Features = frozenset()
        self._fields = {
            "id": state.id, "app": app, "host": socket.gethostname(), "pid": os.getpid(),
            "library": f"python/{__version__}", "startedAt": _to_text(time())}

    async def keep(self) -> None:
        while True:
            interval = _INTERVAL
            try:
                self._features = await after_upgrade(self._state.transport, self._features)
                if response := await self._send(False):
                    interval = max(response["intervalMs"] / 1000, 1)
            except QueenError as error:
                if isinstance(error, BrokerError) and error.status in (400, 403):
                    self._features = frozenset()
                    return log.warning("operators will not see this worker: %s", error)
            await asyncio.sleep(interval)

    async def stop(self) -> None:
        try:
            await self._send(True)
        except QueenError as error:
            log.info("cannot report that the worker has stopped: %s", error)

    async def _send(self, stopped: bool) -> Any:
        running = sorted((slot for pool in self._pools for slot in pool.running),
                         key=lambda slot: slot.created_at)
        # Queues take turns, so that the long jobs of one do not hide those of another.
        by_queue = [[slot for slot in running if slot.job.queue == queue]
                    for queue in dict.fromkeys(slot.job.queue for slot in running)]
        longest = [slot for turn in zip_longest(*by_queue) for slot in turn if slot]
        of_jobs = [pool for pool in self._pools if not pool.subscription.source]
        report = {
            **self._fields, "stopped": stopped, "running": len(running), "queues": self._queues(),
            "slots": self._slots(of_jobs),
            "sharesSlots": len(of_jobs) > 1 and of_jobs[0].turns.is_shared,
            "jobs": [{"queue": (job := slot.job).queue, "taskName": job.task, "jobId": job.job_id,
                      "partitionId": job.partition_id, "offset": job.offset,
                      "startedAt": _to_text(time() - monotonic() + slot.created_at),
                      "timeoutMs": round(min(slot.handler.timeout, _MAX_TIMEOUT) * 1000)}
                     for slot in longest[:_MAX_JOBS]]}
        if takes_labels(self._features):
            report["labels"] = self._state.options.label_text
        return await report_worker(self._state.transport, self._features, report, monotonic())

    def _slots(self, pools: list[Pool]) -> int:
        slots = sum(pool.concurrency for pool in pools)
        slots = min(slots, self._state.options.slots or slots)
        processes = self._state.options.processes
        return min(slots, processes.count) if processes else slots

    def _queues(self) -> list[object]:
        names: dict[str, list[str]] = {}
        for each in (pool.subscription for pool in self._pools[:_MAX_QUEUES]):
            # A notice queue lists the tasks for which this worker has only hooks.
            run = set(names.get(each.source, ())) if each.source else ()
            names.setdefault(each.queue, []).extend(
                name for name in each.handlers if name not in run)
        queues: list[object] = []
        room = _MAX_TASK_BYTES
        for name, tasks in names.items():
            sizes = list(accumulate(len(to_json(task).encode()) for task in tasks))
            listed = tasks[:bisect(sizes, room)]
            room -= sizes[len(listed) - 1] if listed else 0
            queues.append({"name": name, "tasks": listed, "moreTasks": len(listed) < len(tasks),
                           **self._load(name)})
        return queues

    def _load(self, queue: str) -> dict[str, object]:
        pools = [pool for pool in self._pools if pool.subscription.queue == queue]
        return {"slots": self._slots(pools), "running": sum(len(pool.running) for pool in pools),
                "failedInARow": max(pool.failed_in_a_row for pool in pools),
                **({"groups": list(map(_group, pools))} if takes_groups(self._features) else {})}


def _group(pool: Pool) -> dict[str, object]:
    name, turns = pool.subscription.group or None, pool.turns
    if (turns.is_shared and turns.taken > len(pool.running) and pool.wanted
            and turns.free_for(pool) <= 0):
        return {"name": name, "waitsFor": "slots"}
    if wait := pool.batches.filling_wait:
        return {"name": name, "waitsFor": "batch", "waitMs": round(wait * 1000)}
    return {"name": name, "waitsFor": None}


def _to_text(timestamp: float) -> str:
    return datetime.fromtimestamp(timestamp, timezone.utc).isoformat(timespec="milliseconds")
