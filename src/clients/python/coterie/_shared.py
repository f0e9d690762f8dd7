"""The client that tasks and the Django back ends share within a process."""

from __future__ import annotations

import contextlib
import os
import sys
from typing import Any, AsyncIterator, Callable, Iterator, Mapping, NamedTuple

from . import aio
from ._blocking.cluster import Cluster, _in_own_thread, connect, start
from ._core.common.blocking_calls import call_in_thread
from ._core.common.middleware import checked_middleware
from ._core.services.client import Client
from .errors import BadArgument

# `cluster` calls these while there is no override, so that they can install one.
on_use: set[Callable[[], None]] = set()

_configured: dict[str, Any] | None = None
_connected: tuple[dict[str, Any], Cluster] | None = None
_overrides: list[Cluster] = []
_is_node_required = False


def configure(**options: Any) -> None:
    """Sets the arguments of `coterie.connect` for the shared client, without connecting.

    With the additional option `start`, the client uses a managed node. Its value is True, or a
    dictionary of node settings for `coterie.start`.
    """
    global _configured
    _configured = options


def require_node() -> None:
    """Makes the shared client use a managed node even if its options lack `start`."""
    global _is_node_required
    _is_node_required = True


def has_node() -> bool:
    """Returns whether the shared client uses a managed node."""
    return _is_node_required or options().get("start") not in (None, False)


def middleware() -> tuple[object, ...]:
    """Returns the shared client's middleware, without creating the client."""
    if _overrides:
        return _overrides[-1]._inner._client.middleware
    return checked_middleware(options().get("middleware", ()))


def cluster() -> Cluster:
    """Returns the process's shared client, and creates it on first use. Do not close it.

    Its options come from `coterie.tasks.configure`, or else from the Django setting COTERIE. The
    environment provides the defaults, as for `coterie.connect`. It remains usable after a fork.
    """
    global _connected
    if not _overrides:
        for function in tuple(on_use):
            function()
    if _overrides:
        return _overrides[-1]
    wanted = options()
    if _connected is None or _connected[0] != wanted:
        # A forked child could inherit a held lock, so threads race instead. A client that is
        # replaced closes itself when its last user has dropped it.
        _connected = dict(wanted), _create(**wanted)
    return _connected[1]


def _create(**options: Any) -> Cluster:
    settings = options.pop("start", None)
    if not has_node():
        return connect(**options)
    if settings is None or isinstance(settings, bool):
        settings = {}
    if not isinstance(settings, Mapping) or "client" in settings:
        raise BadArgument("invalid option start: use True or a dictionary of node settings, and "
                          "put the client's options beside it")
    return start(client=options, **settings)


class Location(NamedTuple):
    """What the shared client has derived from its directory, its environment and its node."""

    nodes: list[str]
    instance: str | None
    has_managed_node: bool
    rewinds_cursors: bool

    def options(self) -> dict[str, Any]:
        """Returns the arguments of `connect` for another client, which starts no node."""
        given = {"middleware": middleware()} if _overrides else options()
        return {**{name: value for name, value in given.items() if name != "start"},
                "nodes": self.nodes, "instance": self.instance}

    def apply_to(self, client: Client) -> None:
        client.sessions.has_managed_node = self.has_managed_node
        client.rewinds_cursors = self.rewinds_cursors


def location() -> Location:
    client = cluster()._inner._client
    return Location([str(node) for node in client.transport.settings.nodes],
                    client.options.instance, client.sessions.has_managed_node,
                    client.rewinds_cursors)


def use_cluster_at(where: Location) -> None:
    """Gives a pool's child a shared client of its worker's cluster. The worker keeps the node."""
    client = connect(**where.options())
    where.apply_to(client._inner._client)
    _overrides.append(client)


@contextlib.asynccontextmanager
async def lifespan() -> AsyncIterator[aio.Cluster]:
    """Opens the shared client, and provides an asyncio client with the same options and node.

    Enter it once, for as long as an ASGI application runs. Leaving it closes both clients, because
    a server may then end its process without running exit handlers.
    """
    global _connected
    where = await call_in_thread(location)
    try:
        arguments = where.options()
        if arguments.get("on_error"):
            arguments["on_error"] = _in_own_thread(arguments["on_error"])
        async with aio.connect(**arguments) as client:
            where.apply_to(client._client)
            yield client
    finally:
        if _connected and not _overrides:
            shared, _connected = _connected[1], None
            await call_in_thread(shared.close)


@contextlib.contextmanager
def override(client: Cluster) -> Iterator[None]:
    """Makes `cluster` return `client` in all threads, regardless of the configuration."""
    _overrides.append(client)
    try:
        yield
    finally:
        _overrides.remove(client)


def is_overridden() -> bool:
    return bool(_overrides)


def options() -> dict[str, Any]:
    """Returns the shared client's configuration."""
    if _configured is not None:
        return _configured
    return getattr(_django_settings(), "COTERIE", {})


def _django_settings() -> object:
    settings = getattr(sys.modules.get("django.conf"), "settings", None)
    if settings is not None and (settings.configured or os.environ.get("DJANGO_SETTINGS_MODULE")):
        return settings
    return None
