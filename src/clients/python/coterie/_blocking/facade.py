"""Makes blocking methods of those for asyncio, with their signatures and descriptions."""

from __future__ import annotations

import functools
from typing import (
    TYPE_CHECKING, AsyncIterator, Awaitable, Callable, Generic, Iterator, TypeVar, cast)

from .._core.services.listings import Listing
from .thread import LoopThread

A = TypeVar("A")
T = TypeVar("T")

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec

    P = ParamSpec("P")


class Facade(Generic[A]):
    def __init__(self, get_thread: Callable[[], LoopThread], inner: A) -> None:
        self._get_thread = get_thread
        self._inner = inner

    @property
    def _thread(self) -> LoopThread:
        return self._get_thread()


def call(method: Callable[Concatenate[A, P], Awaitable[T]]
         ) -> Callable[Concatenate[Facade[A], P], T]:
    def blocking(self: Facade[A], /, *args: P.args, **options: P.kwargs) -> T:
        return self._thread.run(lambda: method(self._inner, *args, **options))
    functools.update_wrapper(blocking, method)
    return blocking


def listing(method: Callable[Concatenate[A, P], AsyncIterator[T]]
            ) -> Callable[Concatenate[Facade[A], P], Iterator[T]]:
    def blocking(self: Facade[A], /, *args: P.args, **options: P.kwargs) -> Iterator[T]:
        items = cast("Listing[T]", method(self._inner, *args, **options))
        while (page := self._thread.run(items.next_page)) is not None:
            yield from page
    functools.update_wrapper(blocking, method)
    return blocking
