"""The program of a child process.

Its arguments are its channel, the App, the log level and the modules that it must import. Only the
main thread can be interrupted in a blocking call, so that one runs the plain handlers, and the
event loop has another.
"""
import asyncio
import fcntl
import itertools
import os
import signal
import socket
import sys
import threading
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from dataclasses import replace
from importlib import import_module
from typing import Any

from ..base.background import Threads
from ..client.handle import BEFORE_BLOCKING
from ..errors import Interrupted
from ..jobs.current import running_job
from ..jobs.job import Handler, Job, as_batch
from ..jobs.registry import Registry
from ..jobs.steps.journal import NO_RESPONSE, OUTPUT_KINDS, new_response
from ..worker.common.signals import STOP_SIGNALS, default_signals_in_forks
from ..worker.processes.channel import Channel
from ..worker.run.execution import Execution
from ..worker.run.local import local_runner
from ..worker.worker import run_as_main
from . import load_app
from .child_output import ChildOutput
from .log import configure_logging

_CHECK_INTERVAL = 0.1  # seconds; a guess


class _MainThread(Threads):
    def __init__(self) -> None:
        super().__init__("main", limit=0)
        self._job: Job | None = None
        self._target: Job | None = None

    def close(self) -> None:
        self._calls.put(None)

    def guarded(self, handler: Handler) -> Handler:
        """The exception is raised only in the handler, and not in middleware."""
        def run(job: Job) -> object:
            try:
                self._job = job
                return handler.run(job)
            finally:
                self._job = None

        return handler if handler.is_async else replace(handler, run=run)

    def raise_in(self, job: Job) -> None:
        self._target = job
        signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGTERM)

    def on_signal(self, *_: object) -> None:
        if (job := self._job) and job is self._target:
            self._target = None
            job._tell()
            raise Interrupted(f"{job} must stop: {job._interruption}")


class _Reporter:
    """The `Owner` of a child's executions. The supervisor has the slots, and chooses the jobs."""

    def __init__(self, report: Callable[[object], None]) -> None:
        self._report = report

    def returned(self, _: Execution, outcome: object) -> None:
        self._report(outcome)

    def follow(self, *_: object) -> None:
        pass

    def vacate(self, *_: object) -> None:
        pass


def main() -> None:
    descriptor, app, log_level, *modules = sys.argv[1:]
    connection = socket.socket(fileno=int(descriptor))
    connection.set_inheritable(False)
    _end_with_supervisor()
    main_thread = _MainThread()
    # A service manager signals every process, but the supervisor decides when a job must end.
    for number in STOP_SIGNALS:
        signal.signal(number, main_thread.on_signal)
    with default_signals_in_forks():
        registry = load_app(app)._registry
        for module in modules:
            import_module(module)
        configure_logging(log_level)
        with ThreadPoolExecutor(1, "queen-loop") as executor:
            serving = executor.submit(run_as_main, _serve(registry, connection, main_thread))
            serving.add_done_callback(lambda _: main_thread.close())
            main_thread.serve()
        serving.result()


def _end_with_supervisor() -> None:
    """Linux sends SIGIO to the process group when the supervisor's end of the pipe closes.

    That ends the group even if a handler holds the interpreter's lock.
    """
    pipe = os.dup(0)
    fcntl.fcntl(pipe, fcntl.F_SETOWN, -os.getpgrp())
    fcntl.fcntl(pipe, fcntl.F_SETFL, os.O_ASYNC)
    with open(os.devnull) as nothing:
        os.dup2(nothing.fileno(), 0)


def _wait_unless_cancelled(result: Future[Any]) -> None:
    """A job that went on waiting would be killed, without its `finally` blocks and stop hooks."""
    job = running_job()
    while job and not result.done():
        if job._interruption == "cancelled":
            raise Interrupted(f"{job} must stop: cancelled")
        wait([result], _CHECK_INTERVAL)


async def _serve(registry: Registry, connection: socket.socket, main_thread: _MainThread) -> None:
    channel = await Channel.open(connection)
    registry.is_in_use = True
    subscriptions = {(each.queue, each.group): each for each in registry.subscriptions}
    loop, numbers = asyncio.get_running_loop(), itertools.count()
    responses: dict[int, Future[Any]] = {}
    execution: Execution | None = None
    output = ChildOutput(channel, lambda job: bool(execution and execution.job is job))
    BEFORE_BLOCKING.set(_wait_unless_cancelled)  # handlers inherit this context

    def link(job: Job, kind: str, text: str) -> Future[Any]:
        """The supervisor makes the requests, so that the jobs of all processes share them."""
        if kind in OUTPUT_KINDS:
            output.add(job, kind, text)
            return NO_RESPONSE
        response = new_response()
        loop.call_soon_threadsafe(forward, job, kind, text, response)
        return response

    def forward(job: Job, kind: str, text: str, response: Future[Any]) -> None:
        if execution and execution.job is job:
            if kind != "progress":  # a loop that reports it must not lift the bound on its lines
                output.flush()
            responses[number := next(numbers)] = response
            channel.send((number, kind, text))
        else:  # a thread or a task has outlived its handler
            response.set_result({"status": "lost"})

    def report(outcome: object) -> None:
        nonlocal execution
        output.flush()
        execution = None
        sys.stdout.flush()  # the process may be killed during its next job
        channel.send(outcome)

    async with local_runner(registry, loop, main_thread) as runner:
        channel.send("ready")
        while message := await channel.receive():
            match message:
                case "run", group, fields:
                    channel.send("received")
                    jobs = [Job(*each) for each in fields]
                    handler = subscriptions[jobs[0].queue, group].route(jobs[0].payload)
                    job = as_batch(jobs) if handler.batch else jobs[0]
                    handler = main_thread.guarded(handler)
                    runner.start(execution := Execution(job, handler, link), _Reporter(report))
                case "stop", reason if execution:
                    runner.ask_to_stop(execution, reason)
                case "interrupt", interruption if execution:
                    runner.interrupt(execution, interruption)
                case "raise" if execution:
                    main_thread.raise_in(execution.job)
                case "response", number, response:
                    responses.pop(number).set_result(response)
    channel.close()
