"""Pieces of work, as a thread has them."""

from __future__ import annotations

import functools
import threading
from typing import Any, TypeVar

from .. import aio
from .._core import handlers
from .._core.work import Piece
from ..errors import Closed
from ..records import Asked, DueRun, Entries, Gap, QueueEntry
from .facade import Facade, call
from .thread import LoopThread

S = TypeVar("S", bound="Work")


class Work(Facade[aio.Work]):
    """Its `with` gives the result, unless a method has.

    The end of the body is `done`. An exception is logged, and is `again`; the program goes on
    behind the body. When the event `stop` is set the body is to end, and the work is handed `back`.
    An interrupted run of a job is lost instead. A body that never reads `stop` cannot have ended
    early, so its end is `done`.
    """

    def __init__(self, thread: LoopThread, piece: Piece) -> None:
        Facade.__init__(self, thread, aio.Work(piece))
        vars(self).update(vars(piece.record))
        self._piece = piece

    @functools.cached_property
    def stop(self) -> threading.Event:
        self._piece.may_see_stop = True
        return self._piece.stop.for_threads

    done = call(aio.Work.done)
    retry = call(aio.Work.retry)
    reject = call(aio.Work.reject)
    requeue = call(aio.Work.requeue)
    again = call(aio.Work.again)
    failed = reject
    back = requeue

    def __enter__(self: S) -> S:
        async def begin() -> None:
            self._piece.begin()
        self._thread.run(begin, undo=lambda _: self._piece.settle("back"))
        handlers.enter(self._piece)
        return self

    def __exit__(self, kind: Any, error: BaseException | None, trace: Any) -> bool:
        try:
            return self._thread.run(lambda: self._piece.end(error))
        except Closed:
            return False


class Task(Work, QueueEntry):
    """An entry of a queue to do."""


class Run(Work, DueRun):
    """A run of a job to do."""


class Question(Work, Asked):
    """A question to answer with `done`."""


class Batch(Work, Entries):
    """Entries of a journal to process."""

    def done_upto(self, id: int) -> None:
        """Those behind this entry come again."""
        self._thread.run(lambda: aio.Batch(self._piece).done_upto(id))


def batch_or_gap(thread: LoopThread, item: Piece | Gap) -> Batch | Gap:
    return item if isinstance(item, Gap) else Batch(thread, item)
