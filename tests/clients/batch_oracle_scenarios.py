"""A batch handler is never much worse than a handler for single jobs. README.md has the method."""
import itertools
import os
import random
import time
from collections import Counter
from urllib.parse import quote

from harness.scenario import steps
from harness.streams import AT_ONCE, MODES, StreamScenario
from support.runner import slow
from support.waiting import eventually

RETRIES, LEASE_SECONDS, EARLY_JOBS = 2, 3, 6
TICK_MS = 250
WAIT_TICKS, SPARE_TICKS, LEASE_TICKS = 2, 24, 1000 * LEASE_SECONDS // TICK_MS
FREE_BAD_JOBS, BAD_JOB_TICKS = 4, 5000 // TICK_MS  # each further one blocks an ordered partition


class Side:
    """One handler with its queue, and a worker that is restarted after a crash."""

    def __init__(self, test, name, mode, **options):
        self.test, self.name, self.queue = test, name, f"{test.queue} {name}"
        self.neighbour = f"{self.queue} neighbour"
        test.broker.configure(self.queue, **{"ordering": "none", **MODES[mode]}, retryLimit=RETRIES,
                              maxDeliveries=RETRIES + 1, leaseTime=LEASE_SECONDS)
        test.broker.configure(self.neighbour, ordering="none", leaseTime=LEASE_SECONDS)
        test.broker.push(self.neighbour, steps(["long"], takesMs=3_600_000))
        self.consumers = [{"queue": self.queue, "group": "g", **AT_ONCE, **options},
                          {"queue": self.neighbour}]
        self.proxy = test.proxy()
        self.start(self.proxy)

    def start(self, via=None):
        self.worker = self.test.driver(via=via, consumers=self.consumers, work={"slots": 4},
                                       released=os.environ.get("QUEEN_BATCH_RELEASE"))

    def push(self, jobs):
        self.test.broker.call("push", {"items": [
            {"queue": self.queue, "partition": job["key"], "payload": {**job, "by": self.name}}
            for job in jobs]})

    def keep_running(self):
        if self.worker.process.poll() is not None:
            self.start()
            self.worker.open("go")

    def has_finished(self):
        return not any(map(self.test.counts(queue=self.queue).get, ("waiting", "running")))

    def dead(self):
        return {each["data"]["n"] for each in self.test.broker.dead_letters(self.queue)}


class Oracle(StreamScenario):
    seed, count, run_length = int(os.environ.get("QUEEN_BATCH_SEED", 1)), 60, 10
    ordered_run_length = FREE_BAD_JOBS

    def draw(self, rng, is_ordered):
        jobs = [{"n": n, "key": rng.choice("abcd"), "gate": "go",
                 "failsTimes": rng.choices(range(RETRIES + 2), [20, 2, 1, 1])[0],
                 **({"takesMs": 60} if rng.random() < 0.05 else {})} for n in range(self.count)]
        third = (self.count - EARLY_JOBS) // 3
        malformed, outage, crash = (
            jobs[EARLY_JOBS + third * index + rng.randrange(third - self.run_length):]
            [:self.run_length] for index in rng.sample(range(3), 3))
        for job in malformed[:self.ordered_run_length] if is_ordered else malformed:
            job.update(failsTimes=RETRIES + 1, key="a")
        for job in outage:  # the sink is down for their first attempt
            job.update(failsTimes=1)
        crash[0].update(failsTimes=0, crash=True)
        crash[1].update(failsTimes=RETRIES, key=crash[0]["key"])
        return jobs

    def leave_a_delivery_for_the_crash(self, jobs):
        """A crash beside a cumulative job's last delivery kills it under any handler."""
        crash = next(job for job in jobs if "crash" in job)
        for job in jobs:
            if job["key"] != crash["key"] and job["failsTimes"] == RETRIES:
                job["failsTimes"] -= 1

    def cut_off_the_broker(self, sides, jobs):
        for side in sides:
            side.push(jobs)
        self.events.wait("batch")
        self.events.wait("start", queue=sides[0].queue)
        for side in sides:
            side.proxy.is_down = True
        for side in sides:
            self.events.wait("interrupted", pid=side.worker.pid)
        for side in sides:
            side.worker.open("go")
            side.proxy.is_down = False

    def check_delays(self, blocked):
        """Counts the ticks without a call, from a job's end alone to its end in a batch.

        The `blocked` jobs may be behind the run of bad ones, which looks like an outage.
        """
        rationed = self.ordered_run_length - FREE_BAD_JOBS
        ended, waiting, ticks, is_idle = set(), {}, Counter(), False
        for event in self.events.all.copy():
            if event["event"] == "batch":
                is_idle = False
            elif event["event"] == "end" and event["by"] == "batch":
                ended.add(event["n"])
                waiting.pop(event["n"], None)
            elif event["event"] == "end" and event["n"] not in ended:
                waiting.setdefault(event["n"], 0)
            elif event["event"] == "start" and event["n"] == "tick":
                ticks[event["pid"]] += 1
                for n in waiting if is_idle and ticks[event["pid"]] > LEASE_TICKS else ():
                    waiting[n] += 1
                    spare = SPARE_TICKS + (n in blocked) * rationed * BAD_JOB_TICKS
                    self.assertLessEqual(waiting[n], WAIT_TICKS + spare, f"job {n} is late")
                is_idle = True

    def check_calls(self, jobs):
        calls = [set(zip(each["ns"], each["failures"], each["attempts"]))
                 for each in self.events.find("batch")]
        for index, call in enumerate(calls):
            numbers, parts = {n for n, *_ in call}, set()
            for later in calls[index + 1:]:
                if later < call:
                    parts.add(frozenset(later))  # a probe may be repeated
                elif any(n in numbers or attempt > failed + 1 for n, failed, attempt in later):
                    break  # another delivery, or one for which the worker releases all others
            self.assertLessEqual(1 + len(parts), 2 * len(call))
            for n, failures, _ in call:
                self.assertLessEqual(failures, min(jobs[n]["failsTimes"], RETRIES), f"job {n}")

    def check_mode(self, mode):
        rng = random.Random(f"{self.seed} {mode}")
        jobs = self.draw(rng, is_ordered := mode != "unordered")
        if mode == "cumulative":
            self.leave_a_delivery_for_the_crash(jobs)
        blocked = {job["n"] for job in jobs if is_ordered and job["key"] == "a"}
        limits = {"size": rng.choice([16, 24, 50]), "waitMs": WAIT_TICKS * TICK_MS}
        alone, batch = sides = Side(self, "alone", mode), Side(self, "batch", mode, batch=limits)
        self.cut_off_the_broker(sides, jobs[:EARLY_JOBS])
        self.broker.push(batch.neighbour, steps(["tick"], postponeUntil="never", delayMs=TICK_MS))
        for side in sides:
            side.push(jobs[EARLY_JOBS:])
        asks_the_broker = itertools.cycle([False] * 5 + [True])  # which is expensive

        def have_finished():
            self.check_delays(blocked)
            for side in sides:
                side.keep_running()
            return next(asks_the_broker) and batch.has_finished() and alone.has_finished()

        eventually(have_finished, costly=True)
        self.assertEqual(batch.dead() - alone.dead(), set(), "these died only in batches")
        good = {job["n"] for job in jobs if job["failsTimes"] <= RETRIES and "crash" not in job}
        self.assertEqual(batch.dead(), set(range(self.count)) - good)
        self.events.until(lambda: set(self.events.numbers("end", by="batch")) == good)
        self.check_calls(jobs)

    def test_cumulative(self):
        self.check_mode("cumulative")

    @slow
    def test_individual(self):
        self.check_mode("individual")

    def test_unordered(self):
        self.check_mode("unordered")


