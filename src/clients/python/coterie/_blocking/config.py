"""Typed settings for threads. Reads and the codec run in the calling thread."""

from __future__ import annotations

from typing import TypeVar

from .. import aio
from .facade import Facade

T = TypeVar("T")


class Config(Facade[aio.Config[T]]):
    __doc__ = aio.Config.__doc__

    @property
    def name(self) -> str:
        """The key in which the value is stored."""
        return self._inner.name

    def get(self) -> T:
        watch = self._inner._watch()
        if not watch.is_ready():
            self._thread.run(watch.prepare)
        return self._inner._value_of(watch.data)

    def set(self, value: T) -> None:
        data = self._inner._encode(value)
        self._thread.run(lambda: self._inner._store(data))

    def close(self) -> None:
        self._thread.end(self._inner.close)

    get.__doc__ = aio.Config.get.__doc__
    set.__doc__ = aio.Config.set.__doc__
    close.__doc__ = aio.Config.close.__doc__
