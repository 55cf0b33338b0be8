"""Run these with `manage.py test`. They need no broker."""
from datetime import timedelta

from django.test import TestCase
from django.utils import timezone

from queen_broker.django import app
from queen_broker.testing import capture

from .models import JobRow, Order
from .tasks import delete_old_orders, fulfil


class Orders(TestCase):
    def test_an_order_gets_a_receipt(self) -> None:
        with capture(app) as jobs:
            order = self.client.post("/orders", {"reference": "a"}).json()["id"]
            self.assertEqual([(job.task, job.args) for job in jobs.enqueued],
                             [("render_receipt", {"order": order})])
            jobs.run()
        self.assertEqual(len(Order.objects.get().receipt), 64)

    def test_a_rejected_order_has_no_job(self) -> None:
        self.client.post("/orders", {"reference": "a"})
        with capture(app) as jobs:
            self.assertEqual(self.client.post("/orders", {"reference": "a"}).status_code, 409)
            self.assertEqual(jobs.enqueued, [])

    def test_an_order_that_is_never_shipped_is_refunded(self) -> None:
        order = Order.objects.create(reference="a")
        with capture(app) as jobs:
            fulfil.enqueue(order.id)
            jobs.run()
            self.assertTrue(Order.objects.get().paid)
            jobs.skip(timedelta(days=8))
            with self.assertLogs("queen_broker", "ERROR"):
                jobs.run(raise_errors=False)
        self.assertFalse(Order.objects.get().paid)
        self.assertEqual(JobRow.objects.get().state, "dead")

    def test_only_old_orders_are_deleted(self) -> None:
        Order.objects.create(reference="old")
        Order.objects.update(placed_at=timezone.now() - timedelta(days=31))
        Order.objects.create(reference="new")
        delete_old_orders(days=30)
        self.assertEqual(Order.objects.get().reference, "new")
