"""Runs a task with `at_most_once`, whose handler must never start twice for the same message.

`Execution` calls the handler through this file. It first records the start in the broker. A later
delivery that finds the record becomes a dead letter, and does not run.

The record is saved with the job's steps, under the kind `attempt`, because that kind can be
overwritten, is safe to resend and is not among the finished steps. Its value is the id of the
message that has started, or null. The retry of a dead job is a new message, so it runs. The
TypeScript library writes the same record.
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
from ...protocol.message import REPLAY_LISTING, START_RECORD
from ..common.logs import worker_logger
from ..report.outcome import RELEASED, UNDECRYPTABLE, Outcome, failed

log = worker_logger("at_most_once")

_LATER: Outcome = {"status": "postponed", "delayMs": 5000}
"""The outcome if the start cannot be recorded for now. The delay is a guess."""


async def run_at_most_once(
    job: Job, link: Link, is_async: bool, run: Callable[[], Awaitable[Outcome]]
) -> Outcome:
    """Records the job's start, and then calls `run`. Returns the job's outcome.

    Unless `is_async`, it blocks for its requests and never suspends, so it needs no event loop.
    """
    async def write(value: str | None, version: int) -> Any:
        """Saves the record. Each write has a higher `version` than the record that it replaces."""
        return await result_of(link(job, "write", to_json({
            "op": "save", "kind": "attempt", "name": START_RECORD, "value": value,
            "attempts": version})), is_async)

    record: Any = {"value": None, "attempts": 0}
    # A first delivery without steps can have no record, so it needs no read.
    if job.job_id and (job.has_steps or job.attempt > 1):
        listing = await result_of(link(job, "read", REPLAY_LISTING), is_async)
        # "pending" lists the job's unfinished records. Without that field, the read has failed.
        if "pending" not in listing:
            return _not_started(job, listing)
        record = next((each for each in listing["pending"] if each["name"] == START_RECORD), record)
    if record["value"] == job._message_id:
        return failed(job, "an earlier attempt was interrupted, and the task runs at most once",
                      "Interrupted", permanent=True)
    if (response := await write(job._message_id, record["attempts"] + 1))["status"] != "saved":
        return _not_started(job, response)

    starts = not job._interruption  # the job may have been interrupted during those requests
    outcome = await run() if starts else RELEASED
    # RELEASED has the status "postponed" too, but comes from an interruption of the handler.
    asks_to_return = outcome["status"] in ("postponed", "suspended") and outcome != RELEASED
    # Clear the record if the handler has asked to run again later, or has not started at all.
    if asks_to_return or not starts:
        # A cancellation here is an interruption that was meant for the handler.
        with suppress(asyncio.CancelledError):
            await write(value=None, version=record["attempts"] + 2)
    return outcome


def _not_started(job: Job, response: Any) -> Outcome:
    """Returns the outcome of a job whose record could not be read or written."""
    if lacks_key(response):
        return UNDECRYPTABLE
    if response.get("status") == "rejected":
        return failed(job, f"the job's start cannot be recorded: {response['error']}", "StepError",
                      permanent=True)
    if "error" not in response:  # the job is cancelled, its lease is lost, or no broker responds
        return RELEASED
    log.warning("cannot record the start of %s yet: %s", job, response["error"])
    return _LATER
