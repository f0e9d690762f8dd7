"""The client that tasks and the Django back ends share within a process."""

from __future__ import annotations

import contextlib
import os
import sys
from typing import Any, Iterator

from ._blocking.cluster import Cluster, connect

_configured: dict[str, Any] | None = None
_connected: tuple[dict[str, Any], Cluster] | None = None
_overrides: list[Cluster] = []


def configure(**options: Any) -> None:
    """Sets the arguments of `coterie.connect` for the shared client, without connecting."""
    global _configured
    _configured = options


def cluster() -> Cluster:
    """Returns the process's shared client, and creates it on first use. Do not close it.

    Its options come from `coterie.tasks.configure`, or else from the Django setting COTERIE. The
    environment provides the defaults, as for `coterie.connect`. It remains usable after a fork.
    """
    global _connected
    if _overrides:
        return _overrides[-1]
    options = _django_options() if _configured is None else _configured
    if _connected is None or _connected[0] != options:
        # A forked child could inherit a held lock, so threads race instead. A client that is
        # replaced closes itself when its last user has dropped it.
        _connected = dict(options), connect(**options)
    return _connected[1]


@contextlib.contextmanager
def override(client: Cluster) -> Iterator[None]:
    """Makes `cluster` return `client` in all threads, regardless of the configuration."""
    _overrides.append(client)
    try:
        yield
    finally:
        _overrides.remove(client)


def _django_options() -> dict[str, Any]:
    settings = getattr(sys.modules.get("django.conf"), "settings", None)
    if settings is not None and (settings.configured or os.environ.get("DJANGO_SETTINGS_MODULE")):
        return getattr(settings, "COTERIE", {})
    return {}
