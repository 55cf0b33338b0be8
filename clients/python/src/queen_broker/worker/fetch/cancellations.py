"""Asks the broker which of the worker's tracked jobs have been cancelled.

A lease's renewal reports cancellations too, but comes too rarely. An error here therefore only
delays the news.
"""
import asyncio
from time import monotonic

from ...base.arguments import to_json
from ...errors import QueenError
from ..common.lease import Lease
from ..common.logs import worker_logger
from ..common.state import WorkerState

log = worker_logger("lease")

_CHECK_INTERVAL = 0.4  # seconds; a cancellation is noticed within two of them
_MAX_CHECKED = 1000  # the broker's limit of leases in one request


async def watch_cancellations(state: WorkerState, tracked: set[Lease]) -> None:
    """Runs until the worker ends. `tracked` has the leases with tracked jobs, and keeps changing.

    Only the leases that outlast an interval are checked, so short jobs cause no request.
    """
    while True:
        await state.until(lambda: tracked)
        old = set(tracked)
        await asyncio.sleep(_CHECK_INTERVAL)
        leases = {lease.id: lease for lease in old & tracked}
        for start in range(0, len(leases), _MAX_CHECKED):
            body = to_json({"leaseIds": list(leases)[start:start + _MAX_CHECKED]})
            try:
                # With a deadline of now, each broker is tried only once.
                response = await state.transport.request(
                    "lease/check", body, expect="cancelled", deadline=monotonic())
            except QueenError:
                break
            for job in response["cancelled"]:
                leases[job["leaseId"]].add_cancelled(job)
