"""A test mode that needs no broker. It records jobs, and runs them on request."""
import asyncio
import json
import sys
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator, Sequence
from concurrent.futures import Future
from contextlib import contextmanager
from contextvars import copy_context
from dataclasses import dataclass, field
from datetime import datetime, timezone
from functools import partial
from threading import RLock
from typing import Any, Literal
from urllib.parse import parse_qs
from uuid import uuid4

from . import testing_loop
from .app import App
from .arguments import to_json
from .children import COUNTS
from .compat import ALL_FEATURES
from .durations import MAX_WAIT, Duration, milliseconds
from .errors import (
    BrokerError,
    JobFailedError,
    JobNotFoundError,
    StepError,
    UnknownTask,
    WaitTimeoutError,
    describe,
)
from .handle import ChildCounts, JobHandle, JobState, JobStatus
from .job import Handler, Job
from .memory import StoredSteps
from .message import Message, NewJob, Receipt
from .middleware import run_hooks
from .notices import NO_HOOK, SUFFIX
from .producer import resolved
from .queues import QueueSettings
from .testing_calls import call_as_job, cancel_running
from .testing_queue import RecordedQueue
from .worker.execution import Execution
from .worker.outcome import RELEASED, Outcome, failed

_DUE = ("waiting", "retrying")
_UNFINISHED = (*_DUE, "scheduled", "running")
_MAX_DEPTH = 10  # of children; the broker's limit


@dataclass(eq=False)
class RecordedJob:
    """A job as the broker would have received it, and what has become of it."""

    queue: str
    task: str | None
    payload: Any
    id: str
    job_id: str | None
    partition: str | None
    priority: int
    delay: float
    headers: dict[str, Any]
    connection: object
    state: JobState
    attempts: int = 0
    failures: int = 0
    result: Any = None
    """The return value of a tracked task, as JSON."""
    last_error: str | None = None
    error: BaseException | None = None
    progress: Any = None
    waits_for: str | None = None
    children: dict[str, list["RecordedJob"]] = field(default_factory=dict, repr=False)
    """By the name of their step."""
    _outcomes: dict[str, list[Any]] = field(default_factory=dict, repr=False)
    """Of the children, when they were joined."""
    _list: list[Any] = field(default_factory=list, repr=False)
    """The children that wait for the end of their list."""
    _depth: int = field(default=0, repr=False)
    _debounce_key: str | None = field(default=None, repr=False)
    _exists: Callable[[], bool] = field(default=lambda: True, repr=False)
    _error_type: str | None = field(default=None, repr=False)
    _notice: "RecordedJob | None" = field(default=None, repr=False)
    """Of its current ending, for the failure hooks."""

    def __post_init__(self) -> None:
        self._steps = StoredSteps(self._join)
        self._origin = str(uuid4())
        self._delivery: Job | None = None
        self._overrun: str | None = None
        """The error of a step that has not stopped after its timeout, in the current attempt."""
        self._failure: Any = None
        """Of an invoked child: its last error, for the parent."""
        self._failed = self
        """Of a notice: the job that has ended."""
        self._compensates = False
        """Of a notice: a hook that compensates has started."""
        self._created_at = datetime.now(timezone.utc).isoformat()

    @property
    def args(self) -> Any:
        """The task's arguments, as JSON."""
        return self.payload["args"]

    @property
    def steps(self) -> dict[str, Any]:
        """The stored values by their names, as JSON."""
        stored = self._steps.signals | self._steps.entries
        return {name: each["value"] for name, each in stored.items()}

    def _all_children(self) -> list["RecordedJob"]:
        return [child for each in self.children.values() for child in each]

    def _join(self, name: str) -> dict[str, int] | None:
        if (counts := _count(self.children[name])).unfinished:
            return None
        self._outcomes[name] = [
            {"index": index, "queue": each.queue, "jobId": each.job_id, "outcome": each.state,
             "result": each._failure if each.state == "dead" else each.result,
             "error": each.last_error if each.state == "dead" else None}
            for index, each in enumerate(self.children[name])]
        return dict(zip(COUNTS, counts))

    def _due_notice(self) -> "RecordedJob | None":
        if self.state in ("dead", "cancelled") and not self._notice:
            payload = {
                "queue": self.queue, "transactionId": self.id, "jobId": self.job_id, "uid": self.id,
                "state": self.state, "cause": "failed" if self.state == "dead" else "cancelled",
                "attempts": self.attempts, "error": self.last_error, "errorType": self._error_type,
                "failedStep": self._steps.failed_step, "data": self.payload, "id": self._origin}
            name = f"notice:{self.id}"
            self._notice = RecordedJob(self.queue + SUFFIX, None, payload, name, name, None, 0, 0,
                                       self.headers, None, "waiting")
            self._notice._failed = self
        return self._notice

    def _cancel(self) -> None:
        was_running = self.state == "running"
        if self.state in _UNFINISHED:
            self.state, self.waits_for = "cancelled", None
        if was_running and self._delivery:
            cancel_running(self._delivery)
        for child in self._all_children() if self.state != "completed" else ():
            child._cancel()

    @property
    def _compensation(self) -> Literal["compensating", "compensated"] | None:
        if not (self.state == "dead" and self._notice and self._notice._compensates):
            return None
        return "compensating" if self._notice.state in _UNFINISHED else "compensated"

    def _revive(self, now: int, forget: Sequence[str] = (), children: bool = False,
                restart: bool = False, force: bool = False) -> None:
        if self._compensation == "compensating" or self._compensation and not (restart or force):
            raise BrokerError("a failure hook undoes the job's steps; once it has finished, retry "
                              "with restart or force (status 409)", 409, "conflict")
        if restart and self._notice and self._notice.state in ("running", "scheduled", "retrying"):
            raise BrokerError("restart the job once its hook has finished (status 409)", 409,
                              "conflict")
        if restart:
            self._steps = StoredSteps(self._join, self._steps.restarts + 1)
            self.children, self.progress = {}, None
        self._steps.repair(list(forget), now)
        self.state, self.failures, self._notice = "waiting", 0, None
        for name in forget:
            self.children.pop(name, None)
        for child in self._all_children() if children else ():
            if child.state == "dead" and not child._compensation:
                child._revive(now)


