"""The event that tells a handler to stop."""
import logging
import threading
from functools import cache
from typing import Literal

log = logging.getLogger(__name__)

Interruption = Literal["timeout", "lease_lost", "shutdown", "cancelled"]
"""Why a running job is asked to stop."""


def new_event() -> threading.Event:
    """Returns an event for `Job.interrupted`. It logs a warning if a program tests its truth.

    The library itself must therefore compare it with None.
    """
    event: threading.Event = _warning_subclass(threading.Event)()
    return event


@cache
def _warning_subclass(base: type) -> type:
    """gevent may replace `threading.Event` at any time, so the base is not chosen on import."""
    return type(base.__name__, (base,), {"__bool__": lambda _: _warn_and_return_true()})


@cache
def _warn_and_return_true() -> bool:
    """Programs write `stop = stop or Event()`, so an event that is not set stays true."""
    log.warning("job.interrupted is an Event, which is always true; to see whether the job must "
                "stop, call job.interrupted.is_set()")
    return True
