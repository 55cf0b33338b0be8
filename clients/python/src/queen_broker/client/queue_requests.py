"""The requests behind the methods of a Queue and a Group."""
import logging
from collections.abc import AsyncIterator, Awaitable, Callable
from datetime import datetime
from time import monotonic
from typing import Any
from urllib.parse import quote, urlencode

from ..base.arguments import to_json
from ..base.iso import parse_time
from ..base.options import Warnings
from ..errors import BrokerError, is_not_found
from ..protocol.queues import Declaration, load_settings, queue_path, read_queue
from ..protocol.transport import Transport
from ..protocol.workers import list_workers
from .groups import DeadLetter, GroupCounts
from .status import to_status
from .queue_state import (
    NO_JOBS,
    FoundJob,
    ListedJob,
    QueueCounts,
    Removal,
    Search,
    State,
    WorkerInfo,
    to_counts,
    to_removal,
)

log = logging.getLogger(__name__)

_MAX_PAGE = 1000  # the broker's limit
# Stands in for every response about a declared queue that does not exist yet.
_UNUSED = {**NO_JOBS, "paused": False, "jobs": [], "replayed": 0, "deleted": 0, "changed": 0,
           "lagSeconds": 0, "examined": 0, "started": 0, "states": {}, "schedules": [], "paths": []}


class QueueRequests:
    def __init__(
        self, transport: Transport, timeout: float, name: str, declared: Declaration | None,
        warnings: Warnings,
    ) -> None:
        self._warnings = warnings
        self._transport = transport
        self._timeout = timeout
        self._name = name
        self._declared = None if declared is None or declared.is_empty else declared
        self._path = queue_path(name)
        self._jobs_path = f"jobs/{quote(name, safe='')}"

    def group(self, name: str) -> "GroupRequests":
        return GroupRequests(self, name)

    async def pause(self) -> None:
        if self._declared:  # the pause must hold for the first job too
            await load_settings(self._transport, self._declared, deadline=self._deadline())
        await self._request(f"{self._path}/pause", "queue", "")

    async def resume(self) -> None:
        await self._request(f"{self._path}/resume", "queue", "")

    async def is_paused(self) -> bool:
        return bool((await self._request(f"{self._path}/options", "paused"))["paused"])

    async def purge(self) -> None:
        await self._request(f"{self._path}/purge", "queue", "")

    async def remove_waiting(self) -> int:
        return int((await self._request(f"{self._path}/remove-waiting", "removed", ""))["removed"])

    async def remove_matching(self, search: Search, unfinished: bool, dry_run: bool) -> Removal:
        pages = self._scan("remove-matching", search, unfinished=unfinished or None, dryRun=dry_run)
        return to_removal([page async for page in pages], unfinished)

    async def find(self, search: Search, state: str | None, limit: int) -> list[FoundJob]:
        jobs: list[Any] = []
        async for page in self._scan("find-jobs", search, state=state, limit=min(limit, _MAX_PAGE)):
            jobs += page["jobs"]
            if len(jobs) >= limit:
                break
        jobs.sort(key=lambda job: job["createdAt"] or "", reverse=True)
        return [FoundJob(**vars(_to_listed({"attempts": 0, **job}))) for job in jobs[:limit]]

    async def counts(self) -> QueueCounts:
        await self._point_to_groups()
        return to_counts(await self._request(f"{self._path}/counts", "waiting"))

    async def jobs(
        self, state: State | None, task: str | None, limit: int, with_args: bool
    ) -> list[ListedJob]:
        await self._point_to_groups()
        jobs: list[Any] = []
        async for page in _pages(
                lambda query: self._request(f"{self._jobs_path}?{urlencode(query)}", "jobs"),
                state=state, taskName=task, limit=min(limit, _MAX_PAGE),
                all="true" if with_args else None):
            jobs += page["jobs"][:limit - len(jobs)]
            if len(jobs) >= limit:
                break
        return [_to_listed(job) for job in jobs]

    async def workers(self) -> list[WorkerInfo]:
        reports = await list_workers(self._name, lambda path: self._request(path, "workers"))
        return [_to_worker(each) for each in reports if each["state"] == "live"]

    async def retry_failed(self, task: str | None) -> int:
        return await self._change_all("dlq/replay", "replayed", queue=self._name, taskName=task,
                                      toGroup=True)

    async def clear_failed(self, task: str | None) -> int:
        await self._point_to_groups()
        count = await self._change_all("dlq/delete", "deleted", queue=self._name, taskName=task,
                                       consumerGroup="__QUEUE_MODE__")
        await self._change_all(self._jobs_path, "changed", action="delete", state="dead",
                               taskName=task)
        return count

    async def _scan(self, route: str, search: Search, **fields: object) -> AsyncIterator[Any]:
        examined = 0
        async for page in _pages(
                lambda body: self._request(f"{self._path}/{route}", "examined", to_json(body)),
                args=search.args, taskName=search.task, **fields):
            examined += page["examined"]
            if page.get("unreadable"):
                log.warning("the broker cannot read %d jobs of queue %s, so the search skips them",
                            page["unreadable"], self._name)
            if search.progress:
                search.progress(examined)
            yield page

    async def _point_to_groups(self) -> None:
        if self._declared and self._declared.defaults:  # it has tasks
            return
        found = await read_queue(self._transport, self._name, self._deadline())
        if groups := found.get("consumerGroups"):
            self._warnings.warn(
                f"queue {self._name} has the consumer groups {', '.join(groups)}, which its own "
                f"counts, jobs and clear_failed leave out; use its group({groups[0]!r})")

    async def _change_all(self, path: str, count: str, **filters: object) -> int:
        pages = _pages(lambda body: self._request(path, count, to_json(body)), **filters)
        total = 0
        async for page in pages:
            total += page[count]
            for each in page.get("skipped", ()):
                log.warning("skipped dead letter %s of queue %s: %s",
                            each["id"], self._name, each["reason"])
        return total

    async def _request(self, path: str, expect: str, body: str | None = None) -> Any:
        try:
            return await self._transport.request(path, body, expect=expect,
                                                 deadline=self._deadline())
        except BrokerError as error:
            if not (self._declared and is_not_found(error)):
                raise
            return _UNUSED

    def _deadline(self) -> float:
        return monotonic() + self._timeout


