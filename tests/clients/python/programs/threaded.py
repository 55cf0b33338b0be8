"""Async tasks that pay in a thread, until the gate `pay` opens. `task` has their options."""
import asyncio
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor

from report import SETTINGS, emit, wait_for

from queen_broker import App, FailedJob, current_job

app = App()
task = app.task(queue=SETTINGS["queue"], track=True, **SETTINGS.get("task", {}))
one_thread = ThreadPoolExecutor(1)


def pay(way: str) -> None:
    emit("paying", way=way)
    wait_for("pay")
    emit("paid", way=way)


async def to_thread(way: str) -> None:
    await asyncio.to_thread(pay, way)


async def loop(way: str) -> None:
    while True:
        await asyncio.to_thread(pay, way)


async def group(way: str) -> None:
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(asyncio.to_thread(pay, way))


async def executor(way: str) -> None:
    """The second call has not started when the handler is cancelled, so it never does."""
    calls = [asyncio.get_running_loop().run_in_executor(one_thread, pay, way) for _ in range(2)]
    await asyncio.wait_for(asyncio.gather(*calls), 3600)


async def abandons(way: str) -> None:
    asyncio.get_running_loop().run_in_executor(None, pay, way)
    raise RuntimeError("the handler has given up")


@task
async def card(way: str) -> None:
    try:
        await globals()[way](way)
    except asyncio.CancelledError:
        emit("cancelled", way=way)
        raise


@card.on_failure
def refund(failed: FailedJob) -> None:
    emit("hook", way=failed.args["way"])


@app.workflow(queue=SETTINGS["queue"])
def order(way: str) -> None:
    job = current_job()
    job.race("way", {"card": lambda: job.invoke("card", card.call(way), cancel_on_timeout=True),
                     "wallet": lambda: job.wait_for("wallet")})
    emit("wallet", way=way)


@app.workflow(queue=SETTINGS["queue"], backoff=(0, 0))
async def overruns(way: str) -> None:
    try:
        await current_job().step_async("card", lambda: to_thread(way), timeout=0.1)
    except asyncio.CancelledError:
        emit("cancelled", way=way)
        raise


@task
async def in_process(n: int) -> int:
    with ProcessPoolExecutor(1) as pool:
        return await asyncio.get_running_loop().run_in_executor(pool, abs, n)


@task
async def other() -> None:
    emit("other")
