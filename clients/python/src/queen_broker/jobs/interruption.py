"""The reasons for which a running job is asked to stop, and the event that signals this.

A handler sees the event as `Job.interrupted`. Writing `if job.interrupted:` is an easy mistake,
because every Event is true, so the event logs a warning when its truth is tested.
"""
import logging
import threading
from functools import cache
from typing import Literal

log = logging.getLogger(__name__)

Interruption = Literal["timeout", "lease_lost", "shutdown", "cancelled"]
"""Why a running job is asked to stop."""


def new_event() -> threading.Event:
    """Returns an event for `Job.interrupted`, which logs a warning if a program tests its truth.

    The library itself must therefore compare such an event with None.
    """
    event: threading.Event = _warning_subclass(threading.Event)()
    return event


@cache
def _warning_subclass(base: type) -> type:
    """Returns the subclass of an Event class that warns when its truth is tested.

    gevent may replace `threading.Event` at any time, so the base is not chosen on import.
    """
    return type(base.__name__, (base,), {"__bool__": lambda _: _warn_and_return_true()})


@cache
def _warn_and_return_true() -> bool:
    """Logs the warning once per process.

    The result is true even if the event is not set, as for any Event. Otherwise, code such as
    `stop = stop or Event()` would replace the job's event with one that nothing sets.
    """
    log.warning("job.interrupted is an Event, which is always true; to see whether the job must "
                "stop, call job.interrupted.is_set()")
    return True
