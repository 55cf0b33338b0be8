"""Charges a customer every year, until the message "cancel" arrives."""
from itertools import count

from services import app, mail, payments

from queen_broker import current_job


@app.workflow(queue="workflows")
def subscription(customer: str) -> None:
    job = current_job()
    for year in count(1):
        charge = f"charge {year}"
        job.step(charge, lambda: payments.create(f"year {year}", job.idempotency_key(charge)))
        winner = job.race(f"renewal {year}", {
            "due": lambda: job.sleep(f"year {year}", "365d"),
            "cancelled": lambda: job.receive(f"cancel {year}", "cancel", timeout="366d"),
        })
        if winner.name == "cancelled":
            break
    job.step("confirm", lambda: mail(customer, "Your subscription will not renew"))
