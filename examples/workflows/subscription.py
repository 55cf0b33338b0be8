"""Charges a customer every year, from the message "subscribe" until the message "cancel"."""
import time

from services import CardDeclined, app, charge_card, mail

from queen_broker import StepTimeoutError, current_job

YEAR = 365 * 86400


@app.workflow(queue="workflows", retries=20)
def subscription(customer: str, paid_until: float = 0) -> None:
    job = current_job()
    try:
        event, _ = job.receive("next", ["subscribe", "cancel"],
                               timeout=max(paid_until - time.time(), 0))
    except StepTimeoutError:
        event = "due"
    if not paid_until and event != "subscribe":
        return  # any message can start a job, even a second cancellation
    if event == "cancel":
        job.step("confirm", lambda: mail(customer, "Your subscription will not renew"))
        return
    if not paid_until or event == "due":  # a second "subscribe" changes nothing
        try:
            job.step("charge", lambda: charge_card(customer, job.idempotency_key("charge")))
        except CardDeclined:
            job.step("declined", lambda: mail(customer, "Please subscribe with another card"))
            return
        paid_until = job.step("paid until", lambda: time.time() + YEAR)
    job.continue_with(customer=customer, paid_until=paid_until)


def tell_subscription(customer: str, topic: str, request_id: str) -> None:
    handle = app.job("workflows", f"subscription-{customer}")
    handle.send(topic, id=request_id, start=subscription.call(customer=customer))
