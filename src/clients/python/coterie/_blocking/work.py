"""Pieces of work, as a thread has them."""

from __future__ import annotations

import contextlib
import functools
import threading
from typing import Any, TypeVar, cast

from .. import aio
from .._core.services.cursors import gap_or
from .._core.services.handling import begin_handling, end_handling, leave_block
from .._core.services.progress import Progress
from .._core.services.session_work import DeliveryFeed
from .._core.services.work import Piece
from .._core.session import handlers
from .._outcomes import Failure
from ..errors import Closed, Error
from ..records import Asked, Delivery, DueRun, Duration, Entries, Gap
from .facade import Facade, call
from .thread import LoopThread

S = TypeVar("S", bound="Work")


class Work(Facade[aio.Work]):
    """A work item: a queue entry, job run, journal batch or request that a worker has received.

    Process the item in a `with` block, which reports the outcome to the cluster. If the block
    completes, the item is reported as done. If the block raises an exception, the exception is
    logged and suppressed, and the attempt fails as if you had called `retry`. To choose the outcome
    yourself, call `done`, `retry`, `reject` or `requeue`. These methods raise LockLost if the item
    already has an outcome or no longer belongs to this worker.

    The client sets the item's `stop` event when processing must end early, e.g. because the lease
    is expiring. Check `stop` regularly, and leave the block once it is set.

    If the block ends after `stop` was set, the item counts as interrupted. However, a block that
    completes without ever accessing `stop` counts as done. A queue entry is also interrupted if its
    block raises the error with which a drain of this client has refused a lock.

    An interrupted queue entry or journal batch is delivered again. An interrupted job run is
    recorded in the job's history as "lost" or "aborted". An interrupted request gets an error
    reply.
    """

    def __init__(self, thread: LoopThread, piece: Piece) -> None:
        Facade.__init__(self, lambda: thread, aio.Work(piece))
        vars(self).update(vars(piece.record))
        self._piece = piece

    @functools.cached_property
    def stop(self) -> threading.Event:
        """An event that is set when you must stop processing this item, e.g. on lease expiry."""
        self._piece.may_see_stop = True
        return self._piece.stop.for_threads

    done = call(aio.Work.done)
    retry = call(aio.Work.retry)
    reject = call(aio.Work.reject)
    requeue = call(aio.Work.requeue)

    def __enter__(self: S) -> S:
        self._piece._worker.client.check_open()
        try:
            self._piece.begin()
            handlers.enter(self._piece)
        except BaseException:
            if self._piece.has_begun:  # A signal has interrupted it, so `__exit__` will not run.
                with contextlib.suppress(Error):
                    self.requeue()
            raise
        try:
            self._hooks = begin_handling(self._piece, self)
        except BaseException as error:
            self._end(error)
            raise
        return self

    def __exit__(self, kind: Any, error: BaseException | None, trace: Any) -> bool:
        remaining = end_handling(self._piece, self._hooks, error)
        return leave_block(error, remaining, self._end(remaining))

    def _end(self, error: BaseException | None) -> bool:
        try:
            return self._thread.run(lambda: self._piece.end(error))
        except Closed:
            return False


class Task(Work, Delivery):
    """A queue entry delivered to a worker.

    It has the fields of QueueEntry. Process it inside a `with` block, which reports success or
    failure to the cluster. See Work for details.

    `attempts` is the entry's own limit, if it has one. `postponements` counts the calls of
    `postpone`.
    """

    def __init__(self, thread: LoopThread, piece: Piece) -> None:
        Work.__init__(self, thread, piece)
        self._progress = Progress(piece)

    def progress(self, text: str) -> None:
        """Publishes `text` as the entry's progress, without waiting for the cluster.

        The client sends the latest text at most four times per second while the task is active.
        """
        if self._progress.update(text):
            with contextlib.suppress(Closed):
                self._thread.soon(self._progress.start)

    def postpone(self, delay: Duration, reason: str = "") -> None:
        self._thread.run(lambda: aio.Task(self._piece).postpone(delay, reason))

    postpone.__doc__ = aio.Task.postpone.__doc__

    def _is_revoked(self) -> bool:
        return self._piece.is_revoked()

    def _has_timed_out(self) -> bool:
        return self._piece.has_timed_out

    def _is_drained(self) -> bool:
        return self._thread.run(self._piece.is_drained)

    def _set_options(self, handler_timeout: Duration | None, attempts: int) -> None:
        task = aio.Task(self._piece)
        self._thread.run(lambda: task._set_options(handler_timeout, attempts))
        vars(self).update(handler_timeout=task.handler_timeout, attempts=task.attempts)

    def _withhold_slots(self, count: int) -> None:
        feed = cast(DeliveryFeed, self._piece._worker)
        with contextlib.suppress(Closed):
            self._thread.run(lambda: feed.withhold_slots(count))

    def _interrupt(self, *, error: BaseException | Failure) -> None:
        self._thread.run(lambda: self._piece.interrupt(error))


class Run(Work, DueRun):
    """One execution of a scheduled job, which your code should perform now.

    It has the fields of DueRun. Execute the job inside a `with` block on this object, which reports
    success or failure to the cluster. See Work for details.
    """


class Question(Work, Asked):
    """A request sent with `Channel.ask`. Reply to it by calling `done(reply)`."""


class Batch(Work, Entries):
    """A batch of journal entries that `Journal.process` has delivered.

    Process its `entries` inside a `with` block on the batch, which reports success or failure to
    the cluster. See Work for details.
    """

    def done_upto(self, id: int) -> None:
        """Marks the entries up to and including `id` as processed. The rest are redelivered."""
        self._thread.run(lambda: aio.Batch(self._piece).done_upto(id))

    def failed_at(self, id: int, *, backoff: Duration | None = None) -> None:
        """Marks the entries before `id` as processed. The rest are redelivered after `backoff`."""
        self._thread.run(lambda: aio.Batch(self._piece).failed_at(id, backoff=backoff))


def batch_or_gap(thread: LoopThread, item: Piece) -> Batch | Gap:
    return gap_or(item, functools.partial(Batch, thread))
