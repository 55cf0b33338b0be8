"""Decides how long acks wait for the other jobs of their subscription, to share a request."""
import asyncio

# Seconds; about the duration of a request. A longer wait would leave more of a limit unused.
_MAX_WAIT = 0.003
_ENOUGH = 100  # acks, with which the fixed cost of a request no longer matters; a guess


class Gathering:
    """A lone job does not wait, and long jobs delay the acks of short ones only once."""

    def __init__(self) -> None:
        self._open = 0  # the jobs that have no outcome yet
        self._slow = 0  # how many of them have outlasted a wait in which no job ended
        self._gathered = 0
        self._urgent = False
        self._wait_ended = asyncio.Event()

    def received(self, jobs: int) -> None:
        self._open += jobs

    def ended(self, urgent: bool, jobs: int = 1) -> None:
        self._open -= jobs
        if self._slow > self._open:
            self._slow = self._open
        self._gathered += jobs
        self._urgent |= urgent
        if not self._wait_ended.is_set() and self._is_complete:
            self._wait_ended.set()

    async def wait(self) -> None:
        """Returns when the next request should be sent."""
        if (before := self._gathered) and not self._is_complete:
            self._wait_ended.clear()
            timer = asyncio.get_running_loop().call_later(_MAX_WAIT, self._wait_ended.set)
            await self._wait_ended.wait()
            timer.cancel()
            if self._gathered == before:
                self._slow = self._open
        self._gathered, self._urgent = 0, False

    @property
    def _is_complete(self) -> bool:
        return self._urgent or self._open == self._slow or self._gathered >= _ENOUGH
