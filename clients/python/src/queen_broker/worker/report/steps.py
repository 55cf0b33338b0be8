"""Makes the requests for the steps of all running jobs.

A handler's steps reach the broker through a `Link`, and `StepRequests.link` is the worker's. It
sends each read at once, and passes progress and output to their own writers.

A *write* changes a job's steps, for example to save a step's value. A lone write goes out at once,
and those that arrive during a request share the next one. A failed request does not raise: its
response has a `status`, and usually an `error`.
"""
import math
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from time import monotonic
from typing import Any, NamedTuple
from urllib.parse import quote

from ...base.arguments import to_json
from ...base.background import Mailbox
from ...client.outbox import take
from ...errors import BrokerError, UnavailableError, is_invalid, is_not_found
from ...jobs.job import Job
from ...jobs.steps.journal import NO_RESPONSE, OUTPUT_KINDS, lacks_key, new_response
from ...protocol.message import REPLAY_LISTING, job_path
from ..common.delivery import Delivery
from ..common.logs import worker_logger
from ..common.state import LEASE_PAUSE, WorkerState
from .output import OutputWriter
from .progress import Progress, is_progress

log = worker_logger("steps")

_UNAVAILABLE = {"status": "unavailable"}
_OVERDUE = 0.5  # seconds after which a write is probably being resent; a guess
# For how many lengths of its lease a workflow's save is resent after an error. A guess.
_RESEND_LEASES = 10


class _Write(NamedTuple):
    """A write that waits for the broker. `item` is its JSON, with the job's fence."""

    job: Delivery
    item: str
    response: Future[Any]
    arrived_at: float
    failing_since: float | None = None
    """The monotonic time of the first error, for a write that is being resent."""


