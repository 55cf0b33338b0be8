"""The state machine of an attempt and its operations.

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
"""Makes a request for a job from any thread: "write" or "create" with a JSON object, or "read" with
the end of a path; "notice" reads the steps for a failure hook; "overrun" makes the worker time the
attempt out with this error; "progress" is a write whose response does not wait for the broker.
"line" adds a JSON object to the log, and "value" has a step and a value as two lines of JSON;
without a value, the step restarts. Nothing waits for those two.
A failure is a response too, with a `status` and an `error`."""

Phase = Literal[
    "open",  # anything may start
    "stopping",  # the workflow has been asked to stop, so only steps inside running steps start
    "draining",  # the handler has ended, and its running steps finish
    "halted",  # the attempt ends whatever its handler does
    "closed",  # the paused operations have been given up
]
"""An attempt only moves down this list."""

State = Literal[
    "active",  # the library is working on it
    "deferred",  # its branch of a late race may not go on with it, or not yet
    "queued",  # it waits for its turn to start
    "running",  # its function has been called
    "saving",  # its value is on its way to the broker
    "resting",  # it is between two of its own attempts
    "waiting",  # it needs a signal, a message, a deadline or its children
    "continuing",  # it starts the job's next run, once all others are waiting
    "postponed",  # its function has asked for a later attempt of the job
    "blocked",  # it cannot go on in this attempt
    "ready",  # it has an outcome, which waits for its turn
    "delivered",  # the handler has its outcome
    "stopped",  # the attempt has ended at it
]

Sort = Literal["step", "wait", "receive", "fan-out", "request"]
SORTS: tuple[Sort, ...] = get_args(Sort)

PAUSED: set[State] = {"deferred", "queued", "resting", "waiting", "continuing", "postponed",
                      "blocked", "ready"}
"""Only the replay moves an operation out of these."""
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
    """Why an attempt has halted, unless its job is interrupted."""

    reason: Literal["suspended", "postponed", "failed", "undecryptable"]
    error: BaseException | None = None
    suspension: tuple[str, dict[str, Any]] | None = None
    """The first name for which the job waits, and the write that becomes its ack."""


@dataclass(eq=False, slots=True)
class Attempt:
    """One call of a tracked job's handler. It is small, because most jobs have no steps."""

    link: Link
    handler: HandlerOptions
    phase: Phase = "open"
    ended: Literal["returned", "failed"] | None = None
    """How the handler has ended."""
    halted: Halt | None = None
    on_change: Callable[[], None] | None = None
    began_at: float = 0
    task: asyncio.Task[Any] | None = None
    """Of an async handler."""
    hooks_task: object = False
    """The task, or None, in which middleware may use steps after the handler has ended."""

    @property
    def suspension(self) -> tuple[str, dict[str, Any]] | None:
        return self.halted.suspension if self.halted else None

    @property
    def lacks_key(self) -> bool:
        return self.halted is not None and self.halted.reason == "undecryptable"

    def enter(self, phase: Phase) -> None:
        """Any thread may call this."""
        with _changing_phase:
            if _PHASES.index(phase) > _PHASES.index(self.phase):
                self.phase = phase
        if self.on_change:
            self.on_change()

    def halt(self, halt: Halt) -> None:
        """The first reason counts, but a step in another thread can still fail a suspended job."""
        if not self.halted or self.suspension or halt.reason == "undecryptable":
            self.halted = halt
        self.enter("halted")

    def end(self, how: Literal["returned", "failed"]) -> None:
        if not self.ended:
            self.ended = how
            self.enter("draining")

    async def watch(self, handler: Awaitable[Any]) -> Any:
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
    """One side of `Job.race`."""

    attempt: Attempt
    race: str
    step: "Operation | None"
    """The step in whose function the race runs."""
    outer: "Branch | None"
    is_known_loser: bool
    """An earlier attempt has saved that it cannot win."""
    is_withdrawn: bool = False
    has_completed_child: bool = False
    """A child that it owns has completed, and it has reached no wait since."""
    last_waits: list[str] = field(default_factory=list)
    """The waits that it has reached since its last step or child."""
    has_taken: bool = False
    """Its last finished wait has taken a signal or a message, and no child has ended since."""
    has_unused_take: bool = False
    """It has neither begun a step nor reached a wait or a child since it took that."""
    inner_records: set[str] = field(default_factory=set)
    """The steps in which its inner races are saved. They use no signal or message."""
    has_run_step: bool = False
    """In this attempt."""
    may_start: tuple[Sort, ...] = SORTS
    """In a late race, its other new operations are deferred."""
    withheld: set[str] = field(default_factory=set)
    """The finished operations that are deferred too."""
    on_stuck: Callable[[], None] | None = None
    """Is called when all of its operations are deferred."""

    def reach(self, operation: "Operation", is_new: bool) -> None:
        self.has_completed_child &= operation.sort == "step"
        if operation.sort != "step" or not is_new:
            self._use_take(operation)
        is_wait = operation.sort in ("wait", "receive")
        self.last_waits = [*self.last_waits, operation.name] if is_wait else []

    def start_step(self, step: "Operation") -> None:
        self.has_run_step = True
        self._use_take(step)

    def _use_take(self, operation: "Operation") -> None:
        self.has_unused_take &= operation.name in self.inner_records

    def defers(self, operation: "Operation") -> bool:
        if operation.entry:
            return operation.name in self.withheld
        return operation.sort not in self.may_start

    def free(self) -> None:
        self.may_start, self.withheld, self.on_stuck = SORTS, set(), None

    def with_outer(self) -> Iterator["Branch"]:
        yield self
        if self.outer:
            yield from self.outer.with_outer()


