"""Passes what handlers log on to their jobs.

A `logging.Handler` on the root logger would switch `basicConfig` off, be removed by `dictConfig`,
and miss loggers that do not propagate. So this wraps the method that calls a record's handlers, as
Sentry does. It runs after them, so that it sees what their filters have redacted.
"""
import logging
from contextlib import suppress
from functools import cache

from .job import CURRENT_JOB

_LIBRARY = __package__.rpartition(".")[0] + "."
_formatter = logging.Formatter()


@cache
def capture_logs() -> None:
    original = logging.Logger.callHandlers

    def call_handlers(self: logging.Logger, record: logging.LogRecord) -> None:
        original(self, record)
        job = CURRENT_JOB.get(None)
        output = job._output if job else None
        if output and output.stores_log:
            with suppress(Exception):  # the handlers have reported a message that is malformed
                if not record.name.startswith(_LIBRARY):
                    output.log(_level(record.levelno), _text(record))

    logging.Logger.callHandlers = call_handlers  # type: ignore[assignment]


def _level(number: int) -> str:
    if number >= logging.WARNING:
        return "error" if number >= logging.ERROR else "warning"
    return "info" if number >= logging.INFO else "debug"


def _text(record: logging.LogRecord) -> str:
    has_trace = record.exc_info or record.stack_info
    return _formatter.format(record) if has_trace else record.getMessage()
