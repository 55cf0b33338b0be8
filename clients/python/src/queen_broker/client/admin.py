"""Controls and inspects a queue and its consumer groups."""
import asyncio
from collections.abc import Awaitable, Callable, Mapping
from concurrent.futures import Future
from typing import TypeVar

from ..base.background import complete, wait_for
from ..base.options import checked
from ..jobs.registry import Registry
from ..jobs.unawaited import watched
from ..protocol.message import Id, check_name
from .groups import DeadLetter, GroupCounts, Position, time_of, to_target
from .producer import Producer
from .queue_requests import QueueRequests
from .queue_state import (
    FoundJob,
    FoundState,
    ListedJob,
    Progress,
    QueueBackend,
    QueueCounts,
    Removal,
    Search,
    State,
    WorkerInfo,
)

T = TypeVar("T")
_Operation = Callable[[QueueBackend], Awaitable[T]]


@watched
@checked
class Queue:
    """Controls a queue for all workers. `app.queues[name]` returns it.

    A queue that the App declares is empty until its first use. For any other queue that does not
    exist, the methods raise BrokerError (404).
    """

    def __init__(self, producer: Producer, registry: Registry, name: str) -> None:
        self.name = name
        self._producer = producer
        self._registry = registry

    def group(self, name: str) -> "Group":
        """Returns a consumer group. The queue's own counts and lists leave out named groups."""
        check_name("the name of a group", name, 1024)
        return Group(self, name)

    def pause(self) -> None:
        """No job starts until `resume`. Running jobs go on, and enqueueing works."""
        self._run(lambda queue: queue.pause())

    async def pause_async(self) -> None:
        await self._run_async(lambda queue: queue.pause())

    def resume(self) -> None:
        """Lets jobs start again after `pause`."""
        self._run(lambda queue: queue.resume())

    async def resume_async(self) -> None:
        await self._run_async(lambda queue: queue.resume())

    def is_paused(self) -> bool:
        """Returns whether the queue is paused."""
        return self._run(lambda queue: queue.is_paused())

    async def is_paused_async(self) -> bool:
        return await self._run_async(lambda queue: queue.is_paused())

    def purge(self) -> None:
        """Deletes all unfinished jobs, also running ones, and calls no failure hook."""
        self._run(lambda queue: queue.purge())

    async def purge_async(self) -> None:
        await self._run_async(lambda queue: queue.purge())

    def remove_waiting(self) -> int:
        """Removes the jobs that are due and have never started, and returns their number.

        It calls no failure hook.
        """
        return self._run(lambda queue: queue.remove_waiting())

    async def remove_waiting_async(self) -> int:
        return await self._run_async(lambda queue: queue.remove_waiting())

    def remove_matching(
        self, *, args: Mapping[str, object] | None = None, task: str | None = None,
        unfinished: bool = False, dry_run: bool = False, progress: Progress | None = None,
    ) -> Removal:
        """Like `remove_waiting`, for the jobs that `find` selects. `dry_run` only counts them.

        args: A job that has a name among its own arguments is compared by that argument alone.
        unfinished: Also removes scheduled, retrying and suspended jobs. A job with saved steps is
            cancelled instead, so its failure hooks run.
        """
        search = _to_removal(args, task, progress)
        return self._run(lambda queue: queue.remove_matching(search, unfinished, dry_run))

    async def remove_matching_async(
        self, *, args: Mapping[str, object] | None = None, task: str | None = None,
        unfinished: bool = False, dry_run: bool = False, progress: Progress | None = None,
    ) -> Removal:
        search = _to_removal(args, task, progress)
        return await self._run_async(
            lambda queue: queue.remove_matching(search, unfinished, dry_run))

    def find(
        self, *, args: Mapping[str, object] | None = None, task: str | None = None,
        state: FoundState | None = None, limit: int = 100, progress: Progress | None = None,
    ) -> list[FoundJob]:
        """Searches all stored jobs, tracked or not, until it has `limit`.

        args: Names, each with the value that it must have at any depth of a job's arguments.
        progress: Receives the number of jobs searched so far, in another thread. It must not block.
        """
        return self._run(lambda queue: queue.find(Search(args, task, progress), state, limit))

    async def find_async(
        self, *, args: Mapping[str, object] | None = None, task: str | None = None,
        state: FoundState | None = None, limit: int = 100, progress: Progress | None = None,
    ) -> list[FoundJob]:
        search = Search(args, task, progress)
        return await self._run_async(lambda queue: queue.find(search, state, limit))

    def counts(self) -> QueueCounts:
        """Returns the number of jobs in each state."""
        return self._run(lambda queue: queue.counts())

    async def counts_async(self) -> QueueCounts:
        return await self._run_async(lambda queue: queue.counts())

    def jobs(self, *, state: State | None = None, task: str | None = None, limit: int = 100,
             with_args: bool = False) -> list[ListedJob]:
        """Lists the tracked jobs, newest first.

        with_args: Adds each job's arguments, and the untracked jobs that are unfinished or dead.
            Their `job_id` is None.
        """
        return self._run(lambda queue: queue.jobs(state, task, limit, with_args))

    async def jobs_async(self, *, state: State | None = None, task: str | None = None,
                         limit: int = 100, with_args: bool = False) -> list[ListedJob]:
        return await self._run_async(lambda queue: queue.jobs(state, task, limit, with_args))

    def workers(self) -> list[WorkerInfo]:
        """Lists the live workers that consume the queue."""
        return self._run(lambda queue: queue.workers())

    async def workers_async(self) -> list[WorkerInfo]:
        return await self._run_async(lambda queue: queue.workers())

    def retry_failed(self, *, task: str | None = None) -> int:
        """Replays the dead letters, and returns their number. It logs each one that it skips.

        Each returns only to the consumer group in which it died.
        """
        return self._run(lambda queue: queue.retry_failed(task))

    async def retry_failed_async(self, *, task: str | None = None) -> int:
        return await self._run_async(lambda queue: queue.retry_failed(task))

    def clear_failed(self, *, task: str | None = None) -> int:
        """Deletes the dead jobs, tracked or not, and returns their number."""
        return self._run(lambda queue: queue.clear_failed(task))

    async def clear_failed_async(self, *, task: str | None = None) -> int:
        return await self._run_async(lambda queue: queue.clear_failed(task))

    def _run(self, operation: _Operation[T]) -> T:
        if self._producer.recorder:
            return complete(self._run_async(operation))
        return wait_for(self._send(operation))

    async def _run_async(self, operation: _Operation[T]) -> T:
        if recorder := self._producer.recorder:
            return await operation(recorder.queue(self.name))
        return await asyncio.wrap_future(self._send(operation))

    def _send(self, operation: _Operation[T]) -> Future[T]:
        declared = self._registry.queues.get(self.name)
        return self._producer.call(lambda transport: operation(QueueRequests(
            transport, self._producer.timeout, self.name, declared, self._registry.warnings)))


