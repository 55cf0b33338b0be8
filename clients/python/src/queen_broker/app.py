"""The entry point of the library."""
import asyncio
import inspect
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from os import PathLike
from typing import TYPE_CHECKING, Any, Literal, ParamSpec, TypedDict, TypeVar, cast, overload

from .base.arguments import Signature
from .base.background import complete
from .base.durations import Backoff, Duration, check_retries, limit
from .base.options import Options, Warnings, checked, checked_constructor, to_queue_options
from .base.round_trip import require_unchanged
from .client.admin import Queues
from .client.groups import Position, to_subscription
from .client.handle import JobHandle
from .client.producer import Producer
from .client.task import Key, Task
from .jobs.batch import Batch
from .jobs.job import DEFAULT_TIMEOUT, Errors, Handler, Job
from .jobs.middleware import to_hook
from .jobs.notices import FailureHook
from .jobs.registry import Move, Registry, Subscription
from .jobs.unawaited import watched
from .jobs.waking import Arguments
from .protocol.brokers import Brokers, Tls, Token
from .protocol.limits import Limit, check_weights, to_options
from .protocol.message import Debounce, Id, NewJob, Receipt
from .protocol.sql import SqlConnection
from .worker import DEFAULT_GATHER, DEFAULT_GRACE, Worker, WorkerOptions
from .worker.common.options import concurrency_of

P = ParamSpec("P")
R = TypeVar("R")
AnyApp = TypeVar("AnyApp", bound="App")
OnJob = TypeVar("OnJob", bound=Callable[[Job], object])
OnBatch = TypeVar("OnBatch", bound=Callable[[list[Job]], object])
OnNewJob = TypeVar("OnNewJob", bound=Callable[[NewJob], object])
OnFailure = TypeVar("OnFailure", bound=FailureHook)
OnEvent = TypeVar("OnEvent", bound=Callable[[], object])
Names = Collection[str]


class TaskDefaults(TypedDict, total=False):
    """The options of `App.task` and `App.workflow` for which an App can have its own defaults."""

    queue: str
    timeout: Duration | None
    retries: int | None
    backoff: Backoff | None
    expires: Duration | None
    retry_on: Errors
    no_retry_on: Errors


_TASK_DEFAULTS = TaskDefaults(queue="default", timeout=DEFAULT_TIMEOUT, retries=None, backoff=None,
                              expires=None, retry_on=BaseException, no_retry_on=())
_DEFAULT: Any = object()


def _any_arguments(**arguments: Any) -> Any:
    """The signature with which the jobs of a batch are enqueued."""


def _with_batch(function: Callable[..., object]) -> Callable[[Job], object]:
    return lambda call: function(list(call.batch))


class _Parts:
    """The constructor of App. Within one class, mypy would read it instead of `App.__new__`."""

    def __init__(
        self, url: str | Sequence[str] | None = None, *, name: str | None = None,
        token: Token | None = None, tenant: str | None = None, tls: Tls | None = None,
        headers: Mapping[str, str] | None = None, push_timeout: Duration = 30,
        max_buffer_bytes: int = 64 * 2**20, track: bool = False,
        task_defaults: TaskDefaults | None = None, store_logs: bool = False,
    ) -> None:
        self._warnings = Warnings()
        self._task_defaults: dict[str, Any] = {**_TASK_DEFAULTS, **(task_defaults or {})}
        Options("task_defaults", TaskDefaults.__annotations__).check(self._task_defaults)
        self._track = track
        self._brokers = Brokers(url, token, tenant, tls, headers)
        self._registry = Registry(
            name, self._warnings, lambda *emitted: self._producer.prepare_emitted(*emitted),
            store_logs)
        self._producer: Producer = Producer(
            self._brokers, self._registry, limit("push_timeout", push_timeout), max_buffer_bytes)
        self.queues = Queues(self._producer, self._registry)
        """`queues[name]` returns a Queue, and declares nothing."""


