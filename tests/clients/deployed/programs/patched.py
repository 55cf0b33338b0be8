"""An application that patches when the worker command imports it."""
import asyncio
from importlib import import_module

from gevent import monkey

from queen_broker import current_job

monkey.patch_all()
app, welcome = import_module("held").app, import_module("tasks").welcome


@app.workflow(queue=welcome.queue)
async def invite() -> None:
    await current_job().step_async("prepare", lambda: asyncio.sleep(0))
    await current_job().step_async("welcome", lambda: welcome.enqueue_async(to="grace"))
