"""Runs handlers in this process: plain ones in threads, async ones in the application's loop.

`Worker` creates this runner or, with child processes, each child does. It receives executions from
the control loop (see `Runner`), and posts their outcomes back to that loop.
"""
import asyncio
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from concurrent.futures import Future
from contextlib import AsyncExitStack, asynccontextmanager, closing
from contextvars import copy_context
from functools import partial
from typing import Any

from ...base.background import Mailbox, Threads
from ...base.own_log import enable_own_loggers
from ...jobs.context import call_hook
from ...jobs.generators import is_unfinished, never_ran
from ...jobs.job import Interruption
from ...jobs.registry import Registry
from ...jobs.stored_log import require_handler
from ..report.outcome import Outcome
from .execution import Execution
from .executor_calls import ExecutorCalls
from .runner import Owner


class LocalRunner:
    """The `Runner` for this process.

    Create it in the application's event loop. Each handler gets a copy of the creator's context.
    """

    free = sys.maxsize
    """This runner has no limit of its own. The slots limit how many calls it gets."""

    def __init__(
        self, registry: Registry, control_loop: asyncio.AbstractEventLoop, threads: Threads
    ) -> None:
        self._registry = registry
        self._hooks = registry.run_hooks()
        # Threads copy `_context` for each job. `_task_context` is for `_run_in_task`.
        self._context, self._task_context = copy_context(), copy_context()
        self._loop = asyncio.get_running_loop()
        self._calls = ExecutorCalls.of(self._loop)
        # A mailbox passes calls from any thread to an event loop.
        self._to_handlers = Mailbox(self._loop)
        self._to_control = Mailbox(control_loop)
        self._threads = threads

    def start(self, execution: Execution, owner: Owner) -> None:
        if execution.handler.is_async:
            self._to_handlers.post(self._start_task, execution, owner)
        else:
            self._threads.start(partial(self._run_in_thread, execution, owner))

    def ask_to_stop(self, execution: Execution, reason: Interruption) -> None:
        if not execution.job._interruption:
            execution.job._stop(reason)
            # `_stop` may interrupt a workflow at once, if it has no running step to finish.
            if execution.job._interruption:
                self._to_handlers.post(self._cancel, execution)

    def interrupt(self, execution: Execution, interruption: Interruption) -> None:
        execution.job._interrupt(interruption)
        self._to_handlers.post(self._cancel, execution)

    def close(self) -> None:
        self._threads.close()

    def _run_in_thread(self, execution: Execution, owner: Owner) -> None:
        """Runs an execution, and then in the same thread each successor that the owner gives it."""
        current: Execution | None = execution
        while current:
            outcome = self._context.copy().run(current.run, self._hooks, self._wait)
            current = self._report(current, outcome, owner)

    def _start_task(self, execution: Execution, owner: Owner) -> None:
        execution.task = self._loop.create_task(self._run_in_task(execution, owner))

    async def _run_in_task(self, execution: Execution, owner: Owner) -> None:
        if successor := self._report(execution, await execution.run_async(self._hooks), owner):
            # A new task copies the current context. That must not be this task's, or the next job
            # would inherit the context variables that the ended one has set.
            self._task_context.run(self._start_task, successor, owner)

    def _report(self, ended: Execution, outcome: Outcome, owner: Owner) -> Execution | None:
        """Posts an outcome to the owner, and asks the owner for the next execution.

        Returns that successor if the caller can run it, because both are plain or both are async. A
        successor of the other kind is started here.
        """
        ended.free_frames()
        job = ended.job
        was_cut_off = job._interruption and outcome["status"] != "completed"
        if was_cut_off and self._calls.running(job):
            # The handler's threads still run. Free its slot, but keep the outcome until they end,
            # because the ack would let a retry, a failure hook or the job's parent run beside them.
            self._to_control.post(owner.vacate, ended, self._is_followed(ended))
            self._calls.after(job, partial(self._to_control.post, owner.returned, ended, outcome))
            return None
        successor = owner.follow(ended, outcome)
        # With a successor, no slot is idle, so the control loop need not be woken at once.
        self._to_control.post(owner.returned, ended, outcome, urgent=successor is None)
        if successor and successor.handler.is_async != ended.handler.is_async:
            self.start(successor, owner)
            return None
        return successor

    def _is_followed(self, ended: Execution) -> bool:
        """Whether a replay of its steps or a failure hook acts on the job's end."""
        job = ended.job
        # `has_steps` covers the earlier attempts, and `reached` the steps that this one has called.
        has_steps = job.has_steps or bool(job._steps and job._steps.branches.reached)
        return has_steps or self._registry.may_have_hook(job, ended.handler)

    def _cancel(self, execution: Execution) -> None:
        # A task that has not started is not cancelled, because it would then report no outcome. It
        # notices the interruption itself.
        if execution.task and execution.started_at is not None:
            execution.job._got_stop |= execution.task.cancel()

    def _wait(self, execution: Execution, awaitable: Awaitable[Any]) -> Any:
        """Blocks a plain handler's thread while the application's loop runs its awaitable."""
        result: Future[Any] = Future()

        async def run() -> None:
            try:
                execution.task = asyncio.current_task()
                if execution.job._interruption:
                    # The interruption came before this task existed, so nothing has cancelled it.
                    self._loop.call_soon(self._cancel, execution)
                result.set_result(await awaitable)
            except BaseException as error:
                result.set_exception(error)

        asyncio.run_coroutine_threadsafe(run(), self._loop)
        return result.result()


@asynccontextmanager
async def local_runner(
    registry: Registry, control_loop: asyncio.AbstractEventLoop, threads: Threads | None = None
) -> AsyncIterator[LocalRunner]:
    """Calls the App's start hooks, yields a runner, and calls the stop hooks afterwards."""
    # The threads are set up first, because a start hook may apply gevent's patch.
    threads = threads or Threads("queen-handler")
    for hook in registry.on_start:
        await _call(hook)
    enable_own_loggers()  # a hook may have called `dictConfig`, which disables existing loggers
    async with AsyncExitStack() as stack:
        for hook in registry.on_stop:
            stack.push_async_callback(_call, hook)
        if registry.stores_logs:
            require_handler()
        # The runner is created last, because a start hook may configure Django or an error tracker.
        yield stack.enter_context(closing(LocalRunner(registry, control_loop, threads)))


async def _call(hook: Callable[[], Any]) -> None:
    if is_unfinished(await call_hook(hook)):
        raise TypeError(never_ran("a start or stop hook"))
