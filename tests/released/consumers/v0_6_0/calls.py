"""An application that calls what 0.6.0 added to the API."""
from collections.abc import AsyncIterator, Iterator
from datetime import datetime, timedelta

import queen_broker as queen

from checks import Read

app = queen.App(store_logs=True)
tracking = queen.App(track=True, store_logs=False)


@app.task(track=True)
def answer(question: str) -> int:
    queen.current_job().write({"token": question})
    return 1


@app.workflow(queue="carts")
def cart(items: list[str]) -> list[str]:
    queen.current_job().continue_with(items=items, self=1)


@app.workflow(queue="chats")
async def chat(turns: int) -> int:
    await queen.current_job().continue_with_async(turns=turns + 1)


@app.fallback("plugins")
def unknown(job: queen.Job) -> str | None:
    return job.task


@app.fallback("scripts", timeout="1m", retries=3, backoff=(1, 60), expires=timedelta(hours=1))
async def unknown_async(job: queen.Job) -> None:
    pass


async def tell(handle: queen.JobHandle[list[str]]) -> None:
    Read[bool](handle.send("add", "pen", id="1", start=cart.call(items=[])),
               await handle.send_async("add", start=cart.call(items=[])),
               handle.send("add", start=None))


async def follow(handle: queen.JobHandle[int]) -> None:
    Read[Iterator[queen.OutputEntry]](handle.output(), handle.output(1), handle.output(after=1))
    Read[AsyncIterator[queen.OutputEntry]](
        handle.output_async(), handle.output_async(1), handle.output_async(after=1))
    Read[list[queen.LogLine]](handle.logs(), await handle.logs_async())


async def move(handle: queen.JobHandle[int], at: datetime) -> None:
    Read[queen.JobStatus](
        handle.status(with_args=True), await handle.status_async(with_args=True),
        handle.reschedule(delay="1h"), await handle.reschedule_async(delay=timedelta(hours=1)),
        handle.reschedule(at=at), await handle.reschedule_async(at=at))


def work(ready_path: str | None) -> None:
    app.work(health_port=8080, ready_path=ready_path)
