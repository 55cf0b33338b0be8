"""The worker command's handler for the log, which applies if the root logger has none."""
import logging
import sys
from typing import Any

from ..base.own_log import enable_own_loggers
from ..jobs.stored_log import handlers_of, note_skipped


def configure_logging(level: str) -> None:
    enable_own_loggers()
    logging.basicConfig(level=level.upper(), handlers=[_console()],
                        format="%(asctime)s %(levelname)s %(name)s: %(message)s")


def _console() -> logging.Handler:
    """Returns a handler that skips the records that another one prints.

    It is no subclass, because a program may look for a plain `StreamHandler` to add its filter.
    """
    handler = logging.StreamHandler()
    run_filters = handler.filter

    def filter_or_skip(record: logging.LogRecord) -> Any:
        passed: Any = run_filters(record)  # the application's filters may redact the record
        if not _has_other_console(record, handler):
            return passed
        note_skipped(passed)
        return False

    handler.filter = filter_or_skip  # type: ignore[assignment]
    return handler


def _has_other_console(record: logging.LogRecord, own: logging.Handler) -> bool:
    """Whether a handler of the application prints the record, or has chosen to filter it out."""
    return any(each is not own and _is_console(each) and each.level <= (record.levelno or 0)
               for each in handlers_of(_nearest_logger(str(record.name))))


def _nearest_logger(name: str) -> logging.Logger:
    """Returns the logger of that name, or its nearest ancestor that exists.

    `getLogger` would create it, and keep it for ever, although a name may be that of a single job.
    """
    while name and name not in logging.root.manager.loggerDict:
        name = name.rpartition(".")[0]
    return logging.getLogger(name)


def _is_console(handler: logging.Handler) -> bool:
    """Django gives its own loggers a handler that prints only with DEBUG, which does not count."""
    filters = getattr(handler, "filters", ())  # a handler needs only `level` and `handle`
    if any(type(each).__name__ == "RequireDebugTrue" for each in filters):
        return False
    streams = sys.stdout, sys.stderr, sys.__stdout__, sys.__stderr__
    stream = getattr(handler, "stream", None)
    return stream is not None and any(stream is each for each in streams)
