"""The addresses of a cluster, their connections, and which of them the client uses now."""

from __future__ import annotations

import math
import ssl
from dataclasses import dataclass

from ...errors import Error
from ..common.clock import monotonic
from ..common.fallbacks import Fallbacks, Probe
from ..common.runtime import Runtime
from ..common.shapes import Json, ms
from .http import Request, Timing
from .nodes import Node
from .pool import Pool

LATENESS = 1.0  # a node has so long to say that its own time was over
ATTEMPT_TIME = 2.0  # With sessions, a node that is silent for this long is skipped.


@dataclass(frozen=True)
class Settings:
    nodes: list[Node]
    token: str | None
    tls: ssl.SSLContext | None
    timeout: float
    # Any node can continue a call, so a silent node is skipped early and an address may be a load
    # balancer. This holds for clients with sessions.
    fails_over_early: bool = False
    longest_attempt: float = ATTEMPT_TIME
    follows_node: bool = False


class Failover:
    def __init__(self, runtime: Runtime, settings: Settings) -> None:
        self.runtime = runtime
        self.settings = settings
        self.nodes = nodes = settings.nodes
        self.node = nodes[0]  # is asked until it fails
        self.timeout = settings.timeout
        self.patience = self.timeout / 3  # with one node
        self.stream_time = self.patience + LATENESS  # A node has this long to begin a stream.
        self.attempt_time = min(ATTEMPT_TIME, settings.longest_attempt, self.stream_time)
        self.attempts_per_round = max(len(nodes), 3)  # One address may be a load balancer.
        self.fallbacks: Fallbacks[Node] = Fallbacks(runtime, self._find_node)
        self.pools = {node: Pool(runtime, node, settings.token, settings.tls, self.patience)
                      for node in nodes}

    def rotation(self) -> list[Node]:
        """Returns all nodes in the order of failover, starting with the current one."""
        current = self.nodes.index(self.node)
        return self.nodes[current:] + self.nodes[:current]

    def avoid(self, node: Node) -> None:
        # A load balancer chooses another node only for a new connection.
        if self.settings.fails_over_early:
            self.pools[node].close_idle()
        if self.node == node:
            self.node = self.nodes[(self.nodes.index(node) + 1) % len(self.nodes)]

    async def probe(self, node: Node, request: Request, end: float = math.inf) -> Json:
        """Makes one short attempt, whose outcome does not affect other calls."""
        limit = self.attempt_time
        timing = Timing(ms(limit), limit, min(monotonic() + limit, end))
        return (await self.pools[node].exchange(request, timing)).json

    async def _find_node(self, probe: Probe[Node]) -> bool:
        """Switches to the first node that passes the probe, and returns whether there is one."""
        for node in self.rotation():
            try:
                await probe(node)
            except Error:
                self.pools[node].close_idle()  # A load balancer then chooses another node.
            else:
                self.node = node
                return True
        return False
