"""Reads the values of many jobs with one long poll."""
import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import datetime
from itertools import islice
from typing import Any, Literal

from ..base.arguments import to_json
from ..base.iso import parse_time
from ..errors import BrokerError

_MAX_JOBS = 1000  # of a request; the broker's limit
_WAIT = 10  # seconds; a guess
# Seconds before each poll, in which the readers of the last one return. A large poll costs more.
_PAUSE = 0.02
_PAUSE_PER_JOB = 0.0003


@dataclass(frozen=True)
class OutputEntry:
    """An entry of `JobHandle.output`."""

    offset: int
    """Pass it as `after` to continue behind this entry."""
    kind: Literal["value", "start", "gap"]
    """A `start` discards the earlier values of its generation and step. A `gap` stands for the
    oldest values of earlier generations, which have been deleted."""
    value: Any
    step: str | None
    """None for the handler."""
    attempt: int
    run: int


@dataclass(frozen=True)
class LogLine:
    """A line of `JobHandle.logs`."""

    at: datetime
    level: Literal["debug", "info", "warning", "error"]
    step: str | None
    attempt: int
    text: str
    """The message, with its traceback if it has one."""
    worker: str | None
    event: str | None
    """Set in the lines that the worker adds, such as "attemptStarted"."""


def entries_of(page: Any) -> list[OutputEntry]:
    return [OutputEntry(each["offset"], each["kind"], each["value"], each["step"], each["attempt"],
                        each["run"]) for each in page["entries"]]


def to_line(line: Any) -> LogLine:
    return LogLine(parse_time(line["at"]), line["level"], line["step"], line["attempt"],
                   line["text"], line["worker"], line.get("event"))


class OutputPoll:
    """Only the sender's loop may use it."""

    def __init__(self, request: Callable[..., Awaitable[Any]]) -> None:
        self._request = request
        self._readers: dict[asyncio.Future[Any], dict[str, object]] = {}
        self._task: asyncio.Task[None] | None = None
        self._has_newcomer = asyncio.Event()

    async def next_page(self, queue: str, job_id: str, after: int) -> Any:
        """Waits until the job has entries behind `after`, or has ended. It outlasts any outage."""
        page = asyncio.get_running_loop().create_future()
        self._readers[page] = {"queue": queue, "jobId": job_id, "after": after}
        self._has_newcomer.set()
        self._task = self._task or asyncio.create_task(self._run())
        try:
            return await page
        finally:
            del self._readers[page]
            if self._task and not self._readers:
                self._task.cancel()
                self._task = None

    async def _run(self) -> None:
        while True:
            await asyncio.sleep(max(_PAUSE, min(len(self._readers), _MAX_JOBS) * _PAUSE_PER_JOB))
            # Only a poll that has found nothing is replaced for a newcomer, so a stream of
            # newcomers cannot keep every response from arriving.
            if await self._poll(0) or len(self._readers) > _MAX_JOBS:
                continue
            self._has_newcomer.clear()
            rivals = [asyncio.create_task(each)
                      for each in (self._poll(_WAIT), self._has_newcomer.wait())]
            try:
                await asyncio.wait(rivals, return_when=asyncio.FIRST_COMPLETED)
            finally:
                for each in rivals:
                    each.cancel()

    async def _poll(self, wait: int) -> bool:
        """Returns whether it has served a reader."""
        pages = list(islice(self._readers, _MAX_JOBS))
        for page in pages:  # the others come first in the next poll
            self._readers[page] = self._readers.pop(page)
        body = to_json({"jobs": [self._readers[page] for page in pages], "timeoutMs": wait * 1000})
        try:
            response = await self._request("output/read", body, expect="results", wait=wait)
        except Exception as error:
            for page in (each for each in pages if not each.done()):
                page.set_exception(error)
            return True
        for result in response["results"]:
            if not (page := pages[result["index"]]).done():
                _serve(page, result)
        return bool(response["results"])


def _serve(page: asyncio.Future[Any], result: Any) -> None:
    if result.get("status") == 404:  # it has been deleted, which is an end too
        page.set_result({"entries": [], "ended": True})
    elif "error" in result:
        page.set_exception(BrokerError(result["error"], result["status"], result["code"]))
    else:
        page.set_result(result)
