"""The local entries of a self-loading cache: eviction, expiry and shared loads. It does no I/O."""

from __future__ import annotations

import enum
import math
import uuid
from collections import Counter, OrderedDict
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Generic, Iterable, TypeVar

from ...errors import BadArgument
from ...records import CacheStats, Duration
from ..common import native
from ..common.shapes import as_text, in_seconds
from ..common.validity import lease_clock
from ..common.waiting import Bell

V = TypeVar("V")

_running: ContextVar[tuple[object, ...]] = ContextVar("coterie_loads", default=())


def encode_key(key: object) -> str:
    """Returns the text that identifies a key in invalidations. It matches the C++ library's."""
    if isinstance(key, enum.Enum):
        return encode_key(key.value)
    if isinstance(key, (str, bytes)):
        return as_text(key)
    if isinstance(key, (int, uuid.UUID)):
        return str(key).lower()
    raise BadArgument(f"cannot use a {type(key).__name__} as a cache key: use a str, bytes, int, "
                      "UUID or enum, or pass `encode_key`")


@dataclass(frozen=True)
class Bounds:
    max_entries: int
    expire_after_write: float | None
    expire_after_access: float | None
    max_staleness: float

    def __post_init__(self) -> None:
        if not self.max_staleness >= 0.5:
            raise BadArgument(f"invalid max_staleness {self.max_staleness}: use 0.5 to 2 seconds")
        for name, value in vars(self).items():
            if value is not None and not value > 0:
                raise BadArgument(f"invalid {name} {value}: use a number above 0")


def bounds_of(max_entries: int, expire_after_write: Duration | None,
              expire_after_access: Duration | None, max_staleness: Duration) -> Bounds:
    return Bounds(max_entries, in_seconds(expire_after_write), in_seconds(expire_after_access),
                  in_seconds(max_staleness))


@dataclass
class Cached(Generic[V]):
    value: V
    tags: frozenset[str]
    written: float
    accessed: float


class Load(Generic[V]):
    """One call of the loader, which its caller makes inside `with`, and others wait for.

    If that caller is interrupted, the load has neither an entry nor an error.
    """

    def __init__(self, store: Store[V], key: str) -> None:
        self.key = key
        self.entry: Cached[V] | None = None
        self.error: Exception | None = None
        self.finished = native.Latch()
        self.bell = Bell()
        self._store = store

    def succeed(self, value: V, tags: Iterable[str]) -> V:
        self.entry = Cached(value, frozenset([tags] if isinstance(tags, str) else tags), 0, 0)
        return value

    async def wait(self) -> None:
        await self.bell.until(lambda: self.finished.is_set)

    def result(self) -> Cached[V] | None:
        if self.error:
            raise self.error
        return self.entry

    def __enter__(self) -> None:
        self._outer = _running.get()
        _running.set((*self._outer, self))

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        _running.set(self._outer)
        self.error = error if isinstance(error, Exception) else None
        self._store.finish(self)
        self.finished.set()
        self.bell.ring()


class Lookup(Generic[V]):
    """Decides whether one call of `get` uses an entry, waits for another's load, or loads."""

    def __init__(self, store: Store[V], key: str) -> None:
        self._store = store
        self._key = key
        # Without a lease, a load that began before this call may have missed an invalidation.
        self._may_share = store.is_trusted()
        self.found, self._must_load = store.find(key)

    def load_to_await(self) -> Load[V] | None:
        """Returns another caller's load, or None once `found` is an entry or this caller's load."""
        while isinstance(self.found, Load) and not self._must_load:
            if not self.found.finished.is_set:
                return self.found
            if self._may_share and (entry := self.found.result()):
                self.found = entry
            else:
                self._may_share = True
                self.found, self._must_load = self._store.find(self._key)
        return None


