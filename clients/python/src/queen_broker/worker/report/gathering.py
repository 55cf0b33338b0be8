"""Decides how long acks wait for the other jobs of their subscription, to share a request."""
import asyncio
import math

# Seconds; about the duration of a request. A longer wait would leave more of a limit unused.
_MAX_WAIT = 0.003  # of a short wait
_NO_WAIT = -math.inf
_ENOUGH = 100  # acks, with which the fixed cost of a request no longer matters; a guess


class Gathering:
    """A lone job does not wait, and long jobs cause a short wait only once.

    The request is sent when the first wait ends. A long wait begins when its job ends. A short one
    begins after the previous request, so that the jobs which that request has popped can join it.
    """

    def __init__(self) -> None:
        self._open = 0  # the jobs that have no outcome yet
        self._slow = 0  # how many of them have outlasted a short wait in which no job ended
        self._gathered = 0
        self._wait = math.inf  # the shortest wait of the gathered acks
        self._timers: list[asyncio.TimerHandle] = []
        self._changed = asyncio.Event()

    def received(self, jobs: int) -> None:
        self._open += jobs

    def ended(self, urgent: bool, jobs: int = 1, long_wait: float = 0) -> None:
        """`long_wait` is the worker's `gather`, if nothing depends on these acks."""
        wait = _NO_WAIT if urgent else max(long_wait, _MAX_WAIT)
        self._open -= jobs
        if self._slow > self._open:
            self._slow = self._open
        self._gathered += jobs
        if wait < self._wait:
            self._wait = wait
            self._changed.set()
            if wait > _MAX_WAIT:
                self._timers.append(asyncio.get_running_loop().call_later(wait, self.flush))
        elif not self._changed.is_set() and self._is_complete:
            self._changed.set()

    def flush(self) -> None:
        """Ends the wait of the acks so far."""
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
        if self._gathered == gathered_before:
            self._slow = self._open
        self.flush()

    @property
    def _is_complete(self) -> bool:
        awaited = self._open if self._wait > _MAX_WAIT else self._open - self._slow
        return self._wait == _NO_WAIT or awaited == 0 or self._gathered >= _ENOUGH
