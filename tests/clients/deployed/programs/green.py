"""green.py ACTION...: calls these functions in order."""
import asyncio
import os
import sys
from importlib import import_module
from typing import Any

import gevent
from gevent import monkey

children: list[int] = []


def patch() -> None:
    monkey.patch_all()


def patch_except_threads() -> None:
    monkey.patch_all(thread=False)


def patch_except_select() -> None:
    monkey.patch_all(select=False)


def load() -> Any:
    return import_module("tasks")


def fork() -> None:
    """Both processes go on."""
    if pid := os.fork():
        children.append(pid)
    else:
        gevent.reinit()  # as gunicorn does; a hub that both share loses wake-ups


def enqueue() -> None:
    """Like the next two, this adds 20 jobs."""
    welcome = load().welcome

    def request() -> None:
        for _ in range(5):
            welcome.enqueue(to="ada")
            assert asyncio._get_running_loop() is None  # Django would reject a query

    gevent.joinall([gevent.spawn(request) for _ in range(4)], raise_error=True)


def enqueue_async() -> None:
    async def request() -> None:
        await asyncio.gather(*(load().welcome.enqueue_async(to="ada") for _ in range(20)))

    asyncio.run(request())


def enqueue_in_real_threads() -> None:
    welcome = load().welcome
    pool = gevent.get_hub().threadpool
    for each in [pool.spawn(welcome.enqueue, to="ada") for _ in range(20)]:
        each.get()


def patch_in_event_loop() -> None:
    async def request() -> None:
        patch()
        await load().welcome.enqueue_async(to="ada")

    asyncio.run(request())


def patch_on_start() -> None:
    load().app.on_start(patch)


def drain() -> None:
    load().app.work(drain=True)


for action in sys.argv[1:]:
    globals()[action]()
sys.exit(any(os.waitpid(pid, 0)[1] for pid in children))
