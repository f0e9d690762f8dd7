"""Watches and workers for asyncio."""

from __future__ import annotations

import asyncio
from typing import Any, AsyncIterator, Callable, Generator, Generic, TypeVar

from .._core.common.shapes import in_seconds
from .._core.services.feed import Feed, as_it_is
from .._core.services.work import WorkFeed
from ..errors import Closed
from ..records import Duration

T = TypeVar("T")
S = TypeVar("S", bound="Watch[Any]")


class Watch(Generic[T]):
    """A stream of events that reconnects automatically. Read it with `async for` or `take`.

    The stream starts on the first read, and leaving an `async for` loop closes it. If you start it
    with `async with` or `await` instead, it stays open after a loop.
    """

    def __init__(self, feed: Feed[Any], dress: Callable[[Any], T] = as_it_is) -> None:
        self._feed = feed
        self._dress = dress
        self._is_kept = False

    async def take(self, timeout: Duration | None = None) -> T | None:
        """Waits for the next item and returns it, or returns None after `timeout` seconds.

        Raises Closed if the stream has been closed. If the stream has failed permanently, raises
        the cause, such as NotAllowed for a revoked token.
        """
        item = await self._feed.take(in_seconds(timeout))
        return None if item is None else self._dress(item)

    async def close(self) -> None:
        """Closes the stream, which makes all loops over it exit."""
        await self._feed.close()

    async def __aiter__(self) -> AsyncIterator[T]:
        reader = asyncio.current_task()
        try:
            while (item := await self._feed.take_in_loop(reader)) is not None:
                yield self._dress(item)
        except Closed:
            if self._feed.client.is_inherited():
                raise
        finally:
            if self._is_kept:
                self._feed.leave_loop(reader)
            else:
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
    """A stream of work items: queue entries, job runs, journal batches or requests.

    Iterate over the worker, and process each item inside an `async with item:` block. Several tasks
    may share one worker.

    Closing the worker stops new deliveries and requeues items that have not started. It then waits
    for the items in progress, unless you close it from inside an item's block. If an item is still
    in progress after the client's timeout, its `stop` event is set.
    """

    _feed: WorkFeed
    _logs_timeouts = property(lambda self: self._feed.logs_timeouts,
                              lambda self, logs: setattr(self._feed, "logs_timeouts", logs))

    def finish(self) -> None:
        """Starts a graceful shutdown of the worker and returns immediately.

        Loops over the worker exit after their current item.
        """
        self._feed.finish()
