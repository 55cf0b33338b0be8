"""Keeps six slots half busy for 30 s, after a burst of 300 jobs."""
import random
import time
from statistics import mean

from models import predict

CUSTOMERS = [f"cust-{number}" for number in range(18)]

for first in predict.enqueue_many([{"customer": name} for name in CUSTOMERS]):
    first.result()

jobs = predict.enqueue_many([{"customer": CUSTOMERS[n % 18]} for n in range(300)])
began = time.time()
for n in range(450):
    time.sleep(max(began + n / 15 - time.time(), 0))
    jobs.append(predict.enqueue(random.choice(CUSTOMERS)))

runs = [job.result() for job in jobs]
times = [run["finished"] - run["enqueued"] for run in runs]
print(f"cache hits: {mean(run['hit'] for run in runs):.0%}")
print(f"mean time to finish: {mean(times):.1f} s; of the last 30 jobs: {mean(times[-30:]):.1f} s")
