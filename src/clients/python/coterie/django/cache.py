"""A Django cache back end on the key-value store."""

from __future__ import annotations

import contextlib
import itertools
import logging
import operator
import pickle
import re
from datetime import timedelta
from typing import Any, Collection, Iterable, Iterator, Mapping

from asgiref.sync import sync_to_async
from django.core.cache.backends.base import DEFAULT_TIMEOUT, BaseCache
from django.core.exceptions import ImproperlyConfigured

from .. import Add, BadArgument, Limit, Put, Remove, RemovePrefix, Touch
from .._core.common.shapes import in_seconds
from .._core.services.cache_feed import MAX_STALENESS
from .._core.services.cache_store import Bounds, bounds_of
from .._shared import cluster
from ._near_cache import near_cache, read
from ._storage import MAX_TTL, apply, apply_if_absent, apply_if_present, digest, limited, write_step

_MAX_VALUE = 1 << 20
_MAX_BATCH_STEPS = 1000
_PLAIN_KEY = re.compile(r'[!"$-~]{1,255}')  # "#" marks a hashed key.
_LOCATION = re.compile(r"[\w./-]{1,128}", re.ASCII)

log = logging.getLogger("coterie.django")


class CoterieCache(BaseCache):
    """Stores pickled values under the key prefix in LOCATION (default: "django/cache").

    `add`, `incr` and `decr` are atomic. A value above 1 MiB is not cached. Keys expire, but are
    never evicted. If the cluster is unreachable, calls raise `coterie.Error`.

    OPTIONS can have `near_cache`, a dictionary with `max_entries` and `max_age`, which keeps values
    in the process. `max_value_size` lowers the limit of a value, and `max_ttl` limits all timeouts.
    """

    def __init__(self, location: str, params: Mapping[str, Any]) -> None:
        super().__init__(params)
        if isinstance(params.get("TIMEOUT"), timedelta):  # Django would replace it with 300.
            self.default_timeout = params["TIMEOUT"].total_seconds()
        self._prefix = key_prefix(location)
        options = params.get("OPTIONS", {})
        try:
            self._near = _near_bounds(options.get("near_cache"))
            self._max_value = min(options.get("max_value_size", _MAX_VALUE), _MAX_VALUE)
            self._max_ttl: float | None = in_seconds(options.get("max_ttl"))
            if self._max_value <= 0 or (self._max_ttl is not None and self._max_ttl <= 0):
                raise ValueError("use a max_value_size and a max_ttl above 0")
        except (TypeError, ValueError) as error:
            raise ImproperlyConfigured(f"invalid OPTIONS of a CoterieCache: {error}") from None

    def get(self, key: Any, default: Any = None, version: int | None = None) -> Any:
        data = self._read_one(self._key(key, version))
        return default if data is None else _decode(data)

    def get_many(self, keys: Iterable[Any], version: int | None = None) -> dict[Any, Any]:
        names = {key: self._key(key, version) for key in keys}
        found = self._read(list(names.values()))
        return {key: _decode(found[name]) for key, name in names.items() if name in found}

    async def aget_many(self, keys: Iterable[Any], version: int | None = None) -> dict[Any, Any]:
        """Calls `get_many`. The inherited method would read one key after the other."""
        return dict(await sync_to_async(self.get_many)(keys, version))

    def has_key(self, key: Any, version: int | None = None) -> bool:
        return self._read_one(self._key(key, version)) is not None

    def set(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
            version: int | None = None) -> None:
        name = self._key(key, version)
        step = self._write_step(name, value, timeout) or Remove(name)
        with self._changing([name]):
            apply(step)

    def add(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
            version: int | None = None) -> bool:
        step = self._write_step(self._key(key, version), value, timeout)
        if step is None:
            return False
        changed = [step.key]  # A near cache may still have a value that has expired.
        with self._changing(changed):
            if not apply_if_absent(step):
                changed.clear()
        return bool(changed)

    def touch(self, key: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> bool:
        name, ttl = self._key(key, version), self._ttl(timeout)
        if ttl is not None and ttl <= 0:
            return self.delete(key, version)
        with limited():
            return cluster().values.transact(Touch(name, ttl)).result > 0

    def delete(self, key: Any, version: int | None = None) -> bool:
        name = self._key(key, version)
        with self._changing([name]):
            return cluster().values.remove(name)

    def incr(self, key: Any, delta: int = 1, version: int | None = None) -> int:
        """Adds to a 64-bit integer and keeps its expiry. Raises ValueError for a missing key."""
        name, amount = self._key(key, version), int(operator.index(delta))
        with self._changing([name]):
            try:
                committed = apply_if_present(Add(name, amount))
            except (BadArgument, Limit):
                if current := cluster().values.get(name):
                    _check_increment(key, _decode(current.value), amount)
                raise
        if committed is None:
            raise ValueError(f"Key '{key}' not found")
        return committed.result

    async def aincr(self, key: Any, delta: int = 1, version: int | None = None) -> int:
        """Calls `incr`. In older Django versions, the inherited method is not atomic."""
        return int(await sync_to_async(self.incr)(key, delta, version))

    def set_many(self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT,
                 version: int | None = None) -> list[Any]:
        """Stores the values, and returns the keys of those that were too large."""
        names = {key: self._key(key, version) for key in data}
        steps = {key: self._write_step(name, data[key], timeout) for key, name in names.items()}
        puts = {step.key: step for step in steps.values() if isinstance(step, Put)}
        with self._changing(list(names.values())):
            _remove_all(name for name in names.values() if name not in puts)
            if puts:
                cluster().values.put_many({name: step.value for name, step in puts.items()},
                                          ttl=next(iter(puts.values())).ttl)
        return [key for key, step in steps.items() if step is None]

    async def aset_many(self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT,
                        version: int | None = None) -> list[Any]:
        """Calls `set_many`. The inherited method would write one key after the other."""
        return list(await sync_to_async(self.set_many)(data, timeout, version))

    def delete_many(self, keys: Iterable[Any], version: int | None = None) -> None:
        names = [self._key(key, version) for key in keys]
        with self._changing(names):
            _remove_all(names)

    def clear(self) -> None:
        """Removes all keys under LOCATION. This is atomic for up to 10,000 keys."""
        values = cluster().values
        with self._changing(None):
            try:
                values.transact(RemovePrefix(self._prefix))
            except Limit:
                _remove_all(values.keys(self._prefix))

    def _read_one(self, name: str) -> bytes | None:
        data = near_cache(self._prefix, self._near).hit(name) if self._near else None
        return self._read([name]).get(name) if data is None else data

    def _read(self, names: list[str]) -> dict[str, bytes]:
        with limited():
            if self._near:
                return near_cache(self._prefix, self._near).get_many(names)
            return read(cluster(), names)

    @contextlib.contextmanager
    def _changing(self, names: Collection[str] | None) -> Iterator[None]:
        """Encloses a write of these keys, or of all keys."""
        with limited(), (near_cache(self._prefix, self._near).changing(names) if self._near
                         else contextlib.nullcontext()):
            yield

    def _key(self, key: Any, version: int | None) -> str:
        key = self.make_key(key, version)
        self.validate_key(key)
        plain = f"{self._prefix}{key}"
        return plain if _PLAIN_KEY.fullmatch(plain) else f"{self._prefix}#{digest(key)}"

    def _ttl(self, timeout: Any) -> float | None:
        seconds = self.default_timeout if timeout is DEFAULT_TIMEOUT else timeout
        if seconds is None:
            return self._max_ttl
        return min(float(in_seconds(seconds)), self._max_ttl or MAX_TTL)

    def _write_step(self, name: str, value: Any, timeout: Any) -> Put | Remove | None:
        """Returns None if the value is too large to store."""
        # A fixed protocol lets all supported Python versions share a cache.
        data = b"%d" % value if _is_counter(value) else pickle.dumps(value, protocol=5)
        if len(data) > self._max_value:
            log.warning("cannot cache %s: its %d bytes exceed the limit of %d", name, len(data),
                        self._max_value)
            return None
        return write_step(name, data, self._ttl(timeout))


def key_prefix(location: object) -> str:
    location = location or "django/cache"
    if not isinstance(location, str) or not _LOCATION.fullmatch(location):
        # The value is not repeated, because a leftover Redis URL can contain a password.
        raise ImproperlyConfigured(
            "the LOCATION of a CoterieCache must be a key prefix such as 'shop/cache', with at "
            "most 128 characters: put the nodes' addresses in the setting COTERIE")
    return location.rstrip("/") + "/"


def _check_increment(key: object, value: Any, amount: int) -> None:
    if not _is_counter(value):
        raise TypeError(f"cannot increment {key!r}: its value is not a 64-bit integer")
    if not _is_counter(value + amount):
        raise OverflowError(f"cannot add {amount} to {key!r}: the sum exceeds 64 bits")


def _is_counter(value: object) -> bool:
    return type(value) is int and -(1 << 63) <= value < 1 << 63


def _decode(data: bytes) -> Any:
    return pickle.loads(data) if data.startswith(pickle.PROTO) else int(data)


def _near_bounds(near: Mapping[str, Any] | None) -> Bounds | None:
    if near is None:
        return None
    if not isinstance(near, Mapping) or set(near) != {"max_entries", "max_age"} or not all(
            near.values()):
        raise ValueError("near_cache needs max_entries and max_age, both above 0")
    return bounds_of(near["max_entries"], near["max_age"], None, MAX_STALENESS)


def _remove_all(names: Iterable[str]) -> None:
    steps = map(Remove, names)
    while batch := list(itertools.islice(steps, _MAX_BATCH_STEPS)):
        cluster().values.transact(*batch)
