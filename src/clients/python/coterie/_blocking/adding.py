"""The blocking forms of the adds to a queue, which run the middleware in the caller's thread."""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING, Any, Awaitable, Callable, Iterable

from .. import aio
from ..records import AddedEntry, NewTask
from .facade import Facade

if TYPE_CHECKING:
    from typing_extensions import Concatenate

    from .facade import P


def adding_one(method: Callable[Concatenate[aio.Queue, P], Awaitable[int]]
               ) -> Callable[Concatenate[Facade[aio.Queue], P], int]:
    def blocking(self: Facade[aio.Queue], /, message: str | bytes, **options: Any) -> int:
        with self._inner._adding([NewTask(message, **options)]) as adding:
            adding.ids = [self._thread.run(lambda: self._inner._add(adding.entries[0]))]
        return adding.ids[0]
    functools.update_wrapper(blocking, method)
    return blocking  # type: ignore[return-value]


def add_if_absent(self: Facade[aio.Queue], message: str | bytes, *,
                  idempotency_key: str | None = None, **options: Any) -> AddedEntry:
    entry = NewTask(message, idempotency_key=idempotency_key, **options)
    with self._inner._adding([entry]) as adding:
        added = self._thread.run(lambda: self._inner._add_if_absent(adding.entries[0]))
        adding.ids = [added.id]
    return added


def add_all(self: Facade[aio.Queue], entries: Iterable[NewTask | str | bytes], *,
            idempotency_key: str | None = None) -> list[int]:
    with self._inner._adding(entries) as adding:
        adding.ids = self._thread.run(
            lambda: self._inner._add_all(adding.entries, idempotency_key))
    return list(adding.ids)


add_if_absent.__doc__ = aio.Queue.add_if_absent.__doc__
add_all.__doc__ = aio.Queue.add_all.__doc__
