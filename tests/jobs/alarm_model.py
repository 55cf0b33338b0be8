"""A simulated producer and worker for one queue, and the level that follows from what they did to its jobs.

Times are in minutes. The model reads nothing from the broker except the jobs that a pop returns.
"""
from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import takewhile
from typing import Any

from harness import DAY, Broker, Queue, fence

MINUTE = 60_000
ONSET = 1  # before it, every queue is healthy
Json = dict[str, Any]


@dataclass
class Job:
    number: int
    task: str
    key: str
    due: int
    state: str = "waiting"  # or running, failed, postponed, completed, dead, expired
    attempts: int = 0
    visible: float = 0
    ended: int | None = None


@dataclass(frozen=True)
class Cause:
    """`handler` returns an action and its delay. `queue` returns served, idle, absent or paused for a minute."""
    handler: Callable[[Job, int], tuple[str, float]] = lambda job, now: ("complete", 0)
    queue: Callable[[int], str] = lambda now: "served"
    options: Json = field(default_factory=dict)
    tasks: tuple[str, ...] = ("t",)
    slots: int = 1000
    shapes: tuple[str, ...] = ("tasks", "keyed", "ordered", "stream")
    tracked: bool = False


SHAPES: dict[str, Json] = {
    "tasks": {}, "keyed": {"keyed": True}, "ordered": {"ordering": "partition", "ackMode": "individual"},
    "stream": {"ordering": "partition"}}
# For each action, the job's next state and the fields of its ack.
ACTIONS: dict[str, tuple[str, Json | None]] = {
    "complete": ("completed", {"status": "completed"}),
    "fail": ("failed", {"status": "failed", "errorType": "AuthError", "error": "401"}),
    "unknown": ("failed", {"status": "postponed", "errorType": "UnknownTask"}),
    "hold": ("waiting", {"status": "postponed", "hold": "queue"}),
    "postpone": ("postponed", {"status": "postponed"}),
    "die": ("dead", {"status": "dlq", "errorType": "KeyError"}),
    "expire": ("expired", {"status": "dlq", "errorType": "Expired"}),
    "hang": ("running", None), "crash": ("failed", None), "fail a step": ("failed", None)}


