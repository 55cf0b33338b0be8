"""The interface between the control loop and the place where handlers run.

`LocalRunner` implements it with threads and the application's event loop, and `Supervisor` with
child processes.
"""
from typing import Any, Protocol

from ...jobs.job import Interruption
from ..report.outcome import Outcome
from .execution import Execution

CLEANUP_TIME = 3
"""Seconds for an interrupted handler to return, before it is left behind or killed. A guess."""


class Owner(Protocol):
    """The part that has started an execution. Each method receives that execution again."""

    def returned(self, execution: Any, outcome: Outcome, /) -> None:
        """Receives the outcome, in the control loop."""

    def follow(self, execution: Any, outcome: Outcome, /) -> Execution | None:
        """Returns an execution to start in place of this one, if any.

        A local runner calls this in the handler's thread, before `returned`. That saves a switch
        of threads, which costs more than a short job.
        """

    def vacate(self, execution: Any, is_followed: bool, /) -> None:
        """Learns in the control loop that an interrupted handler has ended, but not its threads.

        An async handler starts such threads with `asyncio.to_thread`, for example. The owner frees
        the slot, and `returned` follows when they have ended. `is_followed` says whether the job's
        ack starts work that must not run beside them: a replay or a failure hook.
        """


class Runner(Protocol):
    """Calls handlers. Only the control loop may use it."""

    @property
    def free(self) -> int:
        """How many more executions it can take."""

    def start(self, execution: Execution, owner: Owner) -> None: ...

    def ask_to_stop(self, execution: Execution, reason: Interruption) -> None:
        """Sets `job.stopping`. A workflow then ends as soon as its running steps have ended."""

    def interrupt(self, execution: Execution, interruption: Interruption) -> None:
        """Sets `job.interruption`, and cancels the handler if that is possible."""
