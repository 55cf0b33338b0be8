"""Follows and controls a tracked job."""
import asyncio
import logging
import math
from collections.abc import (
    AsyncIterator,
    Awaitable,
    Callable,
    Collection,
    Coroutine,
    Iterator,
    Sequence,
)
from concurrent.futures import Future
from contextvars import ContextVar
from functools import partial
from time import monotonic
from typing import Any, Generic, TypeVar, overload
from urllib.parse import quote
from uuid import uuid4

from ..base.arguments import to_json, to_stored
from ..base.background import complete, result_of, wait_for
from ..base.durations import Duration, Time, limit, milliseconds, to_time
from ..base.options import checked
from ..base.round_trip import require_unchanged
from ..errors import BrokerError, JobFailedError, JobNotFoundError, WaitTimeoutError, is_not_found
from ..jobs.current import running_job
from ..jobs.replayed_code import require_step
from ..jobs.steps.states import ATTEMPT
from ..jobs.unawaited import watched
from ..protocol.message import (
    FINISHED, STEPS_LISTING, Call, Receipt, check_name, is_other_task, job_path, to_start)
from ..protocol.results import read_result
from ..protocol.transport import Transport
from .output import LogLine, OutputEntry, entries_of, to_line
from .producer import Producer, resolved
from .status import JobStatus, UnreadMessage, to_status

log = logging.getLogger(__name__)

R = TypeVar("R", covariant=True)
T = TypeVar("T")

# Seconds; all are guesses.
_MAX_WAIT = 10
_FIRST_PAUSE = 0.025
_MAX_PAUSE = 1
_LAST_RESPONSE = 1  # how long after its timeout `result` still waits for a broker
_START_TIME = 3  # how long a handler waits for a job of its own queue to start, before a warning
# A wait in the broker holds a connection, so further callers share a number of polls per second.
_MAX_LONG_POLLS = 32
_POLL_RATE = 200
_MAX_OFFSET = 2**53
_MAX_LOG_PAGES = 64  # more than a stored log has, but a running job may add them without end

BEFORE_BLOCKING: ContextVar[Callable[[Future[Any]], None]] = ContextVar(
    "queen_broker.before_blocking", default=lambda _: None
)
"""Receives the future for which `result` is about to block. The worker command sets it."""


def _due_time(delay: Duration | None, at: Time | None) -> dict[str, Any]:
    if delay is not None and at is None:
        return {"delayMs": milliseconds("delay", delay)}
    if at is not None and delay is None:
        return {"deliverAt": to_time("at", at).isoformat()}
    raise TypeError("reschedule needs either delay or at")


def _block_on(future: Future[T], before: Callable[[Future[T]], None] = lambda _: None) -> T:
    try:
        before(future)
        return wait_for(future)
    finally:
        future.cancel()  # after a KeyboardInterrupt


def _check_offset(after: object) -> None:
    if type(after) is not int or not 0 <= after <= _MAX_OFFSET:
        raise ValueError(f"after must be the offset of an entry, or 0, not {after!r}")


def _unread(listing: Any) -> list[UnreadMessage]:
    return [UnreadMessage(each["id"], each["topic"], each["value"]) for each in listing["messages"]]


