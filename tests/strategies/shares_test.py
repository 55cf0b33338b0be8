"""The shares and the affinity of fairshare, with real workers and in real time."""
import random
import subprocess
import sys
import time
from collections import Counter

from harness.scenario import Scenario
from support.waiting import eventually

AFFINITY = """
plugins: [{name: hotlist, path: hotlist.so}, {name: fairshare, path: fairshare.so, options: {affinity: 200ms}}]
"""


class Shares(Scenario):
    broker_options = {"durable": True}

    def start_workers(self, count, slots):
        command = [sys.executable, "keyed_worker.py", self.broker.url, self.queue, str(slots)]
        workers = [subprocess.Popen(command, stdout=self.events.writer) for _ in range(count)]
        for worker in workers:
            self.addCleanup(worker.wait)
            self.addCleanup(worker.kill)
        eventually(lambda: self.broker.call(f"workers?queue={self.escaped_queue}")["counts"]["live"] == count)
        return workers

    def enqueue(self, key, count, seconds):
        job = {"task": "wait", "args": {"key": key, "seconds": seconds, "due": time.time()}}
        self.broker.push(self.queue, [job] * count, key)

    def test_jobs_of_50_ms_and_of_20_s_share_the_time(self):
        self.start_workers(2, 5)
        self.enqueue("short", 9000, 0.05)
        self.events.wait("start", 200)
        self.enqueue("long", 100, 20)
        begin = self.events.wait("start", key="long")[0]["at"]
        self.events.until(lambda: self.events.all[-1]["at"] > begin + 60)
        for end in begin + 15, begin + 60:
            worked = Counter()
            for job in self.events.find("start"):
                worked[job["key"]] += max(min(job["at"] + job["seconds"], end) - max(job["at"], begin), 0)
            print(f"the long jobs have {worked['long'] / worked.total():.0%} of {end - begin:.0f} s")
            self.assertAlmostEqual(worked["long"] / worked.total(), 0.5, delta=0.1)

    def test_jobs_run_where_their_key_last_ran_until_that_worker_dies(self):
        self.broker = self.second_broker(AFFINITY)
        killed, *_ = self.start_workers(3, 4)
        draw, due = random.Random(1), time.time()
        for _ in range(900):  # a load of 60%
            due += draw.expovariate(36)
            time.sleep(max(due - time.time(), 0))
            self.enqueue(str(draw.randrange(30)), 1, 0.2)
        last, kept = {}, 0
        for job in self.events.wait("start", 900):
            kept += last.get(job["key"]) == job["pid"]
            last[job["key"]] = job["pid"]
        print(f"{kept / 900:.0%} ran where their key last ran")
        self.assertGreater(kept / 900, 0.85)

        self.wait_until_finished()
        killed.kill()
        killed.wait()
        for key in last:
            self.enqueue(key, 1, 0)
        jobs = self.events.wait("start", 930)[900:]
        print(f"after the kill, the longest wait is {max(job['at'] - job['due'] for job in jobs):.2f} s")
