"""Applies a cache's invalidations to the local entries of self-loading caches."""

from __future__ import annotations

import contextlib
import math
from typing import Any, Generic, NamedTuple, TypeVar

from ...errors import Closed, Error, NotFound, Unavailable
from ...records import Invalidated, Value
from ..common.fallbacks import NO_LEASES
from ..common.runtime import log
from ..common.shapes import Json, as_text, ms, parse
from ..common.validity import lease_clock
from ..transport.connections import Connection
from ..transport.http import Request
from ..transport.nodes import Node
from ..transport.retries import Tries
from .cache_polls import MAX_LEASES, CachePolls, Polled
from .cache_store import ANY_TAG, Bounds, Policy, Store, entry_of, shared_settings
from .client import Client
from .feed import Ending
from .watches import CacheSubscription

V = TypeVar("V")

MAX_STALENESS = 2.0


class _Lease(NamedTuple):
    position: int
    end: float


class _Identity(NamedTuple):
    """All caches of a client that agree in these share one feed."""

    name: str
    max_staleness: float
    settings: tuple[tuple[str, int], ...]
    prefix: str | None


class _CacheFeed(CacheSubscription[None]):
    """Polls for leases, or reads the stream of invalidations at a gossip-only node."""

    def __init__(self, client: Client, identity: _Identity) -> None:
        super().__init__(client, Request("GET", "caches", identity.name))
        self._identity = identity
        self._name = identity.name
        self._owner = None  # The cache objects keep the client alive.
        self._attempts_left = self.transport.attempts_per_round
        self._stores: set[Store[Any]] = set()
        self._trusted_until = 0.0
        self._leases: dict[str, _Lease] = {}
        self._is_subscribed = False
        self._is_verified = True

    def add(self, store: Store[Any]) -> None:
        self.start_in_background()
        self._stores.add(store)
        store.trust_until(self._trusted_until)

    def remove(self, store: Store[Any]) -> None:
        self._stores.discard(store)
        if not self._stores:
            self._abort()

    async def release(self, store: Store[Any]) -> None:
        """Like `remove`, but releases the lease after the last store."""
        self.remove(store)
        if not self._stores:
            await self.close()

    def is_ready(self) -> bool:
        return self._attempts_left <= 0 and not self._is_over()

    async def wait_until_ready(self) -> None:
        await self._bell.until(lambda: self._attempts_left <= 0 or self._is_over())
        if self._failure:
            raise self._failure.with_traceback(None)
        self.client.check_open()

    def clear(self) -> None:
        self._invalidate(None, None)

    def on_own_invalidation(self, name: str, key: str | None, tag: str | None) -> None:
        if as_text(name) == self._name:
            self._invalidate(key, tag)

    def _invalidate(self, key: str | None, tag: str | None) -> None:
        for store in self._stores:
            store.invalidate(key, tag)

    def _trust_until(self, end: float) -> None:
        self._trusted_until = end
        for store in self._stores:
            store.trust_until(end)
            store.expire()  # This frees the expired values of an unused cache.

    async def close(self) -> None:
        """Also releases the lease, so that no invalidation waits for it to expire."""
        await super().close()
        had_lease = self._leases and lease_clock() < self._trusted_until
        self._trust_until(0)
        if had_lease:
            with contextlib.suppress(Error):
                await self._poll(self.transport.node, release=True)

    async def _run(self) -> None:
        try:
            await super()._run()
        finally:
            feeds = self.client.part(_feeds)
            if feeds.get(self._identity) is self:
                del feeds[self._identity]
        if isinstance(self._failure, Error) and not isinstance(self._failure, Closed):
            self.client.runtime.report(self._failure)

    async def _read_at(self, node: Node, tries: Tries) -> Ending:
        result = await self._keep_polling(node) or await self._read_until(
            self.transport.fallbacks.wait_for_end(NO_LEASES,
                                                  lambda one: self._poll(one, release=True)),
            super()._read_at(node, tries))
        if lease_clock() >= self._trusted_until:
            self.clear()
        self._attempts_left -= 1
        self._bell.ring()
        return result

    # ---- leases

    async def _keep_polling(self, node: Node) -> Ending | None:
        """Returns whether the node granted a lease and why it stopped, or None without support."""
        was_granted = False
        while was_granted or NO_LEASES not in self.transport.fallbacks:
            try:
                response, sent = await self._poll(node, waits=was_granted)
            except NotFound:
                self.transport.fallbacks.begin(NO_LEASES)
                break
            except Error as error:
                return Ending(was_granted, error)
            if response["lease"] is None:
                return Ending(was_granted, Unavailable(f"{node} cannot grant a cache lease now"))
            was_granted = True
            self._on_lease(response, sent)
        self._leases.clear()
        return None

    async def _poll(self, node: Node, *, waits: bool = False, release: bool = False) -> Polled:
        now = lease_clock()
        unexpired = [(id, lease) for id, lease in self._leases.items() if lease.end > now]
        self._leases = dict(unexpired[-MAX_LEASES:])
        return await self.client.part(CachePolls).poll(node, self._name, {
            "leases": [{"lease": id, "position": one.position} for id, one in self._leases.items()],
            "max_staleness_ms": ms(self._identity.max_staleness), "release": release,
            "prefix": self._identity.prefix}, dict(self._identity.settings), waits)

    def _on_lease(self, response: Json, sent: float) -> None:
        before = self._leases.pop(response["lease"], _Lease(0, 0))
        if response["reset"] or before.end <= lease_clock():
            self.clear()
        # Two nodes can deliver the same copies in any interleaving, so an older one could win.
        is_ordered = not self._leases
        for change in response["invalidated"]:
            self._apply(change)
            if is_ordered and change.keys() & {"value", "value_hex"}:
                self._store_copy(parse(Value, change), change.get("schema"))
        end = max(before.end, sent + response["valid_ms"] / 1000)
        self._leases[response["lease"]] = _Lease(response["position"], end)
        self._trust_until(max(lease.end for lease in self._leases.values()))
        self._attempts_left = 0
        self._bell.ring()

    def _apply(self, change: Json) -> None:
        event = parse(Invalidated, change)
        self._invalidate(event.key, event.tag)

    def _store_copy(self, copy: Value, schema: int | None) -> None:
        for store in self._stores:
            if store.codec and store.codec.schema == schema:
                try:
                    # The tags cannot be computed, because only the encoded key is known.
                    store.put(copy.key, entry_of(store.codec.decode(copy.value), ANY_TAG))
                except Exception as error:
                    log.debug("cache %s cannot decode a copy: %r", self._name, error)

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
        self._trust_until(math.inf if self._is_subscribed and self._is_verified else 0)
        if self._is_subscribed:
            self._attempts_left = 0

    def _on_down(self) -> None:
        self._is_subscribed, self._is_verified = False, True
        self._trust_until(0)


