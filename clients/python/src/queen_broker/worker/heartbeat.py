"""Regularly tells the broker that this worker is alive, and what it is doing.

A heartbeat has the worker's queues, tasks and slots, and its longest-running jobs. Operators see it
in the list of workers, and other workers read the tasks from there (see `hookless_tasks`).
`Control` starts and stops it.
"""
import asyncio
import os
import socket
from bisect import bisect
from datetime import datetime, timezone
from itertools import accumulate, zip_longest
from time import monotonic, time
from typing import Any

from ..base.arguments import to_json
from ..errors import BrokerError, QueenError
from ..version import __version__
from .common.logs import worker_logger
from .common.state import WorkerState
from .schedule.pool import Pool

log = worker_logger("reports")

_INTERVAL = 8  # seconds, unless the broker names another
# The broker accepts 100 queues, 10 jobs and 64 KiB in a heartbeat. Task names get a part of that.
_MAX_QUEUES = 100
_MAX_JOBS = 10
_MAX_TASK_BYTES = 20_000
# The seconds that are reported for a job without a timeout, because JSON has no infinity.
_MAX_TIMEOUT = 10**9


class Heartbeat:
    """Sends the heartbeats of one worker. One that fails does not affect the jobs."""

    def __init__(self, state: WorkerState, app: str | None, pools: list[Pool]) -> None:
        self._state = state
        self._pools = pools
        self._may_send = False
        """Whether a broker has passed the check of its version, and has rejected no heartbeat."""
        self._fields = {
            "id": state.id, "app": app, "host": socket.gethostname(), "pid": os.getpid(),
            "library": f"python/{__version__}", "startedAt": _to_text(time())}

    async def keep(self) -> None:
        """Sends heartbeats until it is cancelled, or one is rejected as invalid or forbidden."""
        while True:
            interval = _INTERVAL
            try:
                await self._state.transport.check_version()
                self._may_send = True
                response = await self._send(stopped=False)
                interval = max(response["intervalMs"] / 1000, 1)
            except QueenError as error:
                if isinstance(error, BrokerError) and error.status in (400, 403):
                    self._may_send = False
                    return log.warning("operators will not see this worker: %s", error)
            await asyncio.sleep(interval)

    async def stop(self) -> None:
        """Sends the last heartbeat, which says that the worker has stopped."""
        try:
            if self._may_send:
                await self._send(stopped=True)
        except QueenError as error:
            log.info("cannot report that the worker has stopped: %s", error)

    async def _send(self, stopped: bool) -> Any:
        """Sends one heartbeat, and returns the response."""
        running = sorted((call for pool in self._pools for call in pool.slots.running),
                         key=lambda call: call.created_at)
        # Queues take turns, so that the long jobs of one do not hide those of another.
        by_queue = [[call for call in running if call.job.queue == queue]
                    for queue in dict.fromkeys(call.job.queue for call in running)]
        longest = [call for turn in zip_longest(*by_queue) for call in turn if call]
        # The worker's total of slots leaves out the pools with a `source`, which run failure hooks.
        of_jobs = [pool for pool in self._pools if not pool.subscription.source]
        report = {
            **self._fields, "stopped": stopped, "running": len(running), "queues": self._queues(),
            "slots": self._slots(of_jobs), "labels": self._state.options.label_text,
            "sharesSlots": len(of_jobs) > 1 and of_jobs[0].scheduler.turns.is_shared,
            "jobs": [{"queue": (job := call.job).queue, "taskName": job.task, "jobId": job.job_id,
                      "partitionId": job.partition_id, "offset": job.offset,
                      "startedAt": _to_text(time() - monotonic() + call.created_at),
                      "timeoutMs": round(min(call.handler.timeout, _MAX_TIMEOUT) * 1000)}
                     for call in longest[:_MAX_JOBS]]}
        # With a deadline of now, each broker is tried only once.
        return await self._state.transport.request("workers", to_json(report), expect="intervalMs",
                                                   deadline=monotonic())

    def _slots(self, pools: list[Pool]) -> int:
        """Returns how many calls these pools can run at once, given the slots that they share."""
        slots = sum(pool.slots.concurrency for pool in pools)
        slots = min(slots, self._state.options.slots or slots)
        processes = self._state.options.processes
        return min(slots, processes.count) if processes else slots

    def _queues(self) -> list[object]:
        """Describes each queue, with as many names of its tasks as fit in the heartbeat."""
        names: dict[str, list[str]] = {}
        for each in (pool.subscription for pool in self._pools[:_MAX_QUEUES]):
            # A queue of failure notices belongs to the queue `source`. It lists only the tasks for
            # which this worker has nothing but hooks, because the others are listed under `source`.
            run = set(names.get(each.source, ())) if each.source else ()
            names.setdefault(each.queue, []).extend(
                name for name in each.handlers if name not in run)
        with_fallback = {pool.subscription.queue for pool in self._pools
                         if pool.subscription.fallback}
        queues: list[object] = []
        room = _MAX_TASK_BYTES
        for name, tasks in names.items():
            sizes = list(accumulate(len(to_json(task).encode()) for task in tasks))
            # `sizes` has running totals, so this keeps the first names that fit in `room` together.
            listed = tasks[:bisect(sizes, room)]
            room -= sizes[len(listed) - 1] if listed else 0
            queues.append({"name": name, "tasks": listed, "moreTasks": len(listed) < len(tasks),
                           **({"fallback": True} if name in with_fallback else {}),
                           **self._load(name)})
        return queues

    def _load(self, queue: str) -> dict[str, object]:
        """Returns the statistics of a queue, over all consumer groups that this worker serves."""
        pools = [pool for pool in self._pools if pool.subscription.queue == queue]
        return {"slots": self._slots(pools),
                "running": sum(len(pool.slots.running) for pool in pools),
                "failedInARow": max(pool.endings.failed_in_a_row for pool in pools),
                "groups": list(map(_group, pools))}


def _group(pool: Pool) -> dict[str, object]:
    """Describes a pool's consumer group, and whether it waits for shared slots or for a batch."""
    name = pool.subscription.group or None
    if pool.scheduler.turns.keeps_waiting(pool.scheduler):
        return {"name": name, "waitsFor": "slots"}
    if wait := pool.batches.filling_wait:
        return {"name": name, "waitsFor": "batch", "waitMs": round(wait * 1000)}
    return {"name": name, "waitsFor": None}


def _to_text(timestamp: float) -> str:
    return datetime.fromtimestamp(timestamp, timezone.utc).isoformat(timespec="milliseconds")
