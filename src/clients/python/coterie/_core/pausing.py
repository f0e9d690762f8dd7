"""Pauses a session while the nodes that it depends on are passive."""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING

from ..errors import Error
from .http import Request
from .shapes import encoded

if TYPE_CHECKING:
    from .client import Client
    from .lifecycle import Lifecycle
    from .session import Session

# A TCP address may be a load balancer, so this many new connections must find a passive node.
BALANCER_PROBES = 5


async def starts_paused(client: Client, previous: Session | None) -> bool:
    if client.options.follow_node:
        with contextlib.suppress(Error):
            status = await client.status_of(client.nodes[0])
            return status["state"] in ("passive", "passivating")
    return previous is not None and previous.is_paused


async def follow_nodes(session: Session, lifecycle: Lifecycle) -> None:
    """Keeps the session's `paused` flag up to date until the session ends."""
    if lifecycle.is_restoring:
        await session.persist(Request("PATCH", "session", body=encoded({"passive": True})))
        await _update(session)
        lifecycle.is_restoring = False
        session.bell.ring()
    while True:
        await session.until(lambda: session.client.options.follow_node or session.is_paused
                            or not session.is_node_active)
        await _update(session)
        await asyncio.sleep(session.poll_time)


async def _update(session: Session) -> None:
    is_paused = await _must_pause(session)
    if is_paused != session.is_paused:
        await session.persist(Request("PATCH", "session", body=encoded({"paused": is_paused})))
        session.is_paused = is_paused


async def _must_pause(session: Session) -> bool:
    """Asks the nodes. The session keeps its state if none of them responds."""
    client = session.client
    follows = client.options.follow_node
    must_pause = session.is_paused
    for node in client.nodes[:1] if follows else client.nodes:
        for _ in range(1 if node.path or follows or session.is_paused else BALANCER_PROBES):
            with contextlib.suppress(Error):
                if await session.renew_at(node):
                    client.node = node
                    return False
                must_pause = True
            if not node.path and not follows:
                client.pool.close_idle(node)
    return must_pause
