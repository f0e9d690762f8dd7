"""Jobs that one client keeps and runs itself. A node only computes their times."""

from __future__ import annotations

import math
import time
from datetime import datetime, timedelta, timezone

from ...errors import Closed, Error, Indeterminate, Unavailable
from ..common.runtime import log
from ..common.shapes import Json, encoded, rfc3339, time_of
from ..transport.http import Request
from ..transport.retries import Tries
from .client import Client
from .work import Outcome, Piece, Shift, WorkFeed

REFRESH = 3000.0  # The times are requested again after this long, since zone rules can change.
CLOCK_CHECK = 5.0  # The wall clock can jump, so it is read at least this often.
TIMES_AHEAD = 100


def _now() -> datetime:
    return datetime.now(timezone.utc)


class _LocalShift(Shift):
    """Local runs have no history, so their outcomes are not sent anywhere."""

    async def report(self, piece: Piece, outcome: Outcome) -> None:
        """Does nothing."""

    async def stop_deliveries(self) -> None:
        """The feed offers no run once it is closed."""


class LocalJobFeed(WorkFeed):
    def __init__(self, client: Client, id: str, schedule: Json) -> None:
        super().__init__(client, Request("POST", "schedule", id))
        self._id = id
        self._schedule = schedule
        self._after = _now()  # All times up to this one have been run or skipped.
        self._times: list[datetime] = []
        self._refresh_at = 0.0
        self._knows_state = False
        if schedule["every_ms"] and not schedule["begin"]:
            schedule["begin"] = rfc3339(self._after)  # Later requests must keep the phase.
        if schedule["at"]:
            self._after = min(self._after, time_of(schedule["at"]) - timedelta(seconds=1))

    async def _keep_reading(self) -> None:
        try:
            await self._fetch_times(self.client.sessions.start_timeout())
        except Unavailable:
            if not self.client.options.start_offline:
                raise
        jobs, shift = self.client.part(local_jobs), _LocalShift()
        replaced, jobs[self._id] = jobs.get(self._id), self
        self._shifts.append(shift)
        self.client.lifecycle.shifts.add(shift)
        self._on_ready()
        registering = self.client.spawn(self._register())
        options = self.client.options
        try:
            if replaced:
                await replaced._drain()
            # Other instances cannot start passive, so their jobs also start without a quorum.
            may_be_passive = options.instance or options.follow_node
            await self._bell.until(lambda: self._knows_state,
                                   None if may_be_passive else self.transport.attempt_time)
            while scheduled := await self._next_time():
                if self.client.lifecycle.is_active and not self._is_closed:
                    await self._execute(shift, scheduled)
                self._after = max(scheduled, _now())
        finally:
            registering.cancel()
            self._retire(shift)
            self.client.workers.discard(self._drain)
            if jobs.get(self._id) is self:
                del jobs[self._id]

    async def _register(self) -> None:
        """Follows the instance's state from the time at which the cluster supports sessions."""
        sessions = self.client.sessions
        while self.client.options.enabled and not sessions.is_registered:
            try:
                if await sessions.current(Tries(self.transport, math.inf)):
                    await sessions.register()
                else:
                    self._on_state_known()
                    await sessions.wait_for_support()
            except Unavailable:
                pass  # The session has ended already.
            except Closed:
                return
            except Error as error:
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

    async def _next_time(self) -> datetime | None:
        """Waits until a run is due and returns its time, or None if the schedule has ended."""
        while True:
            self._times = [one for one in self._times if one > self._after]
            if not self._times or time.monotonic() > self._refresh_at:
                try:
                    await self._fetch_times()
                    if not self._times:
                        return None
                except Error as error:
                    self.client.runtime.report(type(error)(
                        f"cannot update the schedule of local job {self._id}: {error}",
                        error.problem))
            left = (self._times[0] - _now()).total_seconds() if self._times else math.inf
            if left <= 0:
                return self._times[0]
            await self.client.runtime.pause(min(left, CLOCK_CHECK))

    async def _fetch_times(self, timeout: float | None = None) -> None:
        self._refresh_at = time.monotonic() + REFRESH
        body = encoded({**self._schedule, "from": rfc3339(self._after), "count": TIMES_AHEAD})
        try:
            reply = await self.transport.call(
                Request("POST", "schedule", body=body, is_idempotent=True),
                tries=Tries(self.transport, timeout, urgent=self.client.options.enabled))
        except Indeterminate as error:  # The request changes nothing.
            raise Unavailable(str(error)) from error
        self._times = [time_of(text) for text in reply.json["times"]]


def local_jobs(client: Client) -> dict[str, LocalJobFeed]:
    """Creates the part of a client that has its local jobs by their ids."""
    return {}
