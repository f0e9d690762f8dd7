"""Self-loading caches for threads. Hits and loads run in the calling thread."""

from __future__ import annotations

import functools
from typing import Callable, Generic, Iterable

from .. import aio
from .._core.services.cache_store import Bounds, Cached, Load, Policy, Waiter
from ..aio._caches import K, LocalCache, V
from .facade import Facade
from .thread import start_handler


class LoadingCache(LocalCache[K, V]):
    __doc__ = aio.LoadingCache.__doc__

    def __init__(self, cluster: Facade[aio.Cluster], name: str, loader: Callable[[K], V],
                 bounds: Bounds, encode_key: Callable[[K], str],
                 tags: Callable[[K, V], Iterable[str]] | None, policy: Policy) -> None:
        super().__init__(cluster._inner._owner, name, bounds, encode_key, tags, policy)
        self._cluster = cluster
        self._loader = loader

    def get(self, key: K) -> V:
        """Returns the key's value, and calls the loader in this thread if it is not cached.

        Concurrent callers share one load, including its exception. A value is not cached if its key
        was invalidated during the load.
        """
        replica, text = self._replica(), self._encode_key(key)
        if not replica.is_ready():
            self._cluster._thread.run(replica.prepare)
        found = replica.store.find(text)
        while isinstance(found, Waiter):
            found.finished.for_threads.wait()
            found = found.resume()
        if isinstance(found, Cached):
            if refresh := replica.store.begin_refresh(text, found):
                self._start_refresh(key, refresh)
            return found.value
        with found:
            value = self._loader(key)
            return found.succeed(value, self._tags(key, value))

    def _start_refresh(self, key: K, load: Load[V]) -> None:
        def refresh() -> None:
            with self._refreshing(load):
                value = self._loader(key)
                load.succeed(value, self._tags(key, value))

        try:
            start_handler("coterie-refresh", refresh)
        except RuntimeError:  # No thread can be started.
            load.abandon()

    def put(self, key: K, value: V, *, wait: bool = False) -> None:
        if (data := self._put_or_encode(key, value)) is not None:
            send = functools.partial(self._send_copy, self._encode_key(key), data, wait)
            self._cluster._thread.run(send)

    put.__doc__ = aio.LoadingCache.put.__doc__

    def invalidate(self, key: K, *, wait: bool = False) -> None:
        """Removes the key from this cache immediately, and then from the other caches of its name.

        With `wait`, returns only when no cache with a lease can serve the old value any more.
        """
        text = self._encode_key(key)
        self._cluster._thread.run(lambda: self._invalidate(text, None, wait))

    def invalidate_all(self, *, tag: str | None = None, wait: bool = False) -> None:
        """Removes all entries, or those with `tag`, in the same way as `invalidate`."""
        self._cluster._thread.run(lambda: self._invalidate(None, tag, wait))

    def close(self) -> None:
        """Frees the entries and the lease. Later calls that load or change entries raise Closed."""
        self._cluster._thread.end(self._close)


class CachedReference(Generic[V]):
    __doc__ = aio.CachedReference.__doc__

    def __init__(self, cache: LoadingCache[str, V]) -> None:
        self.name = cache.name
        self._cache = cache

    def get(self) -> V:
        """Returns the value, and calls the loader in this thread if it is not cached."""
        return self._cache.get("")

    def peek(self) -> V | None:
        """Returns the cached value, or None. It never calls the loader."""
        return self._cache.peek("")

    def reset(self, *, wait: bool = False) -> None:
        """Discards the value everywhere. With `wait`, returns only when that is complete."""
        self._cache.invalidate_all(wait=wait)

    def close(self) -> None:
        """Frees the value and the lease. Later calls of `get` and `reset` raise Closed."""
        self._cache.close()
