"""Keeps an application's logging configuration from silencing the worker by accident."""
import logging
import sys

log = logging.getLogger(__name__)

OWN_PREFIX = __name__.rsplit(".", 2)[0] + "."
"""The prefix of the library's modules and loggers. A vendored copy is inside another package."""


def enable_own_loggers() -> None:
    """Undoes `disable_existing_loggers`, the default of `dictConfig`, for the library's loggers.

    The worker is imported before the application, so its loggers always exist by then. No program
    has a reason to disable this module's logger, so its state shows that all were disabled at once.
    """
    if not log.disabled:
        return
    for name, module in list(sys.modules.items()):
        if name.startswith(OWN_PREFIX):
            if isinstance(logger := vars(module).get("log"), logging.Logger):
                logger.disabled = False