@watched
@checked
@checked_constructor
class App(_Parts):
    """An application's tasks and consumers, and its connection to the brokers.

    url: One or more brokers. The default is QUEEN_URL (comma-separated), or else the local broker.
    name: Makes the App the owner of its queue options and schedules, so that those that leave the
        code are removed. Give different programs different names. A schedule needs one.
    token: A bearer token, or a function that is called in a thread for the first token and whenever
        a broker rejects one. The default is QUEEN_TOKEN.
    tenant: The tenant's UUID, unless the token names it.
    tls: Certificates for https URLs: an SSLContext or a CA file. The default is QUEEN_CA_FILE.
    headers: Are added to every HTTP request.
    push_timeout: The time for which a push, or a request about a job, is retried before it raises
        UnavailableError.
    max_buffer_bytes: The size of the unconfirmed messages above which a push raises
        BufferFullError.
    track: Tracks every task that does not say `track=False`.
    task_defaults: Options for every task and workflow that does not give its own.
    store_logs: Stores what tracked jobs log to a `JobLogHandler`. A worker needs such a handler.
    """

    if TYPE_CHECKING:
        @overload
        def __new__(  # type: ignore[misc]
            cls, url: str | Sequence[str] | None = ..., *, name: str | None = ...,
            token: Token | None = ..., tenant: str | None = ..., tls: Tls | None = ...,
            headers: Mapping[str, str] | None = ..., push_timeout: Duration = ...,
            max_buffer_bytes: int = ..., task_defaults: TaskDefaults | None = ...,
            track: Literal[True], store_logs: bool = ...,
        ) -> "_TrackingApp": ...

        @overload
        def __new__(
            cls: type[AnyApp], url: str | Sequence[str] | None = ..., *, name: str | None = ...,
            token: Token | None = ..., tenant: str | None = ..., tls: Tls | None = ...,
            headers: Mapping[str, str] | None = ..., push_timeout: Duration = ...,
            max_buffer_bytes: int = ..., task_defaults: TaskDefaults | None = ...,
            track: bool = ..., store_logs: bool = ...,
        ) -> AnyApp: ...

        def __new__(cls, *args: Any, **options: Any) -> Any: ...

    @overload
    def task(self, function: Callable[P, R]) -> Task[P, R, Receipt]: ...

    @overload
    def task(
        self, *, queue: str = ..., name: str | None = ..., timeout: Duration | None = ...,
        retries: int | None = ..., backoff: Backoff | None = ..., expires: Duration | None = ...,
        delay: Duration = ...,
        key: Key | None = ..., aliases: Names = ..., former_queues: Names = ...,
        other_queues: Names = ..., retry_on: Errors = ..., no_retry_on: Errors = ...,
        remote: bool = ..., track: Literal[False] = ...,
    ) -> Callable[[Callable[P, R]], Task[P, R, Receipt]]: ...

    @overload
    def task(
        self, *, queue: str = ..., name: str | None = ..., timeout: Duration | None = ...,
        retries: int | None = ..., backoff: Backoff | None = ..., expires: Duration | None = ...,
        delay: Duration = ...,
        key: Key | None = ..., aliases: Names = ..., former_queues: Names = ...,
        other_queues: Names = ..., retry_on: Errors = ..., no_retry_on: Errors = ...,
        remote: bool = ..., track: Literal[True], at_most_once: bool = ...,
    ) -> Callable[[Callable[P, R]], Task[P, R, JobHandle[R]]]: ...

    @overload
    def task(
        self, *, batch: Batch, queue: str = ..., name: str | None = ...,
        timeout: Duration | None = ..., retries: int | None = ..., backoff: Backoff | None = ...,
        expires: Duration | None = ..., key: Key | None = ..., aliases: Names = ...,
        former_queues: Names = ..., other_queues: Names = ..., retry_on: Errors = ...,
        no_retry_on: Errors = ..., remote: bool = ..., track: bool = ..., delay: Duration = ...,
    ) -> Callable[[Callable[[list[Job]], object]], Task[..., Any, Any]]: ...

    def task(
        self, function: Callable[P, R] | None = None, *, queue: str = _DEFAULT,
        name: str | None = None, timeout: Duration | None = _DEFAULT,
        retries: int | None = _DEFAULT, backoff: Backoff | None = _DEFAULT,
        expires: Duration | None = _DEFAULT, remote: bool = False, delay: Duration = 0,
        key: Key | None = None, aliases: Names = (), former_queues: Names = (),
        other_queues: Names = (), retry_on: Errors = _DEFAULT, no_retry_on: Errors = _DEFAULT,
        track: bool | None = None, at_most_once: bool = False, batch: Batch | None = None,
    ) -> Any:
        """Declares a plain or async function as a task.

        The App's `task_defaults` replace the defaults that are named here.

        queue: The default is "default".
        name: The default is the function's name.
        timeout: A job fails if it runs for longer than this. The default is an hour; None is never.
        retries: How often a failed job is retried. The default is the queue's limit.
        backoff: The first and the longest delay before a retry. The delay doubles each time.
        expires: A job that has not started within this time becomes a dead letter.
        delay: For an enqueue that has no `delay`, `at` or `debounce` of its own.
        remote: Another program runs the task, and the function only declares its arguments.
        key: Receives a job's arguments by name, and returns its key for `limit_per_key`, or None.
        aliases: Earlier names, under which jobs may still wait.
        former_queues: Earlier queues, in which jobs may still wait.
        other_queues: The queues that `options(queue=...)` can choose besides `queue`.
        retry_on, no_retry_on: The exception classes after which a job is retried, and is not.
        track: Enqueueing returns a JobHandle, with the job's state and return value.
        at_most_once: A tracked job that has started becomes a dead letter after any failure, crash
            or interruption, instead of starting again.
        batch: The function takes a list of jobs, each with its `args`. If the task is tracked, it
            may return a list with the result of each.
        """
        retries = 0 if at_most_once and retries in (_DEFAULT, None) else retries
        declare = self._declarer(
            name, remote, key, aliases, former_queues, other_queues,
            self._track if track is None else track, at_most_once, batch,
            **self._with_defaults(queue=queue, timeout=timeout, retries=retries, backoff=backoff,
                                  expires=expires, retry_on=retry_on, no_retry_on=no_retry_on),
            delay=delay)
        return declare if function is None else declare(function)

    @overload
    def workflow(self, function: Callable[P, R]) -> Task[P, R, JobHandle[R]]: ...

    @overload
    def workflow(
        self, *, queue: str = ..., name: str | None = ..., timeout: Duration | None = ...,
        retries: int | None = ..., backoff: Backoff | None = ..., expires: Duration | None = ...,
        delay: Duration = ...,
        key: Key | None = ..., aliases: Names = ..., former_queues: Names = ...,
        other_queues: Names = ..., retry_on: Errors = ..., no_retry_on: Errors = ...,
        remote: bool = ..., interruptible: bool = ..., resume_priority: int = ...,
    ) -> Callable[[Callable[P, R]], Task[P, R, JobHandle[R]]]: ...

    def workflow(
        self, function: Callable[P, R] | None = None, *, queue: str = _DEFAULT,
        name: str | None = None, timeout: Duration | None = _DEFAULT,
        retries: int | None = _DEFAULT, backoff: Backoff | None = _DEFAULT,
        expires: Duration | None = _DEFAULT, remote: bool = False, delay: Duration = 0,
        key: Key | None = None, aliases: Names = (), former_queues: Names = (),
        other_queues: Names = (), retry_on: Errors = _DEFAULT, no_retry_on: Errors = _DEFAULT,
        interruptible: bool = False, resume_priority: int = 0,
    ) -> Any:
        """Declares a tracked task with steps. `task` describes the other options.

        However often it waits, crashes or is retried, it has the effects that its code would have
        if it ran straight through, provided that its side effects and I/O are in steps.

        interruptible: A cancellation or a lost lease interrupts the running steps at once, instead
            of giving them the grace period.
        resume_priority: The least priority of a job after a wait, and of its children. With 1, the
            jobs that have begun go before those that have not.
        """
        declare = self._declarer(
            name, remote, key, aliases, former_queues, other_queues,
            track=True, is_workflow=True, interruptible=interruptible,
            resume_priority=resume_priority,
            **self._with_defaults(queue=queue, timeout=timeout, retries=retries, backoff=backoff,
                                  expires=expires, retry_on=retry_on, no_retry_on=no_retry_on),
            delay=delay)
        return declare if function is None else declare(function)

    def _with_defaults(self, **options: object) -> dict[str, Any]:
        return self._task_defaults | {
            name: value for name, value in options.items() if value is not _DEFAULT}

    def _declarer(
        self, name: str | None, remote: bool, key: Key | None, aliases: Names, former_queues: Names,
        other_queues: Names, track: bool, at_most_once: bool = False,
        batch: Batch | None = None, is_workflow: bool = False, interruptible: bool = False, *,
        queue: str, timeout: Duration | None, retries: int | None, backoff: Backoff | None,
        expires: Duration | None, retry_on: Errors, no_retry_on: Errors, resume_priority: int = 0,
        delay: Duration = 0,
    ) -> Callable[[Callable[P, R]], Task[P, R, Any]]:
        check_retries(None, backoff)
        retried, fatal = ((each,) if isinstance(each, type) else tuple(each)
                          for each in (retry_on, no_retry_on))

        def declare(function: Callable[P, R]) -> Task[P, R, Any]:
            signature = Signature(_any_arguments) if batch else Signature(function)
            task_name = name or function.__name__
            names = (task_name, *aliases)

            def enqueued(queue: str, receipt: Receipt) -> Receipt | JobHandle[Any]:
                if track and receipt.job_id:
                    return self._handle(receipt._former_queue or queue, receipt.job_id, receipt,
                                        signature.result, names)
                return receipt

            arguments = Arguments(signature, is_workflow)
            handler = Handler(
                _with_batch(function) if batch else lambda job: arguments.pass_to(function, job),
                inspect.iscoroutinefunction(function), limit("timeout", timeout), task_name, track,
                retries, backoff, None if expires is None else limit("expires", expires),
                is_workflow=is_workflow, decode=signature.arguments, retry_on=retried,
                no_retry_on=fatal, at_most_once=at_most_once, interruptible=interruptible,
                warnings=self._warnings, find_job=self.job, batch=batch,
                resume_priority=resume_priority,
                check_args=lambda args: task._arguments((), args))
            queues = [queue, *other_queues]
            task: Task[P, R, Any] = Task(names, queues, function, signature, handler, key,
                                         self._registry, self._producer, enqueued, delay)
            for each in dict.fromkeys([*queues, *(() if remote else former_queues)]):
                self._registry.add_task(each, names, handler, remote)
                self._registry.queue(each).keyed |= key is not None and each in queues
            self._registry.moves += [Move(names, former, target) for target in queues
                                     for former in former_queues if former not in queues]
            return task

        return declare

    def queue(
        self, name: str, *, concurrency: int | None = None, limit: Limit | None = None,
        limit_per_key: Limit | None = None, weights: Mapping[str, int] | None = None,
        **options: object,
    ) -> None:
        """Declares a queue's options. The newest running version of the code decides them.

        concurrency: How many of the queue's jobs each worker runs at a time.
        limit, limit_per_key: For the whole queue, and for each `key` of its tasks.
        weights: The share of the workers' time for a key, or for each key with a prefix such as
            "gold-*". They range from 1, the default, to 1000.
        options: The broker's queue options in snake case. A number for a duration is seconds. With
            ordering="partition", the jobs of each key run one at a time and in order.
        """
        self._registry.require_no_worker(f"queue {name}")
        self._registry.warn_if_in_use(f"queue {name}")
        declaration = self._registry.queue(name)
        if declaration.options is not None:
            raise ValueError(f"queue {name} is already declared")
        if concurrency is not None and concurrency < 1:
            raise ValueError(f"concurrency must be positive, not {concurrency}")
        given = to_queue_options(name, options)
        if given.get("deadLetterQueue") is False:  # the broker needs all three
            given = {"dlqAfterMaxRetries": False, "lossExpected": True} | given
        limits = to_options(limit, limit_per_key)
        if both := given.keys() & limits.keys():
            raise ValueError(f"queue {name} has {min(both)} both as an option and in a Limit")
        if weights is not None and (checked := check_weights(weights)):
            given["weights"] = checked
        declaration.options, declaration.limits = given | limits, limits.keys()
        declaration.concurrency = concurrency
        declaration.keyed |= limit_per_key is not None or bool(weights)

    @overload
    def consumer(
        self, queue: str, *, group: str | None = ..., timeout: Duration | None = ...,
        retries: int | None = ..., backoff: Backoff | None = ..., start: Position | None = ...,
    ) -> Callable[[OnJob], OnJob]: ...

    @overload
    def consumer(
        self, queue: str, *, group: str | None = ..., timeout: Duration | None = ...,
        retries: int | None = ..., backoff: Backoff | None = ..., start: Position | None = ...,
        batch: Batch,
    ) -> Callable[[OnBatch], OnBatch]: ...

    def consumer(
        self, queue: str, *, group: str | None = None, timeout: Duration | None = DEFAULT_TIMEOUT,
        retries: int | None = None, backoff: Backoff | None = None, start: Position | None = None,
        batch: Batch | None = None,
    ) -> Any:
        """Declares a handler for every message of a queue. Each `group` receives all messages.

        timeout: As for a task.
        retries: The default is 9, unless the queue sets a limit.
        backoff: The default is the queue's retry delay or, if it has none, from 5 s to an hour.
        start: Where a new group begins: "all", "new" or a time.
        batch: The handler takes a list of jobs.
        """
        position = to_subscription(group, start)
        if {"*", "#"} & set(queue.split(".")) or queue.endswith("*"):
            self._warnings.warn(f"queue names have no wildcards, so the consumer of {queue} gets "
                                "only the messages of a queue with exactly that name")

        def declare(function: Callable[[Any], object]) -> Callable[[Any], object]:
            handler = Handler(
                _with_batch(function) if batch else function, inspect.iscoroutinefunction(function),
                limit("timeout", timeout), retries=retries, backoff=backoff, group=group,
                warnings=self._warnings, batch=batch)
            self._registry.require_no_worker(f"a consumer of queue {queue}")
            self._registry.consumers.append(
                Subscription(queue, group, handler, start=position, has_batches=bool(batch)))
            return function

        return declare

    def fallback(
        self, queue: str, *, timeout: Duration | None = DEFAULT_TIMEOUT, retries: int | None = None,
        backoff: Backoff | None = None, expires: Duration | None = None,
    ) -> Callable[[OnJob], OnJob]:
        """Declares a handler for every job of a task queue that no task of this App takes.

        It receives the Job, with its `task` and `args`. A tracked job stores its return value.

        timeout, retries, backoff, expires: As for a task.
        """
        def declare(function: OnJob) -> OnJob:
            self._registry.add_fallback(queue, Handler(
                function, inspect.iscoroutinefunction(function), limit("timeout", timeout),
                stores_result=True, retries=retries, backoff=backoff,
                expires=None if expires is None else limit("expires", expires),
                warnings=self._warnings, find_job=self.job))
            return function

        return declare

    def around_enqueue(self, hook: OnNewJob) -> OnNewJob:
        """Declares a generator that receives each NewJob, and yields while it is enqueued."""
        self._registry.note_module()
        self._registry.around_enqueue.append(to_hook(hook))
        return hook

    def around_run(self, hook: OnJob) -> OnJob:
        """Declares a generator that receives each Job, and yields while its handler runs.

        The value of the `yield` is the handler's return value.
        """
        self._registry.require_no_worker("a hook")
        self._registry.around_run.append(to_hook(hook))
        return hook

    @overload
    def on_failure(self, hook: OnFailure, *, compensates: bool = ...) -> OnFailure: ...
    @overload
    def on_failure(self, *, compensates: bool = ...) -> Callable[[OnFailure], OnFailure]: ...

    def on_failure(self, hook: FailureHook | None = None, *, compensates: bool = False) -> Any:
        """Like `Task.on_failure`, for every job of the queues whose tasks this App runs."""
        return self._registry.add_hook(self._registry.on_failure, hook, compensates)

    def on_start(self, hook: OnEvent) -> OnEvent:
        """Declares a function that each process which runs handlers calls before its first job."""
        self._registry.require_no_worker("a start hook")
        self._registry.on_start.append(hook)
        return hook

    def on_stop(self, hook: OnEvent) -> OnEvent:
        """Declares a function that such a process calls after its last job."""
        self._registry.note_module()
        self._registry.on_stop.append(hook)
        return hook

    def push(
        self, queue: str, payload: object, *,
        id: Id | None = None, job_id: str | None = None, partition: Id | None = None,
        priority: int = 0, delay: Duration = 0, headers: Mapping[str, object] | None = None,
        connection: SqlConnection | None = None, debounce: Debounce | None = None,
    ) -> Receipt:
        """Pushes any JSON value to any queue. `Task.options` describes the options."""
        require_unchanged(f"a message for queue {queue}", payload)
        job = NewJob(queue, payload, None, id, job_id, partition, priority, delay,
                     dict(headers or {}), connection, debounce=debounce)
        return complete(self._producer.push(job, False))

    async def push_async(
        self, queue: str, payload: object, *,
        id: Id | None = None, job_id: str | None = None, partition: Id | None = None,
        priority: int = 0, delay: Duration = 0, headers: Mapping[str, object] | None = None,
        connection: SqlConnection | None = None, debounce: Debounce | None = None,
    ) -> Receipt:
        """Like `push`, for async callers."""
        require_unchanged(f"a message for queue {queue}", payload)
        job = NewJob(queue, payload, None, id, job_id, partition, priority, delay,
                     dict(headers or {}), connection, debounce=debounce)
        return await self._producer.push(job, True)

    def job(self, queue: str, job_id: str) -> JobHandle[Any]:
        """Returns a handle for a tracked job that has been enqueued before, by any program."""
        return self._handle(queue, job_id)

    def work(
        self, *, concurrency: int | None = None, queues: Collection[str] | None = None,
        grace: Duration = DEFAULT_GRACE, drain: bool = False,
        health_file: str | PathLike[str] | None = None, health_port: int | None = None,
        health_host: str | None = None, log_jobs: bool | None = None,
        labels: Mapping[str, str] | None = None,
        slots: int | None = None, queue_order: Sequence[str] | None = None,
        gather: Duration = DEFAULT_GATHER, ready_path: str | None = None,
    ) -> None:
        """Runs the declared tasks and consumers until SIGTERM or SIGINT. Raises if it fails.

        concurrency: How many jobs of each queue run at a time, unless `queue` says otherwise. The
            default is `slots`, or else 10.
        slots: How many jobs of all queues together run at a time. The queues take turns.
        queue_order: A free slot goes to the first of these queues that has jobs.
        queues: Restricts the worker to these queues.
        grace: The time for which running jobs may continue after the worker is stopped.
        gather: How long the jobs of a busy queue wait to share a pop or an ack, up to 1 s.
            0 is off.
        drain: Stops the worker when all its queues have been empty for a second.
        health_file: Is touched every second while the worker is healthy.
        health_port: Responds to HTTP requests with 200 while the worker is healthy.
        health_host: The address of that port. The default is every address.
        ready_path: This path of that port responds with 200 only while the worker takes jobs.
        log_jobs: Logs the start and end of each job. The default is to do so on a terminal.
        labels: Such as {"region": "eu"}. The broker's source may choose workers by them.
        """
        self._worker(WorkerOptions(
            concurrency_of(concurrency, slots), queues, grace, drain, health_file, health_port,
            health_host, log_jobs=log_jobs, labels=labels, slots=slots, queue_order=queue_order,
            gather=gather, ready_path=ready_path,
        )).run()

    async def work_async(
        self, *, concurrency: int | None = None, queues: Collection[str] | None = None,
        grace: Duration = DEFAULT_GRACE, drain: bool = False, stop: asyncio.Event | None = None,
        log_jobs: bool | None = None, labels: Mapping[str, str] | None = None,
        slots: int | None = None, queue_order: Sequence[str] | None = None,
        gather: Duration = DEFAULT_GATHER,
    ) -> None:
        """Like `work`, in the caller's event loop. If `stop` is given, it replaces the signals."""
        options = WorkerOptions(
            concurrency_of(concurrency, slots), queues, grace, drain, log_jobs=log_jobs,
            labels=labels, slots=slots, queue_order=queue_order, gather=gather)
        await self._worker(options).run_async(stop)

    def running(
        self, *, concurrency: int | None = None, queues: Collection[str] | None = None,
        grace: Duration = DEFAULT_GRACE, log_jobs: bool | None = None,
        labels: Mapping[str, str] | None = None,
        slots: int | None = None, queue_order: Sequence[str] | None = None,
        gather: Duration = DEFAULT_GATHER,
    ) -> AbstractAsyncContextManager[Worker]:
        """Runs a worker for the duration of an `async with`, and leaves signals to its host."""
        return self._worker(WorkerOptions(
            concurrency_of(concurrency, slots), queues, grace, log_jobs=log_jobs, labels=labels,
            slots=slots, queue_order=queue_order, gather=gather))

    def close(self) -> None:
        """Waits for the pushes in progress and closes the connections. It also runs at exit."""
        self._producer.close()

    def _worker(self, options: WorkerOptions) -> Worker:
        return Worker(self._brokers, self._registry, options, lambda: bool(self._producer.recorder))

    def _handle(self, *arguments: Any) -> JobHandle[Any]:
        if recorder := self._producer.recorder:
            return cast(JobHandle[Any], recorder.handle(*arguments))
        return JobHandle(self._producer, *arguments)


