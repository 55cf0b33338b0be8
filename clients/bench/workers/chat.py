"""chat.py URL QUEUE: an entity that prints each message in a step, and then continues."""
import sys

from queen_broker import App, current_job

url, queue = sys.argv[1:]
app = App(url)


@app.workflow(queue=queue, retries=0)
def chat() -> None:
    job = current_job()
    _, n = job.receive("next", "n")
    job.step("reply", lambda: print(n, flush=True))
    job.continue_with()


app.work(log_jobs=False)
