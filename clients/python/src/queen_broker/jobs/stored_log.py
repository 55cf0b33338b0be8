"""Copies the records that a running job logs with `logging` into that job's stored log.

In this file, a handler is a `logging.Handler`. `middleware` calls `capture_logs` if the App stores
logs, and the lines go to the current job's `Output`.

A handler on the root logger would switch `basicConfig` off, be removed by `dictConfig`, and miss
loggers that do not propagate. This file therefore wraps the method that calls a record's handlers,
as Sentry does. A record is stored only if one of those handlers has *taken* it, which means that it
has passed the handler's filters, because filters may remove secrets. Sentry passes every record to
handlers of its own, which do not count.
"""
import logging
import re
from collections.abc import Iterator
from contextlib import suppress
from contextvars import ContextVar
from copy import copy
from functools import cache
from typing import Any, cast
from weakref import WeakSet

from ..base.own_log import OWN_PREFIX
from ..base.private_names import takes, warn_of_change
from .job import CURRENT_JOB

_formatter = logging.Formatter()
_WORD = re.compile(r"\w+")
_WATCHED: WeakSet[Any] = WeakSet()
"""The classes that `_watch_delegation` has seen. It is weak, because each job may define one."""


class _Takers:
    """The handlers that have taken one record, each with its version of that record."""

    def __init__(self, record: logging.LogRecord, has_choice: bool) -> None:
        self.delegating: logging.Handler | None = None
        """The running handler that overrides `handle`, and may pass the record to an inner one."""
        self.skipped: list[logging.LogRecord] = []
        """The copies that filters have made for a handler that has then left the record out."""
        self._record = record
        self._unfiltered: list[str] = []
        """The record's lines before any filter, if several handlers may each have a version."""
        if has_choice:
            with suppress(Exception):  # the handlers will report a malformed message
                self._unfiltered = _text(copy(record)).splitlines()
        self._taken: dict[int, logging.LogRecord] = {}  # by the handler's id

    def note(self, handler: logging.Handler, version: logging.LogRecord) -> None:
        """Records that a handler has taken a version of the record.

        The earlier records that a `MemoryHandler` flushes are ignored. A filter may have copied or
        rebuilt the record, so only its time tells them apart.
        """
        if version.created >= self._record.created:
            self._taken[id(self.delegating or handler)] = version

    def to_store(self, logger: logging.Logger) -> str | None:
        """Returns the text to store, or None if no handler has taken the record.

        That is the last handler's version, unless a filter has removed text from another, because
        that text may be a secret. A logger without any handler has its record stored as it is.
        """
        if not logger.hasHandlers():
            return _text(self._record)
        taken = [self._taken[id(each)] for each in handlers_of(logger) if id(each) in self._taken]
        if not taken:
            return None
        versions = taken + self.skipped
        if all(each is self._record for each in versions):
            return _text(self._record)
        chosen = ([each for each in versions if self._lacks_text(each)] or taken)[-1]
        return _mask_added_words(_text(chosen), _text(versions[-1]))

    def _lacks_text(self, version: logging.LogRecord) -> bool:
        text = _text(version)
        return any(line not in text for line in self._unfiltered)


_TAKERS: ContextVar[_Takers | None] = ContextVar("queen_broker.takers", default=None)
"""Collects the takers of the record that is being logged in this context."""


def note_skipped(passed: object) -> None:
    """Takes the result of the filters of a handler that leaves the current record to another."""
    if isinstance(passed, logging.LogRecord) and (takers := _TAKERS.get()):
        takers.skipped.append(passed)


def handlers_of(logger: logging.Logger | None) -> Iterator[logging.Handler]:
    """Yields the handlers of a logger, and of the ancestors to which its records propagate."""
    while logger:
        yield from logger.handlers
        logger = logger.parent if logger.propagate else None


@cache
def capture_logs() -> None:
    """Patches `logging`, once per process, so that records also reach the current job's log."""
    original: Any = getattr(logging.Logger, "callHandlers", None)
    original_handle = logging.Handler.handle
    # A later Python may change these methods, so check that each still accepts (self, record).
    if not (takes(original, arguments=2) and takes(original_handle, arguments=2)):
        return warn_of_change("logging's callHandlers or handle",
                              "what handlers log is not stored")

    def handle(self: logging.Handler, record: logging.LogRecord) -> Any:
        passed: Any = original_handle(self, record)  # from Python 3.12, a filter may return a copy
        if passed and (takers := _TAKERS.get()):
            takers.note(self, passed if isinstance(passed, logging.LogRecord) else record)
        return passed

    def call_handlers(self: logging.Logger, record: logging.LogRecord) -> Any:
        job = CURRENT_JOB.get(None)
        output = job._output if job else None
        if not (output and output.stores_log):
            return original(self, record)
        handlers = [each for each in handlers_of(self) if record.levelno >= each.level]
        for each in handlers:
            _watch_delegation(cast(Any, type(each)))
        token = _TAKERS.set(takers := _Takers(record, has_choice=len(handlers) > 1))
        try:
            original(self, record)
        finally:
            _TAKERS.reset(token)
        # Formatting a malformed message raises, and the handlers have already reported that.
        with suppress(Exception):
            text = None if record.name.startswith(OWN_PREFIX) else takers.to_store(self)
            if text is not None:
                output.log(_level(record.levelno), text)

    logging.Handler.handle = handle  # type: ignore[assignment]
    logging.Logger.callHandlers = call_handlers  # type: ignore[assignment]


def _watch_delegation(kind: Any) -> None:
    """Patches a handler class that overrides `handle` to call an inner handler, as absl's does.

    Only the outer handler is attached to a logger, so a record that the inner one takes must count
    as taken by the outer one.
    """
    if kind in _WATCHED:
        return
    original = getattr(kind, "handle", logging.Handler.handle)  # the class of a mock has none

    def handle(self: logging.Handler, record: logging.LogRecord) -> Any:
        if not (takers := _TAKERS.get()) or takers.delegating:
            return original(self, record)
        takers.delegating = self
        try:
            return original(self, record)
        finally:
            takers.delegating = None

    # Any other class inherits the patched method, or is a NullHandler, which takes nothing.
    if original not in (logging.Handler.handle, logging.NullHandler.handle):
        kind.handle = handle
    _WATCHED.add(kind)


def _level(number: int) -> str:
    if number >= logging.WARNING:
        return "error" if number >= logging.ERROR else "warning"
    return "info" if number >= logging.INFO else "debug"


def _mask_added_words(text: str, known: str) -> str:
    """Hides the words that `known` lacks, because a filter may add private data for its handler."""
    words = set(_WORD.findall(known))
    return _WORD.sub(lambda word: word[0] if word[0] in words else "***", text)


def _text(record: logging.LogRecord) -> str:
    has_trace = record.exc_info or record.stack_info
    return _formatter.format(record) if has_trace else record.getMessage()
