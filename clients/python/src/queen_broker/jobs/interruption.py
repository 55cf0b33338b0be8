"""The reasons for which a running job is asked to stop, and the event that signals this.

Code is *told* to stop when it sees such a reason or the event, or gets an exception for it. It may
then leave its work half done, so its return must not count. Code that was not told has done all its
work, however late it is, and must not run again.
"""
import threading
from collections.abc import Callable
from contextvars import ContextVar
from functools import cache
from typing import Any, Literal
from weakref import WeakMethod

Interruption = Literal["timeout", "lease_lost", "shutdown", "cancelled"]
"""Why a running job is asked to stop."""

IN_MIDDLEWARE = ContextVar("queen_broker.in_middleware", default=False)
"""Whether middleware, and not the handler, has led to the current call."""


def new_event(tell: Callable[..., None], *arguments: object) -> threading.Event:
    """Returns an event that calls the method `tell` of its job whenever code sees it set."""
    # A cycle would keep the job's payload until the garbage collector runs.
    event: threading.Event = _telling_subclass(threading.Event)(WeakMethod(tell), arguments)
    return event


@cache
def _telling_subclass(base: Any) -> Any:
    """gevent may replace `threading.Event` at any time, so the base is not chosen on import."""
    class Event(base):  # type: ignore[misc]
        def __init__(self, tell: Callable[[], Any], arguments: tuple[object, ...]) -> None:
            super().__init__()
            self._tell, self._arguments = tell, arguments

        def is_set(self) -> bool:
            if (is_set := bool(super().is_set())) and (tell := self._tell()):
                tell(*self._arguments)
            return is_set

        def wait(self, timeout: float | None = None) -> bool:
            return super().wait(timeout) and self.is_set()

        __bool__ = is_set

    return Event
