"""Self-loading caches with cluster-wide invalidation."""

from __future__ import annotations

import contextlib
import weakref
from typing import Awaitable, Callable, Generic, Iterable, Iterator, TypeVar

from .._core.common.process import PerProcess
from .._core.common.runtime import log
from .._core.common.shapes import as_bytes, checked_name
from .._core.services import cache_writes
from .._core.services.cache_feed import Replica
from .._core.services.cache_store import Bounds, Cached, Load, Policy, Waiter, entry_of
from .._core.services.owner import Owner, when_collected
from .._core.session.handlers import registration_context
from ..errors import BadArgument, Closed
from ..records import CacheStats
from ._messages import Cache

K = TypeVar("K")
V = TypeVar("V")


class LocalCache(Generic[K, V]):
    """The part of a self-loading cache that never waits. It is safe to use from any thread."""

    def __init__(self, owner: Owner, name: str, bounds: Bounds, encode_key: Callable[[K], str],
                 tags: Callable[[K, V], Iterable[str]] | None, policy: Policy = Policy()) -> None:
        cache = weakref.ref(self)

        def new_replica(inherited: object = None) -> Replica[V]:
            replica: Replica[V] = Replica(owner.client(), name, bounds, policy)
            when_collected(cache(), lambda: replica.client.schedule(replica.unsubscribe))
            return replica

        self.name = name if policy.is_local else checked_name(name)
        self._replicas: PerProcess[Replica[V]] = PerProcess(new_replica(), new_replica)
        self._invalidations = Cache(owner, name)
        self._encode_key = encode_key
        self._tags = tags or (lambda key, value: ())
        self._policy = policy
        self._is_closed = False

    def peek(self, key: K) -> V | None:
        """Returns the key's cached value, or None. It never calls the loader."""
        entry = self._replicas.get().store.peek(self._encode_key(key))
        return entry.value if entry else None

    def stats(self) -> CacheStats:
        """Returns the statistics of this cache object in this process."""
        return self._replicas.get().store.stats()

    def _replica(self) -> Replica[V]:
        if self._is_closed:
            raise Closed(f"cache {self.name} is closed")
        return self._replicas.get()

    def _put_or_encode(self, key: K, value: V) -> bytes | None:
        """Stores the value in a local cache, or returns the copy that must be sent."""
        store, policy = self._replica().store, self._policy
        if policy.is_local:
            store.put(self._encode_key(key), entry_of(value, self._tags(key, value)))
            return None
        if not policy.codec:
            raise BadArgument(f"cannot put a value into cache {self.name}: create the cache with "
                              "`local` or `by_copy`, or call invalidate")
        return as_bytes(policy.codec.encode(value))

    @contextlib.contextmanager
    def _refreshing(self, load: Load[V]) -> Iterator[None]:
        try:
            with load:
                yield
        except Exception:
            log.exception("cannot refresh key %r of cache %s", load.key, self.name)

    # These methods run on the event loop.

    async def _send_copy(self, key: str, data: bytes, wait: bool) -> None:
        replica, policy = self._replica(), self._policy
        assert policy.codec
        await replica.prepare()  # The sender receives its own copy like any other cache.
        await cache_writes.copy(replica.client, self.name, key, data,
                                wait or policy.is_synchronous, policy.codec.schema)

    async def _invalidate(self, key: str | None, tag: str | None, wait: bool) -> None:
        replica, policy = self._replica(), self._policy
        if policy.is_local:
            replica.store.invalidate(key, tag)
        else:
            await cache_writes.invalidate(
                replica.client, self.name, key, tag, wait or policy.is_synchronous,
                policy.codec.schema if policy.codec else None)

    async def _close(self) -> None:
        self._is_closed = True
        await self._replicas.get().close()


class LoadingCache(LocalCache[K, V]):
    """An in-process cache that loads missing values, and that any client or node can invalidate.

    Callers share the cached values, so do not modify them. The cache keeps nothing while it may
    miss invalidations, e.g. while it is disconnected; `get` then calls the loader each time.
    """

    def __init__(self, owner: Owner, name: str, loader: Callable[[K], Awaitable[V]], bounds: Bounds,
                 encode_key: Callable[[K], str],
                 tags: Callable[[K, V], Iterable[str]] | None, policy: Policy) -> None:
        super().__init__(owner, name, bounds, encode_key, tags, policy)
        self._loader = loader

    async def get(self, key: K) -> V:
        """Returns the key's value, and calls the loader if it is not cached.

        Concurrent callers share one load, including its exception. A value is not cached if its key
        was invalidated during the load.
        """
        replica, text = self._replica(), self._encode_key(key)
        if not replica.is_ready():
            await replica.prepare()
        found = replica.store.find(text)
        while isinstance(found, Waiter):
            await found.finished.wait()
            found = found.resume()
        if isinstance(found, Cached):
            if refresh := replica.store.begin_refresh(text, found):
                self._start_refresh(key, refresh)
            return found.value
        with found:
            value = await self._loader(key)
            return found.succeed(value, self._tags(key, value))

    def _start_refresh(self, key: K, load: Load[V]) -> None:
        async def refresh() -> None:
            with self._refreshing(load):
                value = await self._loader(key)
                load.succeed(value, self._tags(key, value))

        task = self._replicas.get().client.spawn(refresh(), registration_context())
        task.add_done_callback(lambda _: load.abandon())

    async def put(self, key: K, value: V, *, wait: bool = False) -> None:
        """Stores a value in a local cache, or sends it to all by-copy caches of this name.

        A cache that cannot use the copy, such as one above 64 KiB, drops the key instead. So does
        this cache until its own copy arrives. See `invalidate` for `wait`. Raises BadArgument if
        the cache is neither local nor by-copy.
        """
        if (data := self._put_or_encode(key, value)) is not None:
            await self._send_copy(self._encode_key(key), data, wait)

    async def invalidate(self, key: K, *, wait: bool = False) -> None:
        """Removes the key from this cache immediately, and then from the other caches of its name.

        With `wait`, returns only when no cache with a lease can serve the old value any more.
        """
        await self._invalidate(self._encode_key(key), None, wait)

    async def invalidate_all(self, *, tag: str | None = None, wait: bool = False) -> None:
        """Removes all entries, or those with `tag`, in the same way as `invalidate`."""
        await self._invalidate(None, tag, wait)

    async def close(self) -> None:
        """Frees the entries and the lease. Later calls that load or change entries raise Closed."""
        await self._close()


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

    async def close(self) -> None:
        """Frees the value and the lease. Later calls of `get` and `reset` raise Closed."""
        await self._cache.close()
