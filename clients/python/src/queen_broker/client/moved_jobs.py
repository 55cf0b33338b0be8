"""Finds the jobs that wait in a queue which their task has left, so that their ids stay theirs."""
from collections.abc import Callable, Collection
from time import monotonic

from ..errors import BrokerError, UnavailableError, is_not_found
from ..jobs.registry import Registry
from ..protocol.message import FINISHED, job_path
from ..protocol.transport import Transport


class MovedJobs:
    """Its coroutine runs in the transport's loop."""

    def __init__(self, registry: Registry, transport: Callable[[], Transport]) -> None:
        self._registry = registry
        self._transport = transport

    async def find(
        self, queue: str, job_id: str, names: Collection[str], timeout: float,
        is_reused: bool = True,
    ) -> str | None:
        """Returns the former queue that has an unfinished job with this id, if there is one.

        names: Those of the task. If it is empty, any task that has moved to `queue` counts.
        timeout: With 0, the caller goes on if no broker responds.
        is_reused: If False, a finished job counts too.
        """
        for move in self._registry.moves:
            if move.target != queue or names and move.names[0] not in names:
                continue
            try:
                job = await self._transport().request(
                    job_path(move.former, job_id), expect="state", deadline=monotonic() + timeout)
            except (BrokerError, UnavailableError) as error:
                if not isinstance(error, BrokerError) or not is_not_found(error):
                    self._go_on_without(move.former, error, timeout)
                continue
            is_taken = not is_reused or job["state"] not in FINISHED
            if is_taken and job.get("taskName") in (None, *move.names):
                return move.former
        return None

    def _go_on_without(self, former: str, error: Exception, timeout: float) -> None:
        is_forbidden = isinstance(error, BrokerError) and error.status == 403
        if timeout and not is_forbidden:
            raise error
        reason = "the token may not read it" if is_forbidden else "no broker responds"
        self._registry.warnings.warn(f"cannot look for job ids in the former queue {former}, "
                                     f"because {reason}; a job that waits there can run twice")