@contextmanager
def capture(app: App, *, eager: bool = False) -> Iterator["Recorder"]:
    """Records what any thread enqueues through `app`, instead of sending it.

    eager: An enqueue runs its job, unless that has a delay or a connection. It raises
        JobFailedError if the job dies.
    """
    previous = app._producer.captured_by
    recorder = app._producer.captured_by = Recorder(app, eager)
    try:
        yield recorder
    finally:
        app._producer.captured_by = previous


class Recorder:
    """The value of `capture`. It lists and runs the jobs that the App has enqueued since."""

    def __init__(self, app: App, eager: bool = False) -> None:
        self._eager = eager
        self._only_due = False
        self._runs = 0  # in progress
        self._error: BaseException | None = None  # to be raised after the failure hooks
        self._holds: set[tuple[str, str | None]] = set()  # queues and keys, until the next run
        self._paused: set[str] = set()
        self._registry = app._registry
        self._producer = app._producer
        self._jobs: list[RecordedJob] = []
        self._ids: set[str] = set()
        self._lock = RLock()  # a handler may run steps in several threads
        self._now = 0  # the milliseconds that have been skipped

    @property
    def enqueued(self) -> list[RecordedJob]:
        """The jobs in their order, without those that are duplicates, replaced or rolled back."""
        jobs = [job for job in self._jobs if job._exists()]
        newest = {(job.queue, job._debounce_key): job for job in jobs if job._debounce_key}
        return [job for job in jobs
                if not job._debounce_key or newest[job.queue, job._debounce_key] is job]

    def clear(self) -> None:
        """Forgets the recorded jobs."""
        self._jobs.clear()

    def skip(self, duration: Duration) -> None:
        """Lets time pass for the jobs that sleep or wait. They continue in the next `run`."""
        self._now += milliseconds("duration", duration)
        self._wake()

    def run(self, *, raise_errors: bool = True) -> None:
        """Runs the jobs that have a handler, their retries and the jobs that they enqueue.

        It skips delays, but a job that is postponed or given a delay meanwhile waits for the next
        call. With `raise_errors`, it raises the error of a job that becomes a dead letter.
        """
        hooks = run_hooks(self._registry.around_run)
        for recorded, execution in self._executions():
            recorded.state = "running"
            if execution.handler.is_async:
                outcome = _wait(execution, execution.run_async(hooks))
            else:
                outcome = copy_context().run(execution.run, hooks, _wait)
            self._finish(recorded, execution, outcome, raise_errors)

    async def run_async(self, *, raise_errors: bool = True) -> None:
        """Like `run`, for async tests. Async handlers run in the caller's event loop."""
        hooks = run_hooks(self._registry.around_run)
        for recorded, execution in self._executions():
            recorded.state = "running"
            if execution.handler.is_async:
                outcome = await asyncio.create_task(execution.run_async(hooks))
            else:
                asgiref = sys.modules.get("asgiref.sync")
                wait = partial(_wait, loop=asyncio.get_running_loop())
                outcome = await (asgiref.sync_to_async(execution.run)(hooks, wait) if asgiref
                                 else asyncio.to_thread(execution.run, hooks, wait))
            self._finish(recorded, execution, outcome, raise_errors)

    def record(self, job: NewJob, message: Message) -> Receipt:
        """The producer calls this instead of sending the job."""
        item = json.loads(message.json)
        if max(item.get("delayMs", 0), item.get("maxWaitMs", 0)) > MAX_WAIT * 1000:
            raise BrokerError("a delay must not exceed 90 days (status 400)", 400, "bad_request")
        if self._is_duplicate(item):
            return Receipt(message.id, True, message.job_id)
        recorded = self._add(item, job.task, job.connection)
        if job.after_commit:
            committed: list[None] = []
            is_pending = job.after_commit(lambda: committed.append(None))
            recorded._exists = lambda: bool(committed) or is_pending()
        return Receipt(message.id, False, message.job_id)

    async def after_enqueue(self, is_async: bool) -> None:
        if not self._eager or self._runs:
            return
        self._only_due = True
        try:
            if is_async:
                await self.run_async()
            else:
                self.run()
        except Exception as error:
            raise JobFailedError(f"a job is dead: {describe(error)}") from error
        finally:
            self._only_due = False

    def handle(self, *arguments: Any) -> JobHandle[Any]:
        handle = _RecordedHandle(self._producer, *arguments)
        handle.recorder = self
        return handle

    def call(self, queue: str, handler: Handler, args: Any, function: Callable[[], Any]) -> Any:
        """Gives a task that a test calls directly a job, which is not among the enqueued ones."""
        name, payload = str(uuid4()), {"task": handler.task, "args": args}
        recorded = RecordedJob(queue, handler.task, payload, name,
                               name if handler.stores_result else None, None, 0, 0, {}, None,
                               "running", attempts=1)
        job = self._delivery(recorded, handler, payload)
        return call_as_job(job, handler, partial(self._link, recorded), function)

    def queue(self, name: str) -> RecordedQueue:
        """A Queue calls this instead of a broker."""
        return RecordedQueue(self, name)

    def _is_duplicate(self, item: dict[str, Any]) -> bool:
        message_id, job_id = item["transactionId"], item.get("jobId")
        return "debounceKey" not in item and bool({message_id, job_id} & self._ids) and any(
            other.queue == item["queue"] and (
                (other.id, other.partition) == (message_id, item.get("partition"))
                or (job_id and other.job_id == job_id and other.state in _UNFINISHED))
            for other in self.enqueued)

    def _add(self, item: Any, task: str | None, connection: object, depth: int = 0) -> RecordedJob:
        delay = item.get("delayMs", 0) / 1000
        job = RecordedJob(
            item["queue"], task, item["payload"], item["transactionId"], item.get("jobId"),
            item.get("partition"), item.get("priority", 0), delay, item.get("headers", {}),
            connection, "scheduled" if delay else "waiting", _depth=depth,
            _debounce_key=item.get("debounceKey"))
        self._jobs.append(job)
        self._ids |= {job.id, job.job_id or job.id}
        return job

    def _settings(self, job: RecordedJob) -> QueueSettings:
        options = self._registry.queue(job.queue.removesuffix(SUFFIX)).merged
        ordered = options.get("ordering") == "partition" and not job.queue.endswith(SUFFIX)
        return QueueSettings(ordered, counts_failures=True,
                             retry_limit=options.get("retryLimit", 3), features=ALL_FEATURES)

    def _link(self, job: RecordedJob, delivery: Job, kind: str, text: str) -> Future[Any]:
        if kind == "overrun":
            job._overrun = text
            delivery._interrupt("timeout")
            return resolved({})
        try:
            with self._lock:
                return resolved(json.loads(json.dumps(self._respond(job, kind, text))))
        except StepError as error:
            return resolved({"status": "rejected", "error": str(error)})

    def _respond(self, job: RecordedJob, kind: str, text: str) -> Any:
        """Stands in for the broker's routes of steps."""
        if kind == "notice":
            return job._failed._steps.listing(self._now)
        if kind == "read":
            name = parse_qs(text.partition("?")[2]).get("name")
            return ({"next": None, "children": job._outcomes.get(name[0], [])} if name
                    else job._steps.listing(self._now))
        write = json.loads(text)
        if job.state == "cancelled" and write.get("op") == "save":
            return self._save_late(job, write)
        if job.state != "running":
            return {"status": "cancelled" if job.state == "cancelled" else "lost"}
        if (kind == "create" or write.get("suspend")) and self._settings(job).ordered:
            raise StepError("waiting needs a queue with ordering none")
        if kind == "create":
            return self._create(job, write)
        if write["op"] == "hook":
            return self._start_hook(job, write["compensates"])
        if write["op"] == "progress":
            job.progress = write["value"]
            return {"status": "saved"}
        response = job._steps.write(write, self._now)
        job.failures = 0 if write.get("renew") else job.failures
        return response

    def _save_late(self, job: RecordedJob, write: Any) -> Any:
        try:
            response = job._steps.write(write, self._now)
        except StepError as error:
            return {"status": "cancelled", "error": str(error)}
        if response["status"] == "saved":
            job._notice = None  # the hooks run again
        return {**response, "status": "cancelled"}

    def _start_hook(self, notice: RecordedJob, compensates: bool) -> Any:
        ended = notice._failed
        if ended._notice is not notice:
            return {"status": "retried"}
        notice._compensates |= compensates
        is_late = any((each.queue, each.job_id) == (ended.queue, ended.job_id)
                      and (each.attempts or each.waits_for or each.state not in _UNFINISHED)
                      for each in self._jobs[self._jobs.index(ended) + 1:])
        return {"status": "superseded" if is_late else "saved"}

    def _create(self, job: RecordedJob, chunk: Any) -> Any:
        job._list[chunk["first"]:] = chunk["items"]
        if job._depth >= _MAX_DEPTH:
            raise StepError(f"children can be nested at most {_MAX_DEPTH} deep")
        if chunk["last"]:
            ids = Counter((item["queue"], item["jobId"]) for item in job._list)
            for item in job._list:
                if ids[item["queue"], item["jobId"]] > 1 or self._is_duplicate(
                        {**item, "transactionId": None}):
                    raise StepError(f"the job id {item['jobId']} is in use")
            job.children[chunk["name"]] = [
                self._add(item, item.get("taskName"), None, job._depth + 1) for item in job._list]
            timeout = chunk.get("timeoutMs", MAX_WAIT * 1000)
            job._steps.add_wait({"name": chunk["name"], "join": True, "timeoutMs": timeout},
                                self._now)
        return {"status": "saved", "created": len(job._list)}

    def _wake(self) -> None:
        for job in self._jobs:
            if job.waits_for and job._steps.finish_waits(job._steps.suspension, self._now):
                job.state, job.waits_for = "waiting", None

    def _finish(
        self, job: RecordedJob, execution: Execution, outcome: Outcome, raise_errors: bool
    ) -> None:
        if job._overrun:
            outcome, job._overrun = failed(execution.job, job._overrun, "Timeout"), None
        name, write = outcome.get("wait", (None, None))
        if write and "timeoutMs" in write:  # a step has postponed the job until the next run
            outcome, name, write = RELEASED, None, None
        if write and job.state == "running":
            response = self._link(job, execution.job, "write", to_json(write)).result()
            if "error" in response:
                outcome = failed(execution.job, f"the job cannot wait for {name}: "
                                 f"{response['error']}", "StepError", permanent=True)
            elif response["status"] != "suspended":
                outcome = RELEASED
        status = outcome["status"]
        if hold := outcome.get("hold"):
            self._holds.add((job.queue, None if hold == "queue" else execution.job.partition))
        elif status == "postponed" and not name and self._settings(job).ordered:
            self._holds.add((job.queue, execution.job.partition))
        if status == "completed":
            job.state, job.result = "completed", json.loads(outcome.get("result", "null"))
        elif job.state == "cancelled":
            pass
        elif status in ("postponed", "suspended"):
            job.state, job.attempts = "scheduled", job.attempts - 1
            job.waits_for = name if status == "suspended" else None
            if name and status == "postponed":  # its wait has finished meanwhile
                job.state = "waiting"
        else:
            job.failures += 1
            job.last_error, job._error_type = outcome["error"], outcome["errorType"]
            job._failure = json.loads(outcome.get("result", "null"))
            job.error = execution.error or JobFailedError(outcome["error"])
            job.state = "dead" if status == "dlq" or execution.job.last_attempt else "retrying"
            if job.state == "dead" and raise_errors and not execution.job._is_invoked:
                self._error = self._error or job.error

    def _due(self, skipped: set[RecordedJob]) -> Iterator[RecordedJob]:
        """Yields by priority. A scan for each job would make a large fan-out quadratic."""
        while True:
            self._wake()
            jobs = self.enqueued
            notices = filter(None, [job._due_notice() for job in jobs])
            due = [job for job in [*notices, *(() if self._error else jobs)]
                   if job.state in _DUE and job not in skipped]
            if not due:
                return
            before = len(self._jobs), self._error
            for job in sorted(due, key=self._rank):
                holds = self._holds & {(job.queue, None), (job.queue, job.partition or "Default")}
                if holds or job.queue in self._paused:
                    skipped.add(job)
                while job.state in _DUE and job not in skipped and before == (
                        len(self._jobs), self._error):
                    yield job

    def _rank(self, job: RecordedJob) -> tuple[bool, int]:
        """Hooks come first, because a job that reuses an id waits for them."""
        has_priority = job.priority and not self._settings(job).ordered
        return not job.queue.endswith(SUFFIX), -job.priority if has_priority else 0

    def _executions(self) -> Iterator[tuple[RecordedJob, Execution]]:
        self._holds = self._holds if self._only_due else set()
        self._runs += 1
        try:
            yield from self._deliveries()
        finally:
            self._runs -= 1
            error, self._error = self._error, None
        if error:
            raise error

    def _deliveries(self) -> Iterator[tuple[RecordedJob, Execution]]:
        current = set(self.enqueued)
        skipped = {job for job in current if self._only_due and job.connection is not None}
        notices = filter(None, (each._notice for each in self._jobs))
        for job in () if self._only_due else [*self._jobs, *notices]:
            if job._debounce_key and job not in current:
                job._exists = lambda: False
            job._debounce_key = None  # a later call causes another run
            if job.state == "scheduled" and not job.waits_for:
                job.state = "waiting"
        for job in self._due(skipped):
            subscriptions = [s for s in self._registry.subscriptions if s.queue == job.queue]
            try:
                handlers = [each.route(job.payload) for each in subscriptions]
            except UnknownTask:
                handlers = []
            if not handlers or handlers[0] is NO_HOOK:  # another program runs it
                skipped.add(job)
                continue
            job.attempts += 1
            for handler in handlers:  # each consumer group receives the message
                delivery = self._delivery(job, handler, json.loads(json.dumps(job.payload)))
                yield job, Execution(delivery, handler, partial(self._link, job))
                if job.state != "completed":
                    break

    def _delivery(self, job: RecordedJob, handler: Handler, payload: Any) -> Job:
        delivery = job._delivery = Job(
            job.id, job.queue, job.partition or "Default", payload, job.headers, job.attempts,
            job.job_id, handler.task,
            has_steps=not job._steps.is_empty, _origin=job._origin,
            _settings=self._settings(job), _created_at=job._created_at)
        delivery._count(handler, job.failures, job.attempts)
        return delivery


