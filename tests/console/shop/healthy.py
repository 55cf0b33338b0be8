"""The healthy system of overview.test.mjs.

With queue names as arguments, it is a worker for those. Without, it enqueues jobs until it is stopped.
"""
import asyncio
import itertools
import math
import random
import sys
import time

from queen_broker import App

app = App(name="shop")

# The task of each queue, its jobs per second, and the mean seconds of a job.
WORK = {"mail": ("send", 14, 0.4), "webhooks": ("deliver", 20, 0.3), "thumbnails": ("resize", 6, 1.2),
        "billing": ("charge", 3, 0.8), "exports": ("export", 1, 5)}


async def work(seconds: float) -> None:
    await asyncio.sleep(seconds)


tasks = {queue: app.task(name=name, queue=queue)(work) for queue, (name, _, _) in WORK.items()}

if sys.argv[1:]:
    app.work(queues=sys.argv[1:], concurrency=20)
else:
    start = time.monotonic()
    for tick in itertools.count():
        load = 1 + 0.3 * math.sin(tick / 45) + 0.1 * math.sin(tick / 13)
        for queue, (_, rate, seconds) in WORK.items():
            if jobs := int(rate * load / 5 + random.random()):
                tasks[queue].enqueue_many([{"seconds": seconds * random.uniform(0.5, 1.5)} for _ in range(jobs)])
        time.sleep(max(0, start + tick / 5 - time.monotonic()))
