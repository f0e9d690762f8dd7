"""Sends a cache's invalidations and copies to all caches of its name."""

from __future__ import annotations

from ...errors import Error
from ..common.shapes import Json
from ..compat import NO_COPIES, is_unsupported
from ..transport.http import Path, Request
from .client import Client

MAX_COPY = 64 << 10


async def invalidate(client: Client, name: str, key: str | None, tag: str | None, wait: bool,
                     schema: int | None = None) -> None:
    """A by-copy cache passes its `schema`, which orders the invalidation with the copies."""
    _drop_own(client, name, key, tag)
    query = {"key": key, "mark": tag, "wait": wait}
    if schema is None or not await _send_ordered(client, "DELETE", name, query, schema):
        await _send(client, "DELETE", name, query)


async def copy(client: Client, name: str, key: str, value: bytes, wait: bool, schema: int) -> None:
    """Sends the value, or an invalidation if it is too large or the node is too old."""
    _drop_own(client, name, key, None)
    if len(value) > MAX_COPY or not await _send_ordered(
            client, "PUT", name, {"key": key, "wait": wait}, schema, value):
        await invalidate(client, name, key, None, wait, schema)


def _drop_own(client: Client, name: str, key: str | None, tag: str | None) -> None:
    for cache in client.caches:
        cache.on_own_invalidation(name, key, tag)


async def _send_ordered(client: Client, method: str, name: str, query: Json, schema: int,
                        body: bytes = b"") -> bool:
    """Returns False if the node does not support copies."""
    fallbacks = client.transport.fallbacks
    if NO_COPIES in fallbacks:
        return False
    try:
        await _send(client, method, name, {**query, "schema": schema}, body)
    except Error as error:
        if not is_unsupported(error, "0.5.0"):
            raise
        fallbacks.begin(NO_COPIES)
        return False
    return True


async def _send(client: Client, method: str, name: str, query: Json, body: bytes = b"") -> None:
    wait, transport = query["wait"], client.transport
    request = Request(method, "caches", name, query, body, is_idempotent=True, needs_quorum=wait,
                      path=Path.ALONE if wait else Path.SHARED, follows_majority=not wait)
    await transport.call(request, transport.patience if wait else 0, extends_timeout=False)