@watched
@checked
class JobHandle(Generic[R]):
    """A tracked job. Its methods raise JobNotFoundError if the broker does not know the job."""

    def __init__(
        self, producer: Producer, queue: str, job_id: str, receipt: Receipt | None = None,
        decode: Callable[[Any], Any] = lambda result: result, names: Sequence[str] = (),
    ) -> None:
        check_name("a job id", job_id)
        self.queue = queue
        self.job_id = job_id
        self.id = receipt.id if receipt else None
        self.duplicate = receipt is not None and receipt.duplicate
        """Whether the job existed already, possibly from a resend."""
        self._producer = producer
        self._decode = decode
        self._names = names  # of the task that has enqueued the job, if known
        self._partition = receipt._partition if receipt else None
        self._warns_at = 0.0  # a loop with short timeouts counts as one wait
        self._timer_key = receipt._timer_key if receipt else None
        """Of a debounced call, while the job under its id may be that of an earlier call."""
        self._earlier: str | None = None
        """The message id of that job."""
        self._home = queue
        """`queue` differs once a handle of `App.job` has found its job in a former queue."""
        # The receipt of a staged job, until a broker has reported the job.
        self._staged = receipt if receipt and receipt.staged_at else None

    def __repr__(self) -> str:
        return f"job {self.job_id} of queue {self.queue}"

    def _to_stored(self) -> dict[str, object]:
        return {"queue": self.queue, "jobId": self.job_id, "duplicate": self.duplicate,
                "tasks": self._names, **({"key": self._partition} if self._partition else {})}

    @staticmethod
    def _from_stored(stored: Any, decode: Callable[[Any, str], Any] | None) -> "JobHandle[Any]":
        """The handle belongs to the App of the running job."""
        if not (attempt := ATTEMPT.get()):
            raise LookupError("only a tracked job can restore a handle")
        handle: JobHandle[Any] = attempt.handler.find_job(stored["queue"], stored["jobId"])
        handle.duplicate, handle._names = stored["duplicate"], stored.get("tasks", ())
        handle._partition = stored.get("key")
        handle._decode = lambda it: decode(it, "the result") if decode and it is not None else it
        return handle

    def status(self, *, with_args: bool = False) -> JobStatus:
        """Returns the current state. It is "staged" until the job has reached its queue.

        with_args: Adds the job's `args`.
        """
        return wait_for(self._status(with_args))

    async def status_async(self, *, with_args: bool = False) -> JobStatus:
        return await asyncio.wrap_future(self._status(with_args))

    @overload
    def result(self: "JobHandle[Coroutine[Any, Any, T]]", timeout: Duration | None = None) -> T: ...
    @overload
    def result(self, timeout: Duration | None = None) -> R: ...

    def result(self, timeout: Duration | None = None) -> Any:
        """Waits for the task's return value.

        Raises JobFailedError, WaitTimeoutError or LostResultError.
        """
        return self._result_of(self._wait(timeout))

    @overload
    async def result_async(
        self: "JobHandle[Coroutine[Any, Any, T]]", timeout: Duration | None = None) -> T: ...

    @overload
    async def result_async(self, timeout: Duration | None = None) -> R: ...

    async def result_async(self, timeout: Duration | None = None) -> Any:
        return self._result_of(await self._wait_async(timeout))

    def cancel(self) -> JobStatus:
        """Cancels an unfinished job. A dead one stays dead, and bulk retries skip it.

        Waits for a staged job to reach its queue.
        """
        return wait_for(self._change("DELETE"))

    async def cancel_async(self) -> JobStatus:
        return await asyncio.wrap_future(self._change("DELETE"))

    def retry(
        self, *, forget: Collection[str] = (), children: bool = False, restart: bool = False,
        force: bool = False,
    ) -> JobStatus:
        """Runs a scheduled, retrying or dead job now. Raises BrokerError (409) if it cannot.

        forget: The steps that a dead or retrying job runs again, with new idempotency keys.
        children: Also retries the dead children of a dead job.
        restart: A dead job forgets all its steps, signals and messages. An entity keeps those
            that are unread.
        force: A dead job runs with its steps, although a hook has undone them, or its parent has
            given it up.
        """
        return wait_for(self._retry(forget, children, restart, force))

    async def retry_async(
        self, *, forget: Collection[str] = (), children: bool = False, restart: bool = False,
        force: bool = False,
    ) -> JobStatus:
        return await asyncio.wrap_future(self._retry(forget, children, restart, force))

    def reschedule(self, *, delay: Duration | None = None, at: Time | None = None) -> JobStatus:
        """Moves a scheduled or retrying job to the time `at`, or to `delay` from now.

        Raises BrokerError (409) if the job is already due, suspended, running or finished.
        """
        return wait_for(self._reschedule(_due_time(delay, at)))

    async def reschedule_async(
        self, *, delay: Duration | None = None, at: Time | None = None
    ) -> JobStatus:
        return await asyncio.wrap_future(self._reschedule(_due_time(delay, at)))

    def signal(self, name: str, value: object = None) -> bool:
        """Stores the value for the job's `wait_for(name)`, which may begin later.

        Returns False if its wait has timed out or the signal exists, possibly from a resend.
        Raises BrokerError (409) if the job is completed, cancelled or removed.
        """
        return wait_for(self._signal(name, value))

    async def signal_async(self, name: str, value: object = None) -> bool:
        return await asyncio.wrap_future(self._signal(name, value))

    def send(self, topic: str, value: object = None, *, id: str | None = None,
             start: Call[Any] | None = None) -> bool:
        """Appends a message for the job's `receive`.

        Returns False if the job has had a message with this `id`, possibly from a resend.
        Raises BrokerError (409) if the job has 1,000 signals and messages, or has finished.

        start: A `task.call(...)`, which starts the job unless one with this job id is unfinished.
            Unread messages then pass from each job with that id to the next.
        """
        return complete(self._send(topic, value, id, start, False))

    async def send_async(self, topic: str, value: object = None, *, id: str | None = None,
                         start: Call[Any] | None = None) -> bool:
        return await self._send(topic, value, id, start, True)

    def unread(self) -> list[UnreadMessage]:
        """Returns the messages that the job has not received, oldest first."""
        return _unread(wait_for(self._listing()))

    async def unread_async(self) -> list[UnreadMessage]:
        return _unread(await asyncio.wrap_future(self._listing()))

    def output(self, after: int = 0) -> Iterator[OutputEntry]:
        """Yields the entries of `Job.write` as they come, and ends with the job, however it ends.

        after: The offset of the last entry that the caller has.
        """
        _check_offset(after)
        self._open_output()
        while True:
            page = _block_on(self._next_output(after))
            for entry in entries_of(page):
                after = entry.offset
                yield entry
            if page["ended"]:
                return

    async def output_async(self, after: int = 0) -> AsyncIterator[OutputEntry]:
        _check_offset(after)
        await self._open_output_async()
        while True:
            page = await asyncio.wrap_future(self._next_output(after))
            for entry in entries_of(page):
                after = entry.offset
                yield entry
            if page["ended"]:
                return

    def logs(self) -> list[LogLine]:
        """Returns the lines that workers with `store_logs` have stored, oldest first."""
        return wait_for(self._logs())

    async def logs_async(self) -> list[LogLine]:
        return await asyncio.wrap_future(self._logs())

    def _open_output(self) -> None:
        _block_on(self._producer.call(self._check_output))

    async def _open_output_async(self) -> None:
        await asyncio.wrap_future(self._producer.call(self._check_output))

    async def _check_output(self, transport: Transport) -> None:
        """A job that cannot be read must not fail the poll that it would share."""
        await self._until_queued(transport, math.inf)
        await self._check_job(transport)
        await self._fetch(transport, f"/output?after={_MAX_OFFSET}", "entries")

    def _next_output(self, after: int) -> Future[Any]:
        return self._producer.next_output(self.queue, self.job_id, after)

    def _logs(self) -> Future[list[LogLine]]:
        async def read(transport: Transport, deadline: float) -> list[LogLine]:
            lines: list[Any] = []
            for _ in range(_MAX_LOG_PAGES):
                after = lines[-1]["offset"] if lines else 0
                page = await self._fetch(transport, f"/log?after={after}", "lines",
                                         deadline=deadline)
                lines += page["lines"]
                if not page["more"]:
                    break
            return list(map(to_line, lines))

        return self._when_queued(read)

    def _signal(self, name: str, value: object) -> Future[bool]:
        check_name("the name of a signal", name)
        require_unchanged(f"the signal {name}", value)
        return self._post("signals", name, resolved(f'{{"value":{to_stored(value)}}}'))

    async def _send(self, topic: str, value: object, message_id: str | None,
                    start: Call[Any] | None, is_async: bool) -> bool:
        if message_id is None:
            require_step("send a message without an id")
            message_id = str(uuid4())
        check_name("a topic", topic)
        check_name("the id of a message", message_id)
        require_unchanged(f"a message of the topic {topic}", value)
        members = f'"id":{to_json(message_id)},"value":{to_stored(value)}'
        if start is None:
            posted = self._post("messages", topic, resolved(f"{{{members}}}"))
            return await result_of(posted, is_async)

        async def encode(call: Call[Any]) -> str:
            item = to_start(await call.encode(is_async, None, False, 0), self._home, self.job_id)
            return f'{{{members},"start":{item}}}'

        return await self._start(topic, partial(encode, start), is_async)

    async def _start(
        self, topic: str, encode: Callable[[], Awaitable[str]], is_async: bool
    ) -> bool:
        """The request takes its turn first, because the encoding of a start call may suspend."""
        body: Future[str] = Future()
        body.set_running_or_notify_cancel()
        posted = self._post("start", topic, body)
        try:
            body.set_result(await encode())
        except BaseException:
            posted.cancel()
            raise
        return await result_of(posted, is_async)

    def _post(self, route: str, name: str, body: Future[str]) -> Future[bool]:
        """The requests to one job leave in the order of these calls."""
        deadline = monotonic() + self._producer.timeout

        async def send(transport: Transport) -> bool:
            async with self._producer.turn(self._home, self.job_id):
                text = body.result() if body.done() else await asyncio.wait_for(
                    asyncio.wrap_future(body), self._producer.timeout)
                if route == "start":  # once a moved job has finished, the next starts at home
                    self.queue = self._home
                await self._reach_job(transport, deadline)
                response = await self._fetch(transport, f"/{route}/{quote(name, safe='')}",
                                             "stored", body=text, deadline=deadline)
            return bool(response["stored"])

        return self._producer.call(send)

    def _listing(self) -> Future[Any]:
        return self._when_queued(partial(self._fetch, suffix=f"/{STEPS_LISTING}", expect="steps"))

    def _retry(
        self, forget: Collection[str], children: bool, restart: bool, force: bool
    ) -> Future[JobStatus]:
        options = {"forget": list(forget), "children": children, "restart": restart, "force": force}
        repair = {name: value for name, value in options.items() if value}
        if restart and len(repair) > 1:
            raise ValueError("restart cannot be combined with forget, children or force")
        return self._change("POST", "/retry", repair or None)

    def _change(self, method: str, suffix: str = "", repair: Any = None) -> Future[JobStatus]:
        async def change(transport: Transport, deadline: float) -> JobStatus:
            return await self._request(transport, suffix, method=method, deadline=deadline,
                                       body=repair and to_json(repair))

        return self._when_queued(change)

    def _reschedule(self, due: dict[str, Any]) -> Future[JobStatus]:
        return self._change("POST", "/reschedule", due)

    def _when_queued(self, request: Callable[..., Awaitable[T]]) -> Future[T]:
        async def call(transport: Transport) -> T:
            deadline = monotonic() + self._producer.timeout
            await self._reach_job(transport, deadline)
            return await request(transport, deadline=deadline)

        return self._producer.call(call)

    async def _reach_job(self, transport: Transport, deadline: float) -> None:
        await self._until_queued(transport, deadline, deadline=deadline)
        await self._check_job(transport, deadline=deadline)

    def _status(self, with_args: bool = False) -> Future[JobStatus]:
        deadline = monotonic() + self._producer.timeout

        async def read(transport: Transport) -> JobStatus:
            await self._follow_move()
            query = "?withData=true" if with_args else ""
            return await self._request(transport, query, deadline=deadline)

        return self._producer.call(read)

    def _wait(self, timeout: Duration | None) -> JobStatus:
        future = self._producer.call(lambda transport: self._outcome(transport, timeout))
        return _block_on(future, BEFORE_BLOCKING.get())

    async def _wait_async(self, timeout: Duration | None) -> JobStatus:
        future = self._producer.call(lambda transport: self._outcome(transport, timeout))
        return await asyncio.wrap_future(future)

    def _result_of(self, status: JobStatus) -> Any:
        if status.state != "completed":
            cause = f"; last error: {status.last_error}" if status.last_error else ""
            raise JobFailedError(f"{self} is {status.state}{cause}", status.state)
        return self._decode(read_result(self.job_id, status.result))

    async def _outcome(self, transport: Transport, timeout: Duration | None) -> JobStatus:
        left = math.inf if timeout is None else limit("timeout", timeout)
        transport.waits += 1
        try:
            return await asyncio.wait_for(self._until_finished(transport, monotonic() + left),
                                          None if left == math.inf else left + _LAST_RESPONSE)
        except WaitTimeoutError:
            raise
        except asyncio.TimeoutError:
            raise WaitTimeoutError(f"no broker reported the state of {self} in time") from None
        finally:
            transport.waits -= 1

    async def _until_finished(self, transport: Transport, deadline: float) -> JobStatus:
        await self._until_queued(transport, deadline, is_poll=True)
        caller = running_job()  # the sender's loop runs this in the caller's context
        holds_slot = caller and caller.queue == self.queue and not caller._has_ended
        self._warns_at = (self._warns_at or monotonic() + _START_TIME) if holds_slot else math.inf
        pause = _FIRST_PAUSE
        while True:
            polls = transport.waits > _MAX_LONG_POLLS
            wait = 0 if polls else min(min(deadline, self._warns_at) - monotonic(), _MAX_WAIT)
            query = f"?wait=true&timeout={math.ceil(wait * 1000)}" if wait > 0 else ""
            status = await self._request(transport, query, wait=max(wait, 0), is_poll=True)
            if status.state in FINISHED and not status.held:
                if not (timer_key := self._timer_key):
                    return status
                if not await self._has_timer(transport, timer_key):
                    self._timer_key = None  # it may just have fired, so the job is read again
                    continue
                status = JobStatus("scheduled")
                await asyncio.sleep(min(pause, deadline - monotonic()))
                pause = min(2 * pause, _MAX_PAUSE)
            if monotonic() >= self._warns_at:
                self._warns_at = math.inf if status.state == "waiting" else monotonic() + _MAX_WAIT
                if status.state == "waiting":
                    log.warning("%s holds a slot while it waits for job %s of the same queue, "
                                "which has not started. If such jobs hold all slots, that is a "
                                "deadlock; use `invoke` in a workflow instead", caller, self.job_id)
            if monotonic() >= deadline:
                state = "held by a worker" if status.state in FINISHED else status.state
                raise WaitTimeoutError(f"{self} is still {state}")
            if polls:
                await asyncio.sleep(min(transport.waits / _POLL_RATE, deadline - monotonic()))

    async def _has_timer(self, transport: Transport, key: str) -> bool:
        path = f"timers/{quote(self.queue, safe='')}/{quote(key, safe='')}"
        return bool((await transport.request(path, expect="found", is_poll=True))["found"])

    async def _until_queued(self, transport: Transport, until: float, **options: Any) -> None:
        """Polls, because a broker cannot wait for a job that it does not know."""
        await self._follow_move()
        pause = _FIRST_PAUSE
        while self._staged and (await self._request(transport, **options)).state == "staged":
            if monotonic() >= until:
                raise WaitTimeoutError(f"{self} is still staged")
            await asyncio.sleep(min(pause, until - monotonic()))
            pause = min(2 * pause, _MAX_PAUSE)

    async def _follow_move(self) -> None:
        """A handle that only follows an id also looks in the queues that its queue's tasks left."""
        if self.queue == self._home and not self._names:
            self.queue = await self._producer.former_queue(self._home, self.job_id) or self._home

    async def _check_job(self, transport: Transport, **options: Any) -> None:
        """Raises before a request would reach a job of another task or key."""
        if self._names:
            try:
                job = await self._fetch(transport, "", "state", **options)
            except JobNotFoundError:
                return  # the request itself reports that, or starts a job
            self._check_owner(job.get("taskName"), job.get("partition"))

    async def _fetch(self, transport: Transport, suffix: str, expect: str, **options: Any) -> Any:
        try:
            return await transport.request(
                job_path(self.queue, self.job_id) + suffix, expect=expect, **options)
        except BrokerError as error:
            if not is_not_found(error):
                raise
            raise JobNotFoundError(f"{self} is not tracked, or has been forgotten") from None

    async def _request(self, transport: Transport, suffix: str = "", **options: Any) -> JobStatus:
        staged = self._staged
        try:
            job = await self._fetch(transport, suffix, "state", **options)
        except JobNotFoundError:
            if staged:
                return JobStatus("staged")
            raise
        status = to_status(job)
        # Until a staged job arrives, the broker reports the finished job that had its id before.
        if staged and staged.staged_at and job["transactionId"] != staged.id:
            if status.finished_at and status.finished_at.timestamp() < staged.staged_at:
                return JobStatus("staged")
        self._check_owner(status.task, job.get("partition"))
        self._staged = None
        if self._timer_key:  # any job but the first one seen has started after the call
            self._earlier = self._earlier or job["transactionId"]
            if job["transactionId"] == self.id or job["transactionId"] != self._earlier:
                self._timer_key = None
        return status

    def _check_owner(self, task: str | None, partition: str | None) -> None:
        if is_other_task(task, self._names):
            raise JobNotFoundError(f"{self} is now a job of task {task}, and not of "
                                   f"{self._names[0]}; put the task's name in the job id")
        if self._partition and partition and partition != self._partition:
            raise JobNotFoundError(f"{self} is now a job of the key {partition}, and not of "
                                   f"{self._partition}; put the key in the id")
