"""Applies a cache's invalidations to the local entries of a self-loading cache."""

from __future__ import annotations

import contextlib
import math
from typing import Generic, NamedTuple, TypeVar

from ..errors import Error, NotFound, Unavailable
from ..records import Invalidated
from .cache_store import Bounds, Store
from .client import Client
from .fallbacks import NO_LEASES
from .feed import Ending
from .http import Connection, Request
from .nodes import Node
from .retries import Tries
from .shapes import Json, encoded, ms, parse
from .validity import lease_clock
from .watches import CacheSubscription

V = TypeVar("V")

MAX_STALENESS = 2.0
MAX_LEASES = 64


class _Lease(NamedTuple):
    position: int
    end: float


class CacheFeed(CacheSubscription[None], Generic[V]):
    """Polls for leases, or reads the stream of invalidations if the cluster has no leases."""

    def __init__(self, client: Client, name: str, bounds: Bounds) -> None:
        super().__init__(client, Request("GET", "caches", name))
        self.store: Store[V] = Store(bounds)
        self._owner = None  # The cache object keeps the client alive.
        self._attempts_left = client.attempts_per_round
        self._max_staleness = min(bounds.max_staleness, MAX_STALENESS)
        self._leases: dict[str, _Lease] = {}
        self._is_subscribed = False
        self._is_verified = True

    def is_ready(self) -> bool:
        """Returns whether `prepare` would do nothing. This method is thread-safe."""
        return self._attempts_left <= 0 and not self._is_over()

    async def prepare(self) -> None:
        """Subscribes. If no node responds, it returns and keeps trying in the background."""
        self.start_in_background()
        await self._bell.until(lambda: self._attempts_left <= 0 or self._is_over())
        if self._failure:
            raise self._failure.with_traceback(None)
        self.client.check_open()

    def clear(self) -> None:
        self.store.invalidate()

    def on_own_invalidation(self, name: str, key: str | None, tag: str | None) -> None:
        if name == self._request.name:
            self.store.invalidate(key, tag)

    async def close(self) -> None:
        """Also releases the lease, so that no invalidation waits for it to expire."""
        await super().close()
        had_lease = self._leases and self.store.is_trusted()
        self.store.trust_until(0)
        if had_lease:
            with contextlib.suppress(Error):
                await self._poll(self.client.node, release=True)

    async def _read_at(self, node: Node, tries: Tries) -> Ending:
        result = await self._keep_polling(node) or await self._read_until(
            self.client.fallbacks.wait_for_end(NO_LEASES, lambda one: self._poll(one, True)),
            super()._read_at(node, tries))
        if not self.store.is_trusted():
            self.clear()
        self._attempts_left -= 1
        self._bell.ring()
        return result

    # ---- leases

    async def _keep_polling(self, node: Node) -> Ending | None:
        """Returns whether the node granted a lease and why it stopped, or None without support.

        Nothing yields between two polls, so the pool provides the same connection again.
        """
        was_granted = False
        while was_granted or NO_LEASES not in self.client.fallbacks:
            sent = lease_clock()
            try:
                response = await self._poll(node)
            except NotFound:
                self.client.fallbacks.begin(NO_LEASES)
                break
            except Error as error:
                return Ending(was_granted, error)
            if response["lease"] is None:
                return Ending(was_granted, Unavailable(f"{node} cannot grant a cache lease now"))
            was_granted = True
            self._on_lease(response, sent)
        self._leases.clear()
        return None

    async def _poll(self, node: Node, release: bool = False) -> Json:
        now = lease_clock()
        unexpired = [(id, lease) for id, lease in self._leases.items() if lease.end > now]
        self._leases = dict(unexpired[-MAX_LEASES:])
        request = Request("POST", "leases/caches", self._request.name, body=encoded({
            "leases": [{"lease": id, "position": one.position} for id, one in self._leases.items()],
            "max_staleness_ms": ms(self._max_staleness), "release": release}))
        limit = self.client.attempt_time
        return (await self.client.attempt(node, request, limit, self._max_staleness / 4)).json

    def _on_lease(self, response: Json, sent: float) -> None:
        before = self._leases.pop(response["lease"], _Lease(0, 0))
        if response["reset"] or before.end <= lease_clock():
            self.clear()
        for change in response["invalidated"]:
            self._apply(change)
        end = max(before.end, sent + response["valid_ms"] / 1000)
        self._leases[response["lease"]] = _Lease(response["position"], end)
        self.store.trust_until(max(lease.end for lease in self._leases.values()))
        self.store.expire()
        self._attempts_left = 0
        self._bell.ring()

    def _apply(self, change: Json) -> None:
        event = parse(Invalidated, change)
        self.store.invalidate(event.key, event.mark)

    # ---- the stream

    async def _on_line(self, line: Json, connection: Connection) -> None:
        kind = line.get("type")
        if kind == "reset":
            self._is_subscribed = True
            self.clear()
        elif kind == "verified":
            self._is_verified = line["is"]
        elif kind == "invalidated":
            self._apply(line)
        self.store.trust_until(math.inf if self._is_subscribed and self._is_verified else 0)
        self.store.expire()  # Heartbeats free the expired values of an unused cache.
        if self._is_subscribed:
            self._attempts_left = 0

    def _on_down(self) -> None:
        self._is_subscribed, self._is_verified = False, True
        self.store.trust_until(0)
