"""Finds the tasks of other programs whose failure notices only this App's hooks will handle."""
import math
from collections.abc import Iterable
from time import monotonic
from typing import Any

from ...errors import QueenError
from ...jobs.notices import failed_task
from ...jobs.registry import Subscription
from ...protocol.compat import reports_hooks
from ...protocol.transport import Transport
from ...protocol.workers import list_workers
from ..common.logs import worker_logger

log = worker_logger("hookless_tasks")

_MAX_AGE = 4  # seconds; less than a notice is postponed for


class HooklessTasks:
    """The tasks that a live worker runs, and that no reader of the notices knows.

    A reader counts while the broker lists it, because one that has stopped may be restarting.
    The notice of any other unknown task waits, because a newer worker may have a hook for it.
    """

    def __init__(self, transport: Transport, subscription: Subscription) -> None:
        self._transport = transport
        self._subscription = subscription
        self._names: set[str] = set()
        self._read_at = -math.inf

    def covers(self, notice: object) -> bool:
        """Any thread may call this."""
        return failed_task(notice) in self._names

    async def update_for(self, messages: Iterable[Any]) -> None:
        """Lists the workers if the App's hooks would otherwise wait with one of these notices."""
        subscription = self._subscription
        if not (subscription.source and subscription.on_failure):
            return
        unknown = {failed_task(each["data"]) for each in messages} - {None, *subscription.handlers}
        if not unknown or monotonic() < self._read_at + _MAX_AGE:
            return
        self._names = set()
        try:
            # In this order, a worker that has just started cannot be only in the first list.
            runners = await self._list(subscription.source)
            self._names = _hookless(runners, await self._list(subscription.queue))
        except QueenError as error:
            log.warning("cannot list the workers of queue %s, so the failure notices of their "
                        "tasks wait: %s", subscription.source, error)
        self._read_at = monotonic()

    async def _list(self, queue: str) -> list[Any]:
        return await list_workers(queue, lambda path: self._transport.request(
            path, expect="workers", deadline=monotonic()))


def _hookless(runners: list[Any], readers: list[Any]) -> set[str]:
    reader_ids = {each["id"] for each in readers}
    run: set[str] = set()
    known: set[str] = set()
    for worker in (*runners, *readers):
        for queue in worker["queues"]:
            if worker["id"] not in reader_ids:
                run.update(queue["tasks"] if worker["state"] == "live" else ())
            elif queue["moreTasks"] or not reports_hooks(worker.get("library")):
                return set()  # it may know any task
            else:
                known.update(queue["tasks"])
    return run - known
