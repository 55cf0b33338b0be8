"""counter.py URL QUEUE: an entity that receives 0, 1, 2 and so on, until a message is None."""
import sys

from queen_broker import App, current_job

url, queue = sys.argv[1:]
app = App(url)


@app.workflow(queue=queue, retries=0)
def count(first: int = 0) -> int:
    job = current_job()
    for n in range(first, first + 100):
        if (value := job.receive(f"event {n}", "n").value) is None:
            return n
        assert value == n
    job.continue_with(first=first + 100)


app.work(log_jobs=False)
