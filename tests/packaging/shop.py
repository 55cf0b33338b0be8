"""shop.py FOLDER TENANT: a worker and producer that uses only the API of the previous release.

It appends its events to FOLDER/events, and responds to each line of JSON on its standard input.
shop.mjs is the same program in JavaScript.
"""
import json
import logging
import sys
import threading
import time
from pathlib import Path
from typing import Any

from queen_broker import App, FailedJob, Limit, PermanentError, Throttled, __version__, current_job

logging.basicConfig()
logging.root.handlers[0].addFilter(lambda line: "task doomed" not in line.getMessage())

DAY = 86400
folder = Path(sys.argv[1])
app = App(name="python", tenant=sys.argv[2])
app.queue("python-limited", limit=Limit(running=3), limit_per_key=Limit(running=1))
app.queue("python-rated", limit=Limit(rate="1/d", burst=2))


def record(*event: object) -> None:
    with (folder / "events").open("a") as events:
        events.write(json.dumps(event) + "\n")


def hold(name: str) -> None:
    time.sleep(0.05)
    while (folder / f"hold {name}").exists():
        time.sleep(0.05)


@app.task(queue="python-limited", key=lambda key, **_: key)
def limited(name: str, key: str) -> None:
    record("start", name, key)
    hold(name)
    record("end", name, key)
    if key == "throttled":
        raise Throttled(DAY)


@app.task(queue="python-rated")
def rated(name: str) -> None:
    record("rated", name)


@app.task(queue="python-orders")
def doomed(name: str) -> None:
    raise PermanentError(name)


@app.workflow(queue="python-orders")
def parcel(name: str) -> None:
    current_job().wait_for("go")


@app.workflow(queue="python-orders")
def order(name: str, wait: str) -> None:
    def charge() -> str:
        record("charge", name)
        return f"receipt of {name}"

    job = current_job()
    receipt = job.step("charge", charge)
    if wait == "signal":
        job.wait_for("go")
    elif wait == "child":
        job.children("parcels", [parcel.options(job_id=f"parcel of {name}").call(name)])
    else:
        job.sleep("go", DAY if wait == "sleep" else 1)
    job.step("ship", lambda: record("ship", name, receipt))


@order.on_failure(compensates=False)
@doomed.on_failure
def refund(job: FailedJob) -> None:
    record("hook start", job.args["name"])
    hold(job.args["name"])
    record("hook", job.args["name"], job.state, job.steps.get("charge"))


def execute(command: str, name: str, args: dict[str, Any]) -> object:
    job = app.job("python-orders", name)
    if command == "version":
        return __version__
    if command == "state":
        status = job.status()
        return "suspended" if status.suspended else status.state
    if command == "signal":
        job.signal("go")
    elif command == "cancel":
        job.cancel()
    else:
        globals()[command].options(id=name).enqueue(name=name, **args)
    return None


def serve() -> None:
    for line in sys.stdin:
        try:
            response = {"result": execute(*json.loads(line))}
        except Exception as error:
            response = {"error": repr(error)}
        print(json.dumps(response), flush=True)


threading.Thread(target=serve).start()
app.work()
