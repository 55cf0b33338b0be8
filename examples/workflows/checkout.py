"""Pays by card, or else from a wallet, and never with both."""
from services import CardDeclined, app, charge_card, payments

from queen_broker import StepOverrunError, current_job


@app.workflow(queue="workflows")
async def checkout(card: str) -> None:
    job = current_job()
    key = job.idempotency_key("card")
    try:
        await job.step_async("card", lambda: charge_card(card, key), timeout="1s")
        return
    except CardDeclined:
        pass
    except StepOverrunError:  # the card may have been charged, or may yet be
        await job.step_async("undo card", lambda: payments.undo(key))
    await job.step_async("wallet", lambda: payments.create("wallet", job.idempotency_key("wallet")))
