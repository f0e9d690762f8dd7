"""Watches and workers, as threads have them."""

from __future__ import annotations

import contextlib
import functools
from typing import TYPE_CHECKING, Any, Callable, Generic, Iterator, TypeVar

from .. import aio
from .._core.feed import Feed, as_it_is
from .._core.work import WorkFeed
from ..errors import Closed
from .facade import A, Facade
from .thread import LoopThread

if TYPE_CHECKING:
    from typing_extensions import Concatenate

    from .facade import P

T = TypeVar("T")
S = TypeVar("S", bound="Watch[Any]")


class Watch(Generic[T]):
    """Has begun when it is returned. Leaving a `for` closes it, unless it is in a `with`."""

    def __init__(self, thread: LoopThread, feed: Feed[Any],
                 dress: Callable[[Any], T] = as_it_is) -> None:
        self._thread = thread
        self._feed = feed
        self._dress = dress
        self._is_kept = False
        thread.run(feed.open, undo=lambda _: feed.close())

    def take(self, timeout: float | None = None) -> T | None:
        """The next item, or None when the time is over. Raises Closed at the end."""
        item = self._thread.run(lambda: self._feed.take(timeout), undo=self._put_back)
        return None if item is None else self._dress(item)

    async def _put_back(self, item: object) -> None:
        if item is not None:
            self._feed.put_back(item)

    def close(self) -> None:
        """Any thread may call it: loops over this end then."""
        self._thread.end(self._feed.close)

    def __iter__(self) -> Iterator[T]:
        try:
            while (item := self.take()) is not None:
                yield item
        except Closed:
            if self._thread.is_inherited():
                raise
        finally:
            if not self._is_kept:
                self.close()

    def __enter__(self: S) -> S:
        self._is_kept = True
        return self

    def __exit__(self, *error: object) -> None:
        self.close()


class Worker(Watch[T]):
    """Gives work, each piece for a `with`. Several threads may take from one worker.

    Closing asks for no more, hands back what has not begun, and waits for running handlers,
    unless one of them is the caller. After the client's timeout it sets their `stop`.
    """

    _feed: WorkFeed

    def finish(self) -> None:
        """Begins to close, and does not wait: loops over this worker end after their piece.

        It may be called in the handler of a signal.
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
