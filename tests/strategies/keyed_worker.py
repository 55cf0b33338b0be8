"""keyed_worker.py URL QUEUE CONCURRENCY: runs jobs that wait, and reports their starts."""
import asyncio
import json
import os
import sys
import time

from queen_broker import App

url, queue, concurrency = sys.argv[1:]
app = App(url)


@app.task(queue=queue, name="wait", key=lambda key, **_: key)
async def wait(key: str, seconds: float, due: float) -> None:
    event = {"event": "start", "key": key, "seconds": seconds, "due": due, "at": time.time(), "pid": os.getpid()}
    os.write(1, json.dumps(event).encode() + b"\n")
    await asyncio.sleep(seconds)


app.work(concurrency=int(concurrency))
