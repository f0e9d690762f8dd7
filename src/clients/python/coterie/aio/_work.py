"""Work items and their outcomes for asyncio."""

from __future__ import annotations

from typing import Any, TypeVar

from .._core.common.shapes import in_seconds, ms
from .._core.common.waiting import Interruption
from .._core.services.handling import begin_handling, end_handling, leave_block
from .._core.services.progress import Progress
from .._core.services.work import Piece
from .._core.session import handlers
from .._core.transport.http import Request
from .._outcomes import Failure
from ..errors import BadArgument
from ..records import Asked, Delivery, DueRun, Duration, Entries

S = TypeVar("S", bound="Work")


class Work:
    """A work item: a queue entry, job run, journal batch or request that a worker has received.

    Process the item in an `async with` block, which reports the outcome to the cluster. If the
    block completes, the item is reported as done. If the block raises an exception, the exception
    is logged and suppressed, and the attempt fails as if you had called `retry`. To choose the
    outcome yourself, call `done`, `retry`, `reject` or `requeue`. These methods raise LockLost if
    the item already has an outcome or no longer belongs to this worker.

    The client sets the item's `stop` event when processing must end early, e.g. because the lease
    is expiring. It then interrupts the item by cancelling the block. A queue entry is also
    interrupted if its block raises the error with which a drain of this client has refused a lock.

    An interrupted queue entry or journal batch is delivered again. An interrupted job run is
    recorded in the job's history as "lost" or "aborted". An interrupted request gets an error
    reply.
    """

    def __init__(self, piece: Piece) -> None:
        vars(self).update(vars(piece.record))
        self._piece = piece
        self.stop = piece.stop

    async def done(self, message: bytes | str = "") -> None:
        """Reports success.

        `message` is a queue entry's result, the reply to a request, or a note for a job's history.
        A result that exceeds 64 KiB or cannot be encoded is discarded; the entry still completes.
        """
        await self._piece.settle("done", message)

    async def retry(self, message: str = "", *, backoff: Duration | None = None,
                    error: BaseException | Failure | None = None) -> None:
        """Reports a failure that should be retried, with `message` as the reason.

        A queue entry or journal batch is redelivered after `backoff` seconds, or after the default
        backoff. A queue entry with no attempts left is dead-lettered. A job run fails, and is
        retried only if the job was configured with `retries`. A request gets an error reply.

        A queue entry stores the stack and causes of `error` as its failure, and a run as output.
        """
        await self._piece.settle("retry", message, backoff, error=error)

    async def reject(self, message: str = "", *,
                     error: BaseException | Failure | None = None) -> None:
        """Dead-letters a queue entry without further attempts, with `message` as the reason.

        For a job run, journal batch or request, this has the same effect as `retry`.
        """
        await self._piece.settle("reject", message, error=error)

    async def requeue(self) -> None:
        """Hands the item back to be delivered again, without counting a failed attempt.

        Requeue a job run only if it has had no effect yet, because another node will start it. A
        request cannot be redelivered and gets an error reply.
        """
        await self._piece.settle("requeue")

    async def __aenter__(self: S) -> S:
        self._piece.begin()
        self._piece.may_see_stop = True  # as a cancellation
        handlers.enter(self._piece)
        try:
            self._hooks = begin_handling(self._piece, self)
        except BaseException as error:
            await self._piece.end(error)
            raise
        self._interruption = Interruption(self.stop)
        return self

    async def __aexit__(self, kind: Any, error: BaseException | None, trace: Any) -> bool:
        is_own = self._interruption.end(error)
        remaining = end_handling(self._piece, self._hooks, error)
        return leave_block(error, remaining, await self._piece.end(remaining) or is_own)


class Task(Work, Delivery):
    """A queue entry delivered to a worker.

    It has the fields of QueueEntry. Process it inside an `async with` block, which reports success
    or failure to the cluster. See Work for details.

    `attempts` is the entry's own limit, if it has one. `postponements` counts the calls of
    `postpone`.
    """

    def __init__(self, piece: Piece) -> None:
        Work.__init__(self, piece)
        self._progress = Progress(piece)

    def progress(self, text: str) -> None:
        """Publishes `text` as the entry's progress, without waiting for the cluster.

        The client sends the latest text at most four times per second while the task is active.
        """
        if self._progress.update(text):
            self._progress.start()

    async def postpone(self, delay: Duration, reason: str = "") -> None:
        """Delivers the entry again after `delay` seconds, without using an attempt.

        The entry keeps its place in its group, and `reason` becomes its `error`.
        """
        await self._piece.settle("postpone", reason, delay or 0)

    def _has_timed_out(self) -> bool:
        """Returns whether the cluster has reported a handler timeout. It is thread-safe."""
        return self._piece.has_timed_out

    async def _set_options(self, handler_timeout: Duration | None, attempts: int) -> None:
        """Replaces the entry's own options for good. None and 0 select the queue's values.

        Raises LockLost if the delivery has ended.
        """
        query = {"id": self.id, "fence": self.fence, "handler_timeout_ms": ms(handler_timeout),
                 "attempts": attempts}
        await self._piece._worker.transport.call(
            Request("PUT", "deliveries", self.queue, query, is_idempotent=True))
        vars(self).update(handler_timeout=in_seconds(handler_timeout) or None,
                          attempts=attempts or None)


class Run(Work, DueRun):
    """One execution of a scheduled job, which your code should perform now.

    It has the fields of DueRun. Execute the job inside an `async with` block on this object, which
    reports success or failure to the cluster. See Work for details.
    """


class Question(Work, Asked):
    """A request sent with `Channel.ask`. Reply to it by calling `done(reply)`."""


class Batch(Work, Entries):
    """A batch of journal entries that `Journal.process` has delivered.

    Process its `entries` inside an `async with` block on the batch, which reports success or
    failure to the cluster. See Work for details.
    """

    async def done_upto(self, id: int) -> None:
        """Marks the entries up to and including `id` as processed. The rest are redelivered."""
        await self._piece.settle("done", upto=id)

    async def failed_at(self, id: int, *, backoff: Duration | None = None) -> None:
        """Marks the entries before `id` as processed. The rest are redelivered after `backoff`."""
        ids = [entry.id for entry in self.entries]
        if id not in ids:
            raise BadArgument(f"entry {id} is not in this batch: pass the id of one of `entries`")
        processed = max((one for one in ids if one < id), default=None)
        await self._piece.settle("retry", pause=backoff, upto=processed)
