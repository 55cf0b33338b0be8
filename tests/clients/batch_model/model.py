"""model.py SEEDS: prints the results of each case for each seed. README.md has the method."""
import asyncio
import heapq
import itertools
import json
import logging
import math
import random
import sys
import time
from collections import defaultdict, deque
from pathlib import Path
from types import SimpleNamespace

REQUEST, END = 0.02, 4000  # seconds
DEFAULTS = {"jobs": [], "steady": [], "shuffled": False, "partitions": 0, "down": 0,
            "retries": 9, "backoff": 5, "size": 100, "wait": 0, "slots": 10, "drain": False,
            "failure": 0.005, "success": 0.005}


class Clock:
    """Stands for the time and the event loop."""

    def __init__(self):
        self.now, self.events, self._order = 0.0, [], itertools.count()

    def call_later(self, delay, function, *args):
        call = [function, *args]
        heapq.heappush(self.events, (self.now + max(delay, 1e-6), next(self._order), call))
        return SimpleNamespace(cancel=call.clear)

    def step(self):
        self.now, _, call = heapq.heappop(self.events)
        if call:
            call[0](*call[1:])


clock = Clock()


class Broker:
    def __init__(self, case):
        self.jobs = []
        self.open = defaultdict(int)  # by kind
        self._case = case
        self._partitions = defaultdict(deque)
        self._leased = defaultdict(int)
        self._due, self._ready = [], []

    def push(self, kind, index):
        partition = f"p{index % self._case.partitions}" if self._case.partitions else "Default"
        job = SimpleNamespace(offset=len(self.jobs), kind=kind, partition=partition, failures=0,
                              pushed=clock.now, due=clock.now, ended=None, is_dead=False)
        self.jobs.append(job)
        self.open[kind] += 1
        if self._case.partitions:
            self._partitions[partition].append(job)
        if len(self._partitions[partition]) <= 1:
            self._offer(job)

    def has_due_jobs(self):
        return self._ready or self._due and self._due[0][0] <= clock.now

    def pop(self, count):
        """Returns a list of jobs for each ordered partition, or else for each job."""
        while self._due and self._due[0][0] <= clock.now:
            heapq.heappush(self._ready, heapq.heappop(self._due)[1])
        sequences = []
        while self._ready and count > 0:
            job = self.jobs[heapq.heappop(self._ready)]
            jobs = list(itertools.islice(self._partitions[job.partition], count)) or [job]
            sequences.append(jobs)
            self._leased[job.partition] += len(jobs)
            count -= len(jobs)
        return sequences

    def ack(self, offset, outcome):
        job, status = self.jobs[offset], outcome["status"]
        job.failures += status == "failed"
        job.is_dead = job.failures > self._case.retries
        job.due = clock.now + outcome.get("delayMs", 0) / 1000
        partition = self._partitions[job.partition]
        if status == "completed" or job.is_dead:
            job.ended = clock.now
            self.open[job.kind] -= 1
            assert not partition or partition.popleft() is job, "an ack is out of order"
        elif not partition:
            self._offer(job)
        self._leased[job.partition] -= 1
        if partition and not self._leased[job.partition]:
            self._offer(partition[0])

    def _offer(self, job):
        heapq.heappush(self._due, (job.due, job.offset))


