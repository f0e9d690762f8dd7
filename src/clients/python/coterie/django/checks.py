"""System checks for key prefixes that overlap, and for names that the API token does not cover."""

from __future__ import annotations

import itertools
import os
from typing import Any, Iterator

from django.conf import settings
from django.core import checks
from django.core.exceptions import ImproperlyConfigured
from django.utils.module_loading import import_string

from .. import Cluster, Error, NotAllowed, NotFound, _shared, connect
from ._storage import session_prefix
from .cache import CoterieCache, key_prefix

_TIMEOUT = 2  # Most management commands run the checks, so an outage must not delay them long.


def check_prefixes(**_: Any) -> list[checks.CheckMessage]:
    return [
        checks.Warning(
            f"The key prefixes of {first} ({one!r}) and {second} ({other!r}) overlap, so clearing "
            "the cache can delete the other's data.",
            hint="Choose prefixes of which neither starts with the other.", id="coterie.W001")
        for (first, one), (second, other) in itertools.combinations(_prefixes().items(), 2)
        if one.startswith(other) or other.startswith(one)]


def check_token(**_: Any) -> list[checks.CheckMessage]:
    """Reads each name with the token. It reports nothing if the cluster is unreachable."""
    options = _shared.options()
    token = os.environ.get("COTERIE_TOKEN") if options.get("token") is None else options["token"]
    if not token or _shared.has_node():  # A managed node needs no token, and must not be started.
        return []
    try:
        with connect(options.get("nodes"), token=token, ca=options.get("ca"), timeout=_TIMEOUT,
                     sessions=False) as client:
            refused = list(_refused_names(client))
    except NotAllowed as error:
        return [checks.Warning(f"The cluster refuses the coterie API token: {error}",
                               hint=error.remedy or None, id="coterie.W003")]
    except Error:
        return []
    return [checks.Warning(f"The coterie API token does not cover {name}.", id="coterie.W002",
                           hint="Use a name that starts with one of the token's prefixes, or "
                           "create a token with more of them.") for name in refused]


def _refused_names(client: Cluster) -> Iterator[str]:
    reads: dict[str, Any] = {
        f"the key prefix {prefix!r} of {owner}": lambda key=prefix: client.values.get(key)
        for owner, prefix in _prefixes().items()}
    reads.update({f"the task queue {name!r}": client.queue(name).info for name in _queues()})
    for name, read in reads.items():
        try:
            read()
        except NotFound:
            continue
        except NotAllowed as error:
            if error.code == "no_token":
                raise
            yield name


def _prefixes() -> dict[str, str]:
    """Returns the prefix of each back end. An invalid back end raises its own error when used."""
    prefixes = {}
    for alias, params in settings.CACHES.items():
        try:
            if issubclass(import_string(params["BACKEND"]), CoterieCache):
                prefixes[f"the cache {alias!r}"] = key_prefix(params.get("LOCATION", ""))
        except (ImportError, ImproperlyConfigured, KeyError, TypeError):
            continue
    if settings.SESSION_ENGINE == f"{__package__}.sessions":
        prefixes["the sessions"] = session_prefix()
    return prefixes


def _queues() -> list[str]:
    from .worker import discover_queues

    try:
        return sorted(discover_queues())
    except Exception:  # A `tasks` module may need packages that only the workers have.
        return []
