"""Runs the async handlers of plain tests in one event loop, as a worker does.

The loop lasts as long as the process, because a connection pool belongs to the loop that has first
used it, and often outlives a test.
"""
import asyncio
import atexit
import os
import sys
import threading
from collections.abc import Awaitable
from contextvars import copy_context
from functools import cache
from typing import Any

from ..base.background import close_loop, new_loop, start_loop

_in_use = threading.Lock()


def wait(awaitable: Awaitable[Any], loop: asyncio.AbstractEventLoop | None = None) -> Any:
    """`loop` is that of an async test, which runs in another thread."""
    async def result() -> Any:
        return await awaitable

    # With asgiref, the queries of an async handler run in the transaction of a Django test.
    if asgiref := sys.modules.get("asgiref.sync"):
        call = asgiref.async_to_sync(result)
        call.main_event_loop = loop or _loop_in_thread(os.getpid())
        return copy_context().run(call)
    if loop:
        return asyncio.run_coroutine_threadsafe(result(), loop).result()
    if not _in_use.acquire(blocking=False):  # its handler may be waiting for this thread
        return asyncio.run(result())
    try:
        return _loop_of_caller(os.getpid()).run_until_complete(result())
    finally:
        _in_use.release()


@cache
def _loop_of_caller(pid: int) -> asyncio.AbstractEventLoop:
    loop = new_loop()
    atexit.register(lambda: close_loop(loop) if pid == os.getpid() else None)
    return loop


@cache
def _loop_in_thread(pid: int) -> asyncio.AbstractEventLoop:
    start_loop(loop := new_loop(), "queen-test-loop")
    asyncio.run_coroutine_threadsafe(asyncio.sleep(0), loop).result()  # asgiref needs it running
    return loop