class GroupRequests:
    def __init__(self, queue: QueueRequests, name: str) -> None:
        self._queue = queue
        self._name = name
        self._filter = {"queue": queue._name, "consumerGroup": name}
        self._path = f"consumer-groups/{quote(name, safe='')}/queues/{quote(queue._name, safe='')}"

    async def counts(self) -> GroupCounts:
        found = await self._queue._request(
            f"{self._queue._path}/counts?{urlencode({'group': self._name})}", "lagSeconds")
        return GroupCounts(found["waiting"], found["running"], found["ready"], found["dead"],
                           found["waiting"] + found["running"], found["lagSeconds"])

    async def dead_letters(self, limit: int) -> list[DeadLetter]:
        async def read(query: Any) -> Any:
            page = await self._queue._request(f"dlq?{urlencode(query)}", "messages")
            return page | page["pagination"]

        found: list[Any] = []
        async for page in _pages(read, **self._filter, limit=min(limit, _MAX_PAGE)):
            found += page["messages"]
            if len(found) >= limit:
                break
        return [DeadLetter(each["id"], each["partition"], each.get("data"), each.get("headers", {}),
                           each["errorMessage"], each.get("errorType"),
                           parse_time(each["failedAt"])) for each in found[:limit]]

    async def retry_failed(self, to: str | None) -> int:
        return await self._queue._change_all("dlq/replay", "replayed", **self._filter,
                                             toGroup=True if to is None else to)

    async def clear_failed(self) -> int:
        return await self._queue._change_all("dlq/delete", "deleted", **self._filter)

    async def seek(self, time: datetime | None) -> None:
        body = to_json({"timestamp": time.isoformat()}) if time else to_json({"toEnd": True})
        if await self._queue._request(f"{self._path}/seek", "success", body) is _UNUSED:
            log.warning("queue %s has no partition, so the seek of group %s has no effect",
                        self._queue._name, self._name)

    async def seek_partition(self, partition: str, offset: int) -> int:
        response = await self._queue._transport.request(
            f"{self._path}/partitions/{quote(partition, safe='')}/seek",
            to_json({"offset": offset}), expect="targetOffset", deadline=self._queue._deadline())
        return int(response["targetOffset"])


def _to_listed(job: Any) -> ListedJob:
    return ListedJob(**vars(to_status(job)))


def _to_worker(report: Any) -> WorkerInfo:
    get = report.get
    tasks = [task for queue in report["queues"] for task in queue.get("tasks") or ()]
    return WorkerInfo(report["id"], get("app"), get("host"), get("pid"), get("slots"),
                      get("running"), tasks, parse_time(report["seenAt"]))


async def _pages(read: Callable[[Any], Awaitable[Any]], **filters: object) -> AsyncIterator[Any]:
    fields = {name: value for name, value in filters.items() if value is not None}
    while True:
        yield (page := await read(fields))
        if not page.get("next"):
            return
        fields["after"] = page["next"]
