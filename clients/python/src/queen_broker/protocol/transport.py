"""Sends requests to the brokers.

Every request of this library is safe to repeat, so an outage leads to another attempt, on the next
broker if there are several. A network error, a temporary status and any response that is not the
broker's own count as an outage. No request is sent before the brokers' version is checked.
"""
import asyncio
import atexit
import itertools
import json
import logging
import math
import os
import random
from collections.abc import Awaitable, Callable, Mapping
from contextlib import nullcontext
from decimal import Decimal
from functools import partial
from time import monotonic
from typing import Any

import aiohttp

from ..base import durations, greenlets
from ..errors import BrokerError, UnavailableError, describe, is_undecryptable
from .brokers import Address, Brokers, check_token
from .version_check import BrokerVersionError, VersionCheck

log = logging.getLogger(__name__)

OnHeaders = Callable[[Mapping[str, str]], None]

# Seconds; all are guesses. An attempt must be short enough to renew a 30 s lease through a second
# broker.
_CONNECT_TIMEOUT = 3
_MIN_ATTEMPT = 1
_MAX_ATTEMPT = 10
_FIRST_PAUSE = 0.05
_MAX_PAUSE = 2
_MAX_RETRY_AFTER = 60
_SLOWEST_UPLOAD = 50_000  # bytes per second; a guess
_MAX_REQUESTS = 64  # at a time, besides those that wait in the broker; a guess
_MAX_POLLS = 32  # of callers that wait for results, in addition; a guess
_MAX_WARNINGS = 1000  # that are remembered; a guess

_open: dict["Transport", int] = {}
"""With the id of the process that has created each."""


@atexit.register
def _keep_inherited() -> None:
    """Keeps a forked child from finalizing its parent's connections when it exits.

    That would remove their sockets from the epoll instance that both processes share, and end their
    TLS sessions. Python's shutdown spares an object only if a reference to it has been leaked.
    """
    if inherited := [each for each, pid in list(_open.items()) if pid != os.getpid()]:
        import ctypes
        ctypes.pythonapi.Py_IncRef(ctypes.py_object(inherited))


class _ForeignResponse(BrokerError):
    """A response from a proxy, or from whatever else has the broker's address."""

    @property
    def temporary(self) -> bool:
        return self.status != 413  # only a smaller request can pass


