"""The items of a paginated response."""

from __future__ import annotations

from collections import deque
from typing import AsyncGenerator, AsyncIterator, Callable, Iterator, TypeVar

from ..common.shapes import Json

T = TypeVar("T")


class Listing(AsyncIterator[T]):
    """Fetches each page only when it is needed. Read it either by items or by pages."""

    def __init__(self, pages: AsyncGenerator[Json, None], convert: Callable[[Json], T],
                 owner: object) -> None:
        self._pages = pages
        self._convert = convert
        self._owner = owner  # It keeps the client open.
        self._unread: deque[Json] = deque()

    async def _fetch(self) -> list[Json] | None:
        async for page in self._pages:
            return list(page["items"])
        self._owner = None
        return None

    async def next_page(self) -> Iterator[T] | None:
        """Returns an iterator that any thread can read, or None after the last page."""
        items = await self._fetch()
        return None if items is None else map(self._convert, items)

    async def __anext__(self) -> T:
        while not self._unread:
            if (items := await self._fetch()) is None:
                raise StopAsyncIteration
            self._unread.extend(items)
        return self._convert(self._unread.popleft())

    async def aclose(self) -> None:
        """Ends the iteration, as for an asynchronous generator."""
        self._unread.clear()
        self._owner = None
        await self._pages.aclose()
