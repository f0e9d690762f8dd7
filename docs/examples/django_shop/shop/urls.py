from django.urls import path

from . import views

urlpatterns = [
    path("", views.index, name="index"),
    path("cart", views.update_cart, name="cart"),
    path("checkout/<uuid:order_id>", views.checkout, name="checkout"),
    path("orders/<uuid:order_id>", views.order, name="order"),
]
