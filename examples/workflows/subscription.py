"""Charges a customer every year, until the message "cancel" arrives."""
from contextlib import suppress
from itertools import count

from services import app, mail, payments

from queen_broker import StepTimeoutError, current_job


@app.workflow(queue="workflows")
def subscription(customer: str) -> None:
    job = current_job()
    for year in count(1):
        charge = f"charge {year}"
        job.step(charge, lambda: payments.create(f"year {year}", job.idempotency_key(charge)))
        with suppress(StepTimeoutError):
            job.receive(f"year {year}", "cancel", timeout="365d")
            break
    job.step("confirm", lambda: mail(customer, "Your subscription will not renew"))
