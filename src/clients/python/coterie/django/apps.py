"""The Django application that provides `coterie_worker` and the checks, and starts a node."""

import functools
from typing import Any

from django.apps import AppConfig
from django.core import checks
from django.core.handlers.asgi import ASGIHandler
from django.core.handlers.wsgi import WSGIHandler

from .._shared import cluster, has_node
from .checks import check_prefixes, check_token


class CoterieConfig(AppConfig):
    name = "coterie.django"
    label = "coterie"

    def ready(self) -> None:
        checks.register(check_prefixes, "coterie")
        checks.register(check_token, "coterie")
        _start_node_with(WSGIHandler)
        _start_node_with(ASGIHandler)


@functools.cache
def _start_node_with(application: Any) -> None:
    """Starts the node when a server creates its application, for which Django has no signal.

    The other machines need this node's vote even if no request arrives here. Commands and scripts,
    such as collectstatic, must not create its data, so they start it only if they use it.
    """
    initialize = application.__init__

    @functools.wraps(initialize)
    def start_and_initialize(*args: Any, **options: Any) -> None:
        if has_node():
            cluster()
        initialize(*args, **options)

    application.__init__ = start_and_initialize
