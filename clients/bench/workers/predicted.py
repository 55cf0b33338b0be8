"""predicted.py URL QUEUE SETUP: runs jobs that sleep, and prints each one's customer and wait.

SETUP is a JSON object with options of `queen-bench what-if`.
"""
import json
import os
import sys
import time
from typing import Any

from queen_broker import App, Limit, current_job

url, queue = sys.argv[1:3]
setup = json.loads(sys.argv[3])
app = App(url)


def under(prefix: str) -> dict[str, Any]:
    return {key.removeprefix(prefix): each for key, each in setup.items() if key.startswith(prefix)}


def limit(prefix: str) -> Limit | None:
    return Limit(**under(prefix)) if under(prefix) else None


app.queue(queue, limit=limit("limit."), limit_per_key=limit("limit_per_key."),
          weights=under("weight."))


@app.task(queue=queue, name="sleep", key=lambda customer, **_: customer)
def sleep(customer: str, seconds: float, fails: bool, sent: float) -> None:
    first = current_job().attempt == 1
    if first:
        os.write(1, f"{customer} {1000 * (time.time() - sent)}\n".encode())
    time.sleep(seconds)
    if first and fails:
        raise RuntimeError("the first attempt fails")


app.work(concurrency=setup["slots"])
