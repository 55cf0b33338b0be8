"""Adapts the library's threads and event loops to gevent.

Once gevent has patched the standard library, a new thread is a greenlet, and one that waits for a
real lock stops all others. The patch may come at any time, so nothing here is decided on import.
"""
import asyncio
import os
import ssl
import sys
import threading
from collections.abc import Callable
from functools import cache
from importlib import import_module
from typing import Any
from weakref import WeakSet

from .private_names import takes, warn_of_change

_traced_hubs: WeakSet[Any] = WeakSet()


def running_loop() -> asyncio.AbstractEventLoop | None:
    """Returns the event loop of the calling thread or greenlet, if one is running."""
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


def is_patched(module: str = "threading") -> bool:
    # Another thread may be in the middle of importing gevent.
    check = getattr(sys.modules.get("gevent.monkey"), "is_module_patched", None)
    return bool(check and check(module))


def original(module: str, name: str) -> Any:
    if is_patched(module):
        return sys.modules["gevent.monkey"].get_original(module, name)
    return getattr(import_module(module), name)


_import_lock = original("_thread", "RLock")()


def hub() -> Any:
    """The scheduler in which a new thread would be a greenlet, or None if it would be real."""
    if not is_patched():
        return None
    load_gevent()
    return sys.modules["gevent"].get_hub()


def new_queue() -> Any:
    """For the threads that would start now."""
    kind = import_module("gevent.queue").Queue if is_patched() else original("queue", "SimpleQueue")
    return kind()


def start_real_thread(run: Callable[[], None]) -> None:
    original("_thread", "start_new_thread")(run, ())


def new_loop() -> asyncio.AbstractEventLoop:
    """For a thread that would start now. gevent may have patched only threads, or all but them."""
    if is_patched():
        load_gevent()
        return asyncio.SelectorEventLoop(_yielding_selector())
    if is_patched("selectors"):  # its selector works only in the thread that has created it
        return asyncio.SelectorEventLoop(original("selectors", "DefaultSelector")())
    return asyncio.new_event_loop()


@cache
def load_gevent() -> None:
    """The patch also replaces the locks of imports, at which two real threads can then hang."""
    with _import_lock:
        for module in "gevent.queue", "gevent.selectors", "encodings.idna":
            import_module(module)
        _ = sys.modules["gevent"].get_hub().resolver  # both import on first use


def _yielding_selector() -> Any:
    selector = import_module("gevent.selectors").GeventSelector()
    select, pid = selector.select, os.getpid()

    def select_unless_forked(timeout: float | None = None) -> Any:
        # Unlike a thread, a greenlet survives a fork, and would read its parent's responses.
        ready = select(timeout)
        if os.getpid() != pid:
            threading.Event().wait()
        return ready

    selector.select = select_unless_forked
    return selector


def recognizable(context: ssl.SSLContext) -> ssl.SSLContext:
    """gevent replaces the class. aiohttp takes an older context to mean "verify nothing"."""
    if ssl.SSLContext in type(context).__mro__:
        return context
    delegate = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    setattr(delegate, "wrap_bio", context.wrap_bio)  # asyncio calls nothing else
    return delegate


def separate_loops() -> None:
    """Call this first in a new thread. If that is a greenlet, each gets its own running loop.

    asyncio records the running loop and task for the real thread. It would reject a second loop,
    and Django would take every request for async code, and reject its queries.
    """
    greenlet = sys.modules.get("greenlet")
    scheduler = greenlet and greenlet.getcurrent().parent
    if greenlet is None or scheduler is None or scheduler in _traced_hubs:
        return
    _traced_hubs.add(scheduler)
    paused: dict[int, Callable[[], None]] = {}  # by thread id, which is the greenlet's `id`
    if not _can_pause(greenlet):
        return warn_of_change(
            "greenlet.settrace, or asyncio's _set_running_loop, _enter_task or _leave_task",
            "all greenlets see the library's event loop, and Django rejects their queries")
    if loop := running_loop():
        paused[getattr(loop, "_thread_id", 0)] = _pause(loop)

    def on_switch(event: str, origin_and_target: tuple[object, object]) -> None:
        # SQLAlchemy's greenlets switch without the scheduler, and must see their caller's loop.
        origin, target = origin_and_target
        if target is scheduler and (loop := running_loop()):
            paused[id(origin)] = _pause(loop)
        elif resume := paused.pop(id(target), None):
            resume()
        if previous:
            previous(event, origin_and_target)

    previous = greenlet.settrace(on_switch)


def _can_pause(greenlet: Any) -> bool:
    arguments = {"_set_running_loop": 1, "_enter_task": 2, "_leave_task": 2}
    return takes(getattr(greenlet, "settrace", None), 1) and all(
        takes(getattr(asyncio, name, None), count) for name, count in arguments.items())


def _pause(loop: asyncio.AbstractEventLoop) -> Callable[[], None]:
    """Clears asyncio's state for the real thread, and returns a function that restores it."""
    task, hooks = asyncio.current_task(loop), sys.get_asyncgen_hooks()
    if task:
        asyncio._leave_task(loop, task)
    asyncio._set_running_loop(None)
    sys.set_asyncgen_hooks(None, None)

    def resume() -> None:
        sys.set_asyncgen_hooks(*hooks)
        asyncio._set_running_loop(loop)
        if task:
            asyncio._enter_task(loop, task)

    return resume
