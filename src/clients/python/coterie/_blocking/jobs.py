"""The job scheduler for threads."""

from __future__ import annotations

import contextlib
import functools
from datetime import date, datetime, tzinfo
from typing import Callable, Iterable

from .. import aio
from .._core.services.job_codec import schedule_of
from .._core.services.local_jobs import LocalJobFeed
from ..aio._jobs import DstGap, DstOverlap
from ..errors import Closed, LockLost
from ..records import Duration, PastRun
from .facade import Facade, call, listing
from .streams import Worker, working
from .thread import LoopThread, start_handler
from .work import Run


class LocalJob:
    __doc__ = aio.LocalJob.__doc__

    def __init__(self, thread: LoopThread, feed: LocalJobFeed) -> None:
        self._thread = thread
        self._feed = feed

    def history(self) -> list[PastRun]:
        """Returns the last 100 finished runs, newest first."""
        return list(self._feed.history)

    def close(self) -> None:
        """Removes the job. Waits for a run in progress, unless that run is the caller."""
        self._thread.end(self._feed.remove)

    def __enter__(self) -> LocalJob:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()


class Jobs(Facade[aio.Jobs]):
    __doc__ = aio.Jobs.__doc__
    put = call(aio.Jobs.put)
    get = call(aio.Jobs.get)
    all = listing(aio.Jobs.all)
    pause = call(aio.Jobs.pause)
    resume = call(aio.Jobs.resume)
    run = call(aio.Jobs.run)
    cancel = call(aio.Jobs.cancel)
    remove = call(aio.Jobs.remove)
    history = call(aio.Jobs.history)
    output = call(aio.Jobs.output)
    runner = working(aio.Jobs.runner, Run)

    def schedule_local(
        self, id: str, handler: Callable[[Run], object], *, cron: str | None = None,
        every: Duration | None = None, at: datetime | None = None,
        zone: str | tzinfo | None = None, begin: datetime | None = None,
        end: datetime | None = None, dst_gap: DstGap | None = None,
        dst_overlap: DstOverlap | None = None, except_dates: Iterable[date | str] = (),
    ) -> LocalJob:
        """Calls `handler` on a schedule, in a thread of this process. See `put` for the schedule.

        The job replaces this client's local job with the same id, and keeps its next time unless
        the schedule has changed. It also registers the instance.

        Runs are skipped while the previous run is in progress or the instance is passive. They have
        no retries, their `fence` is 0, and their exceptions are logged. A named instance waits
        until it has learned its state from the cluster, or has started alone with `start_offline`.

        The job keeps running while no node is reachable. For `cron`, the client keeps the times of
        the next 24 hours, but at most 3,600, and reports to `on_error` when they run out.
        """
        def serve() -> None:
            # Entering a run raises LockLost if the job has just been closed.
            with worker, contextlib.suppress(LockLost, Closed):
                for run in worker:
                    with run:
                        handler(run)

        schedule = schedule_of(cron=cron, every=every, at=at, zone=zone, begin=begin, end=end,
                               dst_gap=dst_gap, dst_overlap=dst_overlap, except_dates=except_dates)
        feed = LocalJobFeed(self._inner._client, id, schedule)
        worker = Worker(self._thread, feed, functools.partial(Run, self._thread))
        start_handler("coterie-job", serve)
        return LocalJob(self._thread, feed)
