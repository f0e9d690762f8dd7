"""Tests the shop against a temporary node. Run them with `manage.py test`."""

from coterie.django.worker import DjangoWorker
from django.core import mail
from django.core.cache import cache
from django.test import TransactionTestCase

from .models import Order
from .tasks import send_receipt, send_sales_report


class ShopTest(TransactionTestCase):
    def setUp(self) -> None:
        cache.clear()
        self.client.post("/cart", {"product": "Assam", "quantity": 2})
        self.order_id = self.client.session["order_id"]
        self.checkout = f"/checkout/{self.order_id}"

    def test_repeated_checkout_sends_one_receipt(self) -> None:
        self.assertContains(self.client.get("/"), "0 orders so far")
        for _ in range(2):
            response = self.client.post(self.checkout, {"email": "customer@example.org"})
            self.assertRedirects(response, f"/orders/{self.order_id}")
        self.assertContains(self.client.get("/"), "1 order so far")

        send_receipt.enqueue(self.order_id)
        with DjangoWorker(concurrency=1, schedules=False):
            send_sales_report.enqueue().get(timeout=60)
        self.assertEqual([message.body for message in mail.outbox],
                         ["2 x Assam\nTotal: $13.00", "Orders: 1\nRevenue: $13.00"])

    def test_invalid_or_outdated_forms_place_no_order(self) -> None:
        response = self.client.post("/cart", {"product": "Assam", "quantity": -1})
        self.assertEqual(response.status_code, 400)
        self.assertContains(self.client.post(self.checkout, {"email": "x"}), "Enter a valid email")
        self.client.post("/cart", {"product": "Sencha", "quantity": 1})
        response = self.client.post(self.checkout, {"email": "customer@example.org"})
        self.assertRedirects(response, "/")
        self.assertFalse(Order.objects.exists())
