"""The Django application that provides `coterie_worker` and the checks, and starts a node."""

import traceback

from django.apps import AppConfig
from django.core import checks

from .._shared import cluster, has_node
from .checks import check_prefixes, check_token

_SERVER_ENTRY_POINTS = ("django.core.wsgi", "django.core.asgi")


class CoterieConfig(AppConfig):
    name = "coterie.django"
    label = "coterie"

    def ready(self) -> None:
        checks.register(check_prefixes, "coterie")
        checks.register(check_token, "coterie")
        # The other machines need this node's vote even if no request arrives here. Commands such
        # as collectstatic must not create its data, so they start it only if they use it.
        if has_node() and _is_loaded_by_server():
            cluster()


def _is_loaded_by_server() -> bool:
    return any(frame.f_globals.get("__name__") in _SERVER_ENTRY_POINTS
               for frame, _ in traceback.walk_stack(None))
