"""Typed settings that all instances share."""

from __future__ import annotations

import weakref
from typing import Generic, TypeVar

from .._core.common.codec import Codec
from .._core.common.process import PerProcess
from .._core.common.runtime import log
from .._core.common.shapes import as_bytes, checked_name
from .._core.services import values
from .._core.services.owner import Owner, Service, when_collected
from .._core.services.watched_key import WatchedKey
from ..errors import Closed

T = TypeVar("T")


class Config(Service, Generic[T]):
    """A value in the key-value store, which a watch keeps current in memory.

    Callers share the value, so do not modify it. It remains usable in a forked child.
    """

    def __init__(self, owner: Owner, name: str, initial: T, codec: Codec[T]) -> None:
        super().__init__(owner)
        self.name = checked_name(name)
        config = weakref.ref(self)

        def new_watch(inherited: object = None) -> WatchedKey:
            watch = WatchedKey(owner.client(), name)
            when_collected(config(), lambda: watch.client.schedule(watch._abort))
            return watch

        self._initial = initial
        self._codec = codec
        self._watches = PerProcess(new_watch(), new_watch)
        self._decoded: tuple[bytes | None, T] = None, initial
        self._is_closed = False

    async def get(self) -> T:
        """Returns the latest value that has arrived. Only the first call waits for the cluster.

        If the stored value cannot be decoded, this logs a warning and keeps the previous value.
        """
        watch = self._watch()
        if not watch.is_ready():
            await watch.prepare()
        return self._value_of(watch.data)

    async def set(self, value: T) -> None:
        """Stores the value, which this object returns from then on. The last writer wins."""
        await self._store(self._encode(value))

    async def close(self) -> None:
        """Ends the watch. Later calls raise Closed."""
        self._is_closed = True
        await self._watches.get().close()

    async def _store(self, data: bytes) -> None:
        watch, client = self._watch(), self._client
        watch.on_own_write(data, await client.perform(values.put(client, self.name, data)))

    # These methods are thread-safe.

    def _watch(self) -> WatchedKey:
        if self._is_closed:
            raise Closed(f"setting {self.name} is closed")
        return self._watches.get()

    def _encode(self, value: T) -> bytes:
        return as_bytes(self._codec.encode(value))

    def _value_of(self, data: bytes | None) -> T:
        known, value = self._decoded
        if data is not known:
            try:
                value = self._initial if data is None else self._codec.decode(data)
            except Exception as error:
                log.warning("cannot decode setting %s, so it keeps its previous value: %r",
                            self.name, error)
            self._decoded = data, value
        return value
