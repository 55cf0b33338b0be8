"""An application that calls the API of 0.1.0."""
import asyncio
from collections.abc import Iterator
from pathlib import Path

import queen_broker as queen
from queen_broker import django, testing

from checks import Read
from .types import Duration, Id

app = queen.App(["http://localhost:6632"], name="shop", token=lambda: "secret", tenant="a",
                tls=Path("ca.pem"), headers={"a": "b"}, push_timeout=5, max_buffer_bytes=1000)
app.queue("mail", concurrency=2, lease_time=60)
app.on_start(lambda: None)
app.on_stop(lambda: None)
Read[queen.App](django.app)


class Shop(queen.App):
    def __init__(self, region: int) -> None:
        super().__init__(name=f"shop-{region}")


Read[Shop](Shop(region=1))


@app.task
def mail(to: str) -> int:
    return len(to)


@app.task(queue="mail", name="campaign", timeout=60, retries=3, backoff=(1, 60), expires=60,
          remote=False, track=True)
def campaign(pause: Duration) -> int:
    job = queen.current_job()
    addresses: list[str] = job.step("list", lambda: ["ada"])
    calls: list[queen.Call] = [mail.call(to) for to in addresses]  # conflict: generic-call
    job.progress(job.children("send", calls).completed)
    job.sleep("pause", pause)
    Read[int](job.wait_for("rating", timeout=pause))
    return job.step("count", lambda: len(addresses))


@app.task(track=True)
async def campaign_async(pause: Duration) -> int:
    job = queen.current_job()
    await job.progress_async((await job.children_async("send", [mail.call("ada")])).completed)
    await job.sleep_async("pause", pause)
    Read[int](await job.wait_for_async("rating", timeout=pause))
    return await job.step_async("count", lambda: asyncio.sleep(0, 1))


@app.consumer("orders", group="billing", timeout=60)
def bill(job: queen.Job) -> list[int]:
    return job.step("totals", lambda: [1])  # conflict: saved-values


@app.around_enqueue
def around_enqueue(job: queen.NewJob) -> Iterator[None]:
    yield


@app.around_run
def around_run(job: queen.Job) -> Iterator[None]:
    yield


async def enqueue(key: Id, delay: Duration, debounce: queen.Debounce) -> None:
    task: queen.Task[[str], int, queen.Receipt] = mail.options(
        id=key, job_id="a", partition=key, priority=1, delay=delay, headers={"a": 1},
        connection=None, debounce=debounce)
    Read[int](task("ada"))
    Read[str](task.name, task.queue)
    Read[list[queen.Receipt]](task.enqueue_many([{"to": "ada"}]), await task.enqueue_many_async([]))
    Read[queen.Receipt](
        mail.enqueue("ada"), await mail.enqueue_async(to="ada"),
        app.push("orders", {}, id=key, job_id="a", partition=key, priority=1, delay=delay,
                 headers={"a": 1}, connection=None, debounce=debounce),
        await app.push_async("orders", {}, id=key, job_id="a", partition=key, priority=1,
                             delay=delay, headers={"a": 1}, connection=None, debounce=debounce))
    task.schedule({"to": "ada"}, cron="0 9 * * *", timezone="UTC", name="a", priority=1, job_id="a")
    task.schedule(every=delay)


async def follow(timeout: Duration | None) -> None:
    handle: queen.JobHandle[int] = campaign.enqueue(1)
    Read[str](handle.queue, handle.job_id)
    Read[int](handle.result(timeout), await handle.result_async(timeout=timeout),
              campaign_async.enqueue(1).result(), app.job("mail", "a").result())
    Read[bool](handle.duplicate, handle.signal("rating", 5), await handle.signal_async("pause"))
    Read[queen.JobStatus](handle.status(), await handle.status_async(), handle.cancel(),
                          await handle.cancel_async(), handle.retry(), await handle.retry_async())


async def work(grace: Duration, stop: asyncio.Event) -> None:
    app.work(concurrency=2, queues=["mail"], grace=grace, drain=True, health_file="alive",
             health_port=8080, health_host="localhost")
    await app.work_async(concurrency=2, queues=["mail"], grace=grace, drain=True, stop=stop)
    async with app.running(concurrency=2, queues=["mail"], grace=grace) as worker:
        Read[queen.Worker](worker)
        Read[bool](worker.healthy)
        worker.stop()
    app.close()


async def test(duration: Duration) -> None:
    with testing.capture(app) as jobs:
        Read[testing.Recorder](jobs)
        Read[list[testing.RecordedJob]](jobs.enqueued)
        jobs.run(raise_errors=False)
        await jobs.run_async(raise_errors=False)
        jobs.skip(duration)
        jobs.clear()
