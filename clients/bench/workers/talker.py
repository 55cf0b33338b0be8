"""talker.py MODE JOBS URL QUEUE CONCURRENCY.

In the modes "logged" and "stored", each job logs five lines to /dev/null. In the mode "lag", all
jobs run at once and write 50 values a second, which this process also reads.
"""
import asyncio
import logging
import os
import sys
from statistics import median, quantiles
from time import monotonic

from queen_broker import App, JobLogHandler, current_job
from tally import Tally, emit

VALUES = 200

mode, jobs, url, queue, concurrency = sys.argv[1:]
tally = Tally(int(jobs))
app = App(url, store_logs=mode == "stored")
logging.basicConfig(filename=os.devnull, level=logging.INFO)
if mode == "stored":
    logging.root.addHandler(JobLogHandler())


@app.task(queue=queue, name="empty", track=True)
def talk(n: int) -> None:
    for line in range(5):
        logging.info("job %d has reached line %d of its work", n, line)
    tally.count(n)


@app.task(queue=queue, track=True)
async def stream() -> None:
    began = monotonic()
    for n in range(VALUES):
        await asyncio.sleep(began + n / 50 - monotonic())
        current_job().write(monotonic())


async def read() -> list[float]:
    entries = (await stream.enqueue_async()).output_async()
    return [monotonic() - each.value async for each in entries if each.kind == "value"]


async def measure_lag() -> None:
    readers = asyncio.gather(*(read() for _ in range(int(jobs))))
    await app.work_async(concurrency=int(jobs), log_jobs=False, drain=True)
    lags = [lag for each in await readers for lag in each]
    assert len(lags) == int(jobs) * VALUES
    emit("lag", p50=median(lags), p99=quantiles(lags, n=100)[-1])


if mode == "lag":
    asyncio.run(measure_lag())
else:
    app.work(concurrency=int(concurrency), log_jobs=False)
    tally.report()
