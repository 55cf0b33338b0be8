"""Prints the database's CPU time for the progress checks of 1,000 queues, as a share of one core.

With --alert, every queue has alertAfterSeconds.
"""
import sys
import unittest
from pathlib import Path

from clock import Clock
from harness import DAY, Broker, Queue, fence, suspension

QUEUES, WORKERS, SUSPENDED = 1000, 100, 10_000
INTERVAL_MS, REFRESHES = 10_000, 30  # each state lasts five minutes


def measure(clock: Clock, title: str) -> None:
    """The checks read the statistics of one refresh, whose own cost is left out."""
    session = clock.session
    session.run(f"set jit = off; select queen.refresh_stats_step_v1(null, {2 * QUEUES}); "
                "select queen.check_progress_v2()")
    times = Path(f"/proc/{session.run('select pg_backend_pid()')}/schedstat")
    before = int(times.read_text().split()[0])
    for _ in range(REFRESHES):
        clock.advance(INTERVAL_MS)
        session.run("select queen.check_progress_v2()")
    ms = (int(times.read_text().split()[0]) - before) / 1e6 / REFRESHES
    found = session.run("select count(*) from queen.group_progress where conditions <> '{}'")
    print(f"{title}: {ms:.1f} ms per refresh, {ms / INTERVAL_MS:.2%} of a core, {found} with a condition", flush=True)


def hang(broker: Broker, queues: list[Queue]) -> None:
    """Gives each queue an hour of history, 10 running jobs and 40 waiting ones."""
    broker.sql("""
        insert into queen.task_minutes
        select id, date_trunc('minute', queen._clock()) - n * interval '1 minute', 9, 0, 0, 9, 450, 50, 0, 0, 't', ''
        from generate_series(1, 60) n, queen.queues order by n desc""")
    for worker in range(WORKERS):
        own, jobs = queues[worker::WORKERS], []
        broker.post("/push", items=[queue.item(None, taskName="t") for queue in own] * 50)
        for queue in own:
            first = queue.pop(batch=10, consumerId=f"w{worker}")[0]
            jobs.append({**fence(first), "queue": queue.name, "taskName": "t"})
        broker.post("/workers", id=f"w{worker}", queues=[{"name": queue.name} for queue in own], jobs=jobs)


def suspend(broker: Broker, queue: Queue) -> None:
    for first in range(0, SUSPENDED, 100):
        broker.post("/push", items=[queue.item(f"j{first + n}", taskName="t") for n in range(100)])
        broker.post("/steps", items=[{**fence(job), **suspension("approval")} for job in queue.pop(batch=100)])


def main() -> None:
    broker = Broker("statistics: {interval: 1h}", durable=True)
    clock = Clock(broker)
    options = {"alertAfterSeconds": 300} if "--alert" in sys.argv else {}
    queues = [Queue(broker, leaseTime=DAY // 1000, **options) for _ in range(QUEUES)]
    measure(clock, "No backlog")
    hang(broker, queues)
    measure(clock, "Every queue has a backlog")
    measure(clock, "Every queue stalls at once")
    measure(clock, "Every queue is stalled")
    suspend(broker, Queue(broker))
    measure(clock, f"The same, and {SUSPENDED} suspended jobs")


if __name__ == "__main__":
    try:
        main()
    finally:
        unittest.doModuleCleanups()