def _count(jobs: list[RecordedJob]) -> ChildCounts:
    states = Counter[str](job.state for job in jobs)
    finished = [states[each] for each in COUNTS[1:]]
    return ChildCounts._make([len(jobs), *finished, len(jobs) - sum(finished)])


def _wait(
    _: Execution, awaitable: Awaitable[Any], loop: asyncio.AbstractEventLoop | None = None
) -> Any:
    return testing_loop.wait(awaitable, loop)


class _RecordedHandle(JobHandle[Any]):
    """Its `result` runs the recorded jobs, because nothing else would."""

    recorder: Recorder

    def _job(self) -> RecordedJob:
        for job in reversed(self.recorder.enqueued):
            if (job.queue, job.job_id) == (self.queue, self.job_id):
                return job
        raise JobNotFoundError(f"{self} has not been recorded")

    def _status(self) -> Future[JobStatus]:
        job = self._job()
        return resolved(JobStatus(
            job.state, job.attempts, job.result, job.last_error, progress=job.progress,
            waits_for=job.waits_for, suspended=bool(job.waits_for),
            failed_step=job._steps.failed_step,
            children=_count(job._all_children()) if job.children else None,
            job_id=job.job_id, task=job.task, compensation=job._compensation,
            hook_ran=bool(job._notice and job._notice.state != "waiting")))

    def _listing(self) -> Future[Any]:
        return resolved(json.loads(json.dumps(self._job()._steps.listing(self.recorder._now))))

    def _post(self, route: str, name: str, body: str) -> Future[bool]:
        job, sent, now = self._job(), json.loads(body), self.recorder._now
        if route == "messages":
            stored = job._steps.send(name, sent, now, job.state not in _UNFINISHED)
        elif job.state in ("completed", "cancelled", "removed"):
            raise BrokerError(f"{self} is {job.state} (status 409)", 409, "conflict")
        else:
            stored = job._steps.signal(name, sent["value"], now, job.state == "dead")
        self.recorder._wake()
        return resolved(stored)

    def _change(self, method: str, suffix: str = "", repair: Any = None) -> Future[JobStatus]:
        job = self._job()
        if method == "DELETE":
            job._cancel()
        elif job.state == "dead":
            job._revive(self.recorder._now, **(repair or {}))
        elif job.state in ("scheduled", *_DUE) and not job.waits_for and not repair:
            job.state = "waiting"
        else:
            raise BrokerError(f"{self} is {job.state} (status 409)", 409, "conflict")
        return self._status()

    def _wait(self, timeout: Duration | None) -> JobStatus:
        if self._job().state in _UNFINISHED:
            self.recorder.run(raise_errors=False)
        return self._finished()

    async def _wait_async(self, timeout: Duration | None) -> JobStatus:
        if self._job().state in _UNFINISHED:
            await self.recorder.run_async(raise_errors=False)
        return self._finished()

    def _finished(self) -> JobStatus:
        if (state := self._job().state) in _UNFINISHED:
            raise WaitTimeoutError(f"{self} is still {state}")
        return self._status().result()
