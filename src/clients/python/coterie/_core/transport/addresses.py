"""One record of what a client knows about its addresses, and the checks that keep it current.

See "Follow the majority" in docs/reference/session-protocol.md.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
from dataclasses import dataclass

from ...errors import Error
from ..common.clock import monotonic
from ..common.shapes import Json
from ..common.waiting import Bell
from .failover import Failover
from .http import Path, Request
from .nodes import Node

CHECK_INTERVAL = 1.0
RECENT = 6.0  # Evidence of a quorum and the use of an address count for this long.
STEP_TIME = 0.5  # Requests wait at most this long for each step of a check.
FAILBACK_INTERVAL = 5.0  # After a failover, the first node is checked at most this often.
BRIEF = {"Prefer": "return=minimal"}


@dataclass
class Address:
    responds: bool = False
    substitute: Node | None = None  # While the node is cut off, this is the latest route.
    confirmed: float = -math.inf  # The latest evidence of a quorum, unless a check has failed.
    used: float = -math.inf
    waits_until: float = -math.inf
    watcher: asyncio.Task[None] | None = None

    @property
    def has_quorum(self) -> bool:
        return self.confirmed > -math.inf


def route(record: dict[Node, Address], node: Node) -> Node:
    """Returns the node that takes the messages and invalidations that are meant for `node`."""
    previous = record[node].substitute
    others = [one for one in record if previous and one != node and record[one].responds]
    return max(others, key=lambda one: (record[one].has_quorum, one == previous), default=node)


class Addresses:
    def __init__(self, failover: Failover) -> None:
        self.follows_majority = len(failover.pools) > 1 and not failover.settings.follows_node
        # The channel of each subscription that excludes its own node. Publishing there stays too.
        self.staying_channels: list[str | None] = []
        self._failover = failover
        self._record = {node: Address() for node in failover.nodes}
        self._bell = Bell()
        self._next_failback = -math.inf

    def confirm(self, node: Node) -> None:
        """Records evidence that the node has a quorum."""
        known = self._record[node]
        known.substitute, known.confirmed = None, monotonic()

    async def check(self, node: Node, needs_quorum: bool = False, end: float = math.inf) -> Json:
        """Requests and records the node's brief status. A failure causes no failover."""
        known = self._record[node]
        if known.waits_until > monotonic():
            known.waits_until = monotonic() + STEP_TIME
        request = Request("GET", "status", headers=BRIEF, needs_quorum=needs_quorum,
                          path=Path.ALONE)
        try:
            status = await self._failover.probe(node, request, end)
        except Error as error:
            known.responds, known.confirmed = error.code == "no_quorum", -math.inf
            raise
        known.responds, known.confirmed = True, -math.inf
        if status.get("quorum"):
            self.confirm(node)
        return status

    def fail_back(self) -> None:
        """Returns to the first node once it is healthy. This method is thread-safe."""
        async def check_first() -> None:
            status = await self.check(first)
            if status["ready"] and status["quorum"]:
                failover.node = first

        failover, first, now = self._failover, self._failover.nodes[0], monotonic()
        is_away = failover.node != first and failover.settings.fails_over_early
        if not is_away or now > self._next_failback:
            self._next_failback = now + FAILBACK_INTERVAL
            if is_away:
                failover.runtime.on_loop(lambda: failover.runtime.spawn(check_first()))

    async def route(self, node: Node, time_left: float) -> Node:
        """Returns the route, after a check if there is no recent evidence of a quorum."""
        known, end = self._use(node), monotonic() + time_left / 10
        while (wait := min(known.waits_until, end) - monotonic()) > 0:
            await self._bell.until(lambda: known.waits_until < 0, wait)
        return route(self._record, node)

    async def until_cut_off(self, node: Node) -> None:
        """Keeps the node in use, and returns when its route leads to another with a quorum."""
        record = self._record
        await self._bell.until(
            lambda: self._use(node).substitute and record[route(record, node)].has_quorum)

    def _use(self, node: Node) -> Address:
        self._failover.runtime.check_open()
        known = self._record[node]
        known.used = now = monotonic()
        if not known.watcher or known.watcher.done():
            known.waits_until = now + STEP_TIME if now > known.confirmed + RECENT else -math.inf
            known.watcher = self._failover.runtime.spawn(self._watch(node, known))
        return known

    async def _watch(self, node: Node, known: Address) -> None:
        """Checks an address for as long as it is in use or lacks a quorum."""
        lacks_quorum = False
        while lacks_quorum or monotonic() < known.used + RECENT:
            lacks_quorum = await self._lacks_quorum(node, known)
            found = await self._search() if lacks_quorum else None
            # An election may have ended during the search.
            if found and found != node and await self._lacks_quorum(node, known):
                known.substitute = known.substitute or found
            known.substitute = known.substitute and route(self._record, node)
            known.waits_until = -math.inf
            self._bell.ring()
            await self._failover.runtime.pause(CHECK_INTERVAL)

    async def _lacks_quorum(self, node: Node, known: Address) -> bool:
        """Returns whether the node has lacked a quorum for longer than an election takes."""
        with contextlib.suppress(Error):
            if not (await self.check(node)).get("quorum"):
                await self.check(node, needs_quorum=True)
            known.substitute = None
            return False
        return known.responds or bool(known.substitute)

    async def _search(self) -> Node | None:
        """Checks all addresses at once, and returns the first one that has a quorum."""
        checks = {self._failover.runtime.spawn(self.check(one, True)): one for one in self._record}
        while checks:
            for check in (await asyncio.wait(checks, return_when=asyncio.FIRST_COMPLETED))[0]:
                node = checks.pop(check)
                if self._record[node].has_quorum:
                    return node
        return None