class _TrackingApp(App):
    """The type that a type checker gives to `App(track=True)`."""

    @overload  # type: ignore[override]
    def task(self, function: Callable[P, R]) -> Task[P, R, JobHandle[R]]: ...

    @overload
    def task(
        self, *, queue: str = ..., name: str | None = ..., timeout: Duration | None = ...,
        retries: int | None = ..., backoff: Backoff | None = ..., expires: Duration | None = ...,
        delay: Duration = ...,
        key: Key | None = ..., aliases: Names = ..., former_queues: Names = ...,
        other_queues: Names = ..., retry_on: Errors = ..., no_retry_on: Errors = ...,
        remote: bool = ..., track: Literal[False],
    ) -> Callable[[Callable[P, R]], Task[P, R, Receipt]]: ...

    @overload
    def task(
        self, *, queue: str = ..., name: str | None = ..., timeout: Duration | None = ...,
        retries: int | None = ..., backoff: Backoff | None = ..., expires: Duration | None = ...,
        delay: Duration = ...,
        key: Key | None = ..., aliases: Names = ..., former_queues: Names = ...,
        other_queues: Names = ..., retry_on: Errors = ..., no_retry_on: Errors = ...,
        remote: bool = ..., track: Literal[True] = ..., at_most_once: bool = ...,
    ) -> Callable[[Callable[P, R]], Task[P, R, JobHandle[R]]]: ...

    @overload
    def task(
        self, *, batch: Batch, queue: str = ..., name: str | None = ...,
        timeout: Duration | None = ..., retries: int | None = ..., backoff: Backoff | None = ...,
        expires: Duration | None = ..., key: Key | None = ..., aliases: Names = ...,
        former_queues: Names = ..., other_queues: Names = ..., retry_on: Errors = ...,
        no_retry_on: Errors = ..., remote: bool = ..., track: bool = ..., delay: Duration = ...,
    ) -> Callable[[Callable[[list[Job]], object]], Task[..., Any, Any]]: ...

    def task(self, *args: Any, **options: Any) -> Any:
        return super().task(*args, **options)
