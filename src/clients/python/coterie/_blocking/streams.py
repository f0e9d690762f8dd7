"""Watches and workers, as threads have them."""

from __future__ import annotations

import contextlib
import functools
import threading
from typing import TYPE_CHECKING, Any, Awaitable, Callable, Generic, Iterator, TypeVar

from .. import aio
from .._core.common.shapes import in_seconds
from .._core.services.feed import Feed, as_it_is
from .._core.services.work import WorkFeed
from ..errors import Closed
from ..records import Duration
from .facade import A, Facade
from .thread import LoopThread

if TYPE_CHECKING:
    from typing_extensions import Concatenate

    from .facade import P

T = TypeVar("T")
S = TypeVar("S", bound="Watch[Any]")


class Watch(Generic[T]):
    """A thread-safe stream of events that reconnects automatically. Read it with `for` or `take`.

    The stream is already open when you receive it. Inside a `with watch:` block, it stays open
    until the block ends. Otherwise, it closes as soon as a `for` loop over it exits.
    """

    def __init__(self, thread: LoopThread, feed: Feed[Any],
                 dress: Callable[[Any], T] = as_it_is) -> None:
        self._thread = thread
        self._feed = feed
        self._dress = dress
        self._is_kept = False
        self._may_bypass_loop = True
        thread.run(feed.open, undo=lambda _: feed.close())

    def take(self, timeout: Duration | None = None) -> T | None:
        """Waits for the next item and returns it, or returns None after `timeout` seconds.

        Raises Closed if the stream has been closed. If the stream has failed permanently, raises
        the cause, such as NotAllowed for a revoked token.
        """
        item = self._next(lambda: self._feed.take(in_seconds(timeout)))
        return None if item is None else self._dress(item)

    def _next(self, take: Callable[[], Awaitable[object]]) -> object:
        if self._may_bypass_loop and (item := self._feed.take_at_once()) is not None:
            return item
        # After Ctrl-C, the next read must not overtake the item that the loop puts back.
        self._may_bypass_loop = False
        item = self._thread.run(take, undo=self._put_back)
        self._may_bypass_loop = True
        return item

    async def _put_back(self, item: object) -> None:
        if item is not None:
            self._feed.put_back(item)

    def close(self) -> None:
        """Closes the stream, which makes all loops over it exit. This method is thread-safe."""
        self._thread.end(self._feed.close)

    def __iter__(self) -> Iterator[T]:
        reader = threading.current_thread()
        take = functools.partial(self._feed.take_in_loop, reader)
        try:
            while (item := self._next(take)) is not None:
                yield self._dress(item)
        except Closed:
            if self._thread.is_inherited():
                raise
        finally:
            if self._is_kept:
                with contextlib.suppress(Closed):
                    self._thread.soon(lambda: self._feed.leave_loop(reader))
            else:
                self.close()

    def __enter__(self: S) -> S:
        self._is_kept = True
        return self

    def __exit__(self, *error: object) -> None:
        self.close()


class Worker(Watch[T]):
    """A stream of work items: queue entries, job runs, journal batches or requests.

    Iterate over the worker, and process each item inside a `with item:` block. Several threads may
    share one worker.

    Closing the worker stops new deliveries and requeues items that have not started. It then waits
    for the items in progress, unless you close it from inside an item's block. If an item is still
    in progress after the client's timeout, its `stop` event is set.
    """

    _feed: WorkFeed
    _logs_timeouts = property(lambda self: self._feed.logs_timeouts,
                              lambda self, logs: setattr(self._feed, "logs_timeouts", logs))

    def finish(self) -> None:
        """Starts a graceful shutdown of the worker and returns immediately.

        Loops over the worker exit after their current item. This method is safe to call from a
        signal handler.
        """
        with contextlib.suppress(Closed):
            self._thread.soon(self._feed.finish)


def watching(method: Callable[Concatenate[A, P], aio.Watch[T]]
             ) -> Callable[Concatenate[Facade[A], P], Watch[T]]:
    def blocking(self: Facade[A], /, *args: P.args, **options: P.kwargs) -> Watch[T]:
        return Watch(self._thread, method(self._inner, *args, **options)._feed)
    functools.update_wrapper(blocking, method)
    return blocking


def working(method: Callable[Concatenate[A, P], aio.Worker[Any]],
            dress: Callable[[LoopThread, Any], T]
            ) -> Callable[Concatenate[Facade[A], P], Worker[T]]:
    def blocking(self: Facade[A], /, *args: P.args, **options: P.kwargs) -> Worker[T]:
        return Worker(self._thread, method(self._inner, *args, **options)._feed,
                      functools.partial(dress, self._thread))
    functools.update_wrapper(blocking, method)
    return blocking
