"""Passes what handlers log on to their jobs.

A `logging.Handler` on the root logger would switch `basicConfig` off, be removed by `dictConfig`,
and miss loggers that do not propagate. So this wraps the method that calls a record's handlers, as
Sentry does. It stores only what one of those handlers has taken, so that their filters can remove
secrets. Sentry passes every record to handlers of its own, which do not count.
"""
import logging
from collections.abc import Iterator
from contextlib import suppress
from contextvars import ContextVar
from functools import cache
from typing import Any

from ..base.private_names import takes, warn_of_change
from .job import CURRENT_JOB

_LIBRARY = __package__.rpartition(".")[0] + "."
_formatter = logging.Formatter()


class _Takers:
    """The handlers that have taken one record."""

    def __init__(self, record: logging.LogRecord) -> None:
        self._record = record
        self._taken: dict[int, logging.LogRecord] = {}  # by the handler's id

    def note(self, handler: logging.Handler, record: logging.LogRecord, passed: object) -> None:
        """`passed` is the result of the handler's filters, which can be a copy from Python 3.12."""
        if passed and record is self._record:  # a `MemoryHandler` passes earlier records on
            self._taken[id(handler)] = passed if isinstance(passed, logging.LogRecord) else record

    def to_store(self, logger: logging.Logger) -> logging.LogRecord | None:
        """A filter's copy wins, because the filter may have removed a secret from it."""
        if not logger.hasHandlers():
            return self._record
        taken = [self._taken[id(each)] for each in handlers_of(logger) if id(each) in self._taken]
        copies = [each for each in taken if each is not self._record]
        return next(iter(copies or taken), None)


_TAKERS: ContextVar[_Takers | None] = ContextVar("queen_broker.takers", default=None)


def handlers_of(logger: logging.Logger | None) -> Iterator[logging.Handler]:
    """Yields the handlers of a logger, and of the ancestors to which its records propagate."""
    while logger:
        yield from logger.handlers
        logger = logger.parent if logger.propagate else None


@cache
def capture_logs() -> None:
    original: Any = getattr(logging.Logger, "callHandlers", None)
    original_handle = logging.Handler.handle
    if not (takes(original, 2) and takes(original_handle, 2)):
        return warn_of_change("logging's callHandlers or handle",
                              "what handlers log is not stored")

    def handle(self: logging.Handler, record: logging.LogRecord) -> Any:
        passed = original_handle(self, record)
        if takers := _TAKERS.get():
            takers.note(self, record, passed)
        return passed

    def call_handlers(self: logging.Logger, record: logging.LogRecord) -> Any:
        job = CURRENT_JOB.get(None)
        output = job._output if job else None
        if not (output and output.stores_log):
            return original(self, record)
        token = _TAKERS.set(takers := _Takers(record))
        try:
            original(self, record)
        finally:
            _TAKERS.reset(token)
        with suppress(Exception):  # the handlers have reported a message that is malformed
            if not record.name.startswith(_LIBRARY) and (taken := takers.to_store(self)):
                output.log(_level(record.levelno), _text(taken))

    logging.Handler.handle = handle  # type: ignore[assignment]
    logging.Logger.callHandlers = call_handlers  # type: ignore[assignment]


def _level(number: int) -> str:
    if number >= logging.WARNING:
        return "error" if number >= logging.ERROR else "warning"
    return "info" if number >= logging.INFO else "debug"


def _text(record: logging.LogRecord) -> str:
    has_trace = record.exc_info or record.stack_info
    return _formatter.format(record) if has_trace else record.getMessage()
