"""Sends the acks of one subscription.

A lone ack goes out at once, and those of jobs that end close together share a request. Only one
request is in flight: in a cumulative queue, a nack that overtook the acks before it would redeliver
their jobs. The acks of jobs that have emitted messages go in a transaction with those.
"""
import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Iterable
from functools import partial
from time import monotonic
from typing import Any

from ...base.arguments import to_json
from ...client.outbox import take
from ...jobs.steps.journal import lacks_key
from ..common.delivery import Delivery
from ..common.logs import worker_logger
from ..common.state import WorkerState
from .ack_requests import Ack, AckRequests
from .emits import commit
from .gathering import Gathering
from .outcome import COMPLETED, RELEASED, UNDECRYPTABLE, Outcome, failed, with_retry_policy
from .steps import StepRequests
from .unread import warn_of_unread

log = worker_logger("acks")

_MAX_CHARACTERS = 2**19  # a guess, far below the broker's limit
_WARNING_INTERVAL = 60  # seconds; a guess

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
        self.may_gather: Callable[[], bool] = lambda: False
        """Whether acks may wait for the worker's `gather` now. The fetcher replaces this."""
        self.requests = AckRequests(state.transport, group)
        self._state = state
        self._steps = steps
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
                rest = await commit(self.requests, batch)
            # A pop would take the released jobs again.
            if not all(outcome == RELEASED for _, outcome in rest):
                await self.with_pop(partial(self.requests.send, rest))
            elif rest:
                await self.requests.send(rest)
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


def _without_values(job: Delivery, outcome: Outcome) -> Ack:
    if outcome["status"] != "completed" or not (job.output_error and job._attempt):
        return job, outcome
    failure = failed(job, job.output_error, "StepError")
    return job, with_retry_policy(failure, job, job._attempt.handler)


def _size(ack: Ack) -> int:
    if ack[1] is COMPLETED:
        return 0
    return len(ack[1].get("result") or ack[1].get("error", "")) + len(ack[1].get("emits", ""))