class StepRequests:
    """Serves all jobs of one worker. Other threads may call only `link` and `close`."""

    def __init__(self, state: WorkerState) -> None:
        self.progress = Progress(state, self._submit)
        self.output = OutputWriter(state)
        self.on_overrun: list[Callable[[Job, str], None]] = []
        """The functions to call, with a job and an error, if a step goes on after its timeout."""
        self._state = state
        self._oldest = math.inf
        """The monotonic time at which the oldest unconfirmed write arrived."""
        self._mailbox = Mailbox(state.loop)
        self._unsent: deque[_Write] = deque()
        self._sending = False
        self._paused = 0
        """How many saves wait to be resent after an error."""
        self._open: set[Future[Any]] = set()
        """The futures that `link` has returned, and that have no response yet."""
        self._closed = False

    @property
    def is_held_up(self) -> bool:
        """Whether a write is held up by an outage or an error. Pops wait meanwhile."""
        return self._paused > 0 or monotonic() > self._oldest + _OVERDUE

    def link(self, job: Job, kind: str, text: str) -> Future[Any]:
        """Starts a request for a job, and returns its future.

        Output, which is a log line or a value, has no response. `_start` has the other kinds.
        """
        assert isinstance(job, Delivery)
        if kind in OUTPUT_KINDS:
            if not self._closed:
                self.output.add(job, kind, text)
            return NO_RESPONSE
        response = new_response()
        self._open.add(response)
        response.add_done_callback(self._open.discard)
        if self._closed:
            self.close()  # ends the future that has just been added
        else:
            self._mailbox.post(self._start, job, kind, text, response)
        return response

    def close(self) -> None:
        """Ends all open and later requests as unavailable, so that no abandoned handler waits."""
        self._closed = True
        with suppress(KeyError):  # several threads may be emptying the set
            while True:
                self._open.pop().set_result(_UNAVAILABLE)

    def _start(self, job: Delivery, kind: str, text: str, response: Future[Any]) -> None:
        """Handles a call of `link` in the control loop."""
        async def send(path: str, body: str | None, expect: str) -> None:
            # After the length of a lease, the job must run again anyway. But giving up interrupts
            # it, so a request about children leaves its running steps their grace period.
            is_first_read = kind == "notice" or text == REPLAY_LISTING
            grace = 0 if is_first_read else self._state.options.grace_seconds
            deadline = monotonic() + job.lease.seconds + grace
            result = await self._request(path, body, expect, deadline)
            has_read = kind == "read" and "status" not in result  # only a failed read has a status
            # After `certain_until`, the lease may have expired without the worker's knowledge.
            if has_read and monotonic() > job.lease.certain_until:
                result = await self._confirm_read(job, result)
            response.set_result(result)

        if self._closed:
            return
        # A read lists the job's steps or children. `text` is the end of the path, and the response
        # has the field "children" in both cases.
        if kind == "read":
            path = f"{job_path(job.queue, job.job_id or '')}/{text}"
            self._state.spawn(send(path, body=None, expect="children"))
        # A failure hook reads the steps of the failed job that its notice names. `uid` tells that
        # job from a later one with the same id.
        elif kind == "notice":
            queue, job_id, uid = (str(job.payload.get(key)) for key in ("queue", "jobId", "uid"))
            separator = "&" if "?" in text else "?"
            path = f"{job_path(queue, job_id)}/{text}{separator}uid={quote(uid)}"
            self._state.spawn(send(path, body=None, expect="children"))
        elif kind == "overrun":  # a step ignores its timeout, and `text` is the error
            for each in self.on_overrun:
                each(job, text)
            response.set_result({})
        elif kind == "create":  # stores children; the fence goes into the JSON object in `text`
            self._state.spawn(send("steps/children", f"{{{job.fence},{text[1:]}", expect="status"))
        elif kind == "progress":  # the handler does not wait for the broker
            self.progress.add(job, text)
            response.set_result({"status": "saved"})
        elif is_progress(text):  # a "write" of progress, for which the handler does wait
            self.progress.add(job, text, response)
        else:
            self._submit(job, text, response)

    async def _confirm_read(self, job: Delivery, read: Any) -> Any:
        """Checks the lease after a late read. Returns the read, or a status that stops the job.

        A read names only the job's id. After the lease has ended, it may show another job with that
        id, or a later run: the same job after `continue_with` has dropped its steps.
        """
        # A write names the lease, so this sends one that changes nothing: it releases a wait that
        # does not exist.
        item = f'{{{job.fence},"op":"release","name":{to_json(f"$lease {job.lease.id}")}}}'
        response = await self._request(
            "steps", f'{{"items":[{item}]}}', "results", monotonic() + job.lease.seconds)
        [result] = response.get("results", [response])  # a failed request has its own `status`
        if result["status"] == "cancelled":  # the lease holds, but the job has been cancelled
            return {**read, "holderCancelled": True}
        return read if result["status"] == "saved" else result

    def _submit(self, job: Delivery, text: str, response: Future[Any]) -> None:
        self._add(_Write(job, f"{{{job.fence},{text[1:]}", response, monotonic()))

    def _add(self, write: _Write) -> None:
        self._unsent.append(write)
        self._oldest = min(self._oldest, write.arrived_at)
        if not self._sending:
            self._sending = True
            self._state.spawn(self._write_all())

    async def _write_all(self) -> None:
        """Sends the writes, one request at a time, each after the output of its job.

        A write has no deadline. Even after the lease has expired, the broker accepts a save unless
        another lease has taken the job.
        """
        while self._unsent:
            self._oldest = min(write.arrived_at for write in self._unsent)
            batch = take(self._unsent, lambda write: len(write.item))
            await self.output.flush(write.job for write in batch)
            for write in filter(_lacks_values, batch):
                write.response.set_result({"status": "failed", "error": write.job.output_error})
            if batch := [write for write in batch if not _lacks_values(write)]:
                await self._write(batch)
        self._sending, self._oldest = False, math.inf

    async def _write(self, batch: list[_Write]) -> None:
        body = '{"items":[' + ",".join(write.item for write in batch) + "]}"
        response = await self._request("steps", body, "results", math.inf)
        # One item can fail a whole request, so a failed request is halved until that item is alone.
        # `lacks_key` means that the broker cannot decrypt a value.
        if len(batch) > 1 and ("error" in response or lacks_key(response)):
            await self._write(batch[:len(batch) // 2])
            await self._write(batch[len(batch) // 2:])
            return
        results = response.get("results", [response] * len(batch))
        for write, result in zip(batch, results):
            if _must_resend(write, result):
                self._resend(write, result["error"])
            else:
                write.response.set_result(result)

    def _resend(self, write: _Write, error: str) -> None:
        """Queues a failed save again after a pause, for up to `_RESEND_LEASES` leases.

        After that, it reports the save as rejected. The workflow then records that the step's value
        cannot be stored, so that the step does not run again.
        """
        def resume() -> None:
            self._paused -= 1
            if not self._closed:
                self._add(write._replace(failing_since=since))

        since = write.failing_since or monotonic()
        if monotonic() > since + _RESEND_LEASES * write.job.lease.seconds:
            return write.response.set_result({"status": "rejected", "error": error})
        if not write.failing_since:
            log.warning("a save of %s failed and will be repeated: %s", write.job, error)
        self._paused += 1
        self._state.loop.call_later(LEASE_PAUSE, resume)

    async def _request(self, path: str, body: str | None, expect: str, deadline: float) -> Any:
        """Makes a request, and turns its error into a response with a `status`."""
        try:
            return await self._state.transport.request(
                path, body, expect=expect, deadline=deadline, max_pause=LEASE_PAUSE)
        except UnavailableError:
            return _UNAVAILABLE
        except BrokerError as error:
            return {"status": "rejected" if is_invalid(error) else "failed", "error": str(error),
                    "code": error.code, "tooLarge": error.status == 413,
                    "notFound": is_not_found(error)}


def _lacks_values(write: _Write) -> bool:
    """Whether this write saves a step of a job whose output has lost values.

    Such a save must fail. A saved step does not run again, so nothing would replace the values.
    """
    return bool(write.job.output_error) and write.item.startswith(
        f'{{{write.job.fence},"op":"save","value"')


def _must_resend(write: _Write, result: Any) -> bool:
    """Whether a workflow's save has failed with an error that may pass, such as 500 or 403.

    The save is recognized by the field `renew`, which no other write has. A missing decryption key
    (`lacks_key`) does not pass without an operator.
    """
    return (result.get("status") == "failed" and not lacks_key(result)
            and write.item.endswith(',"renew":true}'))
