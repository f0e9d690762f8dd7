"""Keeps the cache back end's recently read values in the process."""

from __future__ import annotations

import contextlib
from typing import Collection, Iterator

from .. import Cluster
from .._callers import Caller
from .._core.services.cache_store import Bounds, Cached, Load, Policy
from ..aio._caches import LocalCache

_MAX_INVALIDATIONS = 256  # A write of more keys invalidates the whole cache instead.


class NearCache(LocalCache[str, bytes]):
    """Stores serialized values, so each hit returns a new object. It never stores a miss."""

    def __init__(self, client: Cluster, prefix: str, bounds: Bounds) -> None:
        # A token that covers the keys also covers this name.
        super().__init__(client._inner._owner, f"{prefix}near", bounds, str, None,
                         Policy(prefix=prefix))
        self.client = client

    def hit(self, key: str) -> bytes | None:
        entry = self._replicas.get().store.hit(key)
        return entry.value if entry else None

    async def get_many(self, caller: Caller, keys: Collection[str]) -> dict[str, bytes]:
        """Reads the missing keys from the cluster, and keeps those that no write has crossed."""
        async def subscribe(client: object) -> None:
            replica.subscribe()

        replica = self._replicas.get()
        if not replica.is_subscribed():  # No call waits for the lease.
            await caller.on_loop(subscribe)
        found: dict[str, bytes] = {}
        loads: list[Load[bytes]] = []
        try:
            for key in keys:
                entry = replica.store.find(key)
                if isinstance(entry, Cached):
                    found[key] = entry.value
                elif isinstance(entry, Load):
                    loads.append(entry)
            found.update(await read(caller, [key for key in keys if key not in found]))
            for load in loads:
                if load.key in found:
                    load.succeed(found[load.key], ())
        finally:
            for load in loads:
                replica.store.finish(load)
        return found

    @contextlib.contextmanager
    def changing(self, keys: Collection[str] | None) -> Iterator[None]:
        """Invalidates the keys, or all keys, in this process after the block has written them.

        The nodes notify the other processes. The block may remove the keys that it has not changed
        from `keys`.
        """
        targets: list[str | None] = [None]
        try:
            yield
        finally:
            if keys is not None and len(keys) <= _MAX_INVALIDATIONS:
                targets = [*keys]
            for key in targets:
                self._replicas.get().store.invalidate(key)


async def read(caller: Caller, keys: list[str]) -> dict[str, bytes]:
    """Returns the stored values of the keys that exist."""
    if len(keys) > 1:
        values = await caller.call(lambda client: client.values.get_many(keys))
        return {key: found.value for key, found in values.items()}
    found = await caller.call(lambda client: client.values.get(keys[0])) if keys else None
    return {keys[0]: found.value} if found else {}


# Django creates a back end for each thread and each asynchronous request, which all share these.
_caches: dict[tuple[str, int | None, float | None], NearCache] = {}


def near_cache(client: Cluster, prefix: str, bounds: Bounds) -> NearCache:
    key = prefix, bounds.max_entries, bounds.expire_after_write
    near = _caches.get(key)
    if near is None or near.client is not client:
        near = _caches[key] = NearCache(client, prefix, bounds)
    return near
