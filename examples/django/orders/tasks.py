"""The jobs of the shop. Run them with: manage.py queen_worker --processes 2"""
import hashlib
from datetime import timedelta
from uuid import UUID

from django.utils import timezone

from queen_broker import FailedJob, Limit, current_job
from queen_broker.django import app

from . import status  # noqa: F401 (it declares hooks)
from .models import Order

app.queue("receipts", limit=Limit(running=20))


@app.task(queue="receipts", aliases=["sign_receipt"], retries=5, backoff=(1, 60), timeout=120)
def render_receipt(order: UUID) -> None:
    """Keeps a core busy, as rendering a document would."""
    digest = order.bytes
    for _ in range(500_000):
        digest = hashlib.sha256(digest).digest()
    Order.objects.filter(id=order).update(receipt=digest.hex())


@app.workflow(queue="fulfilment")
def fulfil(order: UUID) -> None:
    job, row = current_job(), Order.objects.filter(id=order)
    job.step("reserve", lambda: row.update(reserved=True))
    job.progress(30)
    job.step("charge", lambda: row.update(paid=True), retries=3)
    job.progress(60)
    job.wait_for("shipped", timeout=timedelta(days=7))
    job.progress(100)


@fulfil.on_failure(compensates=True)
def undo_fulfilment(job: FailedJob) -> None:
    """Compensates for the steps that have finished, also after a cancellation or a crash."""
    row = Order.objects.filter(id=job.args["order"])
    if "charge" in job.steps:
        row.update(paid=False)
    if "reserve" in job.steps:
        row.update(reserved=False)


@app.task(queue="housekeeping", expires=timedelta(hours=1))
def delete_old_orders(days: int) -> None:
    Order.objects.filter(placed_at__lt=timezone.now() - timedelta(days=days)).delete()


delete_old_orders.schedule({"days": 365}, cron="0 3 * * *", timezone="UTC", name="nightly")
