"""Pushes messages for plain and async callers: over HTTP, in a transaction, or to a test."""
import asyncio
import atexit
import math
import os
import threading
from collections import deque
from collections.abc import Awaitable, Callable, Iterable, Sequence
from concurrent.futures import Future
from time import monotonic, time
from typing import Any, Protocol, TypeVar

from ..base import greenlets
from ..base.background import result_of
from ..base.greenlets import running_loop
from ..errors import BufferFullError, QueenError, name_job
from ..jobs import tracing
from ..jobs.middleware import Hook, around
from ..jobs.registry import Registry
from ..jobs.replayed_code import require_step
from ..protocol import sql
from ..protocol.brokers import Brokers
from ..protocol.message import ONCE, Message, NewJob, Receipt, check_limits, encode
from ..protocol.transport import Transport
from .held import HeldJob, HeldJobs
from .outbox import take
from .sender import Sender

T = TypeVar("T")
_Staged = tuple[NewJob, Message, Future[Receipt]]

_SUPPRESSED = "an around_enqueue hook has suppressed the error of a job that was not enqueued"


class Recorder(Protocol):
    """Replaces the brokers in the test mode."""

    def record(self, job: NewJob, message: Message) -> Future[Receipt]: ...

    def handle(self, *arguments: Any) -> Any: ...

    def call(self, queue: str, handler: Any, args: Any, function: Callable[[], Any]) -> Any: ...

    def queue(self, name: str) -> Any: ...

    def timers(self, path: str, body: str | None) -> Any: ...

    async def after_enqueue(self, is_async: bool) -> None: ...


