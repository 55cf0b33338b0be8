"""The state of an attempt, of its operations, and of the branches of its races.

An *attempt* is one call of a tracked job's handler. An *operation* is one call in it that the
handler can await, such as a step or a wait. This file has their data and their allowed moves, and
`replay` decides when they move. The worker and the test mode create the `Attempt`.

docs/internals/worker-contract.md has the diagrams. The TypeScript library has the same states.
"""
import asyncio
import threading
from collections.abc import Awaitable, Callable, Iterable, Iterator
from concurrent.futures import Future
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any, Literal, NamedTuple, get_args

from ..handler_options import HandlerOptions

Link = Callable[[Any, str, str], Future[Any]]
"""A function that makes a request for a job, from any thread. It takes the job, a kind and a text.

The worker or the test mode provides it. The future holds the response, and a failure is a response
too, with a `status` and an `error`. The kinds are:

- "write": applies one JSON item, such as a save, to the job's steps.
- "create": stores children, which the text lists as JSON.
- "read": reads the job's steps or children. The text is the end of the path.
- "notice": like "read", but for the failed job that a failure hook handles.
- "progress": like "write", but the response does not wait for the broker.
- "overrun": makes the worker time the attempt out, with the text as its error.
- "line": adds a JSON object to the job's log. Nothing waits for the response.
- "value": adds a value to the job's output. The text has the step and the value as two lines of
  JSON. Without a value, it says that the step restarts. Nothing waits for the response.
"""

Phase = Literal[
    "open",  # anything may start
    "stopping",  # the workflow has been asked to stop, so only steps inside running steps start
    "draining",  # the handler has ended, and its running steps finish
    "halted",  # the attempt ends whatever its handler does
    "closed",  # the paused operations have been given up
]
"""How far an attempt is from its end. It only moves down this list, and may skip phases."""

State = Literal[
    "active",  # the library is working on it
    "deferred",  # it waits for its branch's turn in a late race; see `late`
    "queued",  # it waits for its turn to start
    "running",  # its function has been called
    "saving",  # its value is on its way to the broker
    "resting",  # it is a step in the back-off between two of its own tries
    "waiting",  # it needs a signal, a message, a deadline or its children
    "continuing",  # it starts the job's next run, once all others are waiting
    "postponed",  # its function has asked for a later attempt of the job
    "blocked",  # it cannot go on in this attempt
    "ready",  # it has an outcome, which waits for its turn
    "delivered",  # the handler has its outcome
    "stopped",  # it has ended without an outcome, with the attempt or its race
]
"""The state of an operation. `_MOVES` has the allowed changes."""

Sort = Literal["step", "wait", "receive", "fan-out", "request"]
"""What an operation is. A "wait" is for a signal or a time, and a "receive" for a message. A
"fan-out" creates children and waits for them. A "request", such as a progress report, is not
stored.
"""
SORTS: tuple[Sort, ...] = get_args(Sort)

PAUSED: set[State] = {"deferred", "queued", "resting", "waiting", "continuing", "postponed",
                      "blocked", "ready"}
"""The states in which an operation waits for `Replay` to resume it."""
_PHASES = get_args(Phase)
_MOVES: dict[State, set[State]] = {
    "active": {*PAUSED, "running", "saving", "delivered", "stopped"},
    "deferred": {"active", "stopped"},
    "queued": {"active", "stopped"},
    "running": {"active"},
    "saving": {"active", "stopped"},
    "resting": {"active", "stopped"},
    "waiting": {"active", "stopped"},
    "continuing": {"stopped"},
    "postponed": {"stopped"},
    "blocked": {"stopped"},
    "ready": {"delivered", "stopped"},
    "delivered": set(),
    "stopped": set(),
}

_changing_phase = threading.RLock()


class Halt(NamedTuple):
    """The reason why an attempt ends, whatever its handler does afterwards.

    An interruption of the job also halts the attempt, but has no Halt.
    """

    reason: Literal["suspended", "postponed", "failed", "undecryptable", "miscoded"]
    """A "miscoded" job is postponed until its code is corrected; see `misuse`."""
    error: BaseException | None = None
    suspension: tuple[str, dict[str, Any]] | None = None
    """For a suspended job, the name of its first wait, and the request that suspends it. The worker
    sends that request in place of the job's ack.
    """


