"""A batch handler is never much worse than a handler for single jobs. README.md has the method."""
import itertools
import random
from collections import Counter

from harness.scenario import steps
from harness.streams import AT_ONCE, MODES, StreamScenario
from support.runner import slow
from support.seeds import SEED
from support.waiting import eventually

RETRIES, LEASE_SECONDS, EARLY_JOBS = 2, 3, 6
TICK_MS = 250
WAIT_TICKS, SPARE_TICKS, LEASE_TICKS = 2, 24, 1000 * LEASE_SECONDS // TICK_MS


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
        self.start()

    def start(self):
        self.worker = self.test.driver(via=self.proxy, consumers=self.consumers, work={"slots": 4})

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

    def postponed_ticks(self, is_ordered):
        """The longest time for which the worker has postponed one job, or one ordered partition."""
        delays = Counter()
        for body in self.proxy.bodies("ack"):
            for ack in body["acknowledgments"] if body.get("consumerGroup") == "g" else ():
                if ack.get("status") == "postponed":
                    delays[ack["partitionId"], is_ordered or ack["offset"]] += ack.get("delayMs", 0)
        return max(delays.values(), default=0) // TICK_MS

    def dead(self):
        return {each["data"]["n"] for each in self.test.broker.dead_letters(self.queue)}


class Oracle(StreamScenario):
    seed, count, run_length = SEED, 60, 10

    def draw(self, rng):
        jobs = [{"n": n, "key": rng.choice("abcd"), "gate": "go",
                 "failsTimes": rng.choices(range(RETRIES + 2), [20, 2, 1, 1])[0],
                 **({"takesMs": 60} if rng.random() < 0.05 else {})} for n in range(self.count)]
        third = (self.count - EARLY_JOBS) // 3
        malformed, outage, crash = (
            jobs[EARLY_JOBS + third * index + rng.randrange(third - self.run_length):]
            [:self.run_length] for index in rng.sample(range(3), 3))
        for job in malformed:
            job.update(failsTimes=RETRIES + 1, key="a")
        for job in outage:  # the sink is down for their first attempt
            job.update(failsTimes=1)
        crash[0].update(failsTimes=0, crash=True)
        crash[1].update(failsTimes=RETRIES, key=crash[0]["key"])
        return jobs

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

    def check_delays(self, postponed_ticks):
        """Counts the ticks without a call, from a job's end alone to its end in a batch.

        A run of bad jobs looks like an outage, so the worker may postpone calls for their slots.
        """
        most = WAIT_TICKS + SPARE_TICKS + postponed_ticks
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
                    self.assertLessEqual(waiting[n], most, f"job {n} is late")
                is_idle = True

    def check_calls(self, jobs):
        calls = [set(zip(each["ns"], each["failures"], each["attempts"]))
                 for each in self.events.find("batch")]
        for index, call in enumerate(calls):
            numbers, parts = {n for n, *_ in call}, set()
            for later in calls[index + 1:]:
                if later < call:
                    parts.add(frozenset(later))  # a postponed job may repeat a call
                elif any(n in numbers or attempt > failed + 1 for n, failed, attempt in later):
                    break  # another delivery, or one for which the worker releases all others
            self.assertLessEqual(1 + len(parts), 2 * len(call))
            for n, failures, _ in call:
                self.assertLessEqual(failures, min(jobs[n]["failsTimes"], RETRIES), f"job {n}")

    def check_mode(self, mode):
        rng = random.Random(f"{self.seed} {mode}")
        jobs, is_ordered = self.draw(rng), mode != "unordered"
        limits = {"size": rng.choice([16, 24, 50]), "waitMs": WAIT_TICKS * TICK_MS}
        alone, batch = sides = Side(self, "alone", mode), Side(self, "batch", mode, batch=limits)
        self.cut_off_the_broker(sides, jobs[:EARLY_JOBS])
        self.broker.push(batch.neighbour, steps(["tick"], postponeUntil="never", delayMs=TICK_MS))
        for side in sides:
            side.push(jobs[EARLY_JOBS:])
        asks_the_broker = itertools.cycle([False] * 5 + [True])  # which is expensive

        def have_finished():
            self.check_delays(batch.postponed_ticks(is_ordered))
            for side in sides:
                side.keep_running()
            if not next(asks_the_broker):
                return False
            return batch.has_finished() and alone.has_finished()

        eventually(have_finished, costly=True)
        self.assertEqual(batch.dead() - alone.dead(), set(), "these died only in batches")
        good = {job["n"] for job in jobs if job["failsTimes"] <= RETRIES and "crash" not in job}
        self.assertEqual(batch.dead(), set(range(len(jobs))) - good)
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
