"""The `logging.Handler` that copies records into the stored log of the running job."""
import logging

from ..base.own_log import OWN_PREFIX
from .current import running_job


class JobLogHandler(logging.Handler):
    """With `store_logs`, stores the records of a logger with the tracked job that has logged them.

    Like any handler, it has its own level, filters and formatter.
    """

    def emit(self, record: logging.LogRecord) -> None:
        """`logging` calls this for each record that has passed the level and the filters."""
        job = running_job()
        output = job._output if job else None
        if output and output.stores_log and not record.name.startswith(OWN_PREFIX):
            try:
                output.log(_level(record.levelno), self.format(record))
            except Exception:
                self.handleError(record)


def require_handler() -> None:
    """Raises unless a logger has a JobLogHandler. One behind a `QueueListener` sees no job."""
    loggers = [logging.root, *logging.root.manager.loggerDict.values()]
    if not any(isinstance(each, JobLogHandler)
               for logger in loggers for each in getattr(logger, "handlers", ())):
        raise ValueError("store_logs needs a JobLogHandler; attach one to a logger, as in "
                         'logging.getLogger("shop").addHandler(JobLogHandler())')


def _level(number: int) -> str:
    if number >= logging.WARNING:
        return "error" if number >= logging.ERROR else "warning"
    return "info" if number >= logging.INFO else "debug"
