"""Checks that the brokers have at least the library's minor version, once for each process.

A broker ignores the fields that it does not know, so without the check an option could silently
have no effect. `Transport` runs it as a part of each attempt, until it has passed.
"""
import asyncio
import os
import re
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from time import monotonic

from ..errors import BrokerError, QueenError
from ..version import __version__
from .brokers import Address, Brokers

# The seconds after which callers no longer wait for the request of another event loop, which may
# have stopped running. A guess, above the timeouts of an attempt.
_MAX_SHARED = 30

_Urls = tuple[str, ...]


class BrokerVersionError(QueenError):
    """The broker's version is too low. Unlike an outage, this ends the attempts of a request."""


class _Request:
    """A request for the version, for which the callers of any thread can wait."""

    def __init__(self, brokers: Brokers) -> None:
        self.brokers = brokers
        self.sent_at = monotonic()
        self.ended: Future[Exception | None] = Future()
        """Has the request's error, or None if it has passed or was cancelled."""
        self.ended.set_running_or_notify_cancel()  # a caller that gives up must not cancel it


_passed: set[_Urls] = set()
"""The lists of brokers that have passed. A forked child inherits them."""
_under_way: dict[tuple[int, _Urls, str], _Request] = {}
"""By process id, list of brokers and broker. A forked child must not wait for its parent's."""


class VersionCheck:
    """The check of one list of brokers. The first of them that responds decides."""

    def __init__(self, brokers: Brokers) -> None:
        self._brokers = brokers
        self._urls = tuple(each.url for each in brokers.addresses)

    @property
    def has_passed(self) -> bool:
        return self._urls in _passed

    async def attempt(
        self, address: Address, read_version: Callable[[], Awaitable[object]], timeout: float
    ) -> None:
        """Asks one broker, or waits up to `timeout` seconds for another caller who is asking it.

        Raises BrokerVersionError, or the error of the request.
        """
        key, deadline = (os.getpid(), self._urls, address.url), monotonic() + timeout
        own = _Request(self._brokers)
        while (other := _under_way.setdefault(key, own)) is not own:
            if monotonic() > other.sent_at + _MAX_SHARED:
                _under_way.pop(key, None)
                continue
            error = await asyncio.wait_for(asyncio.wrap_future(other.ended), deadline - monotonic())
            if self.has_passed:
                return
            # Another App may have failed because of its own token or certificates.
            if error and (other.brokers is self._brokers or isinstance(error, BrokerVersionError)):
                raise error
            own = _Request(self._brokers)
        failure = None
        try:
            if not self.has_passed:  # another thread may just have finished
                await _require_version(address, read_version)
                _passed.add(self._urls)
        except Exception as error:
            failure = error
            raise
        finally:
            _under_way.pop(key, None)
            own.ended.set_result(failure)


async def _require_version(address: Address, read_version: Callable[[], Awaitable[object]]) -> None:
    try:
        version = await read_version()
    except BrokerError as error:
        if not error.unknown_route:
            raise
        version = None
    needed = _major_and_minor(__version__)
    if _major_and_minor(str(version)) < needed:
        found = "does not report its version" if version is None else f"has version {version}"
        raise BrokerVersionError(
            f"queen-broker {__version__} needs a broker of version {needed[0]}.{needed[1]} or "
            f"later, but {address.url} {found}; upgrade the brokers first")


def _major_and_minor(version: str) -> tuple[int, int]:
    numbers = re.match(r"(\d+)\.(\d+)", version)
    return (int(numbers[1]), int(numbers[2])) if numbers else (0, 0)
