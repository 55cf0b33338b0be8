"""The library's own threads, and how plain and async callers share its coroutines.

The threads are daemons, so that they never keep a process from exiting.
"""
import asyncio
import sys
import threading
from collections import deque
from collections.abc import Callable, Coroutine
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from queue import SimpleQueue
from typing import Any, TypeVar

from ..errors import StepError
from . import greenlets

T = TypeVar("T")

_POLL_INTERVAL = 0.004  # seconds; a guess


async def result_of(future: Future[T], is_async: bool) -> T:
    """Blocks instead of suspending, unless `is_async`."""
    return await asyncio.wrap_future(future) if is_async and not future.done() else wait_for(future)


def wait_for(future: Future[T]) -> T:
    """Like `future.result()`, whose wake-up gevent can lose between two real threads."""
    if (hub := greenlets.hub()) is not None and not hub.main_hub:
        done: list[object] = []
        future.add_done_callback(done.append)
        while not done:
            sys.modules["gevent"].sleep(_POLL_INTERVAL)
    return future.result()


def complete(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that never suspends, in the calling thread and without an event loop."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    raise AssertionError("a coroutine has suspended for a plain caller")


def blocking(operation: Coroutine[Any, Any, T]) -> T:
    """Like `complete`, for the methods of a job."""
    if greenlets.running_loop():
        operation.close()
        raise StepError("in an event loop, use the method whose name ends in _async")
    return complete(operation)


class Mailbox:
    """Passes calls to a loop. Waking it costs a thread switch, so the calls share a wake-up, and
    while calls that are not urgent keep coming, the loop polls for them instead."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._context = copy_context()
        self._calls: deque[tuple[Any, ...]] = deque()
        self._waking = self._polling = self._should_poll = False

    def post(self, *function_and_arguments: Any, urgent: bool = True) -> None:
        self._calls.append(function_and_arguments)
        if not urgent:
            self._should_poll = True
        if not self._waking and (urgent or not self._polling):
            self._waking = True
            with suppress(RuntimeError):  # the worker has ended, and the loop is closed
                self._loop.call_soon_threadsafe(self._wake, context=self._context)

    # Each of these clears its flag first, so that a call added from then on is not missed.
    def _wake(self) -> None:
        self._waking = False
        self._run()

    def _poll(self) -> None:
        self._polling = False
        self._run()

    def _run(self) -> None:
        if self._should_poll and not self._polling:
            self._polling, self._should_poll = True, False
            self._loop.call_later(_POLL_INTERVAL, self._poll)
        for _ in range(len(self._calls)):
            function, *arguments = self._calls.popleft()
            function(*arguments)


class Threads:
    """Starts a thread whenever none is idle, up to `limit`."""

    def __init__(self, name: str, limit: int = sys.maxsize) -> None:
        self._name = name
        self._limit = limit
        self._calls: SimpleQueue[Callable[[], object] | None] = greenlets.new_queue()
        self._are_real = not greenlets.is_patched()
        self._idle: list[None] = []  # a counter that needs no lock
        self._threads = 0

    def start(self, call: Callable[[], object]) -> None:
        """`call` must not raise."""
        try:
            self._idle.pop()
        except IndexError:
            if self._threads < self._limit:
                self._add_thread()
                self._threads += 1
        self._calls.put(call)

    def _add_thread(self) -> None:
        if self._are_real and greenlets.is_patched():  # a greenlet must not wait for this queue
            greenlets.start_real_thread(self.serve)
        else:
            threading.Thread(target=self.serve, name=self._name, daemon=True).start()

    def close(self) -> None:
        for _ in range(self._threads):
            self._calls.put(None)

    def serve(self) -> None:
        while call := self._calls.get():
            call()
            del call
            if len(self._idle) < self._threads:
                self._idle.append(None)


class _Executor(ThreadPoolExecutor):
    """The standard executor rejects calls in `atexit` hooks, and delays the exit until its own have
    returned. This one has it as a base class only because asyncio requires that."""

    def __init__(self) -> None:
        self._daemons = Threads("queen-executor", limit=32)

    def submit(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        future: Future[Any] = Future()
        self._daemons.start(partial(_resolve, future, partial(function, *args, **kwargs)))
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        self._daemons.close()


def _resolve(future: Future[Any], call: Callable[[], object]) -> None:
    if future.set_running_or_notify_cancel():
        try:
            future.set_result(call())
        except BaseException as error:
            future.set_exception(error)


def new_loop() -> asyncio.AbstractEventLoop:
    loop = greenlets.new_loop()
    loop.set_default_executor(_Executor())
    return loop


def close_loop(loop: asyncio.AbstractEventLoop) -> None:
    """Cancels the tasks of a loop that has stopped, and gives them a second to end."""
    tasks = {*asyncio.all_tasks(loop)}
    for task in tasks:
        task.cancel()
    tasks.add(loop.create_task(loop.shutdown_asyncgens()))
    loop.run_until_complete(asyncio.wait(tasks, timeout=1))
    loop.close()


def start_loop(loop: asyncio.AbstractEventLoop, name: str) -> threading.Thread:
    """Runs the loop in a new thread, and closes it when it stops."""

    def run() -> None:
        greenlets.separate_loops()
        loop.run_forever()
        loop.close()

    thread = threading.Thread(target=run, name=name, daemon=True)
    thread.start()
    return thread