@dataclass(eq=False, slots=True)
class Operation:
    """A call that the handler can await."""

    name: str
    sort: Sort
    parent: "Operation | None"
    """The step in whose function it was reached."""
    task: asyncio.Task[Any] | None
    number: int
    """Orders the operations as the handler has reached them."""
    turn: int
    """How many completions the handler had received by then."""
    branch: Branch | None
    """None in the function of a branch's step, because that step finishes whoever wins."""
    state: State = "active"
    entry: Any = None
    """How it has finished, as the broker lists it."""
    error: BaseException | None = None
    resume: asyncio.Future[None] | None = None
    wait: Any = None
    """For the broker's `await`."""
    due: float = 0
    """When its back-off ends, its abandonment is overdue, or its wait is polled beside a running
    step. A wait with 0 may have finished, and is polled before the job suspends."""
    inner: "list[Operation] | None" = None
    """What the last call of its function has reached."""
    interrupted: threading.Event | None = None
    """Stands in for the job's event, in the function of a step with a timeout."""
    timeout_error: Exception | None = None
    """Set when that timeout has passed."""
    owns: bool = False
    """It is a join that owns its child."""
    has_checked_rivals: bool = False
    """No wait has finished in a poll since it was queued."""

    @property
    def names(self) -> dict[str, str]:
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
        return self.branch.with_outer() if self.branch else ()

    @property
    def has_lost(self) -> bool:
        return self.branch is not None and any(each.is_withdrawn for each in self.branches)

    @property
    def will_lose(self) -> bool:
        return self.branch is not None and any(each.is_known_loser for each in self.branches)

    @property
    def is_deferred(self) -> bool:
        return any(each.defers(self) for each in self.branches)

    def ancestors(self) -> Iterator["Operation"]:
        if self.parent:
            yield self.parent
            yield from self.parent.ancestors()

    def move(self, state: State) -> None:
        assert state in _MOVES[self.state], f"{self.name} is {self.state}, and cannot be {state}"
        self.state = state

    def stop(self) -> None:
        if "stopped" in _MOVES[self.state]:
            self.move("stopped")


ATTEMPT: ContextVar[Attempt | None] = ContextVar("queen_broker.attempt", default=None)
BRANCH: ContextVar[Branch | None] = ContextVar("queen_broker.branch", default=None)
ENCLOSING: ContextVar[Operation | None] = ContextVar("queen_broker.step", default=None)
"""The step whose function has led to the current call."""