@slow
class LongOracle(Oracle):
    seed, count, run_length = Oracle.seed + 1, 150, 30
    ordered_run_length = 10


@slow
class LongOutages(StreamScenario):
    """The library of 0.4.0, which pauses a failing handler altogether, sets the bounds."""

    CASES = {"cumulative": ("cumulative", {}), "individual": ("individual", {}),
             "unordered": ("unordered", {}), "no retries": ("unordered", {"retries": 0})}
    RELEASES = ("0.4.0", None)

    def queue_of(self, case, release):
        return f"{self.queue} {case} {release}"

    def start(self, release, sizes):
        for case, (mode, _) in self.CASES.items():
            self.broker.configure(self.queue_of(case, release),
                                  **{"ordering": "none", **MODES[mode]})
        return self.driver(released=release, work={"concurrency": 10}, consumers=[
            {"queue": self.queue_of(case, release), "group": "g", **options,
             "batch": {"size": sizes[case], "waitMs": 200}}
            for case, (_, options) in self.CASES.items()])

    def push(self, partitions):
        """A job's name is that of its queue."""
        self.broker.call("push", {"items": [
            {"queue": queue, "partition": f"p{key}", "payload": {"n": queue, "failUntil": "up"}}
            for queue in self.queues for key in partitions]})

    def feed(self, rng, seconds):
        """Returns the number of calls for each queue meanwhile."""
        before = len(self.events.find("batch"))
        for _ in range(seconds):
            self.push([rng.randrange(100) for _ in range(rng.randrange(3, 8))])
            time.sleep(1)  # the outage must last as long as back-offs do
        return Counter(each["ns"][0] for each in self.events.find("batch")[before:])

    def losses(self, queue):
        return self.broker.call(f"dlq?queue={quote(queue, safe='')}&limit=1")["total"]

    def test_an_outage_of_minutes_and_a_relapse(self):
        rng = random.Random(Oracle.seed)
        self.queues = [self.queue_of(case, each) for case in self.CASES for each in self.RELEASES]
        sizes = {case: rng.choice([50, 100, 500]) for case in self.CASES}
        workers = [self.start(release, sizes) for release in self.RELEASES]
        self.push([0])
        self.events.until(lambda: len({each["ns"][0] for each in self.events.find("batch")})
                          == len(self.queues))
        failing = Counter()
        for seconds in (rng.randrange(120, 140), rng.randrange(15, 25)):
            for worker in workers:
                worker.shut("up")
            failing += self.feed(rng, seconds)
            for worker in workers:
                worker.open("up")
            self.feed(rng, 7)
        for queue in self.queues:
            self.wait_for_group(queue=queue)
        for case in self.CASES:
            released, current = (self.queue_of(case, release) for release in self.RELEASES)
            with self.subTest(case):
                self.assertLessEqual(self.losses(current), self.losses(released))
                self.assertLessEqual(failing[current], 2 * failing[released])
