"""An application that calls what 0.2.0 added to the API."""
from datetime import datetime

import queen_broker as queen
from queen_broker import testing

from checks import Read

app = queen.App()
app.queue("orders", limit=queen.Limit(rate="1/s"), limit_per_key=queen.Limit(running=1))
tracking = queen.App(track=True)
Read[str](queen.__version__)


@app.task(key=lambda customer: str(customer), aliases=["pay"], former_queues=["old"],
          other_queues=["urgent"], retry_on=OSError, no_retry_on=[ValueError])
def charge(customer: str) -> None:
    pass


@tracking.task
def ship() -> None:
    pass


@app.workflow(queue="orders", name="order", timeout=60, retries=3, backoff=(1, 60), expires=60,
              key=None, aliases=["buy"], former_queues=["old"], other_queues=["urgent"],
              retry_on=[OSError], no_retry_on=ValueError, remote=False)
def order(due: datetime) -> datetime:
    job = queen.current_job()
    job.sleep_until("due", due)
    job.children("charge", lambda: [charge.call("ada")])
    Read[queen.Signal](job.wait_for_any("review", ["yes", "no"], timeout=60))
    return job.step("time", datetime.now, returns=datetime, retries=2, backoff=(1, 60))


@app.workflow
async def order_async(due: datetime) -> datetime:
    job = queen.current_job()
    await job.sleep_until_async("due", due)
    await job.children_async("charge", lambda: [charge.call("ada")])
    Read[queen.Signal](await job.wait_for_any_async("review", ["yes", "no"], timeout=60))
    return await job.step_async("time", datetime.now, returns=datetime, retries=2, backoff=(1, 60))


@app.on_failure
@order.on_failure
def refund(failed: queen.FailedJob) -> None:
    pass


async def follow(time: datetime) -> datetime:
    Read[queen.Receipt](ship.enqueue())  # conflict: tracking-app
    handle = order.options(at=time, expires=time, queue="urgent").enqueue(time)
    Read[str | None](handle.id)
    handle.retry(forget=["time"], children=True)
    await handle.retry_async(forget=["time"], children=True)
    return handle.result()


async def operate(worker: queen.Worker) -> None:
    worker.concurrency += 1
    queue: queen.Queue = app.queues["orders"]
    Read[str](queue.name)
    queue.pause()
    queue.purge()
    queue.resume()
    await queue.pause_async()
    await queue.purge_async()
    await queue.resume_async()
    Read[queen.QueueCounts](queue.counts(), await queue.counts_async())
    Read[int](queue.retry_failed(task="order"), await queue.retry_failed_async(task="order"))
    Read[queen.JobStatus](*queue.jobs(state="suspended", task="order", limit=1),
                          *await queue.jobs_async(state="dead", task="order", limit=1))
    Read[list[queen.JobStatus]](queue.jobs())  # conflict: listed-jobs


def test() -> None:
    with testing.capture(app, eager=True):
        charge.enqueue("ada")
