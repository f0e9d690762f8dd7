"""The shop's pages. They use the session and the cache through Django's usual interfaces."""

from uuid import UUID, uuid4

from django import forms
from django.core.cache import cache
from django.http import HttpRequest, HttpResponse, HttpResponseBadRequest
from django.shortcuts import get_object_or_404, redirect, render
from django.views.decorators.http import require_POST, require_safe

from .models import PRICES, Order, price_of
from .tasks import send_receipt


class CartForm(forms.Form):
    product = forms.ChoiceField(choices=[(product, product) for product in PRICES])
    quantity = forms.IntegerField(min_value=0, max_value=99)


class CheckoutForm(forms.Form):
    email = forms.EmailField(max_length=254)


def render_shop(request: HttpRequest, form: CheckoutForm) -> HttpResponse:
    cart = request.session.get("cart", {})
    return render(request, "shop/index.html", {
        "products": [(product, price, cart.get(product, 0)) for product, price in PRICES.items()],
        "total": price_of(cart),
        "order_id": request.session.get("order_id"),
        "order_count": cache.get_or_set("order_count", Order.objects.count, timeout=60),
        "form": form,
    })


@require_safe
def index(request: HttpRequest) -> HttpResponse:
    return render_shop(request, CheckoutForm(initial={"email": request.session.get("email")}))


@require_POST
def update_cart(request: HttpRequest) -> HttpResponse:
    form = CartForm(request.POST)
    if not form.is_valid():
        return HttpResponseBadRequest("Choose a listed product and a quantity from 0 to 99.")
    cart = request.session.get("cart", {})
    cart[form.cleaned_data["product"]] = form.cleaned_data["quantity"]
    request.session["cart"] = {product: quantity for product, quantity in cart.items() if quantity}
    # The order's id is chosen in advance, so a repeated checkout cannot create a second order.
    request.session["order_id"] = str(uuid4())
    return redirect("index")


@require_POST
def checkout(request: HttpRequest, order_id: UUID) -> HttpResponse:
    """Places the order. If the process crashes midway, repeating the request completes it."""
    cart = request.session.get("cart")
    if cart and request.session["order_id"] == str(order_id):
        form = CheckoutForm(request.POST)
        if not form.is_valid():
            return render_shop(request, form)
        email = form.cleaned_data["email"]
        Order.objects.get_or_create(
            id=order_id, defaults={"email": email, "cart": cart, "total": price_of(cart)})
        send_receipt.enqueue_on_commit(str(order_id))
        cache.delete("order_count")
        request.session.update({"cart": {}, "email": email})
    elif not Order.objects.filter(id=order_id).exists():
        return redirect("index")  # The cart has changed since the form was shown.
    return redirect("order", order_id)


@require_safe
def order(request: HttpRequest, order_id: UUID) -> HttpResponse:
    return render(request, "shop/order.html", {"order": get_object_or_404(Order, id=order_id)})
