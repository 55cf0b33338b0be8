"""queen.py MODE JOBS URL QUEUE CONCURRENCY plain|async.

The mode "latency" also enqueues. In the mode "failing", every job becomes a dead letter.
"""
import logging
import os
import sys
import threading
from queue import SimpleQueue
from time import monotonic, sleep

from queen_broker import App, PermanentError
from tally import Tally, emit

IDLE = 0.01
ERROR_BYTES = 100_000

mode, jobs, url, queue, concurrency, kind = sys.argv[1:]
tally = Tally(int(jobs))
starts: SimpleQueue[float] = SimpleQueue()
app = App(url)


def empty(n: int) -> None:
    if mode == "latency":
        starts.put(monotonic())
    tally.count(n)
    if mode == "failing":
        held = b"x" * ERROR_BYTES  # for as long as the traceback exists
        raise PermanentError(f"job {n} has failed with {len(held)} bytes")


async def empty_async(n: int) -> None:
    empty(n)


task = app.task(queue=queue, name="empty")(empty_async if kind == "async" else empty)


def enqueue_one_at_a_time() -> None:
    seconds = []
    for n in range(int(jobs)):
        sleep(IDLE)
        pushed_at = monotonic()
        task.enqueue(n)
        seconds.append(starts.get() - pushed_at)
    emit("latencies", seconds=seconds)


if mode == "latency":
    threading.Thread(target=enqueue_one_at_a_time, daemon=True).start()
elif mode == "failing":
    logging.basicConfig(filename=os.devnull)
app.work(concurrency=int(concurrency), log_jobs=False)
tally.report()