class Transport:
    """Belongs to the event loop in which it is created."""

    def __init__(self, brokers: Brokers) -> None:
        self.waits = 0
        """How many callers wait for a job. They count themselves."""
        self._brokers = brokers
        self._version = VersionCheck(brokers)
        self._current = 0
        self.failing = False
        self._token: str | None = None
        self._token_lock = asyncio.Lock()
        self._permits = asyncio.Semaphore(_MAX_REQUESTS)
        self._poll_permits = asyncio.Semaphore(_MAX_POLLS)
        tls: dict[str, Any] = {"ssl": greenlets.recognizable(brokers.tls)} if brokers.tls else {}
        self._session = aiohttp.ClientSession(
            connector=aiohttp.TCPConnector(limit=0, **tls), headers=brokers.headers
        )
        _open[self] = os.getpid()

    async def request(
        self, path: str, body: str | None = None, *, expect: str | None, method: str | None = None,
        deadline: float = math.inf, wait: float = 0, max_pause: float = _MAX_RETRY_AFTER,
        on_headers: OnHeaders | None = None, must_wait: Callable[[], bool] | None = None,
        read: Callable[[str], Any] | None = None, is_poll: bool = False,
    ) -> Any:
        """Returns the parsed response, or None for 204. Raises BrokerError, UnavailableError or
        BrokerVersionError.

        path: Relative to /api/v1/, unless it starts with a slash.
        expect: A field by which the broker's object is recognized, or None for an array.
        method: The default is a POST of `body`, or else a GET.
        deadline: A reading of `time.monotonic`. Each broker gets one attempt even after it.
        wait: How long the broker may hold the request.
        max_pause: The longest Retry-After that is obeyed.
        on_headers: Receives them when a response begins to arrive.
        must_wait: No attempt is made while it returns true.
        read: Replaces `parse` for a successful response.
        is_poll: It takes a permit of another kind, so that polls never delay other requests.
        """
        path = path if path.startswith("/") else f"/api/v1/{path}"
        method = method or ("GET" if body is None else "POST")
        permits = self._poll_permits if is_poll else self._permits
        first_sent: float | None = None

        async def send(address: Address) -> Any:
            nonlocal first_sent
            timeout = wait + _timeout_until(deadline)
            permit: Any = nullcontext() if wait else permits
            async with permit:
                earlier, first_sent = first_sent, first_sent or monotonic()
                return await self._with_token(partial(
                    self._send, address, method, path, body, expect, timeout, on_headers,
                    read or parse, first_sent=earlier))

        return await self._repeat(send, deadline, max_pause, must_wait)

    async def check_version(self) -> None:
        """Makes only the check that precedes a request, and waits for a broker if need be."""
        if not self._version.has_passed:
            await self._repeat(lambda _: asyncio.sleep(0), math.inf, _MAX_RETRY_AFTER, None)

    async def token(self, rejected: str | None = None) -> str | None:
        source = self._brokers.token
        if not callable(source):
            return source
        async with self._token_lock:  # concurrent requests share one call of the function
            if self._token is None or self._token == rejected:
                token = await asyncio.to_thread(source)
                try:
                    self._token = check_token(token)
                except ValueError as error:
                    raise BrokerError(str(error), 401, "unauthorized") from None
            return self._token

    async def close(self) -> None:
        await self._session.close()
        _open.pop(self, None)

    async def _repeat(
        self, send: Callable[[Address], Awaitable[Any]], deadline: float, max_pause: float,
        must_wait: Callable[[], bool] | None,
    ) -> Any:
        """Makes attempts until one succeeds. See `request` for the arguments."""
        addresses = self._brokers.addresses
        backoff = _FIRST_PAUSE
        for attempt in itertools.count(1):
            while must_wait and must_wait():
                await asyncio.sleep(_FIRST_PAUSE)
            broker = self._current
            address = addresses[broker]
            try:
                if not self._version.has_passed:
                    timeout = _timeout_until(deadline)
                    await self._version.attempt(
                        address, partial(self._read_version, address, timeout), timeout)
                response = await send(address)
                break
            except BrokerVersionError:
                raise
            except Exception as error:
                rejection = error if isinstance(error, BrokerError) else None
                if rejection and (not rejection.temporary or is_undecryptable(rejection)):
                    raise
                cause = _describe(error)
                if not self.failing:
                    log.warning("a request to %s failed: %s", address.url, cause)
                self.failing = True

                # A full queue is full on every broker.
                if not rejection or rejection.status != 429:
                    if self._current == broker:
                        self._current = (broker + 1) % len(addresses)
                    if attempt % len(addresses):
                        continue
                if isinstance(error, aiohttp.ClientConnectorCertificateError):
                    raise UnavailableError(f"{address.url}: {cause}") from None
                backoff = min(2 * backoff, _MAX_PAUSE)
                retry_after = min(rejection.retry_after, max_pause) if rejection else 0
                retry_at = monotonic() + max(backoff * random.uniform(0.5, 1), retry_after)
                await asyncio.sleep(min(retry_at, deadline) - monotonic())
                if retry_at > deadline:
                    raise UnavailableError(
                        f"no broker accepted the request in time; {address.url}: {cause}"
                    ) from rejection
        if self.failing:
            log.info("%s accepts requests", address.url)
        self.failing = False
        return response

    async def _read_version(self, address: Address, timeout: float) -> object:
        response = await self._with_token(partial(
            self._send, address, "GET", "/api/v1/capabilities", None, "version", timeout, None,
            parse))
        return response["version"]

    async def _with_token(self, send: Callable[[str | None], Awaitable[Any]]) -> Any:
        token = await self.token()
        try:
            return await send(token)
        except BrokerError as error:
            if error.status != 401 or not callable(self._brokers.token):
                raise
        return await send(await self.token(rejected=token))

    async def _send(
        self, address: Address, method: str, path: str, body: str | None, expect: str | None,
        timeout: float, on_headers: OnHeaders | None, read: Callable[[str], Any],
        token: str | None, first_sent: float | None = None,
    ) -> Any:
        data = None if body is None else body.encode()
        headers = address.credentials(token)
        if first_sent is not None:  # a resend must not bring back a job that has been purged since
            age = round((monotonic() - first_sent) * 1000)
            headers = {**headers, "x-queen-resent-after": str(age)}
        # A download may take any time while it makes progress. aiohttp does not report the
        # progress of an upload, so that gets time for its size.
        total = timeout + len(data) / _SLOWEST_UPLOAD if data else None
        async with self._session.request(
            method, address.url + path, data=data, proxy=address.proxy, allow_redirects=False,
            headers=headers,
            timeout=aiohttp.ClientTimeout(total=total, connect=timeout, sock_read=total or timeout,
                                          sock_connect=_CONNECT_TIMEOUT),
        ) as response:
            if on_headers:
                on_headers(response.headers)
            text = (await response.read()).decode(errors="replace")
        if response.status == 204 and expect == "messages":
            return None
        value = read(text) if response.status < 300 else parse(text)
        if response.status >= 300 or not _has(value, expect):
            raise _to_error(response.status, value, text, response.headers.get("Retry-After", ""))
        # For example, the queue's mode does not allow a priority or a job id.
        for warning in response.headers.getall("x-queen-warning", ()):
            if not warning.startswith("rejected:"):  # the caller reads that in the response
                self._warn_once(warning)
        return value

    def _warn_once(self, warning: str) -> None:
        if warning not in (logged := self._brokers.warnings):
            if len(logged) >= _MAX_WARNINGS:
                logged.clear()
            logged.add(warning)
            log.warning("the broker reports: %s", warning)


def parse(text: str) -> Any:
    try:
        return json.loads(text)
    except json.JSONDecodeError:
        return None
    except ValueError:
        # Python rejects integers of over 4,300 digits. One such payload must not fail a whole pop.
        return json.loads(text, parse_int=lambda s: int(s) if len(s) < 640 else Decimal(s))


def _timeout_until(deadline: float) -> float:
    """Returns the seconds for one attempt."""
    return min(max(deadline - monotonic(), _MIN_ATTEMPT), _MAX_ATTEMPT)


def _has(value: object, field: str | None) -> bool:
    if field is None:
        return isinstance(value, list) and bool(value) and isinstance(value[0], dict)
    return isinstance(value, dict) and field in value


def _to_error(status: int, body: Any, text: str, retry_after: str) -> BrokerError:
    seconds = durations.retry_after(retry_after) or 0
    code = body.get("code") if status >= 400 and _has(body, "error") else None
    if isinstance(code, str):
        reason = ": ".join(str(body[key]) for key in ("error", "detail") if body.get(key))
        return BrokerError(f"{reason} (status {status})", status, code, seconds)
    if status >= 400 and _has(body, None) and "index" in body[0]:  # a result for each item
        return BrokerError(f"{body[0].get('error')} (status {status})", status, None, seconds)
    return _ForeignResponse(f"the response is not the broker's: {text[:200]!r} (status {status})",
                            status, None, seconds)


def _describe(error: Exception) -> str:
    if isinstance(error, aiohttp.ClientHttpProxyError):  # its text has the proxy's password
        return f"the proxy responded with status {error.status}"
    return describe(error)
