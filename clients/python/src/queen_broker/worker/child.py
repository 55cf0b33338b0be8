"""The program of a child process. Its arguments are its channel, the App and the log level."""
import asyncio
import fcntl
import itertools
import os
import signal
import socket
import sys
from concurrent.futures import Future
from typing import Any

from ..command import configure_logging, load_app
from ..job import Job
from ..journal import new_response
from ..registry import Registry
from .channel import Channel
from .execution import Execution
from .host import run_as_main
from .local import local_runner
from .signals import default_signals_in_forks


def main() -> None:
    descriptor, app, log_level = sys.argv[1:]
    connection = socket.socket(fileno=int(descriptor))
    connection.set_inheritable(False)
    _end_with_supervisor()
    # A service manager signals every process, but the supervisor decides when a job must end.
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: None)
    with default_signals_in_forks():
        registry = load_app(app)._registry
        configure_logging(log_level)
        run_as_main(_serve(registry, connection))


def _end_with_supervisor() -> None:
    """Linux sends SIGIO to the process group when the supervisor's end of the pipe closes.

    That ends the group even if a handler holds the interpreter's lock.
    """
    pipe = os.dup(0)
    fcntl.fcntl(pipe, fcntl.F_SETOWN, -os.getpgrp())
    fcntl.fcntl(pipe, fcntl.F_SETFL, os.O_ASYNC)
    with open(os.devnull) as nothing:
        os.dup2(nothing.fileno(), 0)


async def _serve(registry: Registry, connection: socket.socket) -> None:
    channel = await Channel.open(connection)
    subscriptions = {(each.queue, each.group): each for each in registry.subscriptions}
    loop, numbers = asyncio.get_running_loop(), itertools.count()
    responses: dict[int, Future[Any]] = {}
    execution: Execution | None = None

    def link(job: Job, kind: str, text: str) -> Future[Any]:
        """The supervisor makes the requests, so that the jobs of all processes share them."""
        response = new_response()
        loop.call_soon_threadsafe(forward, job, kind, text, response)
        return response

    def forward(job: Job, kind: str, text: str, response: Future[Any]) -> None:
        if execution and execution.job is job:
            responses[number := next(numbers)] = response
            channel.send((number, kind, text))
        else:  # a thread or a task has outlived its handler
            response.set_result({"status": "lost"})

    def report(_: Execution, outcome: object) -> None:
        nonlocal execution
        execution = None
        sys.stdout.flush()  # the process may be killed during its next job
        channel.send(outcome)

    async with local_runner(registry, loop) as runner:
        channel.send("ready")
        while message := await channel.receive():
            match message:
                case "run", group, fields:
                    job = Job(*fields)
                    handler = subscriptions[job.queue, group].route(job.payload)
                    runner.start(execution := Execution(job, handler, link), report)
                case "interrupt", interruption if execution:
                    runner.interrupt(execution, interruption)
                case "response", number, response:
                    responses.pop(number).set_result(response)
    channel.close()
