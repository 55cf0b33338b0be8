"""Sends the output of all jobs to the broker, in the background and one request at a time.

A job's output has *lines*, which are its stored log, and *values*, which its handler writes for
readers. `StepRequests` passes both here. The writes of steps and the acks call `flush` first, so
that the output is stored before them.

Lines that the broker does not accept are dropped. Values must not be lost, so then the job's
attempt fails instead (see `Delivery.output_error`).
"""
import asyncio
import itertools
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import suppress
from contextvars import Context
from time import monotonic
from typing import Any, NamedTuple

from ...base.arguments import to_json
from ...client.outbox import take
from ...errors import QueenError, is_invalid
from ..common.delivery import Delivery
from ..common.logs import worker_logger
from ..common.state import LEASE_PAUSE, WorkerState

log = worker_logger("output")

# The seconds for which output is collected before a request.
_PAUSE = 0.05
# The most characters of unsent lines for one job. The broker keeps no more than that either.
MAX_LOG = 2**20
# The most characters in one item of a request. The broker deletes old lines by whole items.
_MAX_ITEM = 2**16
# The most characters in a request. As bytes, they stay within nginx's default limit of 1 MiB.
_MAX_REQUEST = 2**18
# How often a request is tried, with only lines and with values. With each try, its timeout grows by
# `_TRY_TIME` seconds, and the pause after it by `_BACKOFF`. All are guesses.
_LINE_TRIES, _VALUE_TRIES = 2, 5
_TRY_TIME = 2
_BACKOFF = 1


class _Item(NamedTuple):
    """One item of a request, as JSON: some lines of a job, or some values of one of its steps."""

    job: Delivery
    text: str
    has_values: bool


class _Unsent:
    """The unsent output of one job. Beyond `MAX_LOG`, its oldest lines are dropped."""

    def __init__(self) -> None:
        self._lines: deque[str] = deque()
        self._size = 0
        self._groups: list[tuple[str, bool, deque[str]]] = []
        """The runs of values from the same step. Each has the step as JSON, whether the step has
        restarted before these values, and the values. A step *restarts* when it runs again, which
        makes its earlier values obsolete.
        """

    def add_line(self, line: str) -> None:
        self._lines.append(line)
        self._size += len(line)
        while self._size > MAX_LOG:
            self._size -= len(self._lines.popleft())

    def add_value(self, text: str) -> None:
        """Takes a step and its value as two lines of JSON. A step alone means that it restarts."""
        step, _, value = text.partition("\n")
        if not (value and self._groups and self._groups[-1][0] == step):
            self._groups.append((step, not value, deque()))
        if value:
            self._groups[-1][2].append(value)

    def members(self) -> Iterator[tuple[str, bool]]:
        """Yields the JSON fields of each item for this output, and whether the item has values."""
        while self._lines:
            yield f'"lines":[{",".join(take(self._lines, len, _MAX_ITEM))}]', False
        for step, restarts, values in self._groups:
            if restarts:
                yield f'"step":{step},"restart":true,"values":[]', True
            while values:
                yield f'"step":{step},"values":[{",".join(take(values, len, _MAX_ITEM))}]', True