def _feeds(client: Client) -> dict[_Identity, _CacheFeed]:
    return {}


class Replica(Generic[V]):
    """The entries of one cache object in one process, and their source of invalidations."""

    def __init__(self, client: Client, name: str, bounds: Bounds, policy: Policy) -> None:
        self.client = client
        self.store: Store[V] = Store(bounds, policy)
        self._is_local = policy.is_local
        self._identity = _Identity(as_text(name), min(bounds.max_staleness, MAX_STALENESS),
                                   tuple(shared_settings(bounds, policy).items()), policy.prefix)
        self._feed: _CacheFeed | None = None
        self._is_closed = False
        client.stores[self.store] = None

    def is_subscribed(self) -> bool:
        """This method is thread-safe."""
        return self._feed is not None

    def is_ready(self) -> bool:
        """Returns whether `prepare` would do nothing. This method is thread-safe."""
        if self._is_local:
            return not self.client.runtime.is_closed
        return self._feed is not None and self._feed.is_ready()

    def subscribe(self) -> _CacheFeed:
        if self._is_closed:
            raise Closed(f"cache {self._identity.name} is closed")
        if not self._feed:
            self.client.check_open()
            feeds = self.client.part(_feeds)
            if self._identity not in feeds or feeds[self._identity]._is_over():
                feeds[self._identity] = _CacheFeed(self.client, self._identity)
            self._feed = feeds[self._identity]
            self._feed.add(self.store)
        return self._feed

    async def prepare(self) -> None:
        """Subscribes. If no node responds, it returns and keeps trying in the background."""
        await self.subscribe().wait_until_ready()

    def unsubscribe(self) -> None:
        if self._feed:
            self._feed.remove(self.store)

    async def close(self) -> None:
        feed, self._feed, self._is_closed = self._feed, None, True
        self.store.trust_until(0)
        if feed:
            await feed.release(self.store)
