"""The background tasks, which `manage.py coterie_worker` runs."""

from datetime import timedelta

from coterie.django import cluster
from coterie.tasks import task
from django.conf import settings
from django.core.mail import send_mail
from django.db.models import Count, Sum
from django.utils import timezone

from .models import Order


@task(queue="shop", retries=10)
def send_receipt(order_id: str) -> None:
    """Mails the receipt, unless it has already been sent.

    A double click can enqueue this task twice. The lock makes the second task wait for the first,
    without keeping a database transaction open while the mail server responds. If a worker crashes
    or loses the lock between sending and saving, the customer still gets a second copy.
    """
    with cluster().lock(f"shop.receipt.{order_id}", wait=60):
        order = Order.objects.get(id=order_id)
        if order.receipt_sent:
            return
        lines = "".join(f"{quantity} x {product}\n" for product, quantity in order.cart.items())
        send_mail(f"Your order {order.id}", f"{lines}Total: ${order.total}", None, [order.email])
        order.receipt_sent = True
        order.save(update_fields=["receipt_sent"])


@task(queue="shop", retries=10, cron="30 2 * * *", zone=settings.TIME_ZONE)
def send_sales_report() -> None:
    """Mails the sales of the last 24 hours. One of the workers runs it each night."""
    orders = Order.objects.filter(created__gte=timezone.now() - timedelta(days=1))
    sales = orders.aggregate(count=Count("id"), revenue=Sum("total"))
    body = f"Orders: {sales['count']}\nRevenue: ${sales['revenue'] or 0:.2f}"
    send_mail("Sales report", body, None, settings.SALES_REPORT_RECIPIENTS)