class Simulation:
    def __init__(self, broker: Broker, cause: Cause, shape: str, per_minute: float, tolerated: int) -> None:
        self.broker, self.cause, self.per_minute, self.tolerated = broker, cause, per_minute, tolerated
        self.queue = Queue(broker, leaseTime=DAY // 1000, retryLimit=100, toleratedWaitSeconds=60 * tolerated,
                           **SHAPES[shape], **cause.options)
        self.is_ordered, self.is_stream = "ordering" in SHAPES[shape], shape == "stream"
        self.group = {"consumerGroup": "sink"} if self.is_stream else {}
        self.keys = ["Default"] if shape == "tasks" else ["a", "b"]
        self.jobs: list[Job] = []
        self.state, self.polled, self.failures = "served", 0, 0
        self.asked_until: float = 0  # the end of the last pause or first hold

    def produce(self, now: int) -> list[Json]:
        tasks, first = self.cause.tasks, len(self.jobs)
        self.jobs += [Job(n, tasks[n % len(tasks)], self.keys[n % len(self.keys)], now)
                      for n in range(first, 6 + int(now * self.per_minute))]
        return [self.queue.item(f"j{job.number}" if self.cause.tracked else None, payload=job.number,
                                partition=job.key, **self.name_of(job)) for job in self.jobs[first:]]

    def name_of(self, job: Job) -> Json:
        return {} if self.is_stream else {"taskName": job.task}

    def unfinished(self, key: str | None = None) -> list[Job]:
        return [job for job in self.jobs if job.ended is None and key in (None, job.key)]

    def action(self, job: Job, now: int) -> tuple[str, float]:
        return self.cause.handler(job, now) if now >= ONSET else ("complete", 0)

    def work(self, now: int) -> None:
        before, self.state = self.state, self.cause.queue(now) if now >= ONSET else "served"
        if (before == "paused") != (self.state == "paused"):
            self.broker.post(self.queue.path + ("/resume" if before == "paused" else "/pause"))
        if self.state == "paused":
            self.asked_until = now + 1
        if self.state != "absent":
            self.polled = now
        for key in self.keys if self.state == "served" else []:
            while self.run_batch(key, now):
                pass

    def run_batch(self, key: str, now: int) -> bool:
        """With ordering, a job that will not complete comes alone."""
        jobs = self.unfinished(key)
        ready = [job for job in jobs if job.visible <= now and job.state != "running"]
        if self.is_ordered and ready:
            ready = [] if ready[0] is not jobs[0] else list(
                takewhile(lambda job: self.action(job, now)[0] == "complete", jobs)) or jobs[:1]
        count = min(len(ready), self.cause.slots - sum(job.state == "running" for job in self.jobs))
        messages = self.queue.pop(key, batch=count, **self.group) if count else []
        if acks := [ack for message in messages if (ack := self.run(message, now))]:
            self.broker.post("/ack/batch", acknowledgments=acks, **self.group)
        return bool(messages)

    def run(self, message: Json, now: int) -> Json | None:
        job = self.jobs[message["data"]]
        action, delay = self.action(job, now)
        job.state, ack = ACTIONS[action]
        job.attempts += 1
        job.visible, delay_ms = now + delay, int(delay * MINUTE)
        self.failures += job.state in ("failed", "dead", "expired")
        if job.state in ("completed", "dead", "expired"):
            job.ended = now
        elif action == "hold" and self.asked_until <= self.progress():
            self.asked_until = job.visible
        elif action == "crash":
            self.broker.end_lease(message, delay_ms)
        elif action == "fail a step":
            self.broker.save(message, "reserve")
            self.broker.step(message, "save", name="charge", kind="attempt", attempts=job.attempts, durationMs=0,
                             timeoutMs=delay_ms, value={"classes": ["OSError"]})
            self.broker.step(message, "await", suspend=True, waits=[], timeoutMs=delay_ms)
        return ack and {**fence(message), **ack, **self.name_of(job), "durationMs": 50,
                        **({"delayMs": delay_ms} if delay else {})}

    def progress(self, task: str | None = None) -> int:
        return max(job.ended for job in self.jobs if job.ended is not None and task in (None, job.task))

    def overdue(self, now: float) -> list[Job]:
        return [job for job in self.unfinished() if now - max(job.due, self.asked_until) > (self.tolerated or 5)]

    def has_stopped(self, now: float) -> bool:
        """Whether work is overdue, and nothing has progressed within the tolerance."""
        is_deserted = self.state == "absent" and now - self.polled >= 2
        if is_deserted and not self.tolerated and any(job.visible <= now for job in self.unfinished()):
            return True
        if self.is_stream and not self.tolerated and any(job.state == "running" for job in self.jobs):
            return False  # without a task's history, a job may run for an hour
        overdue, old = self.overdue(now), now - (self.tolerated or 5)
        waiting = {job.key for job in overdue if job.state == "waiting" or is_deserted and job.visible <= now}
        for task in [None] if self.is_stream else self.cause.tasks:
            started = [job.key for job in overdue if job.state in ("running", "failed") and task in (None, job.task)]
            if self.progress(task) < old and (len(started) >= 5 or self.is_ordered and waiting & set(started)):
                return True
        return bool(waiting) and self.progress() < old

    def is_losing(self, now: int) -> bool:
        options = self.cause.options
        losses = [] if options.get("lossExpected") else ["dead"] if "ttl" in options else ["dead", "expired"]
        for task in self.cause.tasks:
            ended = [job for job in self.jobs if job.task == task and job.ended is not None and job.ended > now - 15]
            if sum(job.state in losses for job in ended) >= max(10, len(ended) / 2):
                return True
        return False

    def levels(self, now: int) -> set[str | None]:
        """The right levels. The broker may be three minutes late, and is never early."""
        if self.is_losing(now) or self.has_stopped(now - 3):
            return {"critical"}
        levels: set[str | None] = {"critical"} if self.has_stopped(now) else set()
        if self.state == "paused" or any(job.state in ("dead", "expired") for job in self.jobs):
            return levels | {"warning"}
        return levels | ({None, "warning"} if self.failures >= 3 or self.overdue(now) or any(
            job.state == "failed" for job in self.jobs) else {None})
