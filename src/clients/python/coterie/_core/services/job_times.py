"""The times of a local job. The client computes them itself, except for cron expressions."""

from __future__ import annotations

import asyncio
import re
from collections import deque
from datetime import date, datetime, timedelta, timezone

from ...errors import Error, Indeterminate, Unavailable
from ..common.clock import monotonic
from ..common.runtime import log
from ..common.shapes import Json, encoded, rfc3339, time_of
from ..common.waiting import Bell
from ..transport.http import Request
from ..transport.retries import Tries
from .client import Client

MIN_INTERVAL_MS = 100
PAGE_SIZE = 100
MAX_TIMES = 3600
HORIZON = timedelta(hours=24)  # The times of a cron schedule are fetched this far ahead.
REFRESH = 1800.0  # They are fetched again after this long, since zone rules can change.
RETRY = 5.0


def now() -> datetime:
    return datetime.now(timezone.utc)


class Times:
    """A schedule. The times that its methods receive never decrease."""

    async def open(self, after: datetime) -> None:
        """Raises BadArgument if the schedule is invalid."""

    async def next_after(self, after: datetime) -> datetime | None:
        """Returns the next time once it is known, or None if the schedule has ended."""
        raise NotImplementedError

    def close(self) -> None:
        """Stops any background work."""


class _Once(Times):
    def __init__(self, schedule: Json) -> None:
        self._at = time_of(schedule["at"])

    async def next_after(self, after: datetime) -> datetime | None:
        return self._at if self._at > after else None


class _Interval(Times):
    def __init__(self, schedule: Json) -> None:
        self._every = timedelta(milliseconds=schedule["every_ms"])
        self._begin = time_of(schedule["begin"])
        self._end = time_of(schedule["end"]) if schedule["end"] else None
        self._excluded = set(schedule["except"] or ())

    async def next_after(self, after: datetime) -> datetime | None:
        # Each round skips an excluded day, so only a schedule without any times gets to the end.
        for _ in range(len(self._excluded) + 8 * 366):
            steps = max((after - self._begin) // self._every + 1, 0)
            try:
                found = self._begin + steps * self._every
            except OverflowError:
                return None
            day = found.date().isoformat()
            if self._end and found >= self._end:
                return None
            if day not in self._excluded and day[5:] not in self._excluded:
                return found
            after = found.replace(hour=23, minute=59, second=59, microsecond=999_999)
        return None


class _Prefetched(Times):
    """Keeps enough times from a node to outlast an outage."""

    def __init__(self, client: Client, id: str, schedule: Json) -> None:
        self._client = client
        self._id = id
        self._schedule = schedule
        self._after = now()
        self._times: deque[datetime] = deque()
        self._has_all = False  # The schedule ends with the last of the times.
        self._has_warned = False
        self._bell = Bell()
        self._fetching: asyncio.Task[None] | None = None

    async def open(self, after: datetime) -> None:
        self._after = after
        try:
            await self._fetch(True, self._client.sessions.start_timeout())
        except Unavailable:
            if not self._client.options.start_offline:
                raise
        self._fetching = self._client.spawn(self._keep_fetching())

    async def next_after(self, after: datetime) -> datetime | None:
        self._after = after
        while True:
            while self._times and self._times[0] <= after:
                self._times.popleft()
            self._bell.ring()
            if self._times or self._has_all:
                return self._times[0] if self._times else None
            await self._bell.until(lambda: self._times or self._has_all)

    def close(self) -> None:
        if self._fetching:
            self._fetching.cancel()

    def _needs_more(self) -> bool:
        times = self._times
        return not self._has_all and len(times) <= MAX_TIMES - PAGE_SIZE and (
            len(times) < PAGE_SIZE // 2 or times[-1] < now() + HORIZON)

    async def _keep_fetching(self) -> None:
        refresh_at = monotonic() + REFRESH
        while True:
            await self._bell.until(self._needs_more, refresh_at - monotonic())
            replaces = monotonic() >= refresh_at
            try:
                await self._fetch(replaces)
                if replaces:
                    refresh_at = monotonic() + REFRESH
            except Error as error:
                if not self._times:
                    self._client.runtime.report(type(error)(
                        f"local job {self._id} is suspended, because it has run out of times: "
                        f"{error}", error.problem))
                await self._client.runtime.pause(RETRY)

    async def _fetch(self, replaces: bool, timeout: float | None = None) -> None:
        """Appends one page of times, or replaces all times with it."""
        transport = self._client.transport
        after = self._after if replaces or not self._times else self._times[-1]
        body = encoded({**self._schedule, "from": rfc3339(after), "count": PAGE_SIZE})
        try:
            reply = await transport.call(
                Request("POST", "schedule", body=body, is_idempotent=True),
                tries=Tries(transport, timeout, urgent=self._client.options.enabled))
        except Indeterminate as error:  # The request changes nothing.
            raise Unavailable(str(error)) from error
        if reply.json.get("warning") and not self._has_warned:
            self._has_warned = True
            log.warning("local job %s: %s", self._id, reply.json["warning"])
        if replaces:
            self._times.clear()
        self._times.extend(map(time_of, reply.json["times"]))
        self._has_all = len(reply.json["times"]) < PAGE_SIZE
        self._bell.ring()


def _is_day(text: str) -> bool:
    """Returns whether `text` is a date, or a month and a day."""
    if not re.fullmatch("([0-9]{4}-)?[0-9]{2}-[0-9]{2}", text):
        return False
    try:
        return bool(date.fromisoformat(f"2000-{text}"[-10:]))
    except ValueError:
        return False


def times_of(client: Client, id: str, schedule: Json) -> Times:
    """An invalid schedule also goes to a node, which explains the error."""
    given = {name for name, value in schedule.items() if value is not None}
    if given == {"at"}:
        return _Once(schedule)
    if (given <= {"every_ms", "begin", "end", "except"}
            and (schedule["every_ms"] or 0) >= MIN_INTERVAL_MS
            and (not schedule["end"] or schedule["begin"] < schedule["end"])
            and all(map(_is_day, schedule["except"] or ()))):
        return _Interval(schedule)
    return _Prefetched(client, id, schedule)
