"""Prepares a queue for this process's messages, and finds out if it would not protect them."""
import logging
from collections.abc import Awaitable, Callable
from time import monotonic

from ..errors import BrokerError, QueenError, UnavailableError
from ..jobs.registry import Registry
from ..protocol.queues import Declaration, QueueSettings, load_settings, subscribe
from ..protocol.transport import Transport

log = logging.getLogger("queen_broker.client.sender")  # programs may filter by this name

_OUTAGE_PAUSE = 30  # seconds for which `attempt` does not ask a broker that was down; a guess


class QueueChecks:
    """Its coroutines run in the transport's loop. Any thread may call the other methods."""

    def __init__(self, registry: Registry, transport: Callable[[], Transport]) -> None:
        self._registry = registry
        self._transport = transport
        self._next_attempts: dict[str, float] = {}
        self._created: set[str] = set()
        self._cumulative: dict[str, QueueSettings] = {}  # task queues, as they were last read
        self._targets: set[tuple[str, str]] = set()

    def is_ready(self, queue: str) -> bool:
        return queue in self._created or queue not in self._registry.queues

    async def create(self, queue: str, deadline: float, encrypted: bool = False) -> None:
        """Precedes the first message of a task, which would otherwise create an ordered queue."""
        if self.is_ready(queue):
            return
        declared = self._registry.queues[queue]
        wants_encryption = declared.merged.get("encryptionEnabled")
        try:
            settings = await load_settings(self._transport(), declared, declare=True,
                                           encrypt=encrypted, deadline=deadline)
            if settings.cumulative and declared.defaults:
                self._cumulative[queue] = settings
            if wants_encryption and not settings.encrypted:
                self._registry.mistakes.warn(
                    f"queue {queue} is not encrypted, so its payloads are readable until a worker "
                    "or an operator applies encryptionEnabled; a producer changes no queue")
            # With cumulative acks, a key only orders the jobs.
            if declared.merged.get("keyed", declared.keyed) and not (
                    settings.keyed or settings.cumulative):
                self._registry.mistakes.warn(
                    f"queue {queue} is not keyed, so its keys get no fair share of the workers; "
                    "start a worker whose code declares the key, or the queue option keyed")
            if self._registry.notices(queue):  # a job can be cancelled before any worker starts
                await subscribe(self._transport(), queue, deadline)
        except BrokerError as error:
            # A write-only token may push, but may not read or create a queue.
            if error.status != 403:
                raise
            if wants_encryption:
                log.warning("cannot check that queue %s is encrypted, so its payloads may be "
                            "readable: %s", queue, error)
            else:
                log.info("cannot check that queue %s exists: %s", queue, error)
        self._created.add(queue)

    async def try_to_create(self, queue: str) -> None:
        await self.attempt(f"check that queue {queue} exists",
                           lambda: self.create(queue, monotonic()))

    async def job_id_error(self, queue: str) -> QueenError | None:
        """Follows `create`. Returns an error if the queue cannot track a job.

        A cumulative queue is read each time, because a worker or an operator may have changed it.
        """
        async def read() -> None:
            self._cumulative[queue] = await self._read(queue)

        if queue in self._cumulative and self._cumulative[queue].cumulative:
            await self.attempt(f"check that queue {queue} tracks jobs", read)
        settings = self._cumulative.get(queue)
        if not settings or not settings.cumulative:
            return None
        return QueenError(
            f"queue {queue} has cumulative acks, so it cannot track a job; declare the option "
            'ackMode as individual, with app.queue(..., ack_mode="individual"), '
            "and start a worker to apply it")

    def must_check_target(self, source: str, target: str) -> bool:
        """Whether `check_target` has anything to do. The App's own option settles the matter."""
        declared = self._registry.queues.get(target)
        return (source != target and (source, target) not in self._targets
                and not (declared and "encryptionEnabled" in declared.merged))

    async def check_target(self, source: str, target: str, relation: str) -> None:
        """Warns if `target` lacks the encryption of `source`, which for example "emits to" it."""
        async def check() -> None:
            if not (await self._read(target)).encrypted:
                self._registry.mistakes.warn(
                    f"queue {source} is encrypted and {relation} queue {target}, which is not, so "
                    "those payloads are readable; declare encryption_enabled for that queue, as "
                    "False if this is intended")
            self._targets.add((source, target))

        await self.attempt(f"check that queue {target} is encrypted like {source}", check)

    async def check_moves(self, source: str) -> None:
        """For the tasks that have left the encrypted queue `source`."""
        for task, former, target in self._registry.moves:
            if former == source and self.must_check_target(source, target):
                await self.check_target(source, target, f"its task {task} has moved to")

    async def attempt(self, action: str, request: Callable[[], Awaitable[None]]) -> None:
        """For a caller that can proceed without a broker or a token, such as a transaction."""
        try:
            if monotonic() >= self._next_attempts.get(action, 0):
                await request()
        except (BrokerError, UnavailableError) as error:
            if isinstance(error, BrokerError) and error.status == 400:
                raise
            self._next_attempts[action] = monotonic() + _OUTAGE_PAUSE
            log.warning("cannot %s: %s", action, error)

    async def _read(self, queue: str) -> QueueSettings:
        return await load_settings(self._transport(), Declaration(queue), deadline=monotonic())
