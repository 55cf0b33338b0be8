"""Prints how long a search by argument takes, and how much the broker's memory grows."""
import re
import time
import unittest
from pathlib import Path

import search_test
from harness import Queue
from search_test import call, find, remove


def peak_mib() -> int:
    status = Path(f"/proc/{search_test.broker.process.pid}/status").read_text()
    return int(re.findall(r"VmHWM:\s+(\d+)", status)[0]) >> 10


def fill(jobs: int, batch: int, keys: int) -> Queue:
    """A push stores one segment for each key, so its jobs for `batch` keys are stored like single pushes."""
    queue = Queue(search_test.broker)
    for first in range(0, jobs, batch):
        queue.broker.post("/push", items=[
            call(queue, {"order": n, "to": f"user{n}@example.com"}, "ab"[n % 2], partition=f"k{n % keys}")
            for n in range(first, first + batch)])
    return queue


def main() -> None:
    search_test.setUpModule(durable=True)
    for title, jobs, batch, keys in (("In batches of 1,000", 1_000_000, 1000, 1),
                                     ("One per segment", 100_000, 100, 100),
                                     ("One per segment, 10,000 keys", 100_000, 1000, 10_000)):
        queue = fill(jobs, batch, keys)
        before, start = peak_mib(), time.monotonic()
        assert len(find(queue, args={"order": 4711})) == 1
        print(f"{title}: {jobs} jobs in {time.monotonic() - start:.1f} s; peak {before} to {peak_mib()} MiB")
    queue, start = fill(100_000, 1000, 1), time.monotonic()
    print(f"Removed every other job, {remove(queue, taskName='a')[0]}, in {time.monotonic() - start:.1f} s")
    queue, start = fill(10_000, 1000, 10_000), time.monotonic()
    removed = sum(remove(queue, taskName=task)[0] for task in "ab")
    print(f"Removed {removed} keys of one job each in {time.monotonic() - start:.1f} s")


if __name__ == "__main__":
    try:
        main()
    finally:
        unittest.doModuleCleanups()
