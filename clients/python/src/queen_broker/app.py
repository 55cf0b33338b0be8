"""The entry point of the library."""
import asyncio
import inspect
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from typing import Any, Literal, ParamSpec, TypeVar, cast, overload

from .arguments import Signature
from .background import complete
from .brokers import Brokers, Tls, Token
from .durations import Backoff, Duration, check_retries, limit
from .handle import JobHandle
from .job import DEFAULT_TIMEOUT, Handler, Job
from .message import Debounce, Id, NewJob, Receipt
from .middleware import to_hook
from .producer import Producer
from .queues import to_broker_options
from .registry import Registry, Subscription
from .sql import SqlConnection
from .task import Task
from .worker import DEFAULT_CONCURRENCY, DEFAULT_GRACE, Worker, WorkerOptions

P = ParamSpec("P")
R = TypeVar("R")
OnJob = TypeVar("OnJob", bound=Callable[[Job], object])
OnNewJob = TypeVar("OnNewJob", bound=Callable[[NewJob], object])
OnEvent = TypeVar("OnEvent", bound=Callable[[], object])


class App:
    """An application's tasks and consumers, and its connection to the brokers.

    url: One or more brokers. The default is QUEEN_URL (comma-separated), or else the local broker.
    name: Makes the App the owner of its schedules, so that those that leave the code are removed.
    token: A bearer token, or a function that is called in a thread for the first token and whenever
        a broker rejects one. The default is QUEEN_TOKEN.
    tenant: The tenant's UUID, unless the token names it.
    tls: Certificates for https URLs: an SSLContext or a CA file. The default is QUEEN_CA_FILE.
    headers: Are added to every HTTP request.
    push_timeout: The time for which a push, or a request about a job, is retried before it raises
        UnavailableError.
    max_buffer_bytes: The size of the unconfirmed messages above which a push raises
        BufferFullError.
    """

    def __init__(
        self, url: str | Sequence[str] | None = None, *, name: str | None = None,
        token: Token | None = None, tenant: str | None = None, tls: Tls | None = None,
        headers: Mapping[str, str] | None = None, push_timeout: Duration = 30,
        max_buffer_bytes: int = 64 * 2**20,
    ) -> None:
        self._brokers = Brokers(url, token, tenant, tls, headers)
        self._registry = Registry(name)
        self._producer = Producer(self._brokers, self._registry,
                                  limit("push_timeout", push_timeout), max_buffer_bytes)

    @overload
    def task(self, function: Callable[P, R]) -> Task[P, R, Receipt]: ...

    @overload
    def task(
        self, *, queue: str = ..., name: str | None = ..., timeout: Duration = ...,
        retries: int | None = ..., backoff: Backoff | None = ..., expires: Duration | None = ...,
        remote: bool = ..., track: Literal[False] = ...,
    ) -> Callable[[Callable[P, R]], Task[P, R, Receipt]]: ...

    @overload
    def task(
        self, *, queue: str = ..., name: str | None = ..., timeout: Duration = ...,
        retries: int | None = ..., backoff: Backoff | None = ..., expires: Duration | None = ...,
        remote: bool = ..., track: Literal[True],
    ) -> Callable[[Callable[P, R]], Task[P, R, JobHandle[R]]]: ...

    def task(
        self, function: Callable[P, R] | None = None, *, queue: str = "default",
        name: str | None = None, timeout: Duration = DEFAULT_TIMEOUT, retries: int | None = None,
        backoff: Backoff | None = None, expires: Duration | None = None, remote: bool = False,
        track: bool = False,
    ) -> Any:
        """Declares a plain or async function as a task.

        name: The default is the function's name.
        timeout: A job fails if it runs for longer than this.
        retries: How often a failed job is retried. The default is the queue's limit.
        backoff: The first and the longest delay before a retry. The delay doubles each time.
        expires: A job that has not started within this time becomes a dead letter.
        remote: Another program runs the task, and the function only declares its arguments.
        track: Enqueueing returns a JobHandle, and the broker stores the function's return value.
        """
        declare = self._declarer(queue, name, timeout, retries, backoff, expires, remote, track)
        return declare if function is None else declare(function)

    @overload
    def workflow(self, function: Callable[P, R]) -> Task[P, R, JobHandle[R]]: ...

    @overload
    def workflow(
        self, *, queue: str = ..., name: str | None = ..., timeout: Duration = ...,
        retries: int | None = ..., backoff: Backoff | None = ..., expires: Duration | None = ...,
        remote: bool = ...,
    ) -> Callable[[Callable[P, R]], Task[P, R, JobHandle[R]]]: ...

    def workflow(
        self, function: Callable[P, R] | None = None, *, queue: str = "default",
        name: str | None = None, timeout: Duration = DEFAULT_TIMEOUT, retries: int | None = None,
        backoff: Backoff | None = None, expires: Duration | None = None, remote: bool = False,
    ) -> Any:
        """Declares a tracked task with steps. `task` describes the options.

        However often it waits, crashes or is retried, it has the effects that its code would have
        if it ran straight through, provided that its side effects and I/O are in steps.
        """
        declare = self._declarer(queue, name, timeout, retries, backoff, expires, remote,
                                 track=True, is_workflow=True)
        return declare if function is None else declare(function)

    def _declarer(
        self, queue: str, name: str | None, timeout: Duration, retries: int | None,
        backoff: Backoff | None, expires: Duration | None, remote: bool, track: bool,
        is_workflow: bool = False,
    ) -> Callable[[Callable[P, R]], Task[P, R, Any]]:
        check_retries(None, backoff)

        def declare(function: Callable[P, R]) -> Task[P, R, Any]:
            signature = Signature(function)

            def enqueued(receipt: Receipt) -> Receipt | JobHandle[Any]:
                if track and receipt.job_id:
                    return self._handle(queue, receipt.job_id, receipt, signature.result)
                return receipt

            task = Task(name or function.__name__, queue, function, signature, track,
                        self._registry, self._producer, enqueued)
            handler = Handler(
                lambda job: function(**signature.arguments(job.payload["args"])),
                inspect.iscoroutinefunction(function), limit("timeout", timeout), task.name, track,
                retries, backoff, None if expires is None else limit("expires", expires),
                is_workflow=is_workflow)
            self._registry.add_task(queue, task.name, None if remote else handler)
            return task

        return declare

    def queue(self, name: str, *, concurrency: int | None = None, **options: object) -> None:
        """Declares a queue's options. A starting worker applies those that have changed.

        concurrency: How many of the queue's jobs each worker runs at a time.
        options: The broker's queue options in snake case, with every duration in seconds.
        """
        self._registry.require_no_worker(f"queue {name}")
        declaration = self._registry.queue(name)
        if declaration.options is not None:
            raise ValueError(f"queue {name} is already declared")
        if concurrency is not None and concurrency < 1:
            raise ValueError(f"concurrency must be positive, not {concurrency}")
        declaration.options, declaration.concurrency = to_broker_options(options), concurrency

    def consumer(
        self, queue: str, *, group: str | None = None, timeout: Duration = DEFAULT_TIMEOUT
    ) -> Callable[[OnJob], OnJob]:
        """Declares a handler for every message of a queue. Each `group` receives all messages."""

        def declare(function: OnJob) -> OnJob:
            is_async = inspect.iscoroutinefunction(function)
            handler = Handler(function, is_async, limit("timeout", timeout), group=group)
            self._registry.consumers.append(Subscription(queue, group, handler))
            return function

        return declare

    def around_enqueue(self, hook: OnNewJob) -> OnNewJob:
        """Declares a generator that receives each NewJob, and yields while it is enqueued."""
        self._registry.around_enqueue.append(to_hook(hook))
        return hook

    def around_run(self, hook: OnJob) -> OnJob:
        """Declares a generator that receives each Job, and yields while its handler runs."""
        self._registry.require_no_worker("a hook")
        self._registry.around_run.append(to_hook(hook))
        return hook

    def on_start(self, hook: OnEvent) -> OnEvent:
        """Declares a function that each process which runs handlers calls before its first job."""
        self._registry.on_start.append(hook)
        return hook

    def on_stop(self, hook: OnEvent) -> OnEvent:
        """Declares a function that such a process calls after its last job."""
        self._registry.on_stop.append(hook)
        return hook

    def push(
        self, queue: str, payload: object, *,
        id: Id | None = None, job_id: str | None = None, partition: Id | None = None,
        priority: int = 0, delay: Duration = 0, headers: Mapping[str, object] | None = None,
        connection: SqlConnection | None = None, debounce: Debounce | None = None,
    ) -> Receipt:
        """Pushes any JSON value to any queue. `Task.options` describes the options."""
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
        job = NewJob(queue, payload, None, id, job_id, partition, priority, delay,
                     dict(headers or {}), connection, debounce=debounce)
        return await self._producer.push(job, True)

    def job(self, queue: str, job_id: str) -> JobHandle[Any]:
        """Returns a handle for a tracked job that has been enqueued before, by any program."""
        return self._handle(queue, job_id)

    def work(
        self, *, concurrency: int = DEFAULT_CONCURRENCY, queues: Collection[str] | None = None,
        grace: Duration = DEFAULT_GRACE, drain: bool = False, health_file: str | None = None,
        health_port: int | None = None, health_host: str | None = None,
    ) -> None:
        """Runs the declared tasks and consumers until SIGTERM or SIGINT. Raises if it fails.

        concurrency: How many jobs of each queue run at a time, unless `queue` says otherwise.
        queues: Restricts the worker to these queues.
        grace: The time for which running jobs may continue after the worker is stopped.
        drain: Stops the worker when all its queues have been empty for a second.
        health_file: Is touched every second while the worker is healthy.
        health_port: Responds to HTTP requests with 200 while the worker is healthy.
        health_host: The address of that port. The default is every address.
        """
        self._worker(WorkerOptions(
            concurrency, queues, grace, drain, health_file, health_port, health_host)).run()

    async def work_async(
        self, *, concurrency: int = DEFAULT_CONCURRENCY, queues: Collection[str] | None = None,
        grace: Duration = DEFAULT_GRACE, drain: bool = False, stop: asyncio.Event | None = None,
    ) -> None:
        """Like `work`, in the caller's event loop. If `stop` is given, it replaces the signals."""
        await self._worker(WorkerOptions(concurrency, queues, grace, drain)).run_async(stop)

    def running(
        self, *, concurrency: int = DEFAULT_CONCURRENCY, queues: Collection[str] | None = None,
        grace: Duration = DEFAULT_GRACE,
    ) -> AbstractAsyncContextManager[Worker]:
        """Runs a worker for the duration of an `async with`, and leaves signals to its host."""
        return self._worker(WorkerOptions(concurrency, queues, grace))

    def close(self) -> None:
        """Waits for the pushes in progress and closes the connections. It also runs at exit."""
        self._producer.close()

    def _worker(self, options: WorkerOptions) -> Worker:
        return Worker(self._brokers, self._registry, options)

    def _handle(self, *arguments: Any) -> JobHandle[Any]:
        if recorder := self._producer.recorder:
            return cast(JobHandle[Any], recorder.handle(*arguments))
        return JobHandle(self._producer, *arguments)
