"""Passes what handlers log on to their jobs.

A `logging.Handler` on the root logger would switch `basicConfig` off, be removed by `dictConfig`,
and miss loggers that do not propagate. So this wraps the method that calls a record's handlers, as
Sentry does. It stores what the last of them has taken, so that their filters can remove secrets.
"""
import logging
from contextlib import suppress
from contextvars import ContextVar
from functools import cache
from typing import Any

from .job import CURRENT_JOB

_LIBRARY = __package__.rpartition(".")[0] + "."
_formatter = logging.Formatter()
_TAKEN: ContextVar[list[logging.LogRecord] | None] = ContextVar("queen_broker.taken", default=None)
"""The current record, once for each handler that has taken it."""


@cache
def capture_logs() -> None:
    original, original_handle = logging.Logger.callHandlers, logging.Handler.handle

    def handle(self: logging.Handler, record: logging.LogRecord) -> Any:
        passed: Any = original_handle(self, record)  # from Python 3.12, a filter may return a copy
        if passed and (taken := _TAKEN.get()) is not None:
            taken.append(passed if isinstance(passed, logging.LogRecord) else record)
        return passed

    def call_handlers(self: logging.Logger, record: logging.LogRecord) -> None:
        job = CURRENT_JOB.get(None)
        output = job._output if job else None
        if not (output and output.stores_log):
            return original(self, record)
        taken = [] if self.hasHandlers() else [record]
        token = _TAKEN.set(taken)
        try:
            original(self, record)
        finally:
            _TAKEN.reset(token)
        with suppress(Exception):  # the handlers have reported a message that is malformed
            if taken and not record.name.startswith(_LIBRARY):
                output.log(_level(record.levelno), _text(taken[-1]))

    logging.Handler.handle = handle  # type: ignore[assignment]
    logging.Logger.callHandlers = call_handlers  # type: ignore[assignment]


def _level(number: int) -> str:
    if number >= logging.WARNING:
        return "error" if number >= logging.ERROR else "warning"
    return "info" if number >= logging.INFO else "debug"


def _text(record: logging.LogRecord) -> str:
    has_trace = record.exc_info or record.stack_info
    return _formatter.format(record) if has_trace else record.getMessage()