class Producer:
    """Safe to use from several threads, and after a fork. Unless `is_async`, its coroutines block
    instead of suspending."""

    def __init__(
        self, brokers: Brokers, registry: Registry, timeout: float, max_bytes: int
    ) -> None:
        self.timeout = timeout
        self.captured_by: Recorder | None = None
        self.default_recorder: Callable[[], Recorder | None] = lambda: None
        """A framework replaces this, so that its test runner implies the test mode."""
        self._brokers = brokers
        self._registry = registry
        self._max_bytes = max_bytes
        # By process id and gevent's hub. A forked child does not have the thread of its parent's
        # sender, and greenlets need a sender and a lock that were made for them.
        self._senders: dict[tuple[int, object], Sender] = {}
        self._locks: dict[tuple[int, object], threading.Lock] = {}
        self._held = HeldJobs(self._send)

    @property
    def recorder(self) -> Recorder | None:
        """None outside the test mode."""
        return self.captured_by or self.default_recorder()

    async def push(self, job: NewJob, is_async: bool) -> Receipt:
        require_step("enqueue")
        receipt = None
        staged: deque[_Staged] = deque()
        async with around(self._hooks(), job, is_async):
            submitted = self._submit(job, await self._encode(job, is_async), staged)
            await self._stage(staged, is_async)
            receipt = await result_of(submitted, is_async)
        if not receipt:
            raise QueenError(_SUPPRESSED)
        if self.recorder:
            await self.recorder.after_enqueue(is_async)
        return receipt

    async def push_many(self, given: Iterable[NewJob], is_async: bool) -> list[Receipt | Exception]:
        """Encodes every job before it sends one. The hooks end when their job is encoded.

        Each is encoded before the next is read, because a generator may then change its values or
        the context of the hooks.
        """
        require_step("enqueue")
        jobs: list[NewJob] = []
        messages: list[Message] = []
        for index, job in enumerate(given):
            jobs.append(job)
            try:
                async with around(self._hooks(), job, is_async):
                    messages.append(await self._encode(job, is_async))
                if len(messages) == index:
                    raise QueenError(_SUPPRESSED)
            except Exception as error:
                name_job(error, index)
                raise
        staged: deque[_Staged] = deque()
        receipts: list[Future[Receipt]] = []
        results: list[Receipt | Exception] = []
        obstacle: Exception | None = None
        while len(receipts) < len(jobs) and not obstacle:
            try:
                receipts.append(self._submit(jobs[len(receipts)], messages[len(receipts)], staged))
            except BufferFullError as error:
                # The oldest job makes room. If it fails, each further buffer would wait as long.
                await self._stage(staged, is_async)
                is_own = len(results) < len(receipts)
                if is_own:
                    results.append(await _outcome(receipts[len(results)], is_async))
                obstacle = None if is_own and isinstance(results[-1], Receipt) else error
        await self._stage(staged, is_async)
        results += [await _outcome(each, is_async) for each in receipts[len(results):]]
        if self.recorder:
            await self.recorder.after_enqueue(is_async)
        return results + [obstacle] * (len(jobs) - len(results)) if obstacle else results

    async def prepare_child(self, job: NewJob, is_async: bool, source: str | None) -> Message:
        """For a child, which is sent with a step. `source` is its parent's queue, if encrypted."""
        message = await self._prepare(job, is_async, encrypted=bool(source))
        await self._find_moved(job, message, self.timeout, is_async)
        if source and not self.recorder:
            await self._sender().check_target(
                source, message.queue, "starts children in", self.timeout, is_async)
        return message

    async def prepare_emitted(self, job: NewJob, is_async: bool, source: str | None) -> Message:
        """For a message that is sent with an ack. `source` is its job's queue, if encrypted."""
        message = await self._prepare(job, is_async)
        if message.has_chosen_job_id and not self.recorder:
            await self._sender().check_job_id(message.queue, is_async)
        if source and not self.recorder:
            await self._sender().check_target(
                source, message.queue, "emits to", self.timeout, is_async)
        return message

    async def prepare_queue(self, queue: str, is_async: bool, encrypted: bool = False) -> None:
        """The broker would create a missing queue without its options."""
        if not self.recorder:
            await self._sender().prepare_queue(queue, self.timeout, is_async, encrypted)

    async def prepare_schedule(self, queue: str, job_id: str | None, is_async: bool) -> None:
        await self.prepare_queue(queue, is_async)
        if job_id is not None and not self.recorder:
            await self._sender().check_job_id(queue, is_async)

    async def timers(self, is_async: bool, path: str, expect: str, body: str | None = None) -> Any:
        """Sends a request about timers."""
        if recorder := self.recorder:
            response = recorder.timers(path, body)
            await recorder.after_enqueue(is_async)
            return response
        deadline = monotonic() + self.timeout
        return await result_of(self.call(
            lambda link: link.request(path, body, expect=expect, deadline=deadline)), is_async)

    def call(self, function: Callable[[Transport], Awaitable[T]]) -> Future[T]:
        return self._sender().call(function)

    def turn(self, queue: str, job_id: str) -> asyncio.Lock:
        """Orders the messages to one job. Call it in the function that `call` runs."""
        return self._sender().turns.setdefault((queue, job_id), asyncio.Lock())

    async def former_queue(self, queue: str, job_id: str) -> str | None:
        """See `MovedJobs.find`. Call it in the function that `call` runs."""
        return await self._sender().moved.find(queue, job_id, (), self.timeout)

    async def has_database(self, identity: str, is_async: bool) -> bool | None:
        """Whether the broker's database has this `sql.IDENTITY`. None if no broker responds."""
        return await self._sender().has_database(identity, is_async)

    def next_output(self, queue: str, job_id: str, after: int) -> Future[Any]:
        return self._sender().next_output(queue, job_id, after)

    def close(self) -> None:
        atexit.unregister(self.close)
        for place in list(self._senders):
            if place[0] == os.getpid() and (sender := self._senders.pop(place, None)):
                sender.close()

    def _hooks(self) -> Sequence[Hook]:
        declared = self._registry.around_enqueue
        return [tracing.send_span, *declared] if tracing.available() else declared

    async def _prepare(self, job: NewJob, is_async: bool, encrypted: bool = False) -> Message:
        """The hooks end when the job is encoded."""
        async with around(self._hooks(), job, is_async):
            await self.prepare_queue(job.queue, is_async, encrypted)
            return encode(job)
        raise QueenError(_SUPPRESSED)

    async def _encode(self, job: NewJob, is_async: bool) -> Message:
        """Rejects what it can while the caller can still roll its transaction back."""
        message = encode(job)
        check_limits(job)
        if job.connection is not None:
            sql.check(job.connection, message.json)
            declared = self._registry.queues.get(job.queue)
            if declared and declared.merged.get("encryptionEnabled"):
                raise QueenError(f"queue {job.queue} is encrypted, and the database cannot encrypt "
                                 "a job in a transaction")
        is_held = job.connection is not None or job.after_commit
        if is_held and message.has_chosen_job_id and not self.recorder:
            await self._sender().check_job_id(job.queue, is_async)
        await self._find_moved(job, message, 0 if is_held else self.timeout, is_async)
        return message

    async def _find_moved(
        self, job: NewJob, message: Message, timeout: float, is_async: bool
    ) -> None:
        """Sets `message.former_queue` if a job has its id there."""
        if self._registry.moves and job._names and not self.recorder and (
                message.has_chosen_job_id or job.track and job._has_chosen_id):
            message.former_queue = await result_of(self.call(lambda _: self._sender().moved.find(
                job.queue, str(message.job_id), job._names, timeout,
                is_reused=not message.id.startswith(ONCE))), is_async)

    def _submit(self, job: NewJob, message: Message, staged: deque[_Staged]) -> Future[Receipt]:
        if self.recorder:
            return self.recorder.record(job, message)
        self._registry.is_in_use = True
        if message.former_queue:
            return resolved(message.receipt(duplicate=True))
        if job.connection is not None:
            staged.append((job, message, Future()))
            return staged[-1][2]
        if job.after_commit:
            job.after_commit(HeldJob(self._held, message))
            return resolved(message.receipt(staged_at=time()))
        return self._send(message)

    async def _stage(self, staged: deque[_Staged], is_async: bool) -> None:
        """Neighbours with the same connection and queue share a statement."""
        while staged:
            first = staged[0][0]
            batch = take(staged, lambda each: each[1].size if (
                each[0].connection is first.connection and each[0].queue == first.queue
            ) else math.inf)
            tenant = await result_of(self._sender().prepare_staging(first.queue), is_async)
            items = ",".join(message.staged_json for _, message, _ in batch)
            staged_at, database = await sql.stage(first.connection, items, tenant, is_async)
            if database and not first._is_shared and (
                    await self.has_database(database, is_async) is False):
                raise QueenError("the connection's database is not that of the App's broker, so no "
                                 "broker would relay the job; it may be a copy")
            for _, message, receipt in batch:
                receipt.set_result(message.receipt(staged_at=staged_at))

    def _send(self, message: Message) -> Future[Receipt]:
        return self._sender().send(message, self.timeout)

    def _sender(self) -> Sender:
        """Every request of the application's own calls passes here."""
        if self.recorder:
            raise QueenError("this call needs a broker, which the test mode does not use")
        place = self._place()
        if place not in self._senders:
            with self._locks.setdefault(place, threading.Lock()):
                if place not in self._senders:
                    self._senders[place] = Sender(self._brokers, self._registry, self._max_bytes)
                    atexit.register(self.close)
        return self._senders[place]

    def _place(self) -> tuple[int, object]:
        pid, hub = os.getpid(), greenlets.hub()
        # An event loop from before the patch would never let a greenlet run.
        if hub is None or (running_loop() and (pid, None) in self._senders):
            return pid, None
        # The hub of a real thread runs only while that thread waits, so no other can rely on it.
        return pid, "main" if hub.main_hub or (pid, "main") in self._senders else hub


async def _outcome(receipt: Future[Receipt], is_async: bool) -> Receipt | Exception:
    try:
        stored = await result_of(receipt, is_async)
    except Exception as error:
        return error
    return stored


def resolved(value: T) -> Future[T]:
    future: Future[T] = Future()
    future.set_result(value)
    return future


def rejected(error: Exception) -> Future[Any]:
    future: Future[Any] = Future()
    future.set_exception(error)
    return future
