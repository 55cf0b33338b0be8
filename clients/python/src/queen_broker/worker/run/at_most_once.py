"""Records a job's start in the broker, so that no later delivery starts it again.

The record is a step's `attempt`, because that kind can be overwritten, is safe to resend and is not
among the finished steps. Its value is the id of the message that has started, or null. The retry of
a dead job is a new message, so it runs. The TypeScript library writes the same record.
"""
import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

from ...base.arguments import to_json
from ...base.background import result_of
from ...jobs.job import Job
from ...jobs.steps.journal import lacks_key
from ...jobs.steps.states import Link
from ...protocol.compat import steps_query
from ...protocol.message import START_RECORD
from ..common.logs import worker_logger
from ..report.outcome import RELEASED, UNDECRYPTABLE, Outcome, failed

log = worker_logger("at_most_once")

_LATER: Outcome = {"status": "postponed", "delayMs": 5000}  # a guess


async def run_at_most_once(
    job: Job, link: Link, is_async: bool, run: Callable[[], Awaitable[Outcome]]
) -> Outcome:
    """Never suspends unless `is_async`."""
    async def write(value: str | None, version: int) -> Any:
        return await result_of(link(job, "write", to_json({
            "op": "save", "kind": "attempt", "name": START_RECORD, "value": value,
            "attempts": version})), is_async)

    record: Any = {"value": None, "attempts": 0}
    if job.job_id and (job.has_steps or job.attempt > 1):
        listing = await result_of(link(job, "read", steps_query(job._settings.features)), is_async)
        if "pending" not in listing:
            return _not_started(job, listing)
        record = next((each for each in listing["pending"] if each["name"] == START_RECORD), record)
    if record["value"] == job._message_id:
        return failed(job, "an earlier attempt was interrupted, and the task runs at most once",
                      "Interrupted", permanent=True)
    if (response := await write(job._message_id, record["attempts"] + 1))["status"] != "saved":
        return _not_started(job, response)

    starts = not job.interruption
    outcome = await run() if starts else RELEASED
    asks_to_return = outcome["status"] in ("postponed", "suspended") and outcome != RELEASED
    if asks_to_return or not starts:
        with suppress(asyncio.CancelledError):  # an interruption that was meant for the handler
            await write(None, record["attempts"] + 2)
    return outcome


def _not_started(job: Job, response: Any) -> Outcome:
    if lacks_key(response):
        return UNDECRYPTABLE
    if response.get("status") == "rejected":
        return failed(job, f"the job's start cannot be recorded: {response['error']}", "StepError",
                      permanent=True)
    if "error" not in response:
        return RELEASED
    log.warning("cannot record the start of %s yet: %s", job, response["error"])
    return _LATER