@dataclass(eq=False, slots=True)
class Attempt:
    """One call of a tracked job's handler. It is small, because most jobs have no steps."""

    link: Link
    handler: HandlerOptions
    phase: Phase = "open"
    ended: Literal["returned", "failed"] | None = None
    """How the handler has ended, or None while it runs."""
    halted: Halt | None = None
    on_change: Callable[[], None] | None = None
    """Wakes `Replay` after a change of phase. It is None until the job uses steps."""
    began_at: float = 0
    """The monotonic time at which the attempt began."""
    task: asyncio.Task[Any] | None = None
    """The asyncio task of an async handler."""
    hooks_task: object = False
    """The asyncio task in which middleware may still use steps after the handler has ended, or None
    if the middleware has no event loop. While the handler runs, it is False. None would not do,
    because that is also the `task` of every blocking operation.
    """

    @property
    def suspension(self) -> tuple[str, dict[str, Any]] | None:
        return self.halted.suspension if self.halted else None

    @property
    def lacks_key(self) -> bool:
        """Whether the attempt has halted because the broker cannot decrypt the job's values."""
        return self.halted is not None and self.halted.reason == "undecryptable"

    @property
    def code_error(self) -> BaseException | None:
        return self.halted.error if self.halted and self.halted.reason == "miscoded" else None

    def enter(self, phase: Phase) -> None:
        """Moves on to a phase, unless the attempt is already past it. Any thread may call this."""
        with _changing_phase:
            if _PHASES.index(phase) > _PHASES.index(self.phase):
                self.phase = phase
        if self.on_change:
            self.on_change()

    def halt(self, halt: Halt) -> None:
        """Halts the attempt.

        The first reason stays, with two exceptions. A suspension can be replaced, because a step in
        another thread may still fail. A missing decryption key replaces any reason.
        """
        if not self.halted or self.suspension or halt.reason == "undecryptable":
            self.halted = halt
        self.enter("halted")

    def end(self, how: Literal["returned", "failed"]) -> None:
        """Notes that the handler has ended."""
        if not self.ended:
            self.ended = how
            self.enter("draining")

    async def watch(self, handler: Awaitable[Any]) -> Any:
        """Awaits an async handler, and notes its task and its end."""
        self.task = asyncio.current_task()
        try:
            result = await handler
        except BaseException:
            self.end("failed")
            raise
        self.end("returned")
        return result


@dataclass(eq=False, slots=True)
class Branch:
    """One of the functions of `Job.race` or `Job.all`, in one attempt.

    `races` decides the winner. `rivals` and `late` read what the branch has received and done, so
    that the end of the race loses no signal, message or completed child.

    A *take* is a signal or message that one of the branch's waits has received. A race is *late* if
    a loser has an unused take or a completed child. Its branches then run in turns, and the
    operations of a branch are *deferred* until its turn.
    """

    attempt: Attempt
    call: object
    """Stands for the call of `race` or `all`. Its branches are *siblings*."""
    race: str | None
    """The name of the race, or None in `Job.all`."""
    step: "Operation | None"
    """The step in whose function the race runs, if any."""
    outer: "Branch | None"
    """The branch of another race in which this race runs, if any."""
    index: int
    """Its place among its siblings."""
    is_known_loser: bool = False
    """Whether an earlier attempt has saved that this branch cannot win."""
    is_withdrawn: bool = False
    """Whether the race has been decided against this branch in this attempt."""
    has_completed_child: bool = False
    """Whether a child that it owns has completed, and it has reached only steps since."""
    last_waits: list[str] = field(default_factory=list)
    """The names of the waits that it has reached since its last step or child."""
    has_taken: bool = False
    """Whether its last finished wait took a signal or message, and no child has ended since."""
    is_handling: bool = False
    """Whether it has reached only new steps since it took a signal or message."""
    unused_take: str | None = None
    """The wait that has taken a signal or a message, if the branch has neither begun a step nor
    reached a wait or a child since.
    """
    inner_records: set[str] = field(default_factory=set)
    """The names of the steps that save its inner races. They do not count as using a take."""
    has_run_step: bool = False
    """Whether it has started a new step in this attempt."""
    may_start: tuple[Sort, ...] = SORTS
    """The sorts of new operation that it may start. A late race defers the others."""
    withheld: set[str] = field(default_factory=set)
    """The names of the finished operations whose outcomes a late race defers."""
    on_stuck: Callable[[], None] | None = None
    """During its turn in a late race, the function to call when it cannot go on."""

    def reach(self, operation: "Operation", is_new: bool) -> None:
        """Notes that the branch has called an operation. `is_new` says that nothing of it is
        stored.

        A new step uses a taken signal or message only when it starts, which `start_step` notes.
        """
        self.has_completed_child &= operation.sort == "step"  # any other sort clears the flag
        if operation.sort != "step" or not is_new:
            self.is_handling = False
            self._use_take(operation)
        is_wait = operation.sort in ("wait", "receive")
        self.last_waits = [*self.last_waits, operation.name] if is_wait else []

    def start_step(self, step: "Operation") -> None:
        self.has_run_step |= step.name not in self.inner_records
        self._use_take(step)

    def _use_take(self, operation: "Operation") -> None:
        """Clears `unused_take`, unless the operation only saves the result of an inner race."""
        if operation.name not in self.inner_records:
            self.unused_take = None

    def is_sibling_of(self, other: "Branch") -> bool:
        return other is not self and other.call is self.call

    def defers(self, operation: "Operation") -> bool:
        """Whether a late race keeps the branch from going on with this operation."""
        if operation.entry:  # it has finished, so only its outcome can be held back
            return operation.name in self.withheld
        return operation.sort not in self.may_start

    def free(self) -> None:
        """Removes the restrictions of a late race."""
        self.may_start, self.withheld, self.on_stuck = SORTS, set(), None

    def with_outer(self) -> Iterator["Branch"]:
        """Yields this branch and those around it, from the innermost outwards."""
        yield self
        if self.outer:
            yield from self.outer.with_outer()


