"""A Django cache back end on the key-value store."""

from __future__ import annotations

import logging
import operator
import pickle
import re
from typing import Any, Iterable, Mapping

from asgiref.sync import sync_to_async
from django.core.cache.backends.base import DEFAULT_TIMEOUT, BaseCache
from django.core.exceptions import ImproperlyConfigured

from .. import Add, Limit, Put, Remove, RemovePrefix, Touch, Value
from .._shared import cluster
from ._storage import MAX_TTL, apply, apply_if_absent, apply_if_present, digest, write_step

_MAX_VALUE = 1 << 20
_MAX_BATCH_STEPS = 1000
_MAX_BATCH_BYTES = 4 << 20
_PLAIN_KEY = re.compile(r'[!"$-~]{1,255}')  # "#" marks a hashed key.
_LOCATION = re.compile(r"[\w./-]{1,128}", re.ASCII)

log = logging.getLogger("coterie.django")


class CoterieCache(BaseCache):
    """Stores pickled values under the key prefix in LOCATION (default: "django/cache").

    `add`, `incr` and `decr` are atomic. A value above 1 MiB is not cached. Keys expire, but are
    never evicted. If the cluster is unreachable, calls raise `coterie.Error`.
    """

    def __init__(self, location: str, params: Mapping[str, Any]) -> None:
        super().__init__(params)
        location = location or "django/cache"
        if not isinstance(location, str) or not _LOCATION.fullmatch(location):
            # The value is not repeated, because a leftover Redis URL can contain a password.
            raise ImproperlyConfigured(
                "the LOCATION of a CoterieCache must be a key prefix such as 'shop/cache', with at "
                "most 128 characters: put the nodes' addresses in the setting COTERIE")
        self._prefix = location.rstrip("/") + "/"

    def get(self, key: Any, default: Any = None, version: int | None = None) -> Any:
        found = cluster().values.get(self._key(key, version))
        return _decode(found) if found else default

    def has_key(self, key: Any, version: int | None = None) -> bool:
        return cluster().values.get(self._key(key, version)) is not None

    def set(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
            version: int | None = None) -> None:
        name = self._key(key, version)
        apply(self._write_step(name, value, timeout) or Remove(name))

    def add(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
            version: int | None = None) -> bool:
        step = self._write_step(self._key(key, version), value, timeout)
        return step is not None and apply_if_absent(step)

    def touch(self, key: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> bool:
        name, ttl = self._key(key, version), self._ttl(timeout)
        if ttl is not None and ttl <= 0:
            return cluster().values.remove(name)
        return cluster().values.transact(Touch(name, ttl and min(ttl, MAX_TTL))).result > 0

    def delete(self, key: Any, version: int | None = None) -> bool:
        return cluster().values.remove(self._key(key, version))

    def incr(self, key: Any, delta: int = 1, version: int | None = None) -> int:
        """Adds to a 64-bit integer and keeps its expiry. Raises ValueError for a missing key."""
        def increment(current: Value) -> Add:
            value = _decode(current)
            if not _is_counter(value):
                raise TypeError(f"cannot increment {key!r}: its value is not a 64-bit integer")
            if not _is_counter(value + amount):
                raise OverflowError(f"cannot add {amount} to {key!r}: the sum exceeds 64 bits")
            return Add(current.key, amount)

        amount = int(operator.index(delta))
        committed = apply_if_present(self._key(key, version), increment)
        if committed is None:
            raise ValueError(f"Key '{key}' not found")
        return committed.result

    async def aincr(self, key: Any, delta: int = 1, version: int | None = None) -> int:
        """Calls `incr`. In older Django versions, the inherited method is not atomic."""
        return int(await sync_to_async(self.incr)(key, delta, version))

    def set_many(self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT,
                 version: int | None = None) -> list[Any]:
        """Stores the values, and returns the keys of those that were too large."""
        too_large = []

        def step_for(key: Any) -> Put | Remove:
            name = self._key(key, version)
            step = self._write_step(name, data[key], timeout)
            if step is None:
                too_large.append(key)
            return step or Remove(name)

        _apply_in_batches(map(step_for, data))
        return too_large

    def delete_many(self, keys: Iterable[Any], version: int | None = None) -> None:
        _apply_in_batches(Remove(self._key(key, version)) for key in keys)

    def clear(self) -> None:
        """Removes all keys under LOCATION. This is atomic for up to 10,000 keys."""
        values = cluster().values
        try:
            values.transact(RemovePrefix(self._prefix))
        except Limit:
            _apply_in_batches(map(Remove, values.keys(self._prefix)))

    def _key(self, key: Any, version: int | None) -> str:
        key = self.make_key(key, version)
        self.validate_key(key)
        plain = f"{self._prefix}{key}"
        return plain if _PLAIN_KEY.fullmatch(plain) else f"{self._prefix}#{digest(key)}"

    def _ttl(self, timeout: Any) -> float | None:
        seconds = self.default_timeout if timeout is DEFAULT_TIMEOUT else timeout
        return None if seconds is None else float(seconds)

    def _write_step(self, name: str, value: Any, timeout: Any) -> Put | Remove | None:
        """Returns None if the value is too large to store."""
        # A fixed protocol lets all supported Python versions share a cache.
        data = b"%d" % value if _is_counter(value) else pickle.dumps(value, protocol=5)
        if len(data) > _MAX_VALUE:
            log.warning("cannot cache %s: its %d bytes exceed the limit of 1 MiB", name, len(data))
            return None
        return write_step(name, data, self._ttl(timeout))


def _is_counter(value: object) -> bool:
    return type(value) is int and -(1 << 63) <= value < 1 << 63


def _decode(stored: Value) -> Any:
    data = stored.value
    return pickle.loads(data) if data.startswith(pickle.PROTO) else int(data)


def _apply_in_batches(steps: Iterable[Put | Remove]) -> None:
    batch: list[Put | Remove] = []
    size = 0
    for step in steps:
        batch.append(step)
        size += len(step.value) if isinstance(step, Put) else 0
        if len(batch) == _MAX_BATCH_STEPS or size >= _MAX_BATCH_BYTES:
            cluster().values.transact(*batch)
            batch, size = [], 0
    if batch:
        cluster().values.transact(*batch)
