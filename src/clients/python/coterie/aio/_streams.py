"""Watches and workers, as a coroutine has them."""

from __future__ import annotations

from typing import Any, AsyncIterator, Callable, Generator, Generic, TypeVar

from .._core.feed import Feed, as_it_is
from .._core.work import WorkFeed
from ..errors import Closed

T = TypeVar("T")
S = TypeVar("S", bound="Watch[Any]")


class Watch(Generic[T]):
    """For `async for`, which closes it when the loop is left.

    After `async with` or `await` it has begun, and stays open whatever loops do.
    """

    def __init__(self, feed: Feed[Any], dress: Callable[[Any], T] = as_it_is) -> None:
        self._feed = feed
        self._dress = dress
        self._is_kept = False

    async def take(self, timeout: float | None = None) -> T | None:
        """The next item, or None when the time is over. Raises Closed at the end."""
        item = await self._feed.take(timeout)
        return None if item is None else self._dress(item)

    async def close(self) -> None:
        await self._feed.close()

    async def __aiter__(self) -> AsyncIterator[T]:
        try:
            while (item := await self.take()) is not None:
                yield item
        except Closed:
            if self._feed.client.is_inherited():
                raise
        finally:
            if not self._is_kept:
                await self.close()

    def __await__(self: S) -> Generator[Any, None, S]:
        return self.__aenter__().__await__()

    async def __aenter__(self: S) -> S:
        await self._feed.open()
        self._is_kept = True
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()


class Worker(Watch[T]):
    """Gives work, each piece for an `async with`. Several tasks may take from one worker.

    Closing asks for no more, hands back what has not begun, and waits for running handlers,
    unless one of them is the caller. After the client's timeout it sets their `stop`.
    """

    _feed: WorkFeed

    def finish(self) -> None:
        """Begins to close, and does not wait: loops over this worker end after their piece."""
        self._feed.finish()