def _to_removal(
    args: Mapping[str, object] | None, task: str | None, progress: Progress | None
) -> Search:
    if not args and task is None:
        raise ValueError("a removal needs a task or args")
    return Search(args, task, progress)


@watched
@checked
class Group:
    """Controls one consumer group of a queue. `app.queues[name].group(name)` returns it."""

    def __init__(self, queue: Queue, name: str) -> None:
        self.name = name
        self._queue = queue

    def counts(self) -> GroupCounts:
        """Returns the number of messages in each state, and the group's lag."""
        return self._queue._run(lambda queue: queue.group(self.name).counts())

    async def counts_async(self) -> GroupCounts:
        return await self._queue._run_async(lambda queue: queue.group(self.name).counts())

    def dead_letters(self, *, limit: int = 100) -> list[DeadLetter]:
        """Lists the group's dead letters, newest first."""
        return self._queue._run(lambda queue: queue.group(self.name).dead_letters(limit))

    async def dead_letters_async(self, *, limit: int = 100) -> list[DeadLetter]:
        return await self._queue._run_async(
            lambda queue: queue.group(self.name).dead_letters(limit))

    def retry_failed(self, *, to: str | None = None) -> int:
        """Appends the dead letters to their partitions for this group, and returns their number.

        They stay, with a warning, if the group no longer exists.

        to: Another group of the queue receives them instead, as after a rename.
        """
        return self._queue._run(lambda queue: queue.group(self.name).retry_failed(to))

    async def retry_failed_async(self, *, to: str | None = None) -> int:
        return await self._queue._run_async(lambda queue: queue.group(self.name).retry_failed(to))

    def clear_failed(self) -> int:
        """Deletes the group's dead letters, and returns their number."""
        return self._queue._run(lambda queue: queue.group(self.name).clear_failed())

    async def clear_failed_async(self) -> int:
        return await self._queue._run_async(lambda queue: queue.group(self.name).clear_failed())

    def seek(self, to: Position) -> None:
        """Moves the group to "all", "new" or a time. Its running jobs lose their leases."""
        time = time_of("to", to)
        self._queue._run(lambda queue: queue.group(self.name).seek(time))

    async def seek_async(self, to: Position) -> None:
        time = time_of("to", to)
        await self._queue._run_async(lambda queue: queue.group(self.name).seek(time))

    def seek_partition(self, partition: Id, offset: int) -> int:
        """Makes the message at `offset` the next one that the group receives from a partition.

        Returns the offset that it has reached, which is the oldest stored one if retention has
        removed that message. Raises BrokerError for an offset beyond the next one to be written.
        The partition's running jobs lose their leases.
        """
        target = to_target(partition, offset)
        return self._queue._run(lambda queue: queue.group(self.name).seek_partition(*target))

    async def seek_partition_async(self, partition: Id, offset: int) -> int:
        target = to_target(partition, offset)
        return await self._queue._run_async(
            lambda queue: queue.group(self.name).seek_partition(*target))


class Queues:
    """`app.queues[name]` returns a Queue, and declares nothing."""

    def __init__(self, producer: Producer, registry: Registry) -> None:
        self._producer = producer
        self._registry = registry

    def __getitem__(self, name: str) -> Queue:
        if not isinstance(name, str):  # iteration would otherwise never end
            raise TypeError(f"the name of a queue must be a string, not {name!r}")
        return Queue(self._producer, self._registry, name)
