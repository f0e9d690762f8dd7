"""Jobs that one client keeps and runs itself."""

from __future__ import annotations

import math
from datetime import datetime, timedelta

from ...errors import Closed, Error
from ...records import PastRun
from ..common.clock import monotonic
from ..common.runtime import log
from ..common.shapes import Json, as_text, checked_name, rfc3339, time_of
from ..transport.http import Request
from ..transport.retries import Tries, passes
from .client import Client
from .job_times import now, times_of
from .work import MOST_REASON, Outcome, Piece, Shift, WorkFeed

CLOCK_CHECK = 5.0  # The wall clock can jump, so it is read at least this often.
MAX_HISTORY = 100

_OUTCOMES = {"done": "success", "retry": "failed", "reject": "failed"}


class _LocalShift(Shift):
    """The outcomes of local runs are not sent anywhere."""

    async def report(self, piece: Piece, outcome: Outcome) -> None:
        """Does nothing."""

    async def stop_deliveries(self) -> None:
        """The feed offers no run once it is closed."""


class LocalJobFeed(WorkFeed):
    def __init__(self, client: Client, id: str, schedule: Json) -> None:
        super().__init__(client, Request("POST", "schedule", checked_name(id)))
        self._id = id
        self.history: tuple[PastRun, ...] = ()  # Any thread may read it.
        self._after = now()  # All times up to this one have been run or skipped.
        self._knows_state = False
        self._predecessor: LocalJobFeed | None = None  # This job starts when that one has ended.
        self._schedule = schedule
        self._begin: str | None = schedule["begin"]
        if schedule["every_ms"] and not self._begin:
            self._begin = rfc3339(self._after)
        if schedule["at"]:
            self._after = min(self._after, time_of(schedule["at"]) - timedelta(seconds=1))

    async def remove(self) -> None:
        """Closes the job, and waits for a run of the job that it has replaced too."""
        await self.close()
        if self._predecessor:
            await self._predecessor.close()

    async def _keep_reading(self) -> None:
        jobs, shift = self.client.part(local_jobs), _LocalShift()
        previous = jobs.get(self._id)
        if previous and not previous._is_closed and previous._schedule == self._schedule:
            self._begin, self._after = previous._begin, previous._after
        self._times = times_of(self.client, self._id, {**self._schedule, "begin": self._begin})
        await self._times.open(self._after)
        replaced, jobs[self._id] = jobs.get(self._id), self
        self._shifts.append(shift)
        self.client.lifecycle.shifts.add(shift)
        self._on_ready()
        registering = self.client.spawn(self._register())
        options, lifecycle = self.client.options, self.client.lifecycle
        lifecycle.workers.add(self._bell)
        lifecycle.plan_lone_start()
        try:
            if replaced:
                replaced.finish()
                # A job that is still waiting has not run, so its predecessor is the one that runs.
                earlier = self._predecessor = replaced._predecessor or replaced
                await earlier._drain()
                self._predecessor = None
                if earlier._schedule == self._schedule:
                    self._after = max(self._after, earlier._after)
            # Other instances cannot start passive, so their jobs also start without a quorum.
            may_be_passive = options.instance or options.follow_node
            await self._bell.until(lambda: self._knows_state or lifecycle.is_known,
                                   None if may_be_passive else self.transport.attempt_time)
            while scheduled := await self._next_time():
                if self._schedule["at"]:  # No later time would replace a skipped one.
                    await self._bell.until(lambda: lifecycle.may_start_work() or self._is_closed)
                if self.client.lifecycle.may_start_work() and not self._is_closed:
                    await self._execute(shift, scheduled)
                if self._is_closed:
                    break  # If the run has not begun, a replacement of this job executes it.
                self._after = max(scheduled, now())
        finally:
            lifecycle.workers.discard(self._bell)
            registering.cancel()
            self._times.close()
            self._retire(shift)
            self.client.workers.discard(self._drain)
            if jobs.get(self._id) is self:
                del jobs[self._id]
                if self._predecessor and self._predecessor._shifts:
                    jobs[self._id] = self._predecessor  # The next job must wait for its run too.

    async def _register(self) -> None:
        """Follows the instance's state as soon as its node has sessions."""
        sessions = self.client.sessions
        while self.client.options.enabled and not (sessions.is_registered and sessions.latest):
            try:
                if await sessions.current(Tries(self.transport, math.inf), optional=True):
                    await sessions.register()
                else:
                    self._on_state_known()
                    await sessions.wait_for_support()
            except Closed:
                return
            except Error as error:
                if not passes(error):  # Otherwise, the session has ended already.
                    log.warning("local job %s ignores the instance's state: %s", self._id, error)
                    break
        self._on_state_known()

    def _on_state_known(self) -> None:
        self._knows_state = True
        self._bell.ring()

    async def _execute(self, shift: Shift, scheduled: datetime) -> None:
        run: Json = {"job": self._id, "scheduled": rfc3339(scheduled), "attempt": 1, "fence": 0,
                     "params": {}}
        self.offer(Piece(self, shift, {"ticket": "run", "run": run}, None))
        await self._bell.until(lambda: not shift.out)

    def _on_outcome(self, piece: Piece, outcome: Outcome) -> None:
        if piece.has_begun:
            self._after = max(piece.record.scheduled, now())
            took = monotonic() - piece.since
            run = PastRun(piece.record.scheduled, now() - timedelta(seconds=took), took,
                          _OUTCOMES.get(outcome.what, "aborted"), 1, 0, 0, None,
                          as_text(outcome.message)[:MOST_REASON], False,
                          self.client.sessions.full_name)
            self.history = (run, *self.history[:MAX_HISTORY - 1])

    async def _next_time(self) -> datetime | None:
        """Waits until a run is due and returns its time, or None if the schedule has ended."""
        while scheduled := await self._times.next_after(self._after):
            left = (scheduled - now()).total_seconds()
            if left <= 0:
                break
            await self.client.runtime.pause(min(left, CLOCK_CHECK))
        return scheduled


def local_jobs(client: Client) -> dict[str, LocalJobFeed]:
    """Creates the part of a client that has its local jobs by their ids."""
    return {}
