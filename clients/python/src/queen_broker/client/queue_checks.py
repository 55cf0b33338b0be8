"""Prepares a queue for this process's messages, and finds out if it would not protect them."""
import logging
from collections.abc import Awaitable, Callable
from time import monotonic

from ..errors import BrokerError, QueenError, UnavailableError
from ..jobs.registry import Registry
from ..protocol.queues import Declaration, QueueSettings, load_settings, queue_path, subscribe
from ..protocol.transport import Transport

log = logging.getLogger("queen_broker.client.sender")  # programs may filter by this name

_OUTAGE_PAUSE = 30  # seconds for which `attempt` does not ask a broker that was down; a guess
_ENCRYPTION_CHECK = 30  # seconds for which a queue is trusted to stay encrypted


class QueueChecks:
    """Its coroutines run in the transport's loop. Any thread may call the other methods."""

    def __init__(self, registry: Registry, transport: Callable[[], Transport]) -> None:
        self._registry = registry
        self._transport = transport
        self._next_attempts: dict[str, float] = {}
        self._created: set[str] = set()
        self._encrypted_until: dict[str, float] = {}  # these queues are never in `_created`
        self._cumulative: dict[str, QueueSettings] = {}  # task queues, as they were last read
        self._targets: set[tuple[str, str]] = set()

    def is_ready(self, queue: str) -> bool:
        return (queue in self._created or queue not in self._registry.queues
                or monotonic() < self._encrypted_until.get(queue, 0))

    async def create(self, queue: str, deadline: float, encrypted: bool = False) -> None:
        """Precedes the first message of a task, which would otherwise create an ordered queue."""
        if self.is_ready(queue):
            return
        declared, until = self._registry.queues[queue], monotonic() + _ENCRYPTION_CHECK
        if queue in self._encrypted_until and await self._is_still_encrypted(queue):
            self._encrypted_until[queue] = until
            return
        try:
            settings = await load_settings(self._transport(), declared, declare=True,
                                           encrypt=encrypted, deadline=deadline)
            if settings.cumulative and declared.defaults:
                self._cumulative[queue] = settings
            # With cumulative acks, a key only orders the jobs.
            if declared.merged.get("keyed", declared.keyed) and not (
                    settings.keyed or settings.cumulative):
                self._registry.warnings.warn(
                    f"queue {queue} is not keyed, so its keys get no fair share of the workers; "
                    "start a worker whose code declares the key, or the queue option keyed")
            if self._registry.notices(queue):  # a job can be cancelled before any worker starts
                await subscribe(self._transport(), queue, deadline)
            is_encrypted = settings.encrypted
        except BrokerError as error:
            # A write-only token may push, but may not read or create a queue.
            if error.status != 403:
                raise
            log.info("cannot check that queue %s exists: %s", queue, error)
            is_encrypted = await self._is_encrypted(queue, deadline)
        if not is_encrypted:
            await self.check_plaintext(queue, deadline)
        if declared.merged.get("encryptionEnabled"):
            self._encrypted_until[queue] = until
        else:
            self._created.add(queue)

    async def try_to_create(self, queue: str) -> None:
        await self.attempt(f"check that queue {queue} exists",
                           lambda: self.create(queue, monotonic()))

    async def job_id_error(self, queue: str) -> QueenError | None:
        """Follows `create`. Returns an error if the queue cannot track a job.

        A cumulative queue is read each time, because a worker or an operator may have changed it.
        """
        async def read() -> None:
            self._cumulative[queue] = await load_settings(self._transport(), Declaration(queue),
                                                          deadline=monotonic())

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

    async def check_target(self, source: str, target: str, relation: str, deadline: float) -> None:
        """Raises if `target` lacks the encryption of `source`, which for example "emits to" it."""
        if not await self._is_encrypted(target, deadline):
            raise _readable(source, relation, target)
        self._targets.add((source, target))

    async def check_plaintext(self, queue: str, deadline: float) -> None:
        """Raises if a queue without encryption declares it, or if one of its tasks had it."""
        is_wanted = self._registry.queues[queue].merged.get("encryptionEnabled")
        if is_wanted is False:
            return
        if is_wanted:
            raise QueenError(f"queue {queue} is declared as encrypted but is not, so its payloads "
                             "would be readable; start a worker to apply the option")
        for (task, *_), former, target in self._registry.moves:
            if target == queue and await self._is_encrypted(former, deadline):
                raise _readable(former, f"its task {task} has moved to", queue)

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

    async def _is_still_encrypted(self, queue: str) -> bool:
        """An outage must not stop a push, which the broker's spool may take."""
        try:
            return await self._is_encrypted(queue, monotonic())
        except UnavailableError:
            return True

    async def _is_encrypted(self, queue: str, deadline: float) -> bool:
        response = await self._transport().request(f"{queue_path(queue)}/encryption",
                                                   expect="encrypted", deadline=deadline)
        return bool(response["encrypted"])


def _readable(source: str, relation: str, target: str) -> QueenError:
    return QueenError(
        f"queue {source} is encrypted and {relation} queue {target}, which is not, so those "
        "payloads would be readable; declare encryption_enabled for that queue, as False if this "
        "is intended")
