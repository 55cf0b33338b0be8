"""An order that is undone if it fails or is cancelled."""
from services import app, payments, reservations, ship, shipments

from queen_broker import FailedJob, current_job


@app.task(queue="workflows", retries=3)
def charge(item: str, key: str) -> None:
    payments.create(item, key)


@app.workflow(queue="workflows")
def order(item: str, address: str) -> None:
    job = current_job()
    job.step("reserve", lambda: reservations.create(item, job.idempotency_key("reserve")))
    payment = charge.call(item=item, key=job.idempotency_key("charge"))
    job.invoke("charge", payment, timeout="10m")
    job.wait_for("packed", timeout="7d")
    job.step("ship", lambda: ship(item, address, job.idempotency_key("ship")))


@order.on_failure(compensates=True)
def undo_order(job: FailedJob) -> None:
    # A crash can hide a step from `job.steps`, so each service looks its key up.
    shipments.undo(job.idempotency_key("ship"))
    payments.undo(job.idempotency_key("charge"))
    reservations.undo(job.idempotency_key("reserve"))
