"""Pushes messages for plain and async callers: over HTTP, in a transaction, or to a test."""
import atexit
import os
from collections.abc import Awaitable, Callable, Iterable, Sequence
from concurrent.futures import Future
from threading import Lock
from time import time
from typing import Any, Protocol, TypeVar

from . import sql, tracing
from .background import result_of
from .brokers import Brokers
from .errors import BufferFullError, QueenError
from .message import Message, NewJob, Receipt, encode
from .middleware import Hook, around
from .registry import Registry
from .sender import Sender
from .transport import Transport

T = TypeVar("T")

_SUPPRESSED = "an around_enqueue hook has suppressed the error of a job that was not enqueued"


class Recorder(Protocol):
    """Replaces the brokers in the test mode."""

    def record(self, job: NewJob, message: Message) -> Receipt: ...

    def handle(self, *arguments: Any) -> Any: ...


class Producer:
    """Safe to use from several threads, and after a fork. Unless `is_async`, its coroutines block
    instead of suspending."""

    def __init__(
        self, brokers: Brokers, registry: Registry, timeout: float, max_bytes: int
    ) -> None:
        self.timeout = timeout
        self.recorder: Recorder | None = None
        self._brokers = brokers
        self._registry = registry
        self._max_bytes = max_bytes
        # By process id. A child keeps its parent's sender unused, because finalizing that one would
        # remove the parent's sockets from the epoll instance that they share.
        self._senders: dict[int, Sender] = {}
        self._lock = Lock()

    async def push(self, job: NewJob, is_async: bool) -> Receipt:
        async with around(self._hooks(), job, is_async):
            return await result_of(await self._submit(job, is_async), is_async)
        raise QueenError(_SUPPRESSED)

    async def push_many(self, jobs: Iterable[NewJob], is_async: bool) -> list[Receipt]:
        """The hooks end when a job is in the buffer, because the jobs are confirmed together."""
        receipts: list[Future[Receipt]] = []
        confirmed = 0
        for job in jobs:
            async with around(self._hooks(), job, is_async):
                while True:
                    try:
                        receipts.append(await self._submit(job, is_async))
                        break
                    except BufferFullError:
                        if confirmed == len(receipts):
                            raise
                    await result_of(receipts[confirmed], is_async)
                    confirmed += 1
        return [await result_of(each, is_async) for each in receipts]

    async def encode_child(self, job: NewJob, is_async: bool, encrypted: bool) -> Message:
        """The hooks end when the child is encoded, because it is sent with its parent's step."""
        job.track = True
        async with around(self._hooks(), job, is_async):
            if not self.recorder:  # the broker would create a missing queue without its options
                await self._sender().prepare_queue(job.queue, self.timeout, is_async, encrypted)
            return encode(job)
        raise QueenError(_SUPPRESSED)

    def call(self, function: Callable[[Transport], Awaitable[T]]) -> Future[T]:
        return self._sender().call(function)

    def close(self) -> None:
        if sender := self._senders.pop(os.getpid(), None):
            atexit.unregister(self.close)
            sender.close()

    def _hooks(self) -> Sequence[Hook]:
        declared = self._registry.around_enqueue
        return [tracing.send_span, *declared] if tracing.available() else declared

    async def _submit(self, job: NewJob, is_async: bool) -> Future[Receipt]:
        message = encode(job)
        if job.connection is not None:
            sql.check(job.connection, message.json)
        if self.recorder:
            return resolved(self.recorder.record(job, message))
        if job.connection is not None:
            tenant = await result_of(self._sender().prepare_staging(job.queue), is_async)
            staged_at = await sql.stage(job.connection, message.json, tenant, is_async)
            return resolved(message.staged(staged_at))
        if job.after_commit:
            job.after_commit(lambda: self._send(message).result())
            return resolved(message.staged(time()))
        return self._send(message)

    def _send(self, message: Message) -> Future[Receipt]:
        return self._sender().send(message, self.timeout)

    def _sender(self) -> Sender:
        pid = os.getpid()
        if pid not in self._senders:
            with self._lock:
                if pid not in self._senders:
                    self._senders[pid] = Sender(self._brokers, self._registry, self._max_bytes)
                    atexit.register(self.close)
        return self._senders[pid]


def resolved(value: T) -> Future[T]:
    future: Future[T] = Future()
    future.set_result(value)
    return future
