"""Keeps trying a card in a child job, until the customer chooses the wallet instead."""
from contextlib import suppress

from services import CardDeclined, app, charge_card, charge_wallet, payments

from queen_broker import FailedJob, StepTimeoutError, current_job


@app.task(queue="workflows", retries=20, no_retry_on=CardDeclined)
def pay_by_card(customer: str, key: str) -> None:
    charge_card(customer, key)


@app.workflow(queue="workflows")
def purchase(customer: str) -> None:
    job = current_job()
    key = job.idempotency_key("card")
    payment = pay_by_card.call(customer=customer, key=key)
    with suppress(CardDeclined, StepTimeoutError):
        winner = job.race("method", {
            "card": lambda: job.invoke("card", payment, timeout="10m"),
            "wallet": lambda: job.wait_for("use wallet"),
        })
        if winner.name == "card":
            return
    job.step("undo card", lambda: payments.undo(key))  # the child may have sent its request
    job.step("wallet", lambda: charge_wallet(customer, job.idempotency_key("wallet")))


@purchase.on_failure(compensates=True)
def undo_purchase(job: FailedJob) -> None:
    payments.undo(job.idempotency_key("card"))
    payments.undo(job.idempotency_key("wallet"))
