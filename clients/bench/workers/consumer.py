"""consumer.py JOBS URL QUEUE BATCH. With a batch of 0, the handler takes one message."""
import sys

from queen_broker import App, Batch, Job
from tally import Tally

jobs, url, queue, batch = sys.argv[1:]
tally = Tally(int(jobs))
app = App(url)


def count_all(jobs: list[Job]) -> None:
    for job in jobs:
        tally.count(job.payload["n"])


if int(batch):
    app.consumer(queue, group="bench", batch=Batch(int(batch)))(count_all)
else:
    app.consumer(queue, group="bench")(lambda job: tally.count(job.payload["n"]))
app.work(log_jobs=False)
tally.report()
