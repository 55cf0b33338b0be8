"""Pays by card, or else from a wallet, and never with both."""
from services import CardDeclined, app, charge_card_async, charge_wallet, payments

from queen_broker import FailedJob, StepOverrunError, current_job


@app.workflow(queue="workflows")
async def checkout(customer: str) -> None:
    job = current_job()
    key = job.idempotency_key("card")
    try:
        await job.step_async("card", lambda: charge_card_async(customer, key), timeout="1s")
        return
    except CardDeclined:
        pass
    except StepOverrunError:  # the card may have been charged, or may yet be
        await job.step_async("undo card", lambda: payments.undo(key))
    await job.step_async("wallet", lambda: charge_wallet(customer, job.idempotency_key("wallet")))


@checkout.on_failure(compensates=True)
def undo_checkout(job: FailedJob) -> None:
    payments.undo(job.idempotency_key("card"))
    payments.undo(job.idempotency_key("wallet"))
