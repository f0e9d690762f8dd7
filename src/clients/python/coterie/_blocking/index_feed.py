"""An index feed whose index runs in one thread of its own."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import threading
from typing import Any, Callable, Protocol

from .. import aio
from .._core.services.index_feed import IndexLoop, IndexProgress, IndexRebuild, running_feed
from ..errors import Closed
from ..records import Entry
from .facade import Facade, call
from .thread import LoopThread, start_handler


class Index(Protocol):
    """The methods through which a feed maintains your index. They all run in the feed's thread.

    If a method raises an exception, the feed reports it to `on_error` and backs off. It then calls
    `position` to find out where to resume.
    """

    def position(self) -> int:
        """Returns the id that is stored with the index, or 0 if there is no index."""

    def add(self, entries: list[Entry], /) -> object:
        """Adds the entries, and stores the last one's id with them. Entries may be repeated."""

    def rebuild(self, rebuild: IndexRebuild[threading.Event], /) -> object:
        """Builds the index from your own data, and then stores `rebuild.position` with it.

        Until then, keep the old index or store 0. To replay the retained entries instead, clear
        the index and store 0.
        """


class _IndexInThread:
    """Hands each call from the event loop to the thread that runs `serve`."""

    def __init__(self, index: Index) -> None:
        self._index = index
        self.calls: asyncio.Queue[tuple[Callable[[], Any], asyncio.Future[Any]] | None]
        self.calls = asyncio.Queue()

    def position(self) -> asyncio.Future[int]:
        return self._submit(self._index.position)

    def add(self, entries: list[Entry]) -> asyncio.Future[object]:
        return self._submit(lambda: self._index.add(entries))

    def rebuild(self, rebuild: IndexRebuild[aio.Signal]) -> asyncio.Future[object]:
        for_threads = IndexRebuild(rebuild.position, rebuild.gap, rebuild.stop.for_threads)
        return self._submit(lambda: self._index.rebuild(for_threads))

    def _submit(self, method: Callable[[], Any]) -> asyncio.Future[Any]:
        outcome = asyncio.get_running_loop().create_future()
        self.calls.put_nowait((method, outcome))
        return asyncio.shield(outcome)

    def serve(self, thread: LoopThread, feed: aio.IndexFeed) -> None:
        running_feed.set(feed._loop)
        with contextlib.suppress(Closed):
            while pending := thread.run(self.calls.get):
                method, outcome = pending
                try:
                    settle = functools.partial(outcome.set_result, method())
                except BaseException as error:  # Even SystemExit must not leave the feed waiting.
                    is_plain = isinstance(error, Exception) and not isinstance(error, StopIteration)
                    failure = error if is_plain else RuntimeError(repr(error))
                    settle = functools.partial(outcome.set_exception, failure)
                thread.soon(settle)


class IndexFeed(Facade[aio.IndexFeed]):
    __doc__ = aio.IndexFeed.__doc__
    wait_current = call(aio.IndexFeed.wait_current)

    def progress(self) -> IndexProgress:
        return self._inner.progress()

    def rebuild(self) -> None:
        with contextlib.suppress(Closed):
            self._thread.soon(self._inner.rebuild)

    def close(self) -> None:
        self._thread.end(self._inner.close)

    def __enter__(self) -> IndexFeed:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    progress.__doc__ = aio.IndexFeed.progress.__doc__
    rebuild.__doc__ = aio.IndexFeed.rebuild.__doc__
    close.__doc__ = aio.IndexFeed.close.__doc__


def start_feed(thread: LoopThread, journal: aio.Journal, index: Index, limit: int) -> IndexFeed:
    async def start() -> tuple[aio.IndexFeed, _IndexInThread]:
        adapter = _IndexInThread(index)
        started = journal.index_feed(adapter, limit=limit)
        started._loop.task.add_done_callback(lambda _: adapter.calls.put_nowait(None))
        return started, adapter

    async def abandon(pair: tuple[aio.IndexFeed, _IndexInThread]) -> None:
        pair[0]._loop.task.cancel()

    IndexLoop.check(index, limit)
    feed, served = thread.run(start, undo=abandon)
    start_handler("coterie-index", lambda: served.serve(thread, feed))
    return IndexFeed(lambda: thread, feed)
