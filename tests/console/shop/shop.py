"""The application of incidents.test.mjs. shop.mjs is the same in JavaScript.

With queue names as arguments, it is a worker for those. Without, it enqueues the calls that it reads as lines of JSON.
"""
import json
import os
import sys
from urllib.request import urlopen

from queen_broker import App, FailedJob, Limit, PermanentError, Throttled, current_job

app = App(name="shop-py")
app.queue("py-sync", limit=Limit(running=4))
app.queue("py-quota", limit=Limit(rate="10/h"))
app.queue("py-crm", weights={"gold-*": 4})


def call_service(n: int = 0) -> None:
    """The test decides when the service responds."""
    urlopen(f"{os.environ['SERVICE_URL']}/{current_job().queue}").close()


pull = app.task(name="pull", queue="py-sync")(call_service)
render = app.task(name="render", queue="py-pdf")(call_service)
index = app.task(name="index", queue="py-search")(call_service)
encode = app.task(name="encode", queue="py-video")(call_service)
archive = app.task(name="archive", queue="py-nightly")(call_service)
geocode = app.task(name="geocode", queue="py-quota")(call_service)
dump = app.task(name="dump", queue="py-exports")(call_service)
summary = app.task(name="summary", queue="py-reports")(call_service)
digest = app.task(name="digest", queue="py-reports", remote=True)(call_service)
sweep = app.task(name="sweep", queue="py-cleanup")(call_service)
sweep.schedule({}, every=60, job_id="sweep")


@app.task(queue="py-mail")
def invoice(n: int) -> None:
    if n % 3 == 0:
        raise Exception(f"customer {n} has no address")
    if n % 3 == 1:
        raise Exception(f"the template of invoice {n} is missing")
    raise Exception(f"the relay rejected invoice {n}: {'try later; ' * 1000}")


@app.task(queue="py-images")
def thumbnail(n: int) -> None:
    os._exit(1)


@app.task(queue="py-social")
def post(n: int) -> None:
    raise Throttled(30, queue=True)


@app.task(queue="py-crm", key=lambda customer, **_: customer)
def upload(n: int, customer: str) -> None:
    if customer == "gold-acme":
        raise Throttled(3600)


@app.task(queue="py-docs")
def convert(n: int) -> None:
    raise PermanentError("the file is damaged")


@convert.on_failure
def mark_failed(job: FailedJob) -> None:
    raise TypeError("the document has no status")


@app.workflow(queue="py-orders")
def order(n: int) -> None:
    if n % 3 == 0:
        current_job().sleep("reminder", 86_400)
    current_job().wait_for("payment")


@app.workflow(queue="py-payroll")
def payslip(n: int) -> None:
    if n == 7:
        current_job().wait_for("approval")


@app.workflow(queue="py-payroll")
def month(n: int) -> None:
    current_job().children("payslips", [payslip.call(n=each) for each in range(10)])


if sys.argv[1:]:
    app.work(queues=sys.argv[1:])
else:
    for line in sys.stdin:
        task, calls = json.loads(line)
        globals()[task].enqueue_many(calls)
        print("enqueued", flush=True)