class Store(Generic[V]):
    """It is thread-safe, and keeps entries only while it is trusted to receive invalidations."""

    def __init__(self, bounds: Bounds) -> None:
        self._bounds = bounds
        self._write_ttl = bounds.expire_after_write or math.inf
        self._access_ttl = bounds.expire_after_access or math.inf
        self._lock = native.new_reentrant_lock()  # The finalizer of a value may use the cache.
        self._by_access: OrderedDict[str, Cached[V]] = OrderedDict()
        self._by_write: OrderedDict[str, Cached[V]] = OrderedDict()
        self._by_tag: dict[str, set[str]] = {}
        self._loads: dict[str, Load[V]] = {}  # An invalidation removes the loads that it affects.
        self._counts: Counter[str] = Counter()
        self._trusted_until = 0.0

    def peek(self, key: str) -> Cached[V] | None:
        with self._lock:
            self.expire()
            return self._by_access.get(key) if self.is_trusted() else None

    def hit(self, key: str) -> Cached[V] | None:
        """Returns the key's entry and counts its use, or returns None and counts nothing."""
        with self._lock:
            entry, now = self._by_access.get(key), lease_clock()
            if (entry is None or now >= self._trusted_until
                    or now >= entry.written + self._write_ttl
                    or now >= entry.accessed + self._access_ttl):
                return None
            entry.accessed = now
            self._by_access.move_to_end(key)
            self._counts["hits"] += 1
            return entry

    def find(self, key: str) -> tuple[Cached[V] | Load[V], bool]:
        """Returns the key's entry or load, and whether the caller must perform that load."""
        with self._lock:
            if entry := self.hit(key):
                return entry, False
            self.expire()
            self._counts["misses"] += 1
            if load := self._loads.get(key):
                if load in _running.get():
                    raise RuntimeError(f"the loader of cache key {key!r} requested the same key")
                return load, False
            load = self._loads[key] = Load(self, key)
            return load, True

    def finish(self, load: Load[V]) -> None:
        with self._lock:
            self._counts["loads" if load.entry else "load_failures"] += 1
            if self._loads.get(load.key) is not load:
                return
            del self._loads[load.key]
            if not load.entry or not self.is_trusted():
                return
            self._remove(load.key)
            load.entry.written = load.entry.accessed = lease_clock()
            self._by_access[load.key] = self._by_write[load.key] = load.entry
            for tag in load.entry.tags:
                self._by_tag.setdefault(tag, set()).add(load.key)
            if len(self._by_access) > self._bounds.max_entries:
                self._counts["evictions"] += 1
                self._remove(next(iter(self._by_access)))

    def invalidate(self, key: str | None = None, tag: str | None = None) -> None:
        with self._lock:
            if key is not None:
                self._loads.pop(key, None)
                self._remove(key)
                return
            self._loads.clear()  # The tags of a value are unknown until it has been loaded.
            for one in list(self._by_tag.get(tag, ()) if tag else self._by_write):
                self._remove(one)

    def is_trusted(self) -> bool:
        return lease_clock() < self._trusted_until

    def trust_until(self, end: float) -> None:
        """Sets the time until which entries may be served. No entry outlasts an interruption."""
        with self._lock:
            if not self.is_trusted() or end <= lease_clock():
                self.invalidate()
            self._trusted_until = end

    def expire(self) -> None:
        with self._lock:
            now = lease_clock()
            for entries, since, ttl in ((self._by_write, "written", self._write_ttl),
                                        (self._by_access, "accessed", self._access_ttl)):
                while entries:
                    key = next(iter(entries))
                    if now < getattr(entries[key], since) + ttl:
                        break
                    self._remove(key)

    def stats(self) -> CacheStats:
        with self._lock:
            self.expire()
            return CacheStats(len(self._by_write), **self._counts)

    def _remove(self, key: str) -> None:
        if entry := self._by_access.pop(key, None):
            del self._by_write[key]
            for tag in entry.tags:
                self._by_tag[tag].remove(key)
                if not self._by_tag[tag]:
                    del self._by_tag[tag]
