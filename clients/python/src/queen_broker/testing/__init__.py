"""A test mode that needs no broker. It records jobs, and runs them on request."""
import asyncio
import json
import sys
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from contextvars import copy_context
from functools import partial
from itertools import count
from threading import RLock
from typing import Any
from urllib.parse import parse_qs
from uuid import uuid4

from ..app import App
from ..base.arguments import to_json
from ..base.durations import MAX_WAIT, Duration, milliseconds
from ..client.handle import JobHandle
from ..client.producer import rejected, resolved
from ..errors import BrokerError, CodeError, JobFailedError, StepError, UnknownTask, describe
from ..jobs.job import Handler, Job, as_batch
from ..jobs.notices import NO_HOOK, SUFFIX
from ..jobs.registry import Subscription
from ..protocol.message import ONCE, Message, NewJob, Receipt
from ..protocol.queues import QueueSettings
from ..worker.report.outcome import RELEASED, Outcome, failed, is_failure
from ..worker.run.execution import Execution
from . import loop as testing_loop
from .calls import call_as_job
from .entities import RecordedEntities
from .handle import RecordedHandle
from .job import DUE, UNFINISHED, RecordedJob
from .queue import RecordedQueue
from .recurrence import recurrence_error
from .timers import RecordedTimers

__all__ = ["RecordedJob", "Recorder", "capture"]

