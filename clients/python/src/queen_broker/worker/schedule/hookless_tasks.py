"""Finds the tasks of other programs for which no worker has a failure hook of the task's own.

A *failure notice* is a message that describes a dead job. `Admission` postpones the notice of a
task that this worker does not know, because a worker with newer code may have a hook for it. That
wait is pointless for a *hookless* task: one that a live worker runs, and that no reader of the
notices knows. The App's own hooks, those of `app.on_failure`, then run at once.

For example, a TypeScript worker without any hook runs `resize` on a queue that it shares with this
App. When a `resize` job dies, this App's hooks need not wait for a better one.

The facts come from the broker's list of workers, which is read after a pop of such notices.
"""
import math
from collections.abc import Iterable
from time import monotonic
from typing import Any

from ...errors import QueenError
from ...jobs.notices import failed_task
from ...jobs.registry import Subscription
from ...protocol.transport import Transport
from ...protocol.workers import list_workers
from ..common.logs import worker_logger

log = worker_logger("hookless_tasks")

# The seconds for which the list is reused. A notice is postponed for at least 5 s, so it finds a
# new list when it returns.
_MAX_AGE = 4


class HooklessTasks:
    """The hookless tasks for one subscription. Only one that reads notices has any."""

    def __init__(self, transport: Transport, subscription: Subscription) -> None:
        self._transport = transport
        self._subscription = subscription
        self._names: set[str] = set()
        self._read_at = -math.inf

    def covers(self, notice: object) -> bool:
        """Whether a notice's payload names a hookless task. Any thread may call this."""
        return failed_task(notice) in self._names

    async def update_for(self, messages: Iterable[Any]) -> None:
        """Lists the workers again if a popped notice names an unknown task, and the list is old.

        Only an App with hooks of its own needs the list.
        """
        subscription = self._subscription
        # `source` is the queue of the failed jobs, and `subscription.queue` that of their notices.
        if not (subscription.source and subscription.on_failure):
            return
        unknown = {failed_task(each["data"]) for each in messages} - {None, *subscription.handlers}
        if not unknown or monotonic() < self._read_at + _MAX_AGE:
            return
        self._names = set()  # if the requests fail, no task counts as hookless
        try:
            # The readers are listed last. Otherwise a worker that starts between the two requests
            # would seem to run its tasks without reading their notices.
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
    """Returns the tasks that a live one of the `runners` has, and that none of the `readers` knows.

    The runners consume the queue, and the readers its notices. A reader counts for as long as the
    broker lists it, because one that has stopped may be restarting.
    """
    reader_ids = {each["id"] for each in readers}
    run: set[str] = set()
    known: set[str] = set()
    for worker in (*runners, *readers):
        for queue in worker["queues"]:
            if worker["id"] not in reader_ids:
                run.update(queue["tasks"] if worker["state"] == "live" else ())
            elif queue["moreTasks"]:  # this reader's list is cut off, so it may know any task
                return set()
            else:
                known.update(queue["tasks"])
    return run - known