class Worker:
    """Stands for the fetcher, the acks and the runner of one real pool."""

    free, queue_holds = 10**6, 0

    def __init__(self, case, broker):
        from queen_broker import App, Batch
        from queen_broker.protocol.queues import QueueSettings
        from queen_broker.worker import WorkerOptions
        from queen_broker.worker.run.slots import SharedSlots
        from queen_broker.worker.schedule import pool, turns

        self.pending = self.failed_calls = 0
        self._case, self._broker, self._busy_at = case, broker, 0
        self._settings = QueueSettings(ordered=bool(case.partitions), cumulative=False)
        app = App()
        policy = {"batch": Batch(case.size, wait=case.wait), "backoff": (case.backoff, 3600),
                  "retries": case.retries}
        if case.partitions:
            app.consumer("q", group="g", **policy)(lambda jobs: None)
        else:
            app.task(queue="q", name="store", **policy)(lambda jobs: None)
        if any(each[0] == "mail" for each in case.steady):
            app.task(queue="q", name="mail")(lambda: None)
        state = SimpleNamespace(
            options=WorkerOptions(drain=case.drain, concurrency=case.slots), loop=clock,
            stopped=False, notify=lambda: None, transport=SimpleNamespace(failing=False))
        shared = pool.Shared(state, SimpleNamespace(link=None, on_overrun=[]), self,
                             turns.Turns(SharedSlots(self, None), state.options, 1))
        pool.Acks = lambda *_: self
        self._pool = pool.Pool(shared, app._registry.subscriptions[0], None)
        self._poll()

    @property
    def has_drained(self):
        return self._case.drain and clock.now > self._busy_at + 1

    def start(self, call, owner):
        kinds = {self._broker.jobs[job.offset].kind for job in call.job.batch or [call.job]}
        fails = "bad" in kinds or "good" in kinds and clock.now < self._case.down
        self.failed_calls += fails
        call.started_at = clock.now
        clock.call_later(self._case.failure if fails else self._case.success,
                         owner.returned, call, {"status": "failed" if fails else "completed"})

    def add(self, job, outcome):
        self.pending += 1
        clock.call_later(REQUEST, self._confirm, job, outcome)

    def complete(self, jobs):
        for job in jobs:
            self.add(job, {"status": "completed"})

    def release(self, jobs):
        for job in jobs:
            self.add(job, {"status": "postponed"})

    def _confirm(self, job, outcome):
        self.pending -= 1
        self._broker.ack(job.offset, outcome)

    def _poll(self):
        from queen_broker.worker.fetch.demand import demand

        clock.call_later(REQUEST, self._poll)
        pool = self._pool
        if self._broker.has_due_jobs() and (count := demand(pool, False)) > 0:
            self._deliver(self._broker.pop(count), count)
        elif self._case.drain and demand(pool, False) > 0:
            pool.batches.flush()
            pool.scheduler.fill()
        if self._case.drain and (not pool.idle or pool.batches.gate.expects_jobs()):
            self._busy_at = clock.now

    def _deliver(self, popped, demand):
        from queen_broker.worker.common.delivery import Delivery

        messages = {job.offset: to_message(job) for jobs in popped for job in jobs}
        lease = SimpleNamespace(
            granted_at=clock.now, stale_at=math.inf, mean_bytes=200, is_limited=False, live=True,
            partitions={jobs[0].partition for jobs in popped},
            original=lambda _, offset: messages[offset])
        sequences = [[Delivery("q", messages[job.offset], lease, self._settings)
                      for job in reversed(jobs)] for jobs in popped]
        self._pool.batches.note_pop(sequences, demand)
        self._pool.scheduler.add(sequences, lease)


def to_message(job):
    return {"deliveryAttempt": job.failures + 1, "failures": job.failures, "offset": job.offset,
            "partition": job.partition, "partitionId": job.partition,
            "transactionId": str(job.offset),
            "createdAt": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(job.pushed)),
            "data": {"task": "mail" if job.kind == "mail" else "store", "args": {}}}


def simulate(case, seed):
    clock.now, clock.events = 0.0, []
    random.seed(seed)
    broker = Broker(case)
    kinds = [kind for kind, count in case.jobs for _ in range(count)]
    if case.shuffled:
        random.shuffle(kinds)
    for index, kind in enumerate(kinds):
        broker.push(kind, index)
    for kind, rate, until in case.steady:
        for index in range(until * rate):
            clock.call_later(index / rate, broker.push, kind, index)
    worker = Worker(case, broker)
    last_push = max((each[2] for each in case.steady), default=0)
    awaited = ["good", "mail", *["bad"] * ("bad" in case.atMost)]
    while clock.now < END and not worker.has_drained:
        if not case.drain and clock.now >= last_push and not any(map(broker.open.get, awaited)):
            break
        clock.step()

    def longest(kind):
        return max(((job.ended or END) - job.pushed for job in broker.jobs if job.kind == kind),
                   default=0)

    return {"dead": sum(job.is_dead for job in broker.jobs if job.kind == "good"),
            "left": broker.open["good"], "calls": worker.failed_calls,
            **{kind: longest(kind) for kind in ("good", "bad", "mail")}}


if __name__ == "__main__":
    time.monotonic = time.time = lambda: clock.now  # before the library imports them
    asyncio.get_running_loop = lambda: clock
    logging.disable(logging.CRITICAL)
    cases = json.loads(Path(__file__).with_name("cases.json").read_text())
    seeds = range(int(sys.argv[1]))
    json.dump({name: [simulate(SimpleNamespace(**DEFAULTS | case), seed) for seed in seeds]
               for name, case in cases.items()}, sys.stdout)
