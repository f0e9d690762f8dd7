"""Applies a cache's invalidations to the local entries of a self-loading cache."""

from __future__ import annotations

from typing import Generic, TypeVar

from ..errors import Error
from ..records import Invalidated
from .cache_store import Bounds, Store
from .client import Client
from .http import Connection, Request
from .nodes import Node
from .retries import Tries
from .shapes import Json, parse
from .watches import CacheSubscription

V = TypeVar("V")


class CacheFeed(CacheSubscription[None], Generic[V]):
    def __init__(self, client: Client, name: str, bounds: Bounds) -> None:
        super().__init__(client, Request("GET", "caches", name))
        self.store: Store[V] = Store(bounds)
        self._owner = None  # The cache object keeps the client alive.
        self._attempts_left = client.attempts_per_round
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

    async def _read_at(self, node: Node, tries: Tries) -> tuple[bool, Error]:
        result = await super()._read_at(node, tries)
        self._attempts_left -= 1
        self._bell.ring()
        return result

    async def _on_line(self, line: Json, connection: Connection) -> None:
        kind = line.get("type")
        if kind == "reset":
            self._is_subscribed = True
            self.clear()
        elif kind == "verified":
            self._is_verified = line["is"]
        elif kind == "invalidated":
            event = parse(Invalidated, line)
            self.store.invalidate(event.key, event.mark)
        self.store.trust(self._is_subscribed and self._is_verified)
        self.store.expire()  # Heartbeats free the expired values of an unused cache.
        if self._is_subscribed:
            self._attempts_left = 0

    def _on_down(self) -> None:
        self._is_subscribed, self._is_verified = False, True
        self.store.trust(False)
