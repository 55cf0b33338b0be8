"""predicted.py URL QUEUE SETUP: runs jobs that sleep, and prints each one's customer and wait.

SETUP is a JSON object with options of `queen-bench what-if`.
"""
import json
import os
import sys
import time

from queen_broker import App, Limit, current_job

url, queue = sys.argv[1:3]
setup = json.loads(sys.argv[3])
app = App(url)


def limit(level: str) -> Limit | None:
    values = {key.split(".")[1]: value for key, value in setup.items() if key.startswith(f"{level}.")}
    return Limit(**values) if values else None


app.queue(queue, limit=limit("limit"), limit_per_key=limit("limit_per_key"),
          weights={key.split(".")[1]: value for key, value in setup.items() if key.startswith("weight.")})


@app.task(queue=queue, name="sleep", key=lambda customer, **_: customer)
def sleep(customer: str, seconds: float, fails: bool, sent: float) -> None:
    first = current_job().attempt == 1
    if first:
        os.write(1, f"{customer} {1000 * (time.time() - sent)}\n".encode())
    time.sleep(seconds)
    if first and fails:
        raise RuntimeError("the first attempt fails")


app.work(concurrency=setup["slots"])
