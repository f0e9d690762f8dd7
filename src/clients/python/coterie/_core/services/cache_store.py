"""The local entries of a self-loading cache: eviction, expiry and shared loads. It does no I/O."""

from __future__ import annotations

import enum
import math
import uuid
from collections import OrderedDict
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any, Generic, Iterable, TypeVar

from ...errors import BadArgument
from ...records import CacheStats, Duration
from ..common import native
from ..common.codec import Codec
from ..common.shapes import Json, as_text, in_seconds, ms
from ..common.validity import lease_clock
from ..common.waiting import Signal

V = TypeVar("V")

MAX_ENTRIES = 10_000
MAX_REFRESHES = 4  # One cache reloads at most this many entries in the background at once.
ANY_TAG = ""  # An entry with this tag is removed by the invalidation of every tag.

_running: ContextVar[tuple[object, ...]] = ContextVar("coterie_loads", default=())


def encode_key(key: object) -> str:
    """Returns the text that identifies a key in invalidations. It matches the C++ library's."""
    if type(key) in (str, int):
        return str(key)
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
    max_entries: int | None
    expire_after_write: float | None
    expire_after_access: float | None
    max_staleness: float
    refresh_after_write: float | None = None

    def __post_init__(self) -> None:
        if not self.max_staleness >= 0.5:
            raise BadArgument(f"invalid max_staleness {self.max_staleness}: use 0.5 to 2 seconds")
        for name, value in vars(self).items():
            if value is not None and not value > 0:
                raise BadArgument(f"invalid {name} {value}: use a number above 0")


def bounds_of(max_entries: int | None, expire_after_write: Duration | None,
              expire_after_access: Duration | None, max_staleness: Duration,
              refresh_after_write: Duration | None = None) -> Bounds:
    return Bounds(max_entries, in_seconds(expire_after_write), in_seconds(expire_after_access),
                  in_seconds(max_staleness), in_seconds(refresh_after_write))


@dataclass(frozen=True)
class Policy:
    is_local: bool = False
    is_synchronous: bool = False
    codec: Codec[Any] | None = None  # Only a cache that sends copies has one.
    is_flushable: bool = True
    has_statistics: bool = True
    prefix: str | None = None  # A near cache follows this prefix of the key-value store.


def shared_settings(bounds: Bounds, policy: Policy) -> Json:
    """Returns the settings that the user has chosen, which nodes compare between clients."""
    durations = {f"{name}_ms": ms(seconds) for name, seconds in vars(bounds).items()
                 if "_after_" in name and seconds != math.inf}
    size = bounds.max_entries
    settings = {"max_entries": size if isinstance(size, int) else None, **durations,
                "synchronous": bool(policy.is_synchronous), "by_copy": bool(policy.codec)}
    return {name: value for name, value in settings.items() if value}


@dataclass
class Cached(Generic[V]):
    value: V
    tags: frozenset[str]
    written: float
    accessed: float
    refreshed: float = 0  # The time at which the latest refresh began.


def entry_of(value: V, tags: Iterable[str]) -> Cached[V]:
    return Cached(value, frozenset([tags] if isinstance(tags, str) else tags), 0, 0)


class Load(Generic[V]):
    """One call of the loader, which its caller makes inside `with`, and others wait for.

    If that caller is interrupted, the load has neither an entry nor an error.
    """

    def __init__(self, store: Store[V], key: str) -> None:
        self.key = key
        self.entry: Cached[V] | None = None
        self.error: Exception | None = None
        self.finished: Signal | None = None  # The first waiter creates it.
        self._store = store
        self._has_begun = False

    def succeed(self, value: V, tags: Iterable[str]) -> V:
        self.entry = entry_of(value, tags)
        return value

    def abandon(self) -> None:
        """Ends a load whose `with` block may never have been entered."""
        if not self._has_begun:
            with self:
                pass

    def __enter__(self) -> None:
        self._has_begun, self._outer = True, _running.get()
        _running.set((*self._outer, self))

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        _running.set(self._outer)
        self.error = error if isinstance(error, Exception) else None
        self._store.finish(self)
        if self.finished:
            self.finished._set()


class Waiter(Generic[V]):
    """A caller that has found another caller's load. The store creates it under its lock."""

    def __init__(self, load: Load[V], may_share: bool) -> None:
        self.finished = load.finished = load.finished or Signal(lambda: False)
        self._load = load
        self._may_share = may_share

    def resume(self) -> Cached[V] | Load[V] | Waiter[V]:
        """Returns the finished load's entry, raises its error, or else looks for the key again."""
        load = self._load
        if self._may_share and load.error:
            raise load.error
        if self._may_share and load.entry:
            return load.entry
        return load._store.find(load.key, has_waited=True)


