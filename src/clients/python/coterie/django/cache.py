"""A Django cache back end on the key-value store."""

from __future__ import annotations

import contextlib
import itertools
import logging
import operator
import pickle
import re
from datetime import timedelta
from typing import Any, AsyncIterator, Collection, Iterable, Mapping

from django.core.cache.backends.base import DEFAULT_TIMEOUT, BaseCache, default_key_func
from django.core.exceptions import ImproperlyConfigured

from .. import Add, BadArgument, Limit, Put, Remove, RemovePrefix, Touch, aio
from .._callers import ASYNC, Caller, blocking
from .._core.common.shapes import in_seconds
from .._core.services.cache_feed import MAX_STALENESS
from .._core.services.cache_store import Bounds, bounds_of
from ._custom_code import custom_code_in_thread
from ._near_cache import NearCache, near_cache, read
from ._storage import MAX_TTL, apply, apply_if_absent, apply_if_present, digest, limited, write_step

_MAX_VALUE = 1 << 20
_MAX_BATCH_STEPS = 1000
_PLAIN_KEY = re.compile(r'[!"$-~]{1,255}')  # "#" marks a hashed key.
_LOCATION = re.compile(r"[\w./-]{1,128}", re.ASCII)

log = logging.getLogger("coterie.django")


@custom_code_in_thread(lambda cache: cache.key_func is not default_key_func)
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
        return blocking(self._get, key, default, version)

    async def aget(self, key: Any, default: Any = None, version: int | None = None) -> Any:
        return await self._get(ASYNC, key, default, version)

    async def _get(self, caller: Caller, key: Any, default: Any, version: int | None) -> Any:
        data = await self._read_one(caller, self._key(key, version))
        return default if data is None else _decode(data)

    def get_many(self, keys: Iterable[Any], version: int | None = None) -> dict[Any, Any]:
        return blocking(self._get_many, keys, version)

    async def aget_many(self, keys: Iterable[Any], version: int | None = None) -> dict[Any, Any]:
        return await self._get_many(ASYNC, keys, version)

    async def _get_many(self, caller: Caller, keys: Iterable[Any],
                        version: int | None) -> dict[Any, Any]:
        names = {key: self._key(key, version) for key in keys}
        found = await self._read(caller, list(names.values()))
        return {key: _decode(found[name]) for key, name in names.items() if name in found}

    def has_key(self, key: Any, version: int | None = None) -> bool:
        return blocking(self._read_one, self._key(key, version)) is not None

    async def ahas_key(self, key: Any, version: int | None = None) -> bool:
        return await self._read_one(ASYNC, self._key(key, version)) is not None

    def set(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
            version: int | None = None) -> None:
        blocking(self._set, self._key(key, version), value, timeout)

    async def aset(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
                   version: int | None = None) -> None:
        await self._set(ASYNC, self._key(key, version), value, timeout)

    async def _set(self, caller: Caller, name: str, value: Any, timeout: Any) -> None:
        step = self._write_step(name, value, timeout) or Remove(name)
        async with self._changing(caller, [name]):
            await apply(caller, step)

    def add(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
            version: int | None = None) -> bool:
        return blocking(self._add, self._key(key, version), value, timeout)

    async def aadd(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
                   version: int | None = None) -> bool:
        return await self._add(ASYNC, self._key(key, version), value, timeout)

    async def _add(self, caller: Caller, name: str, value: Any, timeout: Any) -> bool:
        step = self._write_step(name, value, timeout)
        if step is None:
            return False
        changed = [name]  # A near cache may still have a value that has expired.
        async with self._changing(caller, changed):
            if not await apply_if_absent(caller, step):
                changed.clear()
        return bool(changed)

    def touch(self, key: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> bool:
        if (ttl := self._ttl(timeout)) is not None and ttl <= 0:
            return self.delete(key, version)
        return blocking(self._touch, self._key(key, version), ttl)

    async def atouch(self, key: Any, timeout: Any = DEFAULT_TIMEOUT,
                     version: int | None = None) -> bool:
        if (ttl := self._ttl(timeout)) is not None and ttl <= 0:
            return await self.adelete(key, version)
        return await self._touch(ASYNC, self._key(key, version), ttl)

    async def _touch(self, caller: Caller, name: str, ttl: float | None) -> bool:
        with limited():
            committed = await caller.call(lambda client: client.values.transact(Touch(name, ttl)))
        return committed.result > 0

    def delete(self, key: Any, version: int | None = None) -> bool:
        return blocking(self._delete, self._key(key, version))

    async def adelete(self, key: Any, version: int | None = None) -> bool:
        return await self._delete(ASYNC, self._key(key, version))

    async def _delete(self, caller: Caller, name: str) -> bool:
        async with self._changing(caller, [name]):
            return await caller.call(lambda client: client.values.remove(name))

    def incr(self, key: Any, delta: int = 1, version: int | None = None) -> int:
        """Adds to a 64-bit integer and keeps its expiry. Raises ValueError for a missing key."""
        return blocking(self._incr, key, delta, version)

    async def aincr(self, key: Any, delta: int = 1, version: int | None = None) -> int:
        return await self._incr(ASYNC, key, delta, version)

    async def _incr(self, caller: Caller, key: Any, delta: int, version: int | None) -> int:
        name, amount = self._key(key, version), int(operator.index(delta))
        async with self._changing(caller, [name]):
            try:
                committed = await apply_if_present(caller, Add(name, amount))
            except (BadArgument, Limit):
                if current := await read(caller, [name]):
                    _check_increment(key, _decode(current[name]), amount)
                raise
        if committed is None:
            raise ValueError(f"Key '{key}' not found")
        return committed.result

    def set_many(self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT,
                 version: int | None = None) -> list[Any]:
        """Stores the values, and returns the keys of those that were too large."""
        return blocking(self._set_many, data, timeout, version)

    async def aset_many(self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT,
                        version: int | None = None) -> list[Any]:
        return await self._set_many(ASYNC, data, timeout, version)

    async def _set_many(self, caller: Caller, data: Mapping[Any, Any], timeout: Any,
                        version: int | None) -> list[Any]:
        names = {key: self._key(key, version) for key in data}
        steps = {key: self._write_step(name, data[key], timeout) for key, name in names.items()}
        puts = {step.key: step for step in steps.values() if isinstance(step, Put)}
        async with self._changing(caller, list(names.values())):
            await _remove_all(caller, (name for name in names.values() if name not in puts))
            if puts:
                await caller.call(lambda client: client.values.put_many(
                    {name: step.value for name, step in puts.items()},
                    ttl=next(iter(puts.values())).ttl))
        return [key for key, step in steps.items() if step is None]

    def delete_many(self, keys: Iterable[Any], version: int | None = None) -> None:
        blocking(self._delete_many, keys, version)

    async def adelete_many(self, keys: Iterable[Any], version: int | None = None) -> None:
        await self._delete_many(ASYNC, keys, version)

    async def _delete_many(self, caller: Caller, keys: Iterable[Any], version: int | None) -> None:
        names = [self._key(key, version) for key in keys]
        async with self._changing(caller, names):
            await _remove_all(caller, names)

    def clear(self) -> None:
        """Removes all keys under LOCATION. This is atomic for up to 10,000 keys."""
        blocking(self._clear)

    async def aclear(self) -> None:
        await self._clear(ASYNC)

    async def _clear(self, caller: Caller) -> None:
        async with self._changing(caller, None):
            try:
                await caller.call(lambda client: client.values.transact(RemovePrefix(self._prefix)))
            except Limit:
                await caller.on_loop(lambda client: _remove_in_batches(client, self._prefix))

    async def _near_cache(self, caller: Caller) -> NearCache | None:
        return near_cache(await caller.client(), self._prefix, self._near) if self._near else None

    async def _read_one(self, caller: Caller, name: str) -> bytes | None:
        near = await self._near_cache(caller)
        data = near.hit(name) if near else None
        return (await self._read(caller, [name])).get(name) if data is None else data

    async def _read(self, caller: Caller, names: list[str]) -> dict[str, bytes]:
        with limited():
            near = await self._near_cache(caller)
            return await (near.get_many if near else read)(caller, names)

    @contextlib.asynccontextmanager
    async def _changing(self, caller: Caller, names: Collection[str] | None) -> AsyncIterator[None]:
        """Encloses a write of these keys, or of all keys."""
        with limited():
            if near := await self._near_cache(caller):
                with near.changing(names):
                    yield
            else:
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


async def _remove_all(caller: Caller, names: Iterable[str]) -> None:
    steps = map(Remove, names)
    while batch := list(itertools.islice(steps, _MAX_BATCH_STEPS)):
        await caller.call(lambda client: client.values.transact(*batch))


async def _remove_in_batches(client: aio.Cluster, prefix: str) -> None:
    batch: list[Remove] = []
    async for name in client.values.keys(prefix):
        batch.append(Remove(name))
        if len(batch) == _MAX_BATCH_STEPS:
            await client.values.transact(*batch)
            batch.clear()
    if batch:
        await client.values.transact(*batch)
