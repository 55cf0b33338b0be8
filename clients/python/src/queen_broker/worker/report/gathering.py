"""Decides how long acks wait for the other jobs of their subscription, to share a request.

`Acks` reports each job's arrival and end, and calls `wait` before each request. An ack has one of
three waits, and the request is sent when the first of them ends:

- An *urgent* ack, which is any but a completion, does not wait.
- A *short* wait lasts a few milliseconds. It begins after the previous request, so that the jobs
  which that request has popped can join it.
- A *long* wait lasts for the option `gather`, from the end of its job. It is for acks on which
  nothing depends.
"""
import asyncio
import math

# The seconds of a short wait: about the duration of a request. A job counts against its queue's
# limit until its ack, so a longer wait would leave more of the limit unused.
_MAX_WAIT = 0.003
_NO_WAIT = -math.inf
# With this many acks, the fixed cost of a request no longer matters. A guess.
_ENOUGH = 100


class Gathering:
    """Counts the open jobs and the unsent acks of one subscription.

    A wait ends early when no other job is open, so a lone job does not wait. A job that has
    outlasted a short wait counts as *slow*, and later short waits do not wait for it.
    """

    def __init__(self) -> None:
        self._open = 0
        """How many popped jobs have no outcome yet."""
        self._slow = 0
        """How many of the open jobs have outlasted a short wait in which no job ended."""
        self._gathered = 0
        """How many acks have been added since `wait` last returned."""
        self._wait = math.inf
        """The shortest wait, in seconds, among the gathered acks. It is `_NO_WAIT` if one is
        urgent, `_MAX_WAIT` for a short wait, and more than that for a long one.
        """
        self._timers: list[asyncio.TimerHandle] = []
        self._changed = asyncio.Event()

    def received(self, jobs: int) -> None:
        self._open += jobs

    def ended(self, urgent: bool, jobs: int = 1, long_wait: float = 0) -> None:
        """Counts jobs that have ended. `long_wait` is in seconds, or 0 for a short wait."""
        wait = _NO_WAIT if urgent else max(long_wait, _MAX_WAIT)
        self._open -= jobs
        if self._slow > self._open:
            self._slow = self._open
        self._gathered += jobs
        if wait < self._wait:
            self._wait = wait
            self._changed.set()
            if wait > _MAX_WAIT:  # a long wait begins now, but a short one only in `wait`
                self._timers.append(asyncio.get_running_loop().call_later(wait, self.flush))
        elif not self._changed.is_set() and self._is_complete:
            self._changed.set()

    def flush(self) -> None:
        """Ends the wait of the acks that have been gathered so far."""
        if self._gathered:
            self._wait = _NO_WAIT
            self._changed.set()

    async def wait(self) -> None:
        """Returns when the next request should be sent."""
        while self._gathered and not self._is_complete:
            if self._wait <= _MAX_WAIT:
                self._timers.append(asyncio.get_running_loop().call_later(
                    _MAX_WAIT, self._end_short_wait, self._gathered))
            self._changed.clear()
            await self._changed.wait()
        while self._timers:
            self._timers.pop().cancel()
        self._gathered, self._wait = 0, math.inf

    def _end_short_wait(self, gathered_before: int) -> None:
        """Ends a short wait. If no job has ended during it, all open jobs count as slow."""
        if self._gathered == gathered_before:
            self._slow = self._open
        self.flush()

    @property
    def _is_complete(self) -> bool:
        """Whether an ack is urgent, no job is left to wait for, or there are enough acks."""
        awaited = self._open if self._wait > _MAX_WAIT else self._open - self._slow
        return self._wait == _NO_WAIT or awaited == 0 or self._gathered >= _ENOUGH
