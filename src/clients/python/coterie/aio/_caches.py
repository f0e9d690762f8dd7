"""Self-loading caches with cluster-wide invalidation."""

from __future__ import annotations

import weakref
from typing import Awaitable, Callable, Generic, Iterable, TypeVar

from .._core.common.process import PerProcess
from .._core.services.cache_feed import Replica
from .._core.services.cache_store import Bounds, Cached, Lookup
from .._core.services.owner import Owner, when_collected
from ..records import CacheStats
from ._messages import Cache

K = TypeVar("K")
V = TypeVar("V")

MAX_ENTRIES = 10_000


class LocalCache(Generic[K, V]):
    """The part of a self-loading cache that never waits. It is safe to use from any thread."""

    def __init__(self, owner: Owner, name: str, bounds: Bounds, encode_key: Callable[[K], str],
                 tags: Callable[[K, V], Iterable[str]] | None) -> None:
        cache = weakref.ref(self)

        def new_replica(inherited: object = None) -> Replica[V]:
            replica: Replica[V] = Replica(owner.client, name, bounds)
            when_collected(cache(), lambda: replica.client.schedule(replica.unsubscribe))
            return replica

        self.name = name
        self._replicas: PerProcess[Replica[V]] = PerProcess(new_replica(), new_replica)
        self._invalidations = Cache(owner, name)
        self._encode_key = encode_key
        self._tags = tags or (lambda key, value: ())

    def peek(self, key: K) -> V | None:
        """Returns the key's cached value, or None. It never calls the loader."""
        entry = self._replicas.get().store.peek(self._encode_key(key))
        return entry.value if entry else None

    def stats(self) -> CacheStats:
        """Returns the statistics of this cache object in this process."""
        return self._replicas.get().store.stats()


class LoadingCache(LocalCache[K, V]):
    """An in-process cache that loads missing values, and that any client or node can invalidate.

    Callers share the cached values, so do not modify them. The cache keeps nothing while it may
    miss invalidations, e.g. while it is disconnected; `get` then calls the loader each time.
    """

    def __init__(self, owner: Owner, name: str, loader: Callable[[K], Awaitable[V]], bounds: Bounds,
                 encode_key: Callable[[K], str],
                 tags: Callable[[K, V], Iterable[str]] | None = None) -> None:
        super().__init__(owner, name, bounds, encode_key, tags)
        self._loader = loader

    async def get(self, key: K) -> V:
        """Returns the key's value, and calls the loader if it is not cached.

        Concurrent callers share one load, including its exception. A value is not cached if its key
        was invalidated during the load.
        """
        replica, text = self._replicas.get(), self._encode_key(key)
        if not replica.is_ready():
            await replica.prepare()
        lookup = Lookup(replica.store, text)
        while load := lookup.load_to_await():
            await load.wait()
        if isinstance(lookup.found, Cached):
            return lookup.found.value
        with lookup.found:
            value = await self._loader(key)
            return lookup.found.succeed(value, self._tags(key, value))

    async def invalidate(self, key: K, *, wait: bool = False) -> None:
        """Removes the key from this cache immediately, and then from the other caches of its name.

        With `wait`, returns only when no cache with a lease can serve the old value any more.
        """
        await self._invalidations.invalidate(self._encode_key(key), wait=wait)

    async def invalidate_all(self, *, tag: str | None = None, wait: bool = False) -> None:
        """Removes all entries, or those with `tag`, in the same way as `invalidate`."""
        await self._invalidations.invalidate(tag=tag, wait=wait)


class CachedReference(Generic[V]):
    """A single value that is loaded on first use, and that any client or node can reset."""

    def __init__(self, cache: LoadingCache[str, V]) -> None:
        self.name = cache.name
        self._cache = cache

    async def get(self) -> V:
        """Returns the value, and calls the loader if it is not cached."""
        return await self._cache.get("")

    def peek(self) -> V | None:
        """Returns the cached value, or None. It never calls the loader."""
        return self._cache.peek("")

    async def reset(self, *, wait: bool = False) -> None:
        """Discards the value everywhere. With `wait`, returns only when that is complete."""
        await self._cache.invalidate_all(wait=wait)
