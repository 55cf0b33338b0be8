"""A simulated producer and worker for one queue. They record what they do to its jobs. Times are in minutes.

They read nothing from the broker except the jobs that a pop returns.
"""
from base64 import b64encode
from itertools import takewhile
from math import ceil

from alarm_causes import DONE, FIRST, SHAPES, Action, Cause, Job, Json
from harness import DAY, HOUR, Broker, Queue, fence

MINUTE = 60_000
ONSET = 1  # before it, every queue is healthy
# For each action, the job's next state and the fields of its ack.
ACTIONS: dict[str, tuple[str, Json | None]] = {
    "complete": ("completed", {"status": "completed"}),
    "fail": ("failed", {"status": "failed", "errorType": "AuthError", "error": "401"}),
    "unknown": ("failed", {"status": "postponed", "errorType": "UnknownTask"}),
    "hold": ("waiting", {"status": "postponed", "hold": "queue"}),
    "hold the key": ("waiting", {"status": "postponed", "hold": "partition"}),
    "postpone": ("postponed", {"status": "postponed"}),
    "die": ("dead", {"status": "dlq", "errorType": "KeyError"}),
    "expire": ("expired", {"status": "dlq", "errorType": "Expired"}),
    "crash": ("failed", None), "fail a step": ("failed", None), "suspend": ("suspended", None),
    **dict.fromkeys(["hang", "run", "time out", "report", "retry a step"], ("running", None))}
# How the actions that have a duration end.
ENDINGS: dict[str, Action] = {"run": DONE, "time out": ("fail", 0.5)}


