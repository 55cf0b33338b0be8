"""soaking.py PLAN: the same application as soaking.mjs."""
import asyncio
import json
import re
import sys
import threading
from collections.abc import Callable
from datetime import datetime, timedelta, timezone
from time import monotonic, sleep
from typing import Any

from queen_broker import (
    App,
    BrokerError,
    FailedJob,
    Limit,
    PermanentError,
    Postpone,
    Throttled,
    current_job,
)
from tally import emit

TICK = 0.1
HOUR = 3600

plan = json.loads(sys.argv[1])
QUEUE, LIMITED, EXPIRING = (plan["queues"][kind] for kind in ("main", "limited", "expiring"))
options = {re.sub("[A-Z]", r"_\g<0>", name).lower(): value
           for name, value in plan["options"].items()}


def limit(running: int, rate: int, burst: int) -> Limit:
    return Limit(running=running, rate=f"{rate}/s", burst=burst)


app = App(plan["url"], name="soak-python", push_timeout=plan["timeout"])
app.queue(QUEUE, **options)
app.queue(EXPIRING, ttl=2, **options)
app.queue(LIMITED, limit=limit(**plan["queueLimit"]), limit_per_key=limit(**plan["keyLimit"]),
          **options)
once: set[tuple[int, str]] = set()


class Declined(Exception):
    pass


def effect(n: int, name: str) -> str:
    emit("effect", n=n, name=name)
    return name


def fail_once(n: int, name: str, error: BaseException) -> None:
    if (n, name) not in once:
        once.add((n, name))
        effect(n, name)
        raise error
    once.remove((n, name))


def run(n: int) -> str:
    return effect(n, "done")


plain = app.task(queue=QUEUE, name="plain")(run)
tracked = app.task(queue=QUEUE, name="tracked", track=True)(run)
late = app.task(queue=QUEUE, name="late")(run)
unwanted = app.task(queue=QUEUE, name="unwanted", track=True)(run)


@app.task(queue=QUEUE)
def flaky(n: int) -> None:
    fail_once(n, "failed", RuntimeError("the first attempt fails"))
    run(n)


@app.task(queue=QUEUE, track=True)
def dying(n: int) -> None:
    fail_once(n, "failed", RuntimeError("the first attempt fails"))
    run(n)
    raise PermanentError("the second attempt fails for good")


@app.task(queue=EXPIRING)
def stale(n: int) -> None:
    raise Postpone(HOUR)


@app.task(queue=QUEUE)
async def part(n: int, index: int) -> None:
    effect(n, f"part {index}")


@app.task(queue=QUEUE)
def approve(n: int) -> None:
    effect(n, "approve")
    try:
        app.job(QUEUE, f"order-{n}").signal("review", "approved")
    except BrokerError as error:
        if error.status != 409:  # a resent signal can arrive after the order's end
            raise


@app.workflow(queue=QUEUE)
def order(n: int) -> None:
    def card() -> None:
        effect(n, "card")
        raise Declined()

    def pack() -> None:
        fail_once(n, "pack failed", RuntimeError("the step's first attempt fails"))
        effect(n, "pack")

    job = current_job()
    try:
        job.step("card", card)
    except Declined:
        job.step("wallet", lambda: effect(n, "wallet"))
    job.step("pack", pack, retries=1, backoff=(2, 2))
    job.step("ask", lambda: approve.options(delay=n % 3).enqueue(n).id)
    review = job.wait_for("review")
    done = job.children("parts", lambda: [part.call(n, index) for index in range(plan["children"])])
    job.sleep("rest", 1)
    job.step("ship", lambda: effect(n, f"ship {done.completed} {review}"))


@app.task(queue=QUEUE)
def cancel(n: int) -> None:
    effect(n, "cancel")
    app.job(QUEUE, f"trip-{n}").cancel()


@app.workflow(queue=QUEUE)
def leg(n: int) -> None:
    current_job().step("ask", lambda: cancel.options(delay=n % 3).enqueue(n).id)
    current_job().wait_for("never")


@app.workflow(queue=QUEUE)
def trip(n: int) -> None:
    current_job().step("reserve", lambda: effect(n, "reserve"))
    current_job().children("legs", [leg.call(n)])


@app.task(queue=LIMITED, key=lambda key, **_: key)
def sync(n: int, index: int, key: str) -> None:
    emit("start", n=n, index=index, key=key)
    sleep(0.1)
    emit("stop", key=key)
    if index == plan["throttled"]:
        fail_once(n, "throttled", Throttled(plan["throttleSeconds"]))
    effect(n, f"sync {index}")
    if index == plan["dying"]:
        raise PermanentError("a dead letter keeps its key")


@app.task(queue=QUEUE)
def tick() -> None:
    emit("tick")


@app.on_failure
def ended(job: FailedJob) -> None:
    saved = ", reserved" if "reserve" in job.steps else ""
    effect(job.args["n"], f"{job.task}: {job.state}, {job.cause}{saved}")


async def enqueue_wave(n: int) -> None:
    wave = n // (plan["rate"] * plan["waveSeconds"])
    await asyncio.gather(*(
        sync.enqueue_async(n, index, f"{key}-{wave % (plan['keyWaves'] + key) if key else wave}")
        for index, key in enumerate(plan["waveKeys"])))


async def enqueue_unwanted(n: int) -> None:
    await (await unwanted.options(delay=HOUR).enqueue_async(n)).cancel_async()


PRODUCERS: dict[str, Callable[[int], Any]] = {
    "plain": lambda n: plain.options(priority=0 if n % 7 else n % 6).enqueue_async(n),
    "tracked": lambda n: tracked.options(priority=0 if n % 7 else n % 6).enqueue_async(n),
    "flaky": flaky.enqueue_async,
    "dying": dying.enqueue_async,
    "late": lambda n: late.options(
        expires=datetime.now(timezone.utc) - timedelta(hours=1)).enqueue_async(n),
    "stale": stale.enqueue_async,
    "unwanted": enqueue_unwanted,
    "order": lambda n: order.options(job_id=f"order-{n}").enqueue_async(n),
    "trip": lambda n: trip.options(job_id=f"trip-{n}").enqueue_async(n),
    "wave": enqueue_wave,
}


async def enqueue(n: int) -> None:
    is_wave = n % (plan["rate"] * plan["waveSeconds"]) == 0
    kind = "wave" if is_wave else plan["mix"][n % len(plan["mix"])]
    emit("enqueue", n=n, kind=kind)
    await PRODUCERS[kind](n)


async def produce() -> None:
    began, due = monotonic(), range(0)
    while due.stop < plan["rate"] * plan["seconds"]:
        due = range(due.stop, int(plan["rate"] * min(monotonic() - began, plan["seconds"])))
        await asyncio.gather(*map(enqueue, due))
        await asyncio.sleep(TICK)


tick.schedule(every=5)
threading.Thread(target=asyncio.run, args=[produce()], daemon=True).start()
app.work(concurrency=24, log_jobs=False)
