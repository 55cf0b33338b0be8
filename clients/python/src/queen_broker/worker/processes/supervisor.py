"""Runs handlers in child processes, one call at a time in each, for the option `processes`.

Unlike a thread, a child can be killed, and its crash fails only its own call. The worker's process
keeps the leases, and makes the requests for the jobs' steps and acks. The child's program is
`command/child.py`. The two exchange these messages over a `Channel`:

- The child sends "ready" once it has loaded the App and run the start hooks.
- The supervisor sends "run" with the jobs of a call. The child confirms with "received", and sends
  the outcome at the end.
- Meanwhile, the child sends each call of its `Link` as a tuple of a number, a kind and a text. The
  supervisor returns a "response" with that number, unless it is None.
- The supervisor sends "stop" and "interrupt" for those methods of `Runner`. If the handler goes on,
  it sends "raise", which raises an exception in a plain handler, and at last kills the child.
"""
import asyncio
import dataclasses
import os
import signal
import socket
import sys
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from time import monotonic
from typing import Any

from ...errors import QueenError
from ...jobs.job import Interruption, Job
from ...jobs.registry import Registry
from ...jobs.steps.states import Link
from ..common.logs import worker_logger
from ..common.options import Processes
from ..common.signals import STOP_SIGNALS
from ..common.state import WorkerState
from ..report.outcome import RELEASED, Outcome, failed
from ..run.execution import Execution
from ..run.runner import CLEANUP_TIME, Owner
from .channel import Channel

log = worker_logger("processes")

_LIBRARY = __package__.rsplit(".", 2)[0]  # the name under which `queen_broker` is imported

_MEMORY_INTERVAL = 0.1  # seconds; a guess
_MAX_COURTESY = 1  # seconds for a handler to stop by itself, before it gets an exception; a guess
_JOB_FIELDS = [each.name for each in dataclasses.fields(Job) if each.init]
"""The arguments from which a child constructs its copy of a job."""


class _Child:
    """The supervisor's handle on one child process."""

    def __init__(
        self, process: asyncio.subprocess.Process, channel: Channel, lifeline: int,
        options: Processes,
    ) -> None:
        self.channel = channel
        self.retirement: str | None = None
        """The reason, for the log, if the process must take no further job."""
        self._process = process
        self._lifeline = lifeline
        """This end of the pipe at the child's standard input; see `start`."""
        self._options = options
        self._max_memory_mb = options.max_memory_mb
        self._jobs = 0
        self._excess: str | None = None
        """The text for the error, once the process has exceeded its memory limit."""
        self._exit = asyncio.create_task(process.wait())
        # When the child exits, `kill` ends the processes that its jobs have left behind.
        self._exit.add_done_callback(lambda _: self.kill())
        self._killed = False

    @classmethod
    async def start(cls, options: Processes, modules: list[str]) -> "_Child":
        """Starts a child in a process group of its own.

        The child's standard input is a pipe, and the group ends when that closes. It therefore does
        not outlive a supervisor that is killed.
        """
        ours, theirs = socket.socketpair()
        # If asyncio created the pipe, `process.wait` would wait for every process that inherits it.
        stdin, lifeline = os.pipe()
        with theirs, open(stdin):  # closes this process's copies of the child's two ends
            process = await asyncio.create_subprocess_exec(
                sys.executable, "-c",
                f"import sys; sys.path[:] = {list(map(str, sys.path))!r}; "
                f"from {_LIBRARY}.command.child import main; main()",
                str(theirs.fileno()), options.app, options.log_level, *modules,
                stdin=stdin, pass_fds=[theirs.fileno()], start_new_session=True)
        return cls(process, await Channel.open(ours), lifeline, options)

    @property
    def usable(self) -> bool:
        """Whether the process may take another job."""
        return not self._killed and not self.retirement and not self.exceeds_memory()

    async def becomes_ready(self) -> bool:
        """Waits until the child can take jobs. Raises QueenError if it fails to start.

        Returns False if SIGTERM or SIGINT has ended it. A signal for the whole service can arrive
        before the child has begun to ignore those.
        """
        if await self.channel.receive() is not None and not self.exceeds_memory():
            return True
        self.kill()
        fate = await self.stop()
        if -self._exit.result() in STOP_SIGNALS:  # the status after signal N is -N
            return False
        raise QueenError(f"a process could not start: it {fate}")

    async def run(self, execution: Execution, link: Link) -> Outcome:
        """Has the child run one call, serves its requests, and returns the outcome.

        If the process dies, the call fails. It is released instead if it had been interrupted, or
        cannot have caused the death.
        """
        job = execution.job
        execution.started_at = monotonic()
        fields = [[getattr(each, name) for name in _JOB_FIELDS] for each in job.batch or [job]]
        try:
            self.channel.send(("run", execution.handler.group, fields))
        except RecursionError:  # from pickle
            return failed(job, "the payload is nested too deeply for a child process",
                          "InvalidPayload", permanent=True)
        watcher = asyncio.create_task(self._watch_memory()) if self._max_memory_mb else None
        # A process that dies before it confirms this job may have been ended by an earlier one. A
        # new process has had no earlier job, so there this job always counts as the cause.
        is_cause = await self.channel.receive() == "received" or not self._jobs
        while isinstance(message := await self.channel.receive(), tuple):  # a request of a step
            number, kind, text = message
            response = link(job, kind, text)
            if number is not None:
                response.add_done_callback(partial(self._respond, execution, number))
        outcome: Outcome | None = message  # None if the process has died
        if watcher:
            watcher.cancel()
        self._jobs += 1
        if self._jobs == self._options.max_jobs:
            self.retirement = f"has run {self._jobs} jobs"
        elif (most := self._options.recycle_memory_mb) and (size := self._memory()) > most:
            self.retirement = f"uses {size} MB"
        if outcome:
            return outcome
        fate = await self.stop()
        if job._interruption or not is_cause:
            return RELEASED
        return failed(job, f"the job's process {fate}", "Crash")

    def _respond(self, execution: Execution, number: int, response: Future[Any]) -> None:
        """Passes the broker's response to a request on to the child."""
        if execution.handler.is_workflow and response.result().get("seq"):
            # A response with `seq` confirms a saved step, which gives a workflow all its retries
            # back. The child resets the counts of its copy of the job, and this resets them here.
            execution.job._count(execution.handler, failures=0, deliveries=1)
        if not self._killed:
            self.channel.send(("response", number, response.result()))

    def exceeds_memory(self) -> bool:
        if self._max_memory_mb and (size := self._memory()) > self._max_memory_mb:
            self._excess = f"used {size} MB, and the limit is {self._max_memory_mb}"
        return self._excess is not None

    def _memory(self) -> int:
        """Returns the resident memory of the process in MB, or 0 if that is unknown."""
        with suppress(OSError), open(f"/proc/{self._process.pid}/statm") as statm:
            # The second field is the number of resident pages.
            return int(statm.read().split()[1]) * os.sysconf("SC_PAGE_SIZE") >> 20
        return 0

    def kill(self) -> None:
        """Kills the child's process group, and thus the processes that its jobs have started."""
        if not self._killed:
            self._killed = True
            with suppress(ProcessLookupError, PermissionError):
                os.killpg(self._process.pid, signal.SIGKILL)
            os.close(self._lifeline)
            self.channel.close()

    async def stop(self) -> str:
        """Ends the child, after some time for its stop hooks. Returns how it ended, as text."""
        self.channel.close()  # this asks the child to exit
        await asyncio.wait([self._exit], timeout=CLEANUP_TIME)
        self.kill()
        status = await asyncio.shield(self._exit)
        return self._excess or (
            f"exited with status {status}" if status >= 0 else f"was ended by signal {-status}")

    async def _watch_memory(self) -> None:
        await asyncio.sleep(_MEMORY_INTERVAL)
        while not self.exceeds_memory():
            await asyncio.sleep(_MEMORY_INTERVAL)
        self.kill()