class OutputWriter:
    """Sends the output of one worker. Only the control loop may use it, apart from `add`."""

    def __init__(self, state: WorkerState) -> None:
        self._state = state
        self._arrived: deque[tuple[Delivery, str, str]] = deque()
        """The output that any thread has added, until the control loop sorts it into `_unsent`."""
        self._is_due = False
        """Whether a call of `_on_due` is scheduled."""
        self._unsent: dict[Delivery, _Unsent] = {}
        self._sending: dict[Delivery, _Unsent] = {}
        self._turn = asyncio.Lock()
        """Is held while output is being sent."""
        self._numbers = itertools.count(1)
        """Numbers the items in `seq`, by which the broker recognizes and ignores a resent one."""
        self._last_error: str | None = None

    def add(self, job: Delivery, kind: str, text: str) -> None:
        """Queues a "line", whose text is JSON, or a "value" (see `_Unsent.add_value`)."""
        self._arrived.append((job, kind, text))
        if not self._is_due:
            self._send_later()

    async def flush(self, jobs: Iterable[Delivery]) -> None:
        """Returns when the output that these jobs have so far is stored, or given up."""
        self._collect()
        unsent, sending = self._unsent, self._sending
        if (unsent or sending) and any(job in unsent or job in sending for job in jobs):
            await self._send_all()

    def _send_later(self) -> None:
        self._is_due, loop = True, self._state.loop
        with suppress(RuntimeError):  # the worker has ended, and the loop is closed
            # The context is empty because, in the job's context, the log lines of the HTTP client
            # would be stored with the job.
            loop.call_soon_threadsafe(loop.call_later, _PAUSE, self._on_due, context=Context())

    def _on_due(self) -> None:
        self._is_due = False
        self._collect()
        if self._unsent and self._turn.locked():
            self._send_later()
        elif self._unsent:
            self._state.spawn(self._send_all())

    def _collect(self) -> None:
        for _ in range(len(self._arrived)):  # a fixed number, because handlers may keep adding
            job, kind, text = self._arrived.popleft()
            unsent = self._unsent.get(job) or self._unsent.setdefault(job, _Unsent())
            if kind == "line":
                unsent.add_line(text)
            else:
                unsent.add_value(text)

    async def _send_all(self) -> None:
        async with self._turn:
            self._sending, self._unsent = self._unsent, {}
            items = deque(
                _Item(job, f'{{{job.fence},"seq":{next(self._numbers)},{members}}}', has_values)
                for job, unsent in self._sending.items()
                for members, has_values in unsent.members())
            while items:
                await self._send(take(items, lambda item: len(item.text), _MAX_REQUEST))
            self._sending = {}

    async def _send(self, batch: list[_Item]) -> None:
        """Sends items, and gives up those that cannot be stored."""
        # Once a job has lost a value, its later values are dropped, so that readers see no gap.
        batch = [each for each in batch if not (each.has_values and each.job.output_error)]
        if not batch:
            return
        try:
            for each in await self._request(batch):
                # The only other status is "lost": the job's lease has ended, so this attempt no
                # longer counts.
                if each["status"] == "rejected":
                    self._give_up(batch[each["index"]], each["error"])
        except QueenError as error:
            if is_invalid(error) and (half := len(batch) // 2):  # one item can fail a request
                await self._send(batch[:half])
                await self._send(batch[half:])
                return
            for item in batch:
                self._give_up(item, str(error))

    async def _request(self, batch: list[_Item]) -> Any:
        """Makes one request, and returns the broker's list of the items that it has not stored.

        The request is tried only a few times, because acks wait for it.
        """
        transport, items = self._state.transport, ",".join([item.text for item in batch])
        body = f'{{"worker":{to_json(self._state.id)},"items":[{items}]}}'
        for tries in itertools.count(1):
            try:
                return (await transport.request(
                    "output", body, expect="unstored", deadline=monotonic() + tries * _TRY_TIME,
                    max_pause=LEASE_PAUSE))["unstored"]
            except QueenError as error:
                has_values = any(item.has_values for item in batch)
                if is_invalid(error) or tries == (_VALUE_TRIES if has_values else _LINE_TRIES):
                    raise
            await asyncio.sleep((tries - 1) * _BACKOFF)
            # An outage must use up only one try. This empty write to the steps has no deadline, so
            # it is repeated until a broker responds.
            with suppress(QueenError):
                await transport.request("steps", '{"items":[]}', expect="results",
                                        max_pause=LEASE_PAUSE)

    def _give_up(self, item: _Item, error: str) -> None:
        """Drops an item. Lost values fail their job's attempt, and lost lines cause a warning."""
        if item.has_values:
            item.job.output_error = f"the job's values cannot be stored: {error}"
        elif error != self._last_error:
            self._last_error = error
            log.warning("cannot store the log of %s: %s", item.job, error)
