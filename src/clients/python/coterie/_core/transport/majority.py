"""Redirects messages and invalidations from a node that is cut off to one that has a quorum.

See "Follow the majority" in docs/reference/session-protocol.md.
"""

from __future__ import annotations

import asyncio

from ...errors import Error
from ..common.clock import monotonic
from ..common.waiting import Bell
from .failover import Failover
from .http import Path, Request
from .nodes import Node

CHECK_INTERVAL = 1.0
STEP_TIME = 0.5  # Requests wait at most this long for each step of the first check.

_STATUS = Request("GET", "status", path=Path.ALONE)
_CONFIRMED_STATUS = Request("GET", "status", needs_quorum=True, path=Path.ALONE)


class _Monitor:
    """Checks one address for as long as it is in use or lacks a quorum."""

    def __init__(self, failover: Failover, node: Node) -> None:
        self.substitute: Node | None = None
        self.has_majority = False  # The substitute had a quorum in the latest check.
        self.checks = 0
        self.is_used = True
        self.streams = 0
        self.bell = Bell()
        self.waits_until = monotonic() + STEP_TIME
        self._failover = failover
        self._node = node
        self._lacks_quorum = False
        self.task = failover.runtime.spawn(self._run())

    async def _run(self) -> None:
        while self.is_used or self.streams or self._lacks_quorum:
            self.is_used = False
            self.substitute, self.has_majority = await self._check()
            self.checks += 1
            self.bell.ring()
            await self._failover.runtime.pause(CHECK_INTERVAL)

    async def _check(self) -> tuple[Node | None, bool]:
        """Returns the substitute, if there is one, and whether it has a quorum."""
        if not await self._check_node():
            return None, False
        other = majority = await self._search(_CONFIRMED_STATUS)
        if not majority and self.substitute:
            other = await self._search(_STATUS)  # The subscriptions that have moved do not return.
        # An election may have ended during the search.
        return (other, bool(majority)) if other and await self._check_node() else (None, False)

    async def _check_node(self) -> bool:
        """Returns whether the node has lacked a quorum for longer than an election takes."""
        try:
            if not await self._probe(self._node, _STATUS):
                await self._probe(self._node, _CONFIRMED_STATUS)
            self._lacks_quorum = False
        except Error as error:
            self._lacks_quorum |= error.code == "no_quorum"
        return self._lacks_quorum

    async def _search(self, request: Request) -> Node | None:
        """Returns another address that accepts the request, preferably the substitute."""
        if self.substitute and await self._accepting(self.substitute, request):
            return self.substitute
        probes = {self._failover.runtime.spawn(self._accepting(node, request))
                  for node in self._failover.nodes if node != self._node}
        while probes:
            done, probes = await asyncio.wait(probes, return_when=asyncio.FIRST_COMPLETED)
            for probe in done:
                if node := probe.result():
                    return node
        return None

    async def _accepting(self, node: Node, request: Request) -> Node | None:
        try:
            return node if await self._probe(node, request) or not request.needs_quorum else None
        except Error:
            return None

    async def _probe(self, node: Node, request: Request) -> bool:
        self.waits_until = monotonic() + STEP_TIME
        return bool((await self._failover.probe(node, request)).get("quorum"))


class Majority:
    def __init__(self, failover: Failover) -> None:
        self.is_followed = len(failover.pools) > 1 and not failover.settings.follows_node
        # The channel of each subscription that excludes its own node. Publishing there stays too.
        self.staying_channels: list[str | None] = []
        self._failover = failover
        self._monitors: dict[Node, _Monitor] = {}

    async def route(self, node: Node, time_left: float) -> Node:
        """Returns the node, or its substitute if it is cut off."""
        monitor = self._monitor(node)
        end = monotonic() + time_left / 10
        while not monitor.checks and (wait := min(monitor.waits_until, end) - monotonic()) > 0:
            await monitor.bell.until(lambda: monitor.checks, wait)
        return monitor.substitute or node

    async def until_cut_off(self, node: Node) -> None:
        """Returns after the next check that finds the node a substitute with a quorum."""
        monitor = self._monitor(node)
        monitor.streams += 1
        checks = monitor.checks
        try:
            await monitor.bell.until(lambda: monitor.checks > checks and monitor.has_majority)
        finally:
            monitor.streams -= 1

    def _monitor(self, node: Node) -> _Monitor:
        self._failover.runtime.check_open()
        monitor = self._monitors.get(node)
        if not monitor or monitor.task.done():
            monitor = self._monitors[node] = _Monitor(self._failover, node)
        monitor.is_used = True
        return monitor
