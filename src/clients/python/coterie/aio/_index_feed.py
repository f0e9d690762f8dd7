"""Keeps a local index up to date from a journal."""

from __future__ import annotations

from typing import Awaitable, Protocol

from .._core.common.shapes import in_seconds, ms
from .._core.common.waiting import Signal
from .._core.services.index_feed import IndexLoop, IndexProgress, IndexRebuild
from ..records import Duration, Entry


class Index(Protocol):
    """The methods through which a feed maintains your index. They run one at a time.

    If a method raises an exception, the feed reports it to `on_error` and backs off. It then calls
    `position` to find out where to resume.
    """

    def position(self) -> Awaitable[int] | int:
        """Returns the id that is stored with the index, or 0 if there is no index."""

    def add(self, entries: list[Entry], /) -> object:
        """Adds the entries, and stores the last one's id with them. Entries may be repeated."""

    def rebuild(self, rebuild: IndexRebuild[Signal], /) -> object:
        """Builds the index from your own data, and then stores `rebuild.position` with it.

        Until then, keep the old index or store 0. To replay the retained entries instead, clear
        the index and store 0.
        """


class IndexFeed:
    """Passes a journal's entries to an index in the background, until it or its client closes."""

    def __init__(self, loop: IndexLoop, owner: object) -> None:
        self._loop = loop
        self._owner = owner  # This keeps the client open.

    def progress(self) -> IndexProgress:
        """Returns the feed's status, without contacting a node."""
        return self._loop.progress

    def rebuild(self) -> None:
        """Requests a rebuild and returns at once. A running method of the index finishes first."""
        self._loop.rebuild()

    async def wait_current(self, timeout: Duration | None = None) -> bool:
        """Waits until the index has every entry that was acknowledged anywhere before this call.

        Returns False after `timeout`, by default the client's. This needs a quorum. Raises Closed
        if the feed is closed.
        """
        ms(timeout)  # This raises BadArgument for an invalid duration.
        return await self._loop.wait_current(in_seconds(timeout))

    async def close(self) -> None:
        """Stops the feed. Waits for a running method of the index, unless that is the caller."""
        await self._loop.close()

    async def __aenter__(self) -> IndexFeed:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()