_MAX_DEPTH = 10  # of children; the broker's limit
_MAX_DELAYED_BYTES = 2**20  # a broker's default, so a real enqueue leaves the check to it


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
        self._holds: set[tuple[str, str | None, str | None]] = set()
        """Queues with their groups and keys, until the next run."""
        self._paused: set[str] = set()
        self._registry = app._registry
        self._producer = app._producer
        self._jobs: list[RecordedJob] = []
        self._ids: set[str] = set()
        self._next_offsets = Counter[tuple[str, str]]()
        """By queue and partition."""
        self._positions = count(1)
        self._lock = RLock()  # a handler may run steps in several threads
        self._now = 0  # the milliseconds that have been skipped
        self._timers = RecordedTimers(
            lambda item: self._duplicated(item) or self._add(item, item["taskName"], None))
        self._entities = RecordedEntities(lambda item: self._add(item, item.get("taskName"), None))
        for schedule in self._registry.schedules.values():
            if error := recurrence_error(schedule.to_timer(schedule.name)):
                self._registry.warnings.warn(
                    f"a broker would reject schedule {schedule.name}: {error}")

    @property
    def enqueued(self) -> list[RecordedJob]:
        """The jobs in their order, without those that are duplicates, replaced or rolled back."""
        jobs = [job for job in self._jobs if job._exists()]
        newest = {(job.queue, job._debounce_key): job for job in jobs if job._debounce_key}
        return [job for job in jobs
                if not job._debounce_key or newest[job.queue, job._debounce_key] is job]

    def clear(self) -> None:
        """Forgets the recorded jobs and schedules."""
        self._jobs.clear()
        self._next_offsets.clear()
        self._timers.clear()
        self._entities.clear()

    def skip(self, duration: Duration) -> None:
        """Lets time pass for the jobs that sleep or wait. They continue in the next `run`."""
        self._wake()  # gives a time to the joins that have just ended
        self._now += milliseconds("duration", duration)
        self._wake()

    def run(self, *, raise_errors: bool = True) -> None:
        """Runs the jobs that have a handler, their retries and the jobs that they enqueue.

        Delayed jobs follow the others, in the order of their times. A job that is postponed or
        given a delay meanwhile waits for the next call. With `raise_errors`, it raises the error of
        a job that becomes a dead letter. It always raises a CodeError.
        """
        hooks = self._registry.run_hooks()
        for recorded, execution in self._executions():
            if execution.handler.is_async:
                outcome = _wait(execution, execution.run_async(hooks))
            else:
                outcome = copy_context().run(execution.run, hooks, _wait)
            self._finish_call(recorded, execution, outcome, raise_errors)

    async def run_async(self, *, raise_errors: bool = True) -> None:
        """Like `run`, for async tests. Async handlers run in the caller's event loop."""
        hooks = self._registry.run_hooks()
        for recorded, execution in self._executions():
            if execution.handler.is_async:
                outcome = await asyncio.create_task(execution.run_async(hooks))
            else:
                asgiref = sys.modules.get("asgiref.sync")
                wait = partial(_wait, loop=asyncio.get_running_loop())
                outcome = await (asgiref.sync_to_async(execution.run)(hooks, wait) if asgiref
                                 else asyncio.to_thread(execution.run, hooks, wait))
            self._finish_call(recorded, execution, outcome, raise_errors)

    def record(self, job: NewJob, message: Message) -> Future[Receipt]:
        """The producer calls this instead of sending the job."""
        item = json.loads(message.json)
        if "deliverAt" in item:
            item["delayMs"] = milliseconds("delay", job.delay)
        if max(item.get("delayMs", 0), item.get("maxWaitMs", 0)) > MAX_WAIT * 1000:
            raise BrokerError("a delay must not exceed 90 days (status 400)", 400, "bad_request")
        if "delayMs" in item and len(to_json(item["payload"]).encode()) > _MAX_DELAYED_BYTES:
            raise BrokerError("a delayed payload must not exceed 1 MiB (status 413)", 413,
                              "payload_too_large")
        if not message.id:
            return rejected(BrokerError("an id must not be empty (status 400)", 400, "bad_request"))
        if first := self._duplicated(item):
            key = first.partition or "Default"
            error = message.conflict(first.task, key if key != message.partition else None)
            return rejected(error) if error else resolved(message.receipt(duplicate=True))
        recorded = self._add(item, job.task, job.connection)
        if job.after_commit:
            committed: list[None] = []
            is_pending = job.after_commit(lambda: committed.append(None))
            recorded._exists = lambda: bool(committed) or is_pending()
        return resolved(message.receipt())

    async def after_enqueue(self, is_async: bool) -> None:
        if not self._eager or self._runs:
            return
        self._only_due = True
        try:
            if is_async:
                await self.run_async()
            else:
                self.run()
        except CodeError:
            raise
        except Exception as error:
            raise JobFailedError(f"a job is dead: {describe(error)}") from error
        finally:
            self._only_due = False

    def handle(self, *arguments: Any) -> JobHandle[Any]:
        handle = RecordedHandle(self._producer, *arguments)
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

    def timers(self, path: str, body: str | None) -> Any:
        """`Task.schedules` calls this instead of a broker."""
        return self._timers.respond(path, body)

    def _duplicated(self, item: dict[str, Any]) -> RecordedJob | None:
        """Returns the earlier job because of which a broker would drop this one."""
        message_id, job_id = item["transactionId"], item.get("jobId")
        if "debounceKey" in item or not {message_id, job_id} & self._ids:
            return None
        earlier = reversed(self.enqueued)
        return next((other for other in earlier if other.queue == item["queue"] and (
            (other.id, other.partition) == (message_id, item.get("partition"))
            and (other.delay if item.get("delayMs") else other._has_entered_queue)
            or (job_id and other.job_id == job_id and (
                other.state in UNFINISHED or str(message_id).startswith(ONCE))))), None)

    def _add(self, item: Any, task: str | None, connection: object, depth: int = 0) -> RecordedJob:
        delay = item.get("delayMs", 0) / 1000
        job = RecordedJob(
            item["queue"], task, item["payload"], item["transactionId"], item.get("jobId"),
            item.get("partition"), item.get("priority", 0), delay, item.get("headers", {}),
            connection, "scheduled" if delay else "waiting", _depth=depth,
            _debounce_key=item.get("debounceKey"))
        job._due_at = self._now + 1000 * delay
        self._jobs.append(job)
        self._entities.hand_over_to(job)
        self._ids |= {job.id, job.job_id or job.id}
        return job

    def _assign_offsets(self, jobs: list[RecordedJob]) -> None:
        """An enqueue cannot do this, because its job may be delayed, replaced or rolled back."""
        for job in jobs:
            if job._offset is None and job.state != "scheduled":
                partition = job.queue, job.partition or "Default"
                job._offset = self._next_offsets[partition]
                self._next_offsets[partition] += 1
                job._position = job._position or next(self._positions)

    def _settings(self, job: RecordedJob, handler: Handler | None = None) -> QueueSettings:
        options = self._registry.queue(job.queue.removesuffix(SUFFIX)).merged
        is_consumed = not job.task and any(
            each.queue == job.queue for each in self._registry.consumers)
        default = "partition" if is_consumed or handler and handler.batch else None
        ordered = options.get("ordering", default) == "partition" and not job.queue.endswith(SUFFIX)
        return QueueSettings(ordered, retry_limit=options.get("retryLimit", 9),
                             consumer_retries=None)

    def _link(self, job: RecordedJob, delivery: Job, kind: str, text: str) -> Future[Any]:
        if kind == "overrun":
            job._overrun = text
            delivery._interrupt("timeout")
            return resolved({})
        if kind in ("line", "value"):
            job._output.add(kind, text, delivery.attempt)
            return resolved({})
        try:
            with self._lock:
                return resolved(json.loads(json.dumps(self._respond(job, kind, text))))
        except StepError as error:
            return resolved({"status": "rejected", "error": str(error)})

    def _respond(self, job: RecordedJob, kind: str, text: str) -> Any:
        """Stands in for the broker's routes of steps."""
        name = kind in ("notice", "read") and parse_qs(text.partition("?")[2]).get("name")
        if kind == "notice":
            ended = job._failed
            return {"children": ended._child_rows(name[0])} if name else ended._listing(self._now)
        if kind == "read":
            return ({"next": None, "children": job._outcomes.get(name[0], [])} if name
                    else job._listing(self._now) | job._output.facts())
        write = json.loads(text)
        if job.state == "cancelled" and write.get("op") == "save":
            return self._save_late(job, write)
        if job.state != "running":
            return {"status": "cancelled" if job.state == "cancelled" else "lost"}
        if (kind == "create" or write.get("suspend")) and self._settings(job).ordered:
            raise StepError("waiting needs a queue with ordering none")
        if kind == "create":
            return self._create(job, write)
        if write["op"] == "continue":
            if self._settings(job).ordered:
                raise StepError("continuing needs a queue with ordering none")
            job._continue(write["value"])
            return {"status": "ready"}
        if write["op"] == "hook":
            return self._start_hook(job, write["compensates"])
        if write["op"] == "progress":
            job.progress = write["value"]
            return {"status": "saved"}
        job.priority = max(job.priority, write.get("priority", 0))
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
        if compensates:
            ended._undo(None, True)
        is_late = any((each.queue, each.job_id) == (ended.queue, ended.job_id)
                      and (each.attempts or each.waits_for or each.state not in UNFINISHED)
                      for each in self._jobs[self._jobs.index(ended) + 1:])
        return {"status": "superseded" if is_late else "saved"}

    def _create(self, job: RecordedJob, chunk: Any) -> Any:
        job._list[chunk["first"]:] = chunk["items"]
        if job._depth >= _MAX_DEPTH:
            raise StepError(f"children can be nested at most {_MAX_DEPTH} deep")
        if chunk["last"]:
            ids = Counter((item["queue"], item["jobId"]) for item in job._list)
            for item in job._list:
                if ids[item["queue"], item["jobId"]] > 1 or self._duplicated(
                        {**item, "transactionId": None}):
                    return {"status": "rejected", "code": "job_id_in_use",
                            "error": f"the job id {item['jobId']} is in use"}
            job.children[chunk["name"]] = [
                self._add(item, item.get("taskName"), None, job._depth + 1) for item in job._list]
            for child in job.children[chunk["name"]]:
                child._parent = job
            if chunk.get("owned"):
                job._steps.owned.add(chunk["name"])
            rules = ("name", "parent", "timeoutMs", "cancelOnTimeout", "owned", "requiresAll")
            job._steps.add_wait(
                {"join": True, **{key: chunk[key] for key in rules if key in chunk}}, self._now)
        return {"status": "saved", "created": len(job._list)}

    def _wake(self) -> None:
        for job in self._jobs:
            if job.children and job.state in UNFINISHED:
                job._steps.note_joins(self._now)
            if job.waits_for and job._steps.resume(self._now):
                job.state, job.waits_for = "waiting", None

    def _finish_call(
        self, jobs: list[RecordedJob], execution: Execution, outcome: Outcome, raise_errors: bool
    ) -> None:
        is_split = len(jobs) > 1 and is_failure(outcome)
        deliveries = execution.job.batch or [execution.job]
        for job, delivery, own in zip(jobs, deliveries, outcome.get("each", [outcome] * len(jobs))):
            delivery._has_ended = True
            job._max_batch = (len(jobs) + 1) // 2 if is_split else None
            if is_split or "each" in outcome and own is RELEASED:
                job.attempts -= 1
                job.state = "waiting" if job.state == "running" else job.state
            else:
                self._finish(job, delivery, delivery._failure or execution.error, own, raise_errors)
            self._show_groups(job._original)
            if job._parent:
                job._parent._steps.note_joins(self._now)

    def _show_groups(self, job: RecordedJob) -> None:
        if job._copies and not self._subscription(job):
            job._follow_groups()

    def _finish(self, job: RecordedJob, delivery: Job, error: BaseException | None,
                outcome: Outcome, raise_errors: bool) -> None:
        if job._overrun:
            outcome, job._overrun = failed(delivery, job._overrun, "Timeout"), None
        name, write = outcome.get("wait", (None, None))
        if write and "timeoutMs" in write:  # a step has postponed the job until the next run
            outcome, name, write = RELEASED, None, None
        if write and job.state == "running":
            response = self._link(job, delivery, "write", to_json(write)).result()
            if "error" in response:
                outcome = failed(delivery, f"the job cannot wait for {name}: "
                                 f"{response['error']}", "StepError", permanent=True)
            elif response["status"] != "suspended":
                outcome = RELEASED
        status = outcome["status"]
        if hold := outcome.get("hold"):
            key = None if hold == "queue" else delivery.partition
            self._holds.add((job.queue, job._group, key))
        elif status == "postponed" and not name and delivery._settings.ordered:
            self._holds.add((job.queue, job._group, delivery.partition))
        if status == "completed":
            job.state, job.result = "completed", json.loads(outcome.get("result", "null"))
            job._stop_owned()
            self._entities.follow(job)
            for item in json.loads(f"[{outcome.get('emits', '')}]"):
                self._add(item, None, None)
        elif job.state == "cancelled":
            pass
        elif status in ("postponed", "suspended"):
            job.state, job.attempts = "scheduled", job.attempts - 1
            job.waits_for = name if status == "suspended" else None
            if name and status == "postponed":  # its wait has finished meanwhile
                job.state = "waiting"
            if isinstance(error, CodeError):
                job.last_error, job.error = outcome["error"], error
                self._error = self._error or error
        else:
            job.failures += 1
            job.last_error, job._error_type = outcome["error"], outcome["errorType"]
            job._failure = json.loads(outcome.get("result", "null"))
            job.error = error or JobFailedError(outcome["error"])
            job.state = "dead" if status == "dlq" or delivery.last_attempt else "retrying"
            job._is_undone |= job.state == "dead" and job._stopped_by is not None
            if job.state == "dead":
                job._take_waking_message()
            if job.state == "dead" and raise_errors and not delivery._is_invoked:
                self._error = self._error or job.error

    def _due(
        self, skipped: set[RecordedJob], delayed: dict[RecordedJob, float]
    ) -> Iterator[tuple[RecordedJob, list[RecordedJob]]]:
        """Yields by priority, with all jobs of the scan. A scan for each would be quadratic.

        delayed: The jobs that become due when no other is, with their times.
        """
        while True:
            self._wake()
            jobs = self.enqueued
            self._assign_offsets(jobs)
            notices = filter(None, [job._due_notice() for job in jobs])
            due = [job for job in [*notices, *(() if self._error else self._with_copies(jobs))]
                   if job.state in DUE and job not in skipped]
            if not due and (self._error or not delayed):
                return
            if not due:
                self._release_next(delayed)
            before = len(self._jobs), self._error
            due.sort(key=self._rank)
            for job in due:
                if self._is_held(job):
                    skipped.add(job)
                while job.state in DUE and job not in skipped and before == (
                        len(self._jobs), self._error):
                    yield job, due

    def _release_next(self, delayed: dict[RecordedJob, float]) -> None:
        """Makes the earliest of the jobs due, unless a handler has moved them meanwhile."""
        earliest = min(delayed.values())
        for job in [job for job, time in delayed.items() if time == earliest]:
            if delayed.pop(job) == job._original._due_at and job.state == "scheduled":
                job.state = "waiting"

    def _with_copies(self, jobs: list[RecordedJob]) -> Iterator[RecordedJob]:
        """Each consumer group receives the message."""
        for job in jobs:
            yield job
            for each in () if job.state in ("cancelled", "removed") else self._registry.consumers:
                if each.group and each.queue == job.queue:
                    yield job._in_group(each.group)

    def _is_held(self, job: RecordedJob) -> bool:
        keys = (None, job.partition or "Default")
        return (job.queue in self._paused or self._only_due and job.connection is not None
                or any((job.queue, job._group, key) in self._holds for key in keys))

    def _rank(self, job: RecordedJob) -> tuple[bool, int, int]:
        """Hooks come first, because a job that reuses an id waits for them."""
        has_priority = job.priority and not self._settings(job).ordered
        priority = job.priority if has_priority else 0
        return not job.queue.endswith(SUFFIX), -priority, job._original._position

    def _executions(self) -> Iterator[tuple[list[RecordedJob], Execution]]:
        self._holds = self._holds if self._only_due else set()
        self._runs += 1
        try:
            yield from self._deliveries()
        finally:
            self._runs -= 1
            error, self._error = self._error, None
        if error:
            raise error

    def _deliveries(self) -> Iterator[tuple[list[RecordedJob], Execution]]:
        current = set(self.enqueued)
        skipped: set[RecordedJob] = set()
        delayed: dict[RecordedJob, float] = {}
        notices = filter(None, (each._notice for each in self._jobs))
        for job in () if self._only_due else [*self._with_copies(self._jobs), *notices]:
            if job._debounce_key and job not in current:
                job._exists = lambda: False
            job._debounce_key = None  # a later call causes another run
            if job.state == "scheduled" and job.delay and not job._original._position:
                delayed[job] = job._original._due_at
            elif job.state == "scheduled" and not job.waits_for:  # it was postponed
                job.state = "waiting"
        for first, due in self._due(skipped, delayed):
            if not (handler := self._handler(first)):  # another program runs it
                skipped.add(first)
                continue
            jobs = self._batch(first, handler, due) if handler.batch else [first]
            for job in jobs:
                job.state, job.attempts = "running", job.attempts + 1
                job._output.discard_unsaved(job._steps.entries, job.attempts)
            deliveries = [self._delivery(job, handler, json.loads(json.dumps(job.payload)))
                          for job in jobs]
            call = as_batch(deliveries) if handler.batch else deliveries[0]
            yield jobs, Execution(call, handler, partial(self._link, first))

    def _subscription(self, job: RecordedJob) -> Subscription | None:
        return next((each for each in self._registry.subscriptions
                     if (each.queue, each.group or None) == (job.queue, job._group)), None)

    def _handler(self, job: RecordedJob) -> Handler | None:
        with suppress(UnknownTask):
            if (subscription := self._subscription(job)) and (
                    handler := subscription.route(job.payload)) is not NO_HOOK:
                return handler
        return None

    def _batch(
        self, first: RecordedJob, handler: Handler, due: list[RecordedJob]
    ) -> list[RecordedJob]:
        assert handler.batch
        jobs, stopped_partitions = [], set()
        for job in due[due.index(first):]:
            if (job.queue, job._group) != (first.queue, first._group) or job.state not in DUE:
                continue
            if self._handler(job) is not handler or job._max_batch != first._max_batch:
                stopped_partitions.update([job.partition] * self._settings(job, handler).ordered)
            elif job.partition not in stopped_partitions and not self._is_held(job):
                jobs.append(job)
            if len(jobs) == (first._max_batch or handler.batch.size):
                break
        return jobs or [first]

    def _delivery(self, job: RecordedJob, handler: Handler, payload: Any) -> Job:
        delivery = job._delivery = Job(
            job.id, job.queue, job.partition or "Default", payload, job.headers, job.attempts,
            job.job_id, handler.task, offset=job._original._offset or 0,
            has_steps=not job._steps.is_empty, _origin=job._origin,
            _settings=self._settings(job, handler), _created_at=job._created_at)
        delivery._count(handler, job.failures, job.attempts)
        return delivery


def _wait(
    _: Execution, awaitable: Awaitable[Any], loop: asyncio.AbstractEventLoop | None = None
) -> Any:
    return testing_loop.wait(awaitable, loop)
