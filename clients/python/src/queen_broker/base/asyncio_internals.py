"""Reads what asyncio shows only in private attributes: who waits for what, and what is ready."""
import asyncio
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any

from .private_names import warn_of_change

_THREADS_ARE_HIDDEN = "the timeout of a step may leave its thread running"


def has_ready_callback(loop: Any, variable: ContextVar[Any], value: object) -> bool:
    """Whether the loop is about to run a callback in whose context `variable` has `value`.

    Only the standard event loop shows that. For any other, the result is always True.
    """
    if not isinstance(loop, asyncio.BaseEventLoop):
        return True
    try:
        for handle in reversed(getattr(loop, "_ready").copy()):
            if handle._context.get(variable) is value:
                return True
    except (AttributeError, TypeError):
        warn_of_change("asyncio's _ready or _context", "async steps use more CPU time")
        return True
    return False


def awaited_thread(future: Any) -> asyncio.Future[Any] | None:
    """Returns the future of a call in a thread for which `future` waits, directly or not."""
    if not asyncio.isfuture(future) or future.done():
        return None
    if not hasattr(asyncio.futures, "_chain_future"):
        warn_of_change("asyncio's _chain_future", _THREADS_ARE_HIDDEN)
    if any(getattr(callback, "__qualname__", "").startswith("_chain_future")
           for callback in _callbacks_of(future)):
        return future
    return next(filter(None, map(awaited_thread, _awaited_by(future))), None)


def _callbacks_of(future: Any) -> list[Callable[..., object]]:
    try:
        return [callback for callback, _ in future._callbacks or ()]
    except (AttributeError, TypeError, ValueError):
        warn_of_change("asyncio's _callbacks", _THREADS_ARE_HIDDEN)
        return []


def _awaited_by(future: Any) -> list[object]:
    """Returns the future for which a task waits, or the futures of a `gather`."""
    try:
        if hasattr(future, "get_coro"):
            return [future._fut_waiter]
        return list(future._children) if type(future).__module__ == "asyncio.tasks" else []
    except (AttributeError, TypeError):
        warn_of_change("asyncio's _fut_waiter or _children", _THREADS_ARE_HIDDEN)
        return []
