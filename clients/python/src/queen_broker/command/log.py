"""The worker command's handler for the log, which applies if the root logger has no other."""
import logging
import sys

from ..base.own_log import enable_own_loggers
from ..jobs.stored_log import JobLogHandler


def configure_logging(level: str) -> None:
    enable_own_loggers()
    if all(isinstance(each, JobLogHandler) for each in logging.root.handlers):  # they print nothing
        console = logging.StreamHandler()
        console.setFormatter(logging.Formatter("%(asctime)s %(levelname)s %(name)s: %(message)s"))
        console.addFilter(lambda record: not _has_other_console(record, console))
        logging.root.addHandler(console)
        logging.root.setLevel(level.upper())


def _has_other_console(record: logging.LogRecord, own: logging.Handler) -> bool:
    """Whether a handler of the application prints the record, or has chosen to filter it out."""
    logger: logging.Logger | None = _nearest_logger(str(record.name))
    while logger:
        if any(each is not own and _is_console(each) and each.level <= (record.levelno or 0)
               for each in logger.handlers):
            return True
        logger = logger.parent if logger.propagate else None
    return False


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
