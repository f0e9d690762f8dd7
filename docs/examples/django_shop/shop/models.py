"""The catalogue and the orders. Business records belong in the SQL database, not in coterie."""

from decimal import Decimal

from django.db import models

PRICES = {"Assam": Decimal("6.50"), "Rooibos": Decimal("4.90"), "Sencha": Decimal("8.00")}


def price_of(cart: dict[str, int]) -> Decimal:
    return sum((PRICES[product] * quantity for product, quantity in cart.items()), Decimal("0.00"))


class Order(models.Model):
    id = models.UUIDField(primary_key=True)
    created = models.DateTimeField(auto_now_add=True, db_index=True)
    email = models.EmailField()
    cart = models.JSONField()
    total = models.DecimalField(max_digits=8, decimal_places=2)
    receipt_sent = models.BooleanField(default=False)
