"""Pauses a session while the nodes that it depends on are passive."""

from __future__ import annotations

import asyncio
import contextlib

from ...errors import Error
from ..common.shapes import encoded
from ..transport.http import Request
from ..transport.transport import Transport
from .session import Session

# A TCP address may be a load balancer, so this many new connections must find a passive node.
BALANCER_PROBES = 5


async def starts_paused(transport: Transport, follows: bool, previous: Session | None,
                        end: float) -> bool:
    if follows:
        with contextlib.suppress(Error):
            status = await transport.addresses.check(transport.nodes[0], end=end)
            return status["state"] in ("passive", "passivating")
    return previous is not None and previous.is_paused


async def follow_nodes(session: Session, follows: bool) -> None:
    """Keeps the session's `paused` flag up to date until the session ends."""
    if session.is_restoring:
        await session.persist(Request("PATCH", "session", body=encoded({"passive": True})))
        await _update(session, follows)
        session.is_restoring = False
        session.bell.ring()
    while True:
        await session.until(lambda: follows or session.is_paused or not session.is_node_active)
        await _update(session, follows)
        await asyncio.sleep(session.poll_time)


async def _update(session: Session, follows: bool) -> None:
    is_paused = await _must_pause(session, follows)
    if is_paused != session.is_paused:
        await session.persist(Request("PATCH", "session", body=encoded({"paused": is_paused})))
        session.is_paused = is_paused


async def _must_pause(session: Session, follows: bool) -> bool:
    """Asks the nodes. The session keeps its state if none of them responds."""
    transport = session.transport
    must_pause = session.is_paused
    for node in transport.nodes[:1] if follows else transport.nodes:
        for _ in range(1 if node.path or follows or session.is_paused else BALANCER_PROBES):
            with contextlib.suppress(Error):
                if await session.renew_at(node):
                    transport.node = node
                    return False
                must_pause = True
            if not node.path and not follows:
                transport.pools[node].close_idle()
    return must_pause
