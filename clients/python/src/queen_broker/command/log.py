"""The worker command's handler for the log, which applies if the root logger has none."""
import logging
import sys
from typing import Any

from ..base.own_log import enable_own_loggers
from ..jobs.stored_log import handlers_of


def configure_logging(level: str) -> None:
    enable_own_loggers()
    logging.basicConfig(level=level.upper(), handlers=[_Console()],
                        format="%(asctime)s %(levelname)s %(name)s: %(message)s")


class _Console(logging.StreamHandler):  # type: ignore[type-arg]
    def filter(self, record: logging.LogRecord) -> Any:
        """A filter that the application has added runs first, because it may redact the record."""
        passed = super().filter(record)
        return False if _has_other_console(record, self) else passed


def _has_other_console(record: logging.LogRecord, own: logging.Handler) -> bool:
    """Whether a handler of the application prints the record, or has chosen to filter it out."""
    return any(each is not own and _is_console(each) and each.level <= (record.levelno or 0)
               for each in handlers_of(logging.getLogger(str(record.name))))


def _is_console(handler: logging.Handler) -> bool:
    """Django gives its own loggers a handler that prints only with DEBUG, which does not count."""
    if any(type(each).__name__ == "RequireDebugTrue" for each in handler.filters):
        return False
    streams = sys.stdout, sys.stderr, sys.__stdout__, sys.__stderr__
    stream = getattr(handler, "stream", None)
    return stream is not None and any(stream is each for each in streams)
