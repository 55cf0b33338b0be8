"""A cart that collects messages until the checkout, or until it is left alone for a day."""
from itertools import count

from services import app, mail, payments

from queen_broker import FailedJob, StepTimeoutError, current_job


@app.workflow(queue="workflows")
def cart(customer: str) -> list[str]:
    job = current_job()
    items: list[str] = []
    for n in count():
        try:
            topic, item = job.receive(f"change {n}", ["add", "remove", "checkout"], timeout="1d")
        except StepTimeoutError:
            job.step("expire", lambda: mail(customer, "Your cart has expired"))
            return []
        if topic == "checkout":
            break
        items = [*items, item] if topic == "add" else [each for each in items if each != item]
    job.step("charge", lambda: payments.create(", ".join(items), job.idempotency_key("charge")))
    return items


@cart.on_failure(compensates=True)
def undo_cart(job: FailedJob) -> None:
    payments.undo(job.idempotency_key("charge"))
