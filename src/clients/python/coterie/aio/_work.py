"""Pieces of work, as a coroutine has them."""

from __future__ import annotations

from typing import Any, TypeVar

from .._core import handlers
from .._core.waiting import Interruption
from .._core.work import Piece
from ..records import Asked, DueRun, Entries, QueueEntry

S = TypeVar("S", bound="Work")


class Work:
    """Its `async with` gives the result, unless a method has.

    The end of the body is `done`. An exception is logged, and is `again`; the program goes on
    behind the body. When `stop` is set the body is cancelled, and the work is handed `back`.
    An interrupted run of a job is lost instead.
    """

    def __init__(self, piece: Piece) -> None:
        vars(self).update(vars(piece.record))
        self._piece = piece
        self.stop = piece.stop

    async def done(self, message: bytes | str = "") -> None:
        """The message is the answer to a question, or stands in a job's history."""
        await self._piece.settle("done", message)

    async def retry(self, message: str = "", *, backoff: float | None = None) -> None:
        """It has failed, and is to be repeated, as far as its queue or job allows that."""
        await self._piece.settle("again", message, backoff)

    async def reject(self, message: str = "") -> None:
        """It has failed. An entry of a queue is put aside at once."""
        await self._piece.settle("failed", message)

    async def requeue(self) -> None:
        """It was not attempted: another may do it."""
        await self._piece.settle("back")

    async def again(self, message: str = "", *, pause: float | None = None) -> None:
        """Alias of `retry`, with `pause` in place of `backoff`."""
        await self.retry(message, backoff=pause)

    failed = reject
    back = requeue

    async def __aenter__(self: S) -> S:
        self._piece.begin()
        self._piece.may_see_stop = True  # as a cancellation
        handlers.enter(self._piece)
        self._interruption = Interruption(self.stop)
        return self

    async def __aexit__(self, kind: Any, error: BaseException | None, trace: Any) -> bool:
        is_own = self._interruption.end(error)
        return await self._piece.end(error) or is_own


class Task(Work, QueueEntry):
    """An entry of a queue to do."""


class Run(Work, DueRun):
    """A run of a job to do."""


class Question(Work, Asked):
    """A question to answer with `done`."""


class Batch(Work, Entries):
    """Entries of a journal to process."""

    async def done_upto(self, id: int) -> None:
        """Those behind this entry come again."""
        await self._piece.settle("done", upto=id)
