"""An application that calls what 0.3.0 added to the API."""
from pathlib import Path
from zoneinfo import ZoneInfo

import queen_broker as queen

from checks import Read

app = queen.App(track=True, strict=True, task_defaults={"timeout": None}, push_timeout="5s")
app.queue("orders", weights={"gold-*": 4})
app.consumer("events", timeout=None)(print)


@app.task(at_most_once=True, save_failures=False, timeout=None)
def charge(total: int) -> int:
    return total


@app.workflow(timeout="1h", backoff=("1s", "1m"))
def order() -> int:
    job = queen.current_job()
    call: queen.Call[int] = charge.call(job.step("total", lambda: 1, timeout="5s"))
    Read[queen.ReceivedMessage](job.receive("cart", ["add", "checkout"], timeout="1d"))
    job.sleep_until("due", "2030-01-01T00:00:00Z")
    job.children("all", [call], timeout="1h")
    return job.invoke("charge", call, timeout="1h")


@app.workflow(timeout=None)
async def order_async() -> int:
    job = queen.current_job()
    call = charge.call(await job.step_async("total", lambda: 1, timeout="5s"))
    Read[queen.ReceivedMessage](await job.receive_async("cart", "add", timeout="1d"))
    await job.children_async("all", [call], timeout="1h")
    return await job.invoke_async("again", order_async.call(), timeout="1h")


@app.on_failure(compensates=False)
@order.on_failure(compensates=True)
def refund(failed: queen.FailedJob) -> None:
    pass


order.schedule(cron="0 9 * * *", timezone=ZoneInfo("Europe/Rome"))


async def follow() -> int:
    handle = charge.options(at="2030-01-01T00:00:00Z", expires="1h").enqueue(1)
    Read[bool](handle.send("add", 1, id="a"), await handle.send_async("add", 1, id="a"))
    Read[list[queen.UnreadMessage]](handle.unread(), await handle.unread_async())
    handle.retry(restart=True, force=False)
    await handle.retry_async(restart=True, force=False)
    return handle.result("5s")


async def operate(queue: queen.Queue) -> None:
    Read[bool](queue.is_paused(), await queue.is_paused_async())
    Read[list[queen.WorkerInfo]](queue.workers(), await queue.workers_async())
    Read[list[queen.ListedJob]](queue.jobs(with_args=True), await queue.jobs_async(with_args=True))
    Read[int](queue.remove_waiting(), await queue.remove_waiting_async(),
              queue.clear_failed(task="order"), await queue.clear_failed_async(task="order"))


async def work() -> None:
    app.work(grace="30s", health_file=Path("alive"), log_jobs=True)
    await app.work_async(log_jobs=True)
    async with app.running(log_jobs=None):
        pass
