"""An application that calls what 0.4.0 added to the API."""
from collections.abc import Sequence
from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

import queen_broker as queen

from checks import Read

app = queen.App(guess_races=False)


@app.task(track=True, delay="5s")
def charge(total: int) -> int:
    return total


@app.task(track=True, batch=queen.Batch(100))
def index(jobs: list[queen.Job]) -> list[int]:
    jobs[0].fail(ValueError("text"))
    jobs[1].fail("text")
    return [job.args["total"] for job in jobs]


@app.consumer("events", group="audit", retries=3, backoff=("1s", "1m"), start="all")
def audit(job: queen.Job) -> None:
    job.emit("audited", {"total": 1}, partition=7, headers={"source": "audit"})


@app.consumer("events", group="totals", start=datetime.now(), batch=queen.Batch(100))
async def add_up(jobs: list[queen.Job]) -> None:
    jobs[0].emit("totals", len(jobs))


@app.workflow(delay=timedelta(seconds=5), interruptible=True, resume_priority=1)
def order() -> int:
    job = queen.current_job()
    job.progress("begun", wait=True)
    Read[queen.Winner](job.race("first", {"paid": lambda: job.wait_for("paid")}))
    job.children("all", [charge.call(1)], "1h", cancel_on_timeout=True)
    return job.invoke("charge", charge.call(1), "1h", cancel_on_timeout=True)


@app.workflow()
async def order_async() -> int:
    job = queen.current_job()
    await job.progress_async("begun", wait=True)
    Read[queen.Winner](await job.race_async("first", {"paid": lambda: job.wait_for_async("paid")}))
    await job.children_async("all", [charge.call(1)], "1h", cancel_on_timeout=True)
    return await job.invoke_async("charge", charge.call(1), "1h", cancel_on_timeout=True)


def enqueue() -> None:
    Read[queen.JobHandle[int]](charge.options(job_id="a", reuse=False).enqueue(1))
    index.enqueue(total=1)


async def schedule(schedules: queen.Schedules = charge.schedules) -> None:
    schedules.set("a", {"total": 1}, cron="0 9 * * *", timezone=ZoneInfo("Europe/Rome"))
    await schedules.set_async("a", cron="0 9 * * *", timezone="Europe/Rome")
    schedules.set("b", every="1h")
    await schedules.set_async("b", {"total": 1}, every=3600)
    Read[queen.StoredSchedule | None](schedules.get("a"), await schedules.get_async("a"))
    Read[Sequence[queen.StoredSchedule]](schedules.list(after="a", limit=1),
                                         await schedules.list_async(after="a", limit=1))
    schedules.run("a")
    await schedules.run_async("a")
    Read[bool](schedules.remove("a"), await schedules.remove_async("a"))


def searched(jobs: int) -> None:
    pass


async def search(queue: queen.Queue) -> None:
    args = {"total": 1}
    Read[list[queen.FoundJob]](
        queue.find(args=args, task="charge", state="finished", limit=1, progress=searched),
        await queue.find_async(args=args, task="charge", state="dead", limit=1, progress=searched))
    Read[queen.Removal](
        queue.remove_matching(args=args, task="charge", dry_run=True, progress=searched),
        await queue.remove_matching_async(args=args, task="a", dry_run=True, progress=searched))


async def operate(queue: queen.Queue) -> None:
    group: queen.Group = queue.group("audit")
    Read[str](group.name)
    Read[queen.GroupCounts](group.counts(), await group.counts_async())
    Read[list[queen.DeadLetter]](group.dead_letters(limit=1),
                                 await group.dead_letters_async(limit=1))
    Read[int](group.retry_failed(), await group.retry_failed_async(),
              group.clear_failed(), await group.clear_failed_async())
    group.seek("new")
    group.seek("2030-01-01T00:00:00Z")
    await group.seek_async(datetime.now())


async def work() -> None:
    labels, queues = {"region": "eu"}, ["urgent", "default"]
    app.work(concurrency=None, labels=labels, slots=4, queue_order=queues)
    await app.work_async(concurrency=None, labels=labels, slots=4, queue_order=queues)
    async with app.running(concurrency=None, labels=labels, slots=4, queue_order=queues):
        pass
