"""Keeps the tests of a Django project away from the project's own managed node."""

from __future__ import annotations

import atexit
import contextlib
import os
import sys
import threading

from .. import _shared
from ._cluster import LocalCluster

_COMMANDS = ("manage.py", "django-admin", os.path.join("django", "__main__.py"))

_starting = threading.Lock()
_until_exit = contextlib.ExitStack()  # It is never closed, so exit handlers find no other cluster.


def isolate_django_tests() -> None:
    """Makes the shared client use a temporary node instead of `start` while Django runs tests."""
    _shared.on_use.add(_start_if_testing)


def _start_if_testing() -> None:
    if _is_testing() and _shared.has_node():
        with _starting:
            if not _shared.is_overridden():
                local = LocalCluster(managed="always")
                atexit.register(local.close)
                _until_exit.enter_context(local.as_default())


def _is_testing() -> bool:
    """Every test runner sets up Django's test environment, but only after the apps have loaded."""
    state = getattr(sys.modules.get("django.test.utils"), "_TestState", None)
    return hasattr(state, "saved_data") or (
        sys.argv[1:2] == ["test"] and sys.argv[0].endswith(_COMMANDS))
