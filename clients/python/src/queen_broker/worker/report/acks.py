"""Sends the acks of one subscription.

A lone ack goes out at once, and those of jobs that end close together share a request. Only one
request is in flight: in a cumulative queue, a nack that overtook the acks before it would redeliver
their jobs. The acks of jobs that have emitted messages go in a transaction with those.
"""
import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Iterable
from functools import lru_cache, partial
from time import monotonic
from typing import Any

from ...base.arguments import to_json
from ...client.outbox import take
from ...errors import QueenError, is_invalid
from ...jobs.steps.journal import lacks_key
from ...protocol.compat import ack_members, keeps_interruptions
from ...protocol.transport import parse
from ..common.delivery import Delivery
from ..common.logs import worker_logger
from ..common.state import LEASE_PAUSE, WorkerState
from .gathering import Gathering
from .outcome import (
    COMPLETED,
    RELEASED,
    UNDECRYPTABLE,
    Outcome,
    failed,
    with_retry_policy,
    without_result,
)
from .steps import StepRequests
from .unread import warn_of_unread

log = worker_logger("acks")

_MAX_CHARACTERS = 2**19  # a guess, far below the broker's limit
_WARNING_INTERVAL = 60  # seconds; a guess
_REJECTION_DELAY = 5  # seconds for a job whose transaction fails while it has its lease; a guess
_MAX_REJECTIONS = 2  # the first may be about one message, but these show that its lease has ended
_quoted = lru_cache(maxsize=1024)(to_json)

Ack = tuple[Delivery, Outcome]
Send = Callable[[str], Awaitable[Any]]
"""Takes further members of the request, each after a comma. Returns None if the request fails."""


