"""Asks the broker which of the worker's jobs are cancelled, and which must no longer start.

A purge or a seek ends the lease of a partition, and a pause stops it. `Admission` then releases the
jobs that wait there. If a check fails, as in an outage, the jobs run.
"""
import asyncio
from collections import Counter
from contextlib import suppress
from time import monotonic

from ...base.arguments import to_json
from ...errors import QueenError
from ..common.lease import Lease
from ..common.state import WorkerState
from ..schedule.pool import Pool

_CHECK_INTERVAL = 0.4  # seconds; a change is noticed within two of them
_MAX_CHECKED = 1000  # the broker's limit of leases in one request

_Question = tuple[Lease, str | None]
"""A lease with the id of one of its partitions, or with None to ask only for its cancelled jobs."""


async def check_leases(state: WorkerState, held: set[Lease], pools: list[Pool]) -> None:
    """Runs until the worker ends. `held` has its leases, and keeps changing.

    Only the leases that outlast an interval are checked, so short jobs cause no request.
    """
    while True:
        await state.until(lambda: held)
        old = set(held)
        await asyncio.sleep(_CHECK_INTERVAL)
        running = Counter(call.job.lease for pool in pools for call in pool.slots.running)
        questions: list[_Question] = []
        for lease in old & held:
            if lease.partitions and lease.unacknowledged > running[lease]:  # a job may be waiting
                questions += [(lease, partition) for partition in lease.partitions]
            elif lease.has_tracked_jobs:
                questions.append((lease, None))
        with suppress(QueenError):
            for start in range(0, len(questions), _MAX_CHECKED):
                await _check(state, questions[start:start + _MAX_CHECKED])


async def _check(state: WorkerState, questions: list[_Question]) -> None:
    leases = {lease.id: lease for lease, _ in questions}
    partitions = [{"leaseId": lease.id, "partitionId": each} for lease, each in questions if each]
    # With a deadline of now, each broker is tried only once.
    response = await state.transport.request(
        "lease/check", to_json({"leaseIds": list(leases), "partitions": partitions}),
        expect="cancelled", deadline=monotonic())
    for job in response["cancelled"]:
        leases[job["leaseId"]].add_cancelled(job)
    for each in (*response.get("ended", ()), *response.get("paused", ())):
        leases[each["leaseId"]].partitions.discard(each["partitionId"])
