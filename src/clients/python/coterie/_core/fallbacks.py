"""Tracks what a client does without because nodes are old or unready, and checks it again."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Awaitable, Callable, NamedTuple

from ..errors import Error
from .nodes import Node
from .retries import log
from .waiting import Bell

if TYPE_CHECKING:
    from .client import Client

CHECK_INTERVAL = 30.0

# A probe raises an error unless the node provides the feature.
Probe = Callable[[Node], Awaitable[object]]


class Fallback(NamedTuple):
    cause: str
    effect: str


NO_SESSIONS = Fallback("the cluster does not support sessions",
                       "locks and work are tied to their connections, and journal consumers use "
                       "their node's cursors")
NO_LEASES = Fallback("the cluster does not support cache leases",
                     "caches can serve outdated values beside a frozen node")
NO_START_TIMES = Fallback("the cluster does not support not_before",
                          "entries get the equivalent delay, which an outage prolongs")
NO_QUORUM = Fallback("no reachable node has a quorum", "watches can miss the latest changes")


def old_node(node: Node) -> Fallback:
    return Fallback(f"{node} is older than 0.4.0", "it cannot tell its clients apart")


class Fallbacks:
    """The fallbacks in effect. A single timer checks all of them.

    Streams that run on a fallback wait for its end, and supply a probe. A fallback without such a
    stream expires at the next check, so that the next request tries the feature itself.
    """

    def __init__(self, client: Client) -> None:
        self._client = client
        self._active: set[Fallback] = set()
        self._reported: set[Fallback] = set()
        self._probes: list[tuple[Fallback, Probe]] = []
        self._bell = Bell()
        self._timer: asyncio.Task[None] | None = None

    def __contains__(self, fallback: Fallback) -> bool:
        """Returns whether the fallback is in effect. This method is thread-safe."""
        return fallback in self._active

    def begin(self, fallback: Fallback) -> None:
        if fallback not in self._reported:
            log.warning("%s; until that changes, %s", *fallback)
        self._reported.add(fallback)
        self._active.add(fallback)
        self._timer = self._timer or self._client.spawn(self._check_periodically())

    def end(self, fallback: Fallback) -> None:
        """Notes that a node has provided the feature."""
        self._reported.discard(fallback)
        if fallback in self._active:
            self._active.remove(fallback)
            self._bell.ring()

    async def wait_for_end(self, fallback: Fallback, probe: Probe) -> None:
        self._probes.append((fallback, probe))
        try:
            await self._bell.until(lambda: fallback not in self._active)
        finally:
            self._probes.remove((fallback, probe))

    async def check(self) -> None:
        await asyncio.gather(*map(self._check, self._active))

    async def _check(self, fallback: Fallback) -> None:
        probe = dict(self._probes).get(fallback)
        if not probe:
            self._active.discard(fallback)
            return
        for node in self._client.rotation():
            try:
                await probe(node)
            except Error:
                self._client.pool.close_idle(node)  # A load balancer then chooses another node.
            else:
                self._client.node = node
                return self.end(fallback)

    async def _check_periodically(self) -> None:
        try:
            while self._active:
                await self._client.pause(CHECK_INTERVAL)
                await self.check()
        finally:
            self._timer = None
            self._active.clear()
            self._bell.ring()
