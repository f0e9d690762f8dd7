"""Sends a cache's invalidations and copies to all caches of its name."""

from __future__ import annotations

from ..common.shapes import Json
from ..transport.http import Path, Request
from .client import Client

MAX_COPY = 64 << 10


async def invalidate(client: Client, name: str, key: str | None, tag: str | None, wait: bool,
                     schema: int | None = None) -> None:
    """A by-copy cache passes its `schema`, which orders the invalidation with the copies."""
    _drop_own(client, name, key, tag)
    await _send(client, "DELETE", name, {"key": key, "mark": tag, "wait": wait, "schema": schema})


async def copy(client: Client, name: str, key: str, value: bytes, wait: bool, schema: int) -> None:
    """Sends the value, or an invalidation if it is too large."""
    if len(value) > MAX_COPY:
        return await invalidate(client, name, key, None, wait, schema)
    _drop_own(client, name, key, None)
    await _send(client, "PUT", name, {"key": key, "wait": wait, "schema": schema}, value)


def _drop_own(client: Client, name: str, key: str | None, tag: str | None) -> None:
    for cache in client.caches:
        cache.on_own_invalidation(name, key, tag)


async def _send(client: Client, method: str, name: str, query: Json, body: bytes = b"") -> None:
    wait, transport = query["wait"], client.transport
    request = Request(method, "caches", name, query, body, is_idempotent=True, needs_quorum=wait,
                      path=Path.ALONE if wait else Path.SHARED, follows_majority=not wait)
    await transport.call(request, transport.patience if wait else 0, extends_timeout=False)
