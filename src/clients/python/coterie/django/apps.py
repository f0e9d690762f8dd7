"""The Django application that provides `manage.py coterie_worker`."""

from django.apps import AppConfig


class CoterieConfig(AppConfig):
    name = "coterie.django"
    label = "coterie"