class Simulation:
    def __init__(self, broker: Broker, cause: Cause, shape: str, per_minute: float, tolerated: int) -> None:
        self.broker, self.cause, self.per_minute, self.tolerated = broker, cause, per_minute, tolerated
        self.queue = Queue(broker, leaseTime=DAY // 1000, retryLimit=100, toleratedWaitSeconds=60 * tolerated,
                           **SHAPES[shape])
        self.notices = Queue(broker, broker.post(self.queue.path + "/notices")["queue"]) if cause.hook else None
        self.is_ordered, self.is_stream = "ordering" in SHAPES[shape], shape == "stream"
        self.group = {"consumerGroup": "sink"} if self.is_stream else {}
        self.keys = ["Default"] if shape == "tasks" else ["a", "b"]
        self.jobs: list[Job] = []
        self.running: dict[int, tuple[Json, str]] = {}  # the message and the action, by the job's number
        self.attempts: list[tuple[int, Job, str]] = []  # when each ended, and with which action
        self.state, self.polled, self.starts_left, self.is_skipping = "served", 0, 0, False
        self.asked_until: float = 0  # the end of the last pause, first hold or wait for a batch
        self.held_keys: set[str] = set()

    def unfinished(self, key: str | None = None) -> list[Job]:
        return [job for job in self.jobs if job.ended is None and job.state != "suspended" and key in (None, job.key)]

    def progress(self, task: str | None = None) -> int:
        return max(job.progressed for job in self.jobs if task in (None, job.task))

    def name_of(self, job: Job) -> Json:
        return {} if self.is_stream else {"taskName": job.task}

    def produce(self, now: int) -> list[Json]:
        """Returns the items to push."""
        if now >= ONSET and self.cause.scheduled:
            self.follow_schedule(now)
            return []
        total = FIRST + (int(self.cause.arrived(now) * self.per_minute) if now >= ONSET else 0)
        return [self.add_job(number, now) for number in range(len(self.jobs), total)]

    def add_job(self, number: int, now: int) -> Json:
        cause, delay = self.cause, self.cause.delay if now >= ONSET else 0
        job = Job(number, cause.tasks[number % len(cause.tasks)], self.keys[cause.key(number) % len(self.keys)],
                  now + delay, cause.priority(number), visible=now + delay)
        self.jobs.append(job)
        optional = {"priority": job.priority, "delayMs": delay * MINUTE}
        return self.queue.item(f"j{number}" if cause.tracked else None, payload=number, partition=job.key,
                               **self.name_of(job), **{name: value for name, value in optional.items() if value})

    def follow_schedule(self, now: int) -> None:
        """A payload is an index of `jobs`, and the schedule's job is always the last."""
        self.is_skipping = bool(self.unfinished())
        if now == ONSET:
            self.broker.post("/timers", operations=[{
                "op": "schedule", "queue": self.queue.name, "partition": self.keys[0], "timerKey": "sync", "txn": "s",
                "payload": b64encode(b"-1").decode(), "everyMs": MINUTE, "jobId": "j", "taskName": "t"}])
        elif not self.is_skipping:
            self.jobs.append(Job(len(self.jobs), "t", self.keys[0], now))

    def work(self, now: int) -> None:
        if now == ONSET and self.cause.options:
            self.queue.configure(**self.cause.options)
        self.enter(self.cause.queue(now) if now >= ONSET else "served", now)
        self.acknowledge([self.keep_running(*each, now) for each in list(self.running.values())])
        pace = self.cause.capacity * self.per_minute
        self.starts_left = ceil(now * pace) - ceil((now - 1) * pace) if now >= ONSET else FIRST
        for key in sorted(self.keys, key=self.last_start) if self.state == "served" else []:
            while self.run_batch(key, now):
                pass
        if self.notices and any(job.state == "dead" and job.ended == now for job in self.jobs):
            delay = {"delayMs": HOUR} if self.cause.hook == "failed" else {}
            self.broker.ack(self.notices.take(), self.cause.hook, **delay)
        if self.cause.retention:
            self.apply_retention(now)

    def enter(self, state: str, now: int) -> None:
        if (self.state == "paused") != (state == "paused"):
            self.broker.post(self.queue.path + ("/pause" if state == "paused" else "/resume"))
        if state == "paused":
            self.asked_until = now + 1
        elif state == "batch" and self.unfinished():
            self.asked_until = self.unfinished()[0].due + self.cause.batch_wait
        elif state == "stopped" != self.state:
            self.broker.post("/workers", id=self.queue.name, stopped=True, queues=[{"name": self.queue.name}])
        if state not in ("absent", "stopped"):
            self.polled = now
        self.state = state

    def report_wait(self) -> None:
        if self.state in ("batch", "endpoint", "slots"):
            name = {"name": self.group["consumerGroup"]} if self.group else {}
            self.broker.post("/workers", id=self.queue.name, queues=[{"name": self.queue.name, "groups": [
                {**name, "waitsFor": self.state, "waitMs": self.cause.batch_wait * MINUTE}]}])

    def apply_retention(self, now: int) -> None:
        self.broker.sql(f"select queen.log_retention_step_v1(id, queen._clock() - interval '{self.cause.retention} min'"
                        f", null, 1000, 'retention') from {self.queue.partitions} p")
        for job in self.unfinished():
            if job.due < now - self.cause.retention:
                job.state, job.ended = "removed", now

    def last_start(self, key: str) -> int:
        return max((job.started for job in self.jobs if job.key == key), default=0)

    def action(self, job: Job, now: int) -> Action:
        return self.cause.handler(job, now) if now >= ONSET else DONE

    def run_batch(self, key: str, now: int) -> bool:
        """With ordering, a job that will not complete comes alone."""
        jobs, top = self.unfinished(key), max((job.priority for job in self.unfinished()), default=0)
        ready = [job for job in jobs if job.visible <= now and job.state != "running" and job.priority == top]
        if self.is_ordered and ready:
            ready = [] if ready[0] is not jobs[0] else list(
                takewhile(lambda job: self.action(job, now) == DONE, jobs)) or jobs[:1]
        count = min(len(ready), self.cause.slots - len(self.running), self.starts_left)
        messages = self.queue.pop(key, batch=count, **self.group) if count else []
        self.starts_left -= len(messages)
        self.acknowledge([self.start(message, now) for message in messages])
        return bool(messages)

    def acknowledge(self, results: list[Json | None]) -> None:
        if acks := [ack for ack in results if ack]:
            self.broker.post("/ack/batch", acknowledgments=acks, **self.group)

    def start(self, message: Json, now: int) -> Json | None:
        job = self.jobs[message["data"]]
        action = self.action(job, now)
        job.attempts, job.started = job.attempts + 1, now
        return self.apply(message, *action, now)

    def keep_running(self, message: Json, action: str, now: int) -> Json | None:
        job = self.jobs[message["data"]]
        if action == "report":
            self.broker.step(message, "progress", value=now)
            job.progressed = now
        elif action == "retry a step":
            self.fail_step(message, attempts=now - job.started)
            self.attempts.append((now, job, "fail a step"))
        elif action in ENDINGS and job.visible <= now:
            del self.running[job.number]
            return self.apply(message, *ENDINGS[action], now)
        return None

    def fail_step(self, message: Json, **fields: int) -> None:
        self.broker.step(message, "save", name="charge", kind="attempt", value={"classes": ["OSError"]}, **fields)

    def apply(self, message: Json, action: str, delay: float, now: int) -> Json | None:
        """Returns the ack, if the action has one."""
        job = self.jobs[message["data"]]
        job.state, ack = ACTIONS[action]
        job.visible, delay_ms = now + delay, int(delay * MINUTE)
        if job.state == "running":
            self.running[job.number] = message, action
            return None
        job.duration = now - job.started if now >= ONSET else self.cause.usual
        self.attempts.append((now, job, action))
        if job.state in ("completed", "dead", "expired"):
            job.ended = job.progressed = now
        elif action in ("hold", "hold the key"):
            self.held_keys |= set(self.keys) if action == "hold" else {job.key}
            if self.held_keys == set(self.keys) and self.asked_until <= self.progress():
                self.asked_until = job.visible
        elif action == "suspend":
            self.broker.wait(message, "approval")
            job.progressed = now
        elif action == "crash":
            self.broker.end_lease(message, delay_ms)
        elif action == "fail a step":
            self.broker.save(message, "reserve")
            self.fail_step(message, attempts=job.attempts, durationMs=0, timeoutMs=delay_ms)
            self.broker.step(message, "await", suspend=True, waits=[], timeoutMs=delay_ms)
        return ack and {**fence(message), **ack, **self.name_of(job), "waitMs": (job.started - job.due) * MINUTE,
                        **({} if job.duration is None else {"durationMs": int(job.duration * MINUTE) or 50}),
                        **({"delayMs": delay_ms} if delay else {})}
