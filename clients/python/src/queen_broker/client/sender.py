"""A thread whose event loop sends the messages of all other threads and loops of a process."""
import asyncio
import threading
import time
import uuid
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from functools import cached_property, partial
from time import monotonic
from typing import Any, TypeVar
from weakref import WeakValueDictionary

from ..base import greenlets
from ..base.background import new_loop, result_of, start_loop
from ..errors import BufferFullError, QueenError
from ..jobs.registry import Registry
from ..protocol.brokers import DEFAULT_TENANT, Brokers, tenant_claim
from ..protocol.message import Message, Receipt
from ..protocol.transport import Transport
from .moved_jobs import MovedJobs
from .outbox import Entry, Outbox
from .output import OutputPoll
from .queue_checks import QueueChecks

T = TypeVar("T")


class Sender:
    """Any thread may call the public methods. The private ones run in the sender's loop."""

    def __init__(self, brokers: Brokers, registry: Registry, max_bytes: int) -> None:
        self._brokers = brokers
        self._tenant: str | None = None
        self._checks = QueueChecks(registry, lambda: self._transport)
        self.moved = MovedJobs(registry, lambda: self._transport)
        self.turns: WeakValueDictionary[tuple[str, str], asyncio.Lock] = WeakValueDictionary()
        """By queue and job id. Only the loop may use it."""
        self._knows_database = False
        # Each queue has its own, because a full queue makes the broker reject a whole request.
        self._outboxes: dict[str, Outbox] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._calls: set[asyncio.Future[Any]] = set()
        self._closing = False
        self._max_bytes = max_bytes
        self._bytes = 0
        self._arrived: list[Entry] = []
        self._lock = threading.Lock()
        self._hub = greenlets.hub()
        self._loop = new_loop()
        self._thread = start_loop(self._loop, "queen-sender")

    def send(self, message: Message, timeout: float) -> Future[Receipt]:
        size = message.size
        receipt: Future[Receipt] = Future()
        receipt.set_running_or_notify_cancel()  # a push cannot be taken back
        receipt.add_done_callback(lambda _: self._free(size))
        entry = Entry(message, monotonic() + timeout, receipt)
        with self._lock:
            if self._bytes and self._bytes + size > self._max_bytes:
                raise BufferFullError(f"{self._bytes} bytes of messages are waiting to be sent")
            if not self._arrived:  # waking the loop costs more than encoding a message
                self._loop.call_soon_threadsafe(self._add_arrived)
            self._arrived.append(entry)
            self._bytes += size
        return receipt

    async def prepare_queue(
        self, queue: str, timeout: float, is_async: bool, encrypted: bool
    ) -> None:
        """Creates a missing queue as it is declared, and encrypted for an encrypted parent."""
        if not self._checks.is_ready(queue):
            deadline = monotonic() + timeout
            creating = self.call(lambda _: self._checks.create(queue, deadline, encrypted))
            await result_of(creating, is_async)

    async def check_job_id(self, queue: str, is_async: bool) -> None:
        """For a message that is not sent at once. It does not wait for a broker that is down."""
        async def check(_: Transport) -> None:
            await self._checks.try_to_create(queue)
            if error := await self._checks.job_id_error(queue):
                raise error

        await result_of(self.call(check), is_async)

    async def check_target(
        self, source: str, target: str, relation: str, timeout: float, is_async: bool
    ) -> None:
        """Raises if `target` lacks the encryption of `source`."""
        if self._checks.must_check_target(source, target):
            deadline = monotonic() + timeout
            checking = self.call(
                lambda _: self._checks.check_target(source, target, relation, deadline))
            await result_of(checking, is_async)

    def prepare_staging(self, queue: str) -> Future[str | None]:
        """Creates a missing queue, and returns the tenant of the App's requests unless that is the
        default. It does not wait for a broker that is down."""
        return asyncio.run_coroutine_threadsafe(self._prepare_staging(queue), self._loop)

    async def has_database(self, identity: str, is_async: bool) -> bool | None:
        """One match settles the matter, because a restart of the database changes its identity."""
        async def compare(transport: Transport) -> bool | None:
            found: list[str] = []

            async def read() -> None:
                own = await transport.request("database", expect="identity", deadline=monotonic())
                found.append(own["identity"])

            await self._checks.attempt("identify the broker's database", read)
            self._knows_database |= identity in found
            return identity in found if found else None

        if self._knows_database:
            return True
        comparing = self.call(compare)
        return await result_of(comparing, is_async)

    def call(self, function: Callable[[Transport], Awaitable[T]]) -> Future[T]:
        """Runs other requests than pushes. `close` ends them with an error."""
        return asyncio.run_coroutine_threadsafe(self._call(function), self._loop)

    def next_output(self, queue: str, job_id: str, after: int) -> Future[Any]:
        return self.call(lambda _: self._output.next_page(queue, job_id, after))

    def close(self) -> None:
        """Waits until every push has succeeded or failed, and ends the thread."""
        closed = asyncio.run_coroutine_threadsafe(self._close(), self._loop)
        if self._hub is greenlets.hub():
            closed.result()
            self._loop.call_soon_threadsafe(self._loop.stop)
            self._thread.join()
        elif self._hub is None:  # a thread from before gevent's patch cannot end cleanly
            while not closed.done():
                time.sleep(0.01)

    @cached_property
    def _transport(self) -> Transport:
        return Transport(self._brokers)

    @cached_property
    def _output(self) -> OutputPoll:
        return OutputPoll(self._transport.request)

    def _free(self, size: int) -> None:
        with self._lock:
            self._bytes -= size

    def _add_arrived(self) -> None:
        with self._lock:
            entries, self._arrived = self._arrived, []
        for entry in entries:
            self._add(entry)

    def _add(self, entry: Entry) -> None:
        queue = entry.message.queue
        if queue not in self._outboxes:
            self._outboxes[queue] = Outbox(self._transport, partial(self._checks.create, queue),
                                           partial(self._checks.job_id_error, queue))
            task = self._loop.create_task(self._empty_outbox(queue))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
        self._outboxes[queue].entries.append(entry)

    async def _empty_outbox(self, queue: str) -> None:
        await self._outboxes[queue].run()
        del self._outboxes[queue]

    async def _prepare_staging(self, queue: str) -> str | None:
        await self._checks.try_to_create(queue)
        if not self._tenant:
            await self._checks.attempt("read the App's tenant", self._read_tenant)
        tenant = self._tenant or self._brokers.tenant or tenant_claim(await self._transport.token())
        return None if tenant == DEFAULT_TENANT else tenant

    async def _read_tenant(self) -> None:
        me = await self._transport.request("/auth/me", expect="tenant", deadline=monotonic())
        wanted = self._brokers.tenant and str(uuid.UUID(self._brokers.tenant))
        actual = me["tenant"]
        if wanted and wanted != actual:
            raise QueenError(f"the App names tenant {wanted}, but the broker gives its requests to "
                             f"tenant {actual}; check the token and the option tenancy.header")
        self._tenant = actual

    async def _call(self, function: Callable[[Transport], Awaitable[T]]) -> T:
        task = asyncio.current_task()
        assert task
        self._calls.add(task)
        task.add_done_callback(self._calls.discard)
        try:
            if not self._closing:
                return await function(self._transport)
        except asyncio.CancelledError:
            if not self._closing:
                raise
        raise QueenError("the App has been closed")

    async def _close(self) -> None:
        self._closing = True
        for call in self._calls:
            call.cancel()
        await asyncio.gather(*self._calls, return_exceptions=True)
        await asyncio.gather(*self._tasks)
        await self._transport.close()