class Supervisor:
    """The `Runner` with child processes.

    The children run during an `async with`, which begins when they are ready. A child that ends is
    replaced.
    """

    def __init__(self, state: WorkerState, registry: Registry, link: Link) -> None:
        assert state.options.processes
        self._modules = list(registry.modules)
        self._options = state.options.processes
        self._state = state
        self._link = link
        self._executions: asyncio.Queue[tuple[Execution, Owner]] = asyncio.Queue()
        self._children: dict[int, _Child] = {}
        self._running: dict[Execution, _Child] = {}
        self._supervisors: list[asyncio.Task[None]] = []
        self._started = 0
        self.free = self._options.count

    async def __aenter__(self) -> "Supervisor":
        state, count = self._state, self._options.count
        self._supervisors = [state.spawn(self._supervise(number)) for number in range(count)]
        await state.until(lambda: state.stopped or self._started >= count)
        return self

    async def __aexit__(self, *_: object) -> None:
        for task in self._supervisors:
            task.cancel()
        await asyncio.wait(self._supervisors)
        await asyncio.gather(*(child.stop() for child in self._children.values()))

    def start(self, execution: Execution, owner: Owner) -> None:
        self.free -= 1
        self._executions.put_nowait((execution, owner))

    def ask_to_stop(self, execution: Execution, reason: Interruption) -> None:
        if child := self._running.get(execution):
            # The child decides whether to interrupt, because only it knows if a step is running.
            execution.job._stopping = reason
            child.channel.send(("stop", reason))
        elif execution.handler.is_workflow:  # it has not started, and `_supervise` will release it
            execution.job._interrupt(reason)

    def interrupt(self, execution: Execution, interruption: Interruption) -> None:
        execution.job._interrupt(interruption)
        if child := self._running.get(execution):
            child.channel.send(("interrupt", interruption))
            kill_after, call_later = self._options.kill_after, self._state.loop.call_later
            # The exception comes early enough to leave most of `kill_after` for the handler's
            # clean-up. The third is a guess.
            call_later(min(kill_after / 3, _MAX_COURTESY), self._raise_in, execution)
            call_later(kill_after, self._kill, execution)

    def _raise_in(self, execution: Execution) -> None:
        """Has the child raise `Interrupted` in a handler that has not stopped by itself."""
        if child := self._running.get(execution):
            child.retirement = "was interrupted"  # the exception can leave any state behind
            child.channel.send("raise")

    def _kill(self, execution: Execution) -> None:
        if child := self._running.get(execution):
            log.warning("%s ignores its interruption, so its process is killed", execution.job)
            child.kill()

    async def _supervise(self, number: int) -> None:
        """Keeps one child running, gives it the queued executions, and replaces it when it ends."""
        while True:
            child = self._children[number] = await _Child.start(self._options, self._modules)
            if not await child.becomes_ready():
                continue
            self._started += 1
            self._state.notify()
            while child.usable:
                execution, owner = await self._executions.get()
                outcome = RELEASED
                # The child may have died, or the job been interrupted, during the wait.
                if child.usable and not execution.job._interruption:
                    self._running[execution] = child
                    outcome = await child.run(execution, self._link)
                    del self._running[execution]
                self.free += 1
                owner.returned(execution, outcome)
            fate = await child.stop()
            log.info("replacing a process that %s", child.retirement or fate)