class Store(Generic[V]):
    """It is thread-safe, and keeps entries only while it is trusted to receive invalidations."""

    def __init__(self, bounds: Bounds, policy: Policy) -> None:
        self.is_flushable = policy.is_flushable
        self.codec = policy.codec
        self._has_statistics = policy.has_statistics
        self._max_entries = bounds.max_entries or MAX_ENTRIES
        self._refresh_after = bounds.refresh_after_write
        self._refreshes: set[Load[V]] = set()
        self._write_ttl = bounds.expire_after_write or math.inf
        self._access_ttl = bounds.expire_after_access or math.inf
        self._lock = native.new_reentrant_lock()  # The finalizer of a value may use the cache.
        self._by_access: OrderedDict[str, Cached[V]] = OrderedDict()
        self._by_write: OrderedDict[str, Cached[V]] = OrderedDict()
        self._expiries = [(entries, since, ttl) for entries, since, ttl in (
            (self._by_write, "written", self._write_ttl),
            (self._by_access, "accessed", self._access_ttl)) if ttl < math.inf]
        self._by_tag: dict[str, set[str]] = {}
        self._loads: dict[str, Load[V]] = {}  # An invalidation removes the loads that it affects.
        self._counts = dict.fromkeys(("hits", "misses", "loads", "load_failures", "evictions"), 0)
        self._trusted_until = math.inf if policy.is_local else 0.0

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

    def find(self, key: str, has_waited: bool = False) -> Cached[V] | Load[V] | Waiter[V]:
        """Returns the key's entry, a load that the caller must perform, or a wait for another's."""
        with self._lock:
            if entry := self.hit(key):
                return entry
            self.expire()
            self._counts["misses"] += 1
            if load := self._loads.get(key):
                if load in _running.get():
                    raise RuntimeError(f"the loader of cache key {key!r} requested the same key")
                # Without a lease, a load that began before the call may have missed a change.
                return Waiter(load, has_waited or self.is_trusted())
            load = self._loads[key] = Load(self, key)
            return load

    def begin_refresh(self, key: str, entry: Cached[V]) -> Load[V] | None:
        """Returns a load that the caller must perform in the background, if the entry needs one."""
        if self._refresh_after is None:
            return None
        with self._lock:
            now = lease_clock()
            if (now < max(entry.written, entry.refreshed) + self._refresh_after
                    or self._by_access.get(key) is not entry or key in self._loads
                    or len(self._refreshes) >= MAX_REFRESHES):
                return None
            entry.refreshed = now  # After a failure, the next refresh waits for a whole period.
            load = self._loads[key] = Load(self, key)
            self._refreshes.add(load)
            return load

    def finish(self, load: Load[V]) -> None:
        with self._lock:
            self._refreshes.discard(load)
            self._counts["loads" if load.entry else "load_failures"] += 1
            if self._loads.get(load.key) is not load:
                return
            del self._loads[load.key]
            if load.entry:
                self.put(load.key, load.entry)

    def put(self, key: str, entry: Cached[V]) -> None:
        """Replaces the key's entry, and discards the result of a load that is in progress."""
        with self._lock:
            self.invalidate(key)
            entry.written = entry.accessed = lease_clock()
            if entry.written >= self._trusted_until:
                return
            self._by_access[key] = self._by_write[key] = entry
            for tag in entry.tags:
                self._by_tag.setdefault(tag, set()).add(key)
            if len(self._by_access) > self._max_entries:
                self._counts["evictions"] += 1
                self._remove(next(iter(self._by_access)))

    def invalidate(self, key: str | None = None, tag: str | None = None) -> None:
        with self._lock:
            if key is not None:
                self._loads.pop(key, None)
                self._remove(key)
                return
            self._loads.clear()  # The tags of a value are unknown until it has been loaded.
            tagged = [*self._by_tag.get(tag or ANY_TAG, ()), *self._by_tag.get(ANY_TAG, ())]
            for one in tagged if tag else list(self._by_write):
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
            for entries, since, ttl in self._expiries:
                while entries:
                    key = next(iter(entries))
                    if lease_clock() < getattr(entries[key], since) + ttl:
                        break
                    self._remove(key)

    def stats(self) -> CacheStats:
        with self._lock:
            self.expire()
            return (CacheStats(len(self._by_write), **self._counts) if self._has_statistics
                    else CacheStats(0))

    def _remove(self, key: str) -> None:
        if entry := self._by_access.pop(key, None):
            del self._by_write[key]
            for tag in entry.tags:
                self._by_tag[tag].remove(key)
                if not self._by_tag[tag]:
                    del self._by_tag[tag]
