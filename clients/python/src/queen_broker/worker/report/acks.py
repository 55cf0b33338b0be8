"""Queues the acks of one subscription, and sends them in their order.

An *ack* tells the broker a job's outcome. Every popped job gets one, also a job that is only
*released*: given back, so that any worker can take it at once. The parts of the pool add acks, and
the fetcher can add a pop to their request.

A lone ack goes out at once, and those of jobs that end close together share a request (see
`gathering`). Only one request is in flight. In a cumulative queue, where an ack applies to a
position in the partition, a failure that overtook earlier acks would have their jobs run again.

`emits` handles the jobs that have emitted messages, and `ack_requests` makes the requests.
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

# The most characters of results, errors and emitted messages in one request. A guess, far below the
# broker's limit.
_MAX_CHARACTERS = 2**19
# The seconds between two warnings of undecryptable jobs. A guess.
_WARNING_INTERVAL = 60

Send = Callable[[str], Awaitable[Any]]
"""A function that sends some acks. Its argument has further JSON fields for the request, each after
a comma. It returns the response, or None if the request has failed.
"""


class Acks:
    """The acks of one subscription that are on their way. Only the control loop may use it."""

    def __init__(self, state: WorkerState, steps: StepRequests, group: str | None) -> None:
        self.pending = 0
        """How many acks have been added, and are neither confirmed by the broker nor given up."""
        self.sending = False
        """Whether the loop that sends the acks is running. It may be waiting for more of them."""
        self.queue_holds = 0
        """How many pending acks have the `hold` "queue": their handler has raised `Throttled` to
        pause the whole queue. The pool accepts no jobs until the broker has these acks.
        """
        self.with_pop: Callable[[Send], Awaitable[object]] = lambda send: send("")
        """Calls a `Send`. The fetcher replaces this, so that it can add a pop to the request."""
        self.may_gather: Callable[[], bool] = lambda: False
        """Says whether acks may now wait for the option `gather`. The fetcher replaces this."""
        self.requests = AckRequests(state.transport, group)
        self._state = state
        self._steps = steps
        self._unsent: deque[Ack] = deque()
        self._gathering = Gathering()
        self._gather_seconds = state.options.gather_seconds
        self._next_warning = monotonic()

    def expect(self, jobs: int) -> None:
        """Announces how many jobs a pop has returned. Each must later get exactly one ack."""
        self._gathering.received(jobs)

    def add(self, job: Delivery, outcome: Outcome) -> None:
        """Queues the ack of a job. It is sent in the background."""
        is_urgent, jobs = outcome["status"] != "completed", 1
        self._gathering.ended(is_urgent, jobs, self._long_wait(job, outcome))
        self._submit(job, outcome)

    def complete(self, jobs: list[Delivery]) -> None:
        """Like `add`, for many jobs that have completed without a result."""
        waits_long = all(self._long_wait(job, COMPLETED) for job in jobs)
        self._gathering.ended(urgent=False, jobs=len(jobs),
                              long_wait=self._gather_seconds if waits_long else 0)
        self._unsent += [(job, COMPLETED) for job in jobs]
        self.pending += len(jobs)
        self._start_sending()

    def release(self, jobs: Iterable[Delivery]) -> None:
        """Gives jobs back to the broker, without using a retry."""
        for job in jobs:
            self.add(job, RELEASED)

    def flush(self) -> None:
        """Sends the queued acks without waiting for other jobs to end."""
        self._gathering.flush()

    def _long_wait(self, job: Delivery, outcome: Outcome) -> float:
        """Returns the option `gather` in seconds if this ack may wait that long, or else 0."""
        if outcome["status"] != "completed":
            return 0
        # Only on a busy queue do enough jobs arrive to make the wait worthwhile. Emitted messages
        # are stored with the ack, so their consumers would have to wait too.
        is_prompt = not job.lease.is_busy or "emits" in outcome or job.needs_prompt_ack
        return 0 if is_prompt or not self.may_gather() else self._gather_seconds

    def _submit(self, job: Delivery, outcome: Outcome) -> None:
        """Queues an ack that `Gathering` has counted already, or begins to suspend its job."""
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
        """Sends requests, one at a time, until no ack is left.

        A job's progress and output go first, because they need the lease that its ack ends.
        """
        while self._unsent:
            await self._gathering.wait()
            batch = take(self._unsent, _size, _MAX_CHARACTERS)
            # The acks that do not fit in this request have had their wait, so they follow at once.
            has_rest = bool(self._unsent)
            await self._steps.progress.flush(job for job, _ in batch)
            await self._steps.output.flush(job for job, _ in batch)
            # `rest` has the acks that go in a plain request. `commit` sends the others in a
            # transaction. It also releases the later jobs of a partition whose transaction failed.
            rest = batch = [_without_values(*ack) if ack[0].output_error else ack for ack in batch]
            if any("emits" in outcome or job.lease.stopped_partitions for job, outcome in batch):
                rest = await commit(self.requests, batch)
            # A request of only releases carries no pop, which would take the same jobs again.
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
        """Warns if a completed job has unread messages.

        The check counts as a pending ack, so that a stopping worker waits for the warning.
        """
        await warn_of_unread(self._state.transport, job)
        self.pending -= 1
        self._state.notify()

    async def _suspend(self, job: Delivery, name: str, write: dict[str, Any]) -> None:
        """Suspends a job that waits for `name`, with a write to its steps in place of an ack.

        A suspended job waits in the broker, without a lease, for example for a signal.
        """
        await self._steps.progress.flush([job])
        response = await asyncio.wrap_future(self._steps.link(job, "write", to_json(write)))
        if lacks_key(response):  # the broker cannot decrypt the job's steps
            self._submit(job, UNDECRYPTABLE)
        elif (status := response["status"]) in ("suspended", "ready", "lost"):
            job.lease.finish_one()  # each of these means that the delivery is over, without an ack
        elif "error" in response:
            self._submit(job, failed(job, f"the job cannot wait for {name}: {response['error']}",
                                     "StepError", permanent=status == "rejected"))
        else:  # for example, the wait has finished meanwhile, so the job must run again
            self._submit(job, RELEASED)
        self.flush()
        self.pending -= 1
        self._state.notify()


def _without_values(job: Delivery, outcome: Outcome) -> Ack:
    """Turns a completion into a failure, for a job whose output has lost values.

    The retry then writes the values again. Only a tracked job, which has an `_attempt`, has output.
    """
    if outcome["status"] != "completed" or not (job.output_error and job._attempt):
        return job, outcome
    failure = failed(job, job.output_error, "StepError")
    return job, with_retry_policy(failure, job, job._attempt.handler)


def _size(ack: Ack) -> int:
    """Returns the characters of an ack's result or error, and of its emitted messages."""
    if ack[1] is COMPLETED:
        return 0
    return len(ack[1].get("result") or ack[1].get("error", "")) + len(ack[1].get("emits", ""))
