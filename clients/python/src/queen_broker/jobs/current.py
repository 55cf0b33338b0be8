"""The job whose handler has led to the current call."""
import sys
import threading
from contextvars import ContextVar
from typing import Any

from ..base.private_names import warn_of_change
from .steps.states import ATTEMPT, BRANCH, ENCLOSING

CURRENT_JOB: ContextVar[Any] = ContextVar("queen_broker.job", default=None)
"""A `Job` or None; that class imports this file. Read it with `running_job`."""

INHERITS = bool(getattr(sys.flags, "thread_inherit_context", False))
"""Whether a new thread gets a copy of the context of the one that starts it."""
_PROBE = ContextVar[None]("queen_broker.probe")


def running_job() -> Any:
    """Returns None outside a handler, and in a thread that has only inherited its context.

    Python without the GIL gives a new thread the context of its creator. The thread of a pool would
    then keep its first job, whatever it does for others.
    """
    if INHERITS:
        drop_inherited_job()
    return CURRENT_JOB.get()


def drop_inherited_job() -> None:
    if CURRENT_JOB.get() and _is_in_first_context():
        drop_job()


def drop_job() -> None:
    """Takes the job and its steps out of the caller's context."""
    CURRENT_JOB.set(None)
    ATTEMPT.set(None)
    BRANCH.set(None)
    ENCLOSING.set(None)


def _is_in_first_context() -> bool:
    """Whether the caller has the context with which its thread was started."""
    thread = threading.current_thread()
    if not hasattr(thread, "_context"):
        warn_of_change("Thread._context", "a thread keeps the job that has started it")
    token = _PROBE.set(None)
    try:
        return _PROBE in (getattr(thread, "_context", None) or ())
    finally:
        _PROBE.reset(token)
