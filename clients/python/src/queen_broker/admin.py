"""Controls and inspects a queue."""
import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from concurrent.futures import Future
from time import monotonic
from typing import Any, Literal, NamedTuple, TypeVar
from urllib.parse import quote, urlencode

from .arguments import to_json
from .handle import JobState, JobStatus, to_status
from .producer import Producer
from .queues import queue_path

T = TypeVar("T")
State = JobState | Literal["suspended"]
_Request = Callable[..., Awaitable[Any]]

_MAX_PAGE = 1000  # the broker's limit


class QueueCounts(NamedTuple):
    """The unfinished jobs in a queue. Delayed and suspended jobs have not entered it yet."""

    waiting: int
    running: int
    ready: int
    """The waiting jobs that can start now."""
    limited: int
    """The waiting jobs that a limit holds back."""


class Queue:
    """Its methods raise BrokerError (404) if the queue does not exist."""

    def __init__(self, producer: Producer, name: str) -> None:
        self.name = name
        self._producer = producer

    def pause(self) -> None:
        """No job starts until `resume`. Running jobs go on, and enqueueing works."""
        self._post("pause").result()

    async def pause_async(self) -> None:
        await asyncio.wrap_future(self._post("pause"))

    def resume(self) -> None:
        self._post("resume").result()

    async def resume_async(self) -> None:
        await asyncio.wrap_future(self._post("resume"))

    def purge(self) -> None:
        """Deletes all unfinished jobs, and calls no failure hook."""
        self._post("purge").result()

    async def purge_async(self) -> None:
        await asyncio.wrap_future(self._post("purge"))

    def counts(self) -> QueueCounts:
        return self._call(self._counts).result()

    async def counts_async(self) -> QueueCounts:
        return await asyncio.wrap_future(self._call(self._counts))

    def jobs(self, *, state: State | None = None, task: str | None = None,
             limit: int = 100) -> list[JobStatus]:
        """Lists the tracked jobs, newest first."""
        return self._call(self._jobs, state, task, limit).result()

    async def jobs_async(self, *, state: State | None = None, task: str | None = None,
                         limit: int = 100) -> list[JobStatus]:
        return await asyncio.wrap_future(self._call(self._jobs, state, task, limit))

    def retry_failed(self, *, task: str | None = None) -> int:
        """Replays the dead letters, and returns their number."""
        return self._call(self._replay, task).result()

    async def retry_failed_async(self, *, task: str | None = None) -> int:
        return await asyncio.wrap_future(self._call(self._replay, task))

    def _call(self, function: Callable[..., Awaitable[T]], *arguments: object) -> Future[T]:
        return self._producer.call(lambda transport: function(
            lambda *request, expect: transport.request(
                *request, expect=expect, deadline=monotonic() + self._producer.timeout),
            *arguments))

    def _post(self, action: str) -> Future[None]:
        async def post(request: _Request) -> None:
            await request(f"{queue_path(self.name)}/{action}", "", expect="queue")

        return self._call(post)

    async def _counts(self, request: _Request) -> QueueCounts:
        depth = await request(f"{queue_path(self.name)}/depth?group=&limit=1", expect="pending")
        return QueueCounts(depth["pending"], depth["processing"], depth["ready"],
                           depth.get("limited", 0))

    async def _jobs(
        self, request: _Request, state: str | None, task: str | None, limit: int
    ) -> list[JobStatus]:
        jobs: list[JobStatus] = []
        path = f"jobs/{quote(self.name, safe='')}?"
        async for page in _pages(lambda query: request(path + urlencode(query), expect="jobs"),
                                 state=state, taskName=task, limit=min(limit, _MAX_PAGE)):
            jobs += map(to_status, page["jobs"])
            if len(jobs) >= limit:
                break
        return jobs[:limit]

    async def _replay(self, request: _Request, task: str | None) -> int:
        pages = _pages(lambda body: request("dlq/replay", to_json(body), expect="replayed"),
                       queue=self.name, taskName=task)
        return sum([page["replayed"] async for page in pages])


class Queues:
    """`app.queues[name]` returns a Queue, and declares nothing."""

    def __init__(self, producer: Producer) -> None:
        self._producer = producer

    def __getitem__(self, name: str) -> Queue:
        if not isinstance(name, str):  # iteration would otherwise never end
            raise TypeError(f"the name of a queue must be a string, not {name!r}")
        return Queue(self._producer, name)


async def _pages(read: _Request, **filters: object) -> AsyncIterator[Any]:
    fields = {name: value for name, value in filters.items() if value is not None}
    while True:
        yield (page := await read(fields))
        if not page.get("next"):
            return
        fields["after"] = page["next"]