class Acks:
    def __init__(self, state: WorkerState, steps: StepRequests, group: str | None) -> None:
        self.pending = 0
        """The acks that the broker has not confirmed."""
        self.sending = False
        self.queue_holds = 0
        """How many of the pending acks hold the whole queue."""
        self.with_pop: Callable[[Send], Awaitable[object]] = lambda send: send("")
        """The fetcher replaces this, so that a pop can share the request."""
        self.pop_must_wait: Callable[[], bool] | None = None
        self.may_gather: Callable[[], bool] = lambda: False
        """Whether acks may wait for the worker's `gather` now. The fetcher replaces this."""
        self._state = state
        self._steps = steps
        self._group = group
        self._unsent: deque[Ack] = deque()
        self._gathering = Gathering()
        self._gather_seconds = state.options.gather_seconds
        self._next_warning = monotonic()

    def expect(self, jobs: int) -> None:
        """Announces the jobs of a pop. Each of them must be added or released once."""
        self._gathering.received(jobs)

    def add(self, job: Delivery, outcome: Outcome) -> None:
        self._gathering.ended(outcome["status"] != "completed", 1, self._long_wait(job, outcome))
        self._submit(job, outcome)

    def complete(self, jobs: list[Delivery]) -> None:
        """Like `add`, for many jobs that have completed without a result."""
        waits_long = all(self._long_wait(job, COMPLETED) for job in jobs)
        self._gathering.ended(False, len(jobs), self._gather_seconds if waits_long else 0)
        self._unsent += [(job, COMPLETED) for job in jobs]
        self.pending += len(jobs)
        self._start_sending()

    def release(self, jobs: Iterable[Delivery]) -> None:
        for job in jobs:
            self.add(job, RELEASED)

    def flush(self) -> None:
        """Sends the acks so far without waiting for others."""
        self._gathering.flush()

    def _long_wait(self, job: Delivery, outcome: Outcome) -> float:
        if outcome["status"] != "completed":
            return 0
        is_prompt = not job.lease.is_busy or "emits" in outcome or job.needs_prompt_ack
        return 0 if is_prompt or not self.may_gather() else self._gather_seconds

    def _submit(self, job: Delivery, outcome: Outcome) -> None:
        self.pending += 1
        if "wait" in outcome:
            self._state.spawn(self._suspend(job, *outcome["wait"]))
            return
        if outcome == UNDECRYPTABLE and monotonic() >= self._next_warning:
            self._next_warning = monotonic() + _WARNING_INTERVAL
            log.warning("the broker cannot decrypt the data of %s; such jobs wait until their key "
                        "is in encryption.decryption_keys", job)
        self.queue_holds += outcome.get("hold") == "queue"
        self._unsent.append((job, outcome))
        self._start_sending()

    def _start_sending(self) -> None:
        if not self.sending:
            self.sending = True
            self._state.spawn(self._run())

    async def _run(self) -> None:
        while self._unsent:
            await self._gathering.wait()
            batch = take(self._unsent, _size, _MAX_CHARACTERS)
            has_rest = bool(self._unsent)  # it has waited already
            await self._steps.progress.flush(job for job, _ in batch)
            await self._steps.output.flush(job for job, _ in batch)
            rest = batch = [_without_values(*ack) if ack[0].output_error else ack for ack in batch]
            if any("emits" in outcome or job.lease.stopped_partitions for job, outcome in batch):
                rest = await self._commit(batch)
            # A pop would take the released jobs again.
            if not all(outcome == RELEASED for _, outcome in rest):
                await self.with_pop(partial(self._send, rest))
            elif rest:
                await self._send(rest)
            for job, outcome in batch:
                self.queue_holds -= outcome.get("hold") == "queue"
                job.lease.finish_one()
                if "has_mail" in outcome:
                    self.pending += 1
                    self._state.spawn(self._check_mail(job))
            if has_rest:
                self.flush()
            self.pending -= len(batch)
            self._state.notify()
        self.sending = False

    async def _check_mail(self, job: Delivery) -> None:
        """It counts as pending, so that a worker that stops waits for the warning."""
        await warn_of_unread(self._state.transport, job)
        self.pending -= 1
        self._state.notify()

    async def _suspend(self, job: Delivery, name: str, write: dict[str, Any]) -> None:
        """A wait is the job's ack, unless it has finished meanwhile or is rejected."""
        await self._steps.progress.flush([job])
        response = await asyncio.wrap_future(self._steps.link(job, "write", to_json(write)))
        if lacks_key(response):
            self._submit(job, UNDECRYPTABLE)
        elif (status := response["status"]) in ("suspended", "ready", "lost"):
            job.lease.finish_one()
        elif "error" in response:
            self._submit(job, failed(job, f"the job cannot wait for {name}: {response['error']}",
                                     "StepError", permanent=status == "rejected"))
        else:
            self._submit(job, RELEASED)
        self.flush()
        self.pending -= 1
        self._state.notify()

    async def _commit(self, batch: list[Ack]) -> list[Ack]:
        """Stores the emitted messages. Returns the acks that must still be sent."""
        committed: list[Ack] = []
        rest: list[Ack] = []
        for job, outcome in batch:
            if job.partition_id in job.lease.stopped_partitions:
                rest.append((job, RELEASED))
            elif job.lease.rejections >= _MAX_REJECTIONS:
                rest.append((job, RELEASED if "emits" in outcome else outcome))
                if "emits" in outcome and job._settings.ordered:
                    job.lease.stopped_partitions.add(job.partition_id)
            elif "emits" in outcome or outcome["status"] == "completed" and job._settings.ordered:
                committed.append((job, outcome))
            else:
                rest.append((job, outcome))
        try:
            if not committed or not (reason := await self._transact(committed)):
                return rest
            is_invalid_message = False
        except QueenError as error:
            reason, is_invalid_message = str(error), is_invalid(error)
        if half := len(committed) // 2:  # one job fails the whole transaction
            return [ack for part in (committed[:half], committed[half:], rest)
                    for ack in await self._commit(part)]
        job = committed[0][0]
        if is_invalid_message:
            outcome = failed(job, f"an emitted message cannot be stored: {reason}", "InvalidEmit",
                             permanent=True)
        else:
            log.warning("the ack of %s was rejected: %s", job, reason)
            job.lease.rejections += reason.startswith("QTXN")
            outcome = postponed(job, _REJECTION_DELAY)
        if job._settings.ordered:
            job.lease.stopped_partitions.add(job.partition_id)
        return [(job, outcome), *await self._commit(rest)]

    async def _transact(self, batch: list[Ack]) -> str | None:
        """Returns the reason if the transaction has not committed."""
        head = f'{{"type":"ack","consumerGroup":{to_json(self._group)},'
        operations = [head + _encode(job, outcome)[1:] for job, outcome in batch]
        operations += [f'{{"type":"push","items":[{outcome["emits"]}]}}'
                       for _, outcome in batch if "emits" in outcome]
        response = await self._state.transport.request(
            "transaction", f'{{"operations":[{",".join(operations)}]}}', expect="success",
            max_pause=LEASE_PAUSE)
        # The ids are random, so a duplicate means that an earlier send has committed.
        has_committed = response["success"] or response["reason"] == "duplicate"
        return None if has_committed else str(response["error"])

    async def _send(self, batch: list[Ack], pop: str = "") -> Any:
        try:
            response = await self._request(batch, pop)
        except QueenError as error:
            # One invalid ack fails a whole request, and a proxy may limit its size.
            if pop:
                await self._send(batch)
            elif is_invalid(error) and len(batch) > 1:
                await self._send(batch[:len(batch) // 2])
                await self._send(batch[len(batch) // 2:])
            elif is_invalid(error) and "result" in batch[0][1]:
                await self._send([(batch[0][0], without_result(*batch[0], error))])
            else:
                log.error("%d jobs of queue %s were not acknowledged and will return: %s",
                          len(batch), batch[0][0].queue, error)
            return None
        for (job, outcome), result in zip(batch, response["results"] if pop else response):
            # A job whose lease has ended is released already.
            if not result["success"] and outcome != RELEASED:
                log.warning("the ack of %s was rejected: %s", job, result["error"])
        return response

    async def _request(self, batch: list[Ack], pop: str) -> Any:
        """Outlasts any outage, and repeats a rejected request for the length of a lease."""
        acks = ",".join([_encode(job, outcome) for job, outcome in batch])
        body = f'{{"consumerGroup":{to_json(self._group)},"acknowledgments":[{acks}]{pop}}}'
        deadline = None
        while True:
            try:
                return await self._state.transport.request(
                    "ack/batch", body, expect="results" if pop else None, max_pause=LEASE_PAUSE,
                    must_wait=self.pop_must_wait if pop else None, read=_read_results)
            except QueenError as error:
                deadline = deadline or monotonic() + batch[0][0].lease.seconds
                if pop or is_invalid(error) or monotonic() > deadline:
                    raise
                log.warning("cannot acknowledge jobs of queue %s yet: %s", batch[0][0].queue, error)
            await asyncio.sleep(LEASE_PAUSE)


def _without_values(job: Delivery, outcome: Outcome) -> Ack:
    if outcome["status"] != "completed" or not (job.output_error and job._attempt):
        return job, outcome
    failure = failed(job, job.output_error, "StepError")
    return job, with_retry_policy(failure, job, job._attempt.handler)


def _read_results(text: str) -> Any:
    """Parsing them would take a tenth of an empty job's time, so one success stands for all."""
    is_list = text.startswith('[{"index":0,"') and text.endswith("}]")
    return [{"success": True}] if is_list and '"success":false' not in text else parse(text)


def _size(ack: Ack) -> int:
    if ack[1] is COMPLETED:
        return 0
    return len(ack[1].get("result") or ack[1].get("error", "")) + len(ack[1].get("emits", ""))


def _release(job: Delivery) -> Outcome:
    """The worker itself gives the job up. If that has started, it must not expire afterwards."""
    if job.has_started and keeps_interruptions(job._settings.features):
        return {"status": "postponed", "interrupted": True}
    return {"status": "postponed"}


def postponed(job: Delivery, seconds: float) -> Outcome:
    """A release with a delay."""
    outcome = _release(job)
    outcome["delayMs"] = round(seconds * 1000)
    return outcome


def _encode(job: Delivery, outcome: Outcome) -> str:
    """The default status is `completed`."""
    run = f',"taskName":{_quoted(job.task)}{job.run_fields}' if job.task else job.run_fields
    run, outcome = ack_members(job._settings.is_current, run, outcome)
    ack = f"{{{job.fence}{run}"
    if "result" in outcome:
        ack += f',"result":{outcome["result"]}'
        outcome = outcome.copy()
        del outcome["result"]
    if outcome["status"] == "completed":
        return ack + "}"
    if outcome == RELEASED:
        outcome = _release(job)
    return f"{ack},{to_json(outcome)[1:]}"
