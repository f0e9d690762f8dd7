"""Tracks what a client does without because a node or a proxy lacks it, and checks it again."""

from __future__ import annotations

import asyncio
from typing import Awaitable, Callable, Generic, NamedTuple, TypeVar

from .runtime import Runtime, log
from .waiting import Bell, gather

N = TypeVar("N")

CHECK_INTERVAL = 30.0

# A probe raises an error unless the node provides the feature.
Probe = Callable[[N], Awaitable[object]]


class Fallback(NamedTuple):
    cause: str
    effect: str


NO_QUORUM = Fallback("no reachable node has a quorum", "watches can miss the latest changes")
NO_SESSIONS = Fallback("the node is gossip-only and has no sessions",
                       "the instance is not registered")
NO_LEASES = Fallback("the node is gossip-only and has no cache leases",
                     "caches can serve outdated values beside a frozen node")


class Fallbacks(Generic[N]):
    """The fallbacks in effect. A single timer checks all of them.

    Streams that run on a fallback wait for its end, and supply a probe. A fallback without such a
    stream expires at the next check, so that the next request tries the feature itself.
    `find_node` returns whether any node passes a probe.
    """

    def __init__(self, runtime: Runtime, find_node: Callable[[Probe[N]], Awaitable[bool]]) -> None:
        self._runtime = runtime
        self._find_node = find_node
        self._active: set[Fallback] = set()
        self._reported: set[Fallback] = set()
        self._probes: list[tuple[Fallback, Probe[N]]] = []
        self._bell = Bell()
        self._timer: asyncio.Task[None] | None = None

    def __contains__(self, fallback: Fallback) -> bool:
        """Returns whether the fallback is in effect. This method is thread-safe."""
        return fallback in self._active

    def begin(self, fallback: Fallback) -> None:
        """Puts the fallback into effect. This method is thread-safe."""
        if fallback not in self._reported:
            log.warning("%s; until that changes, %s", *fallback)
        self._reported.add(fallback)
        self._active.add(fallback)
        self._runtime.on_loop(self._start_timer)

    def end(self, fallback: Fallback) -> None:
        """Notes that a node has provided the feature."""
        self._reported.discard(fallback)
        if fallback in self._active:
            self._active.remove(fallback)
            self._bell.ring()

    async def wait_for_end(self, fallback: Fallback, probe: Probe[N]) -> None:
        self._probes.append((fallback, probe))
        try:
            await self._bell.until(lambda: fallback not in self._active)
        finally:
            self._probes.remove((fallback, probe))

    async def check(self) -> None:
        await gather(map(self._check, self._active.copy()))

    async def _check(self, fallback: Fallback) -> None:
        probe = dict(self._probes).get(fallback)
        if not probe:
            self._active.discard(fallback)
        elif await self._find_node(probe):
            self.end(fallback)

    def _start_timer(self) -> None:
        self._timer = self._timer or self._runtime.spawn(self._check_periodically())

    async def _check_periodically(self) -> None:
        try:
            while self._active:
                await self._runtime.pause(CHECK_INTERVAL)
                await self.check()
        finally:
            self._timer = None
            self._active.clear()
            self._bell.ring()
