"""Counts the slots that calls take. A slot is the right to run one call of a handler.

Each subscription has as many slots as its concurrency. With the option `slots` or `processes`, a
call also takes one of the slots that all subscriptions share.

A call normally has its slot for as long as it is in `running`. There are two exceptions:

- A *stuck* call has been acknowledged although its handler ignores its interruption. It has left
  `running`, but keeps its slot until the handler returns.
- A *vacant* call is an interrupted async handler that has ended, but whose threads still run. It
  stays in `running`, because its ack waits for them, but has freed its slot.
"""
from ..common.state import WorkerState
from .call import Call
from .runner import Runner


class SharedSlots:
    """The slots of the whole worker. Without `slots` or `processes`, they never run out."""

    def __init__(self, runner: Runner, limit: int | None) -> None:
        self.taken = 0
        self.stuck = 0
        """How many of the taken slots have a handler that may never return."""
        self.limit = limit
        self._runner = runner

    @property
    def free(self) -> int:
        """The number of free slots. `runner.free` counts the idle child processes, if any."""
        return min(self._runner.free, self.limit - self.taken) if self.limit else self._runner.free


class Slots:
    """The slots of one subscription, and the calls that run in them."""

    def __init__(self, state: WorkerState, shared: SharedSlots, concurrency: int | None) -> None:
        """`concurrency` is the queue's own. Without it, the worker's applies."""
        self.running: set[Call] = set()
        """The calls that have no outcome yet."""
        self._state = state
        self._shared = shared
        self._concurrency = concurrency
        self._stuck = 0
        self._vacant = 0

    @property
    def concurrency(self) -> int:
        return self._concurrency or self._state.options.concurrency

    @property
    def free(self) -> int:
        """The number of free slots. It can be negative after the concurrency is lowered."""
        return self.concurrency - len(self.running) - self._stuck + self._vacant

    @property
    def are_stuck(self) -> bool:
        """Whether handlers that do not return have all slots, so that no job can start any more."""
        return self._stuck >= self.concurrency or self._shared.stuck == self._shared.limit

    def add(self, call: Call) -> None:
        self.running.add(call)
        self._shared.taken += 1

    def remove(self, call: Call) -> None:
        self.running.remove(call)
        if call.is_vacant:
            self._vacant -= 1
        else:
            self._shared.taken -= 1

    def vacate(self, call: Call) -> None:
        """Frees the slot of a call that has no outcome yet."""
        call.is_vacant = True
        self._vacant += 1
        self._shared.taken -= 1

    def keep_stuck(self, call: Call) -> None:
        """Keeps a call's slot taken after `remove`, until `free_stuck`."""
        if not call.is_vacant:
            call.is_stuck = True
            self._count_stuck(1)

    def free_stuck(self, call: Call) -> None:
        if call.is_stuck:
            self._count_stuck(-1)

    def _count_stuck(self, change: int) -> None:
        self._stuck += change
        self._shared.stuck += change
        self._shared.taken += change