@dataclass(eq=False, slots=True)
class Operation:
    """One call that the handler can await: a step, a wait, a receive, a fan-out or a request."""

    name: str
    sort: Sort
    parent: "Operation | None"
    """The step in whose function the operation was called, if any."""
    task: asyncio.Task[Any] | None
    """The asyncio task that awaits the operation, or None for a blocking caller."""
    number: int
    """A counter that orders the operations as the handler has called them."""
    turn: int
    """How many outcomes the handler had received when it made this call."""
    branch: Branch | None
    """The innermost branch that has made the call. It is None inside the function of a branch's
    step, because that step finishes whoever wins.
    """
    state: State = "active"
    entry: Any = None
    """The outcome in the form in which the broker lists it, or None. It has a `seq` once saved."""
    error: BaseException | None = None
    resume: asyncio.Future[None] | None = None
    """The future that the task awaits while the operation is paused."""
    wait: Any = None
    """The JSON object that describes the wait to the broker, once the operation waits."""
    due: float = 0
    """A monotonic time, whose meaning depends on the operation:

    - For a resting or postponed step, it is the end of the delay.
    - For a step that the handler has cancelled in an earlier attempt, it is the time by which the
      handler must cancel it again.
    - For a wait, it is the time of the next poll, in case a running step keeps the job on its
      worker. 0 means that the wait may have finished, and is polled before the job suspends.
    """
    inner: "list[Operation] | None" = None
    """The operations that the latest call of this step's function has reached."""
    interrupted: threading.Event | None = None
    """For a step with a timeout, the event that `Job.interrupted` returns inside its function."""
    timeout_error: Exception | None = None
    """The error with which the step fails, once its timeout has passed."""
    _saw_stop: bool = False
    """Whether its function has seen a request to stop. That counts for the steps inside it too."""
    got_stop: bool = False
    """Whether its function has got an exception that stops it."""
    has_quit: bool = False
    """Whether its function has ended after it was told that the job must stop."""
    owns: bool = False
    """Whether this is an `invoke` whose child must stop if the job goes on without it."""
    is_resumed: bool = False
    """Whether this is a fan-out whose children an earlier attempt has created."""
    has_checked_rivals: bool = False
    """Whether a poll has shown that no wait in another branch of its race has finished. Until then,
    a queued step or fan-out does not start, so that a stored stop signal wins; see `rivals`.
    """

    @property
    def names(self) -> dict[str, str]:
        """The fields that identify the operation in a request: its name, and that of its parent."""
        parent = {"parent": self.parent.name} if self.parent else {}
        return {"name": self.name, **parent}

    @property
    def is_saved(self) -> bool:
        return self.entry is not None and "seq" in self.entry

    @property
    def overrun(self) -> Exception | None:
        """The error of an enclosing step whose timeout has passed."""
        return (self.parent.timeout_error or self.parent.overrun) if self.parent else None

    @property
    def branches(self) -> Iterable[Branch]:
        """The branches of all races around the operation, from the innermost outwards."""
        return self.branch.with_outer() if self.branch else ()

    @property
    def place(self) -> tuple[list[int], int]:
        """Sorts waits as the branches of `Job.all` are declared, and otherwise as they were called.

        Of two receives for one topic, the broker prefers the last in the list, and the order of the
        branches' calls can depend on the worker's timing.
        """
        return [each.index for each in self.branches if each.race is None][::-1], self.number

    @property
    def has_lost(self) -> bool:
        """Whether a race around the operation has been decided against its branch."""
        return self.branch is not None and any(each.is_withdrawn for each in self.branches)

    @property
    def will_lose(self) -> bool:
        """Whether an earlier attempt has saved that a branch around the operation loses."""
        return self.branch is not None and any(each.is_known_loser for each in self.branches)

    @property
    def is_deferred(self) -> bool:
        return any(each.defers(self) for each in self.branches)

    def ancestors(self) -> Iterator["Operation"]:
        if self.parent:
            yield self.parent
            yield from self.parent.ancestors()

    def raise_if_overrun(self) -> None:
        """Raises the timeout of an enclosing step in the function that has called the operation."""
        if self.parent and (overrun := self.overrun):
            self.parent.got_stop = True
            raise overrun

    def move(self, state: State) -> None:
        assert state in _MOVES[self.state], f"{self.name} is {self.state}, and cannot be {state}"
        self.state = state

    def stop(self) -> None:
        """Moves the operation to `stopped`, if its state allows that."""
        if "stopped" in _MOVES[self.state]:
            self.move("stopped")


ATTEMPT: ContextVar[Attempt | None] = ContextVar("queen_broker.attempt", default=None)
"""The attempt whose handler has led to the current call."""
BRANCH: ContextVar[Branch | None] = ContextVar("queen_broker.branch", default=None)
"""The innermost branch of `Job.race` or `Job.all` that has led to the current call."""
ENCLOSING: ContextVar[Operation | None] = ContextVar("queen_broker.step", default=None)
"""The innermost step whose function has led to the current call."""
