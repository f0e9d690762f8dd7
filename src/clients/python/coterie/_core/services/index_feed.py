"""Runs an index feed. The node decides whether the index gets entries or must be rebuilt."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import inspect
from contextvars import ContextVar
from dataclasses import dataclass, replace
from typing import Any, Awaitable, Callable, Generic, Iterator, Literal, Optional, TypeVar

from ...errors import BadArgument, Closed, Error, Unavailable
from ...records import Entry
from ..common.clock import monotonic
from ..common.shapes import Json, ms, parse
from ..common.waiting import Bell, Signal, gather
from ..session.handlers import registration_context
from ..transport.failover import ATTEMPT_TIME, LATENESS
from ..transport.http import Path, Request
from ..transport.retries import Tries
from .client import Client

S = TypeVar("S")

POLL_TIME = 5.0  # This bounds the time that a frozen node can cost.
CHECK_INTERVAL = 1.0  # A blocked or failing feed checks its backlog and the quorum this often.
MIN_BACKOFF, MAX_BACKOFF = 1.0, 60.0

# The feed whose callback the calling thread or task runs.
running_feed: ContextVar[IndexLoop | None] = ContextVar("coterie_index_feed", default=None)


@dataclass(frozen=True)
class IndexRebuild(Generic[S]):
    """The argument of an index's `rebuild` method.

    Store `position` with an index that you build from your own data. `gap` is True if entries have
    expired, or if the index is from before a restore or from another cluster, so that a replay of
    the journal may be incomplete. The event `stop` is set when the feed closes.
    """

    position: int
    gap: bool
    stop: S


@dataclass(frozen=True)
class IndexProgress:
    """The status of an index feed.

    `state` is "current" only while the index has every entry that its node had at the latest read,
    and the next read is not overdue. `position` is the id of the last indexed entry. `behind`
    counts the entries that wait for the index, even while one of its methods is blocked. `error`
    describes the latest failure until the feed has recovered.
    """

    state: Literal["rebuilding", "catching_up", "current", "retrying", "stopped"] = "catching_up"
    position: int = 0
    behind: int = 0
    error: Optional[str] = None


class IndexLoop:
    """`call` invokes a method of the index by its name, and may return an awaitable."""

    def __init__(self, client: Client, journal: str, call: Callable[..., Any], limit: int) -> None:
        client.check_open()
        self._progress = IndexProgress()
        self._counted_at = 0.0  # A node has last confirmed `behind` at this time.
        self._lacks_quorum = False  # The latest check found no quorum, or got no response.
        self._has_regained_quorum = False  # That has changed during this step or its backoff.
        self._client, self._journal, self._call, self._limit = client, journal, call, limit
        self._bell, self._stop = Bell(), Signal(lambda: False)
        self._position: int | None = None  # It is None while there is no index.
        self._must_ask = True  # Only the index knows its position.
        self._is_verified = False  # The node has found no gap after the position.
        self._history: int | None = None  # It names the cluster of that node.
        self._was_rebuilt = False  # The previous step was a rebuild.
        self._requested = self._served = 0  # These count the calls of `rebuild`.
        self.task = client.spawn(self._run(), registration_context())
        self.task.add_done_callback(self._on_stopped)
        client.workers.add(self.close)

    @staticmethod
    def check(index: object, limit: int) -> None:
        if not all(callable(getattr(index, name, None)) for name in ("position", "add", "rebuild")):
            raise BadArgument("an index needs the methods position, add and rebuild")
        if not 1 <= limit <= 10_000:
            raise BadArgument(f"invalid limit {limit}: use 1 to 10000 entries")

    @property
    def progress(self) -> IndexProgress:
        """Reads the clock, so that it is right even if the event loop is blocked."""
        progress = self._progress
        if progress.state == "current" and monotonic() > self._counted_at + POLL_TIME + LATENESS:
            return replace(progress, state="catching_up")
        return progress

    def rebuild(self) -> None:
        self._requested += 1
        self._bell.ring()

    async def wait_current(self, timeout: float | None) -> bool:
        if running_feed.get() is self:
            raise BadArgument("a method of the index cannot wait for its own feed")
        transport = self._client.transport
        tries = Tries(transport, timeout, urgent=True)
        try:
            reply = await transport.call(Request("GET", "cursors", self._journal), tries=tries)
        except Unavailable:
            return False

        def is_current() -> bool:
            return (self._is_verified and self._history == reply.json["history"]
                    and self._served == self._requested
                    and self._progress.position >= reply.json["last"])

        await self._bell.until(lambda: self.task.done() or is_current(), tries.left())
        if self.task.done():
            raise Closed("the index feed is closed")
        return is_current()

    async def close(self) -> None:
        self._stop._set()
        self._bell.ring()
        if running_feed.get() is not self:
            await asyncio.wait([self.task])

    def _on_stopped(self, _: object) -> None:
        self._client.workers.discard(self.close)
        self._stop._set()
        self._show(state="stopped")

    def _show(self, **changes: Any) -> None:
        self._progress = replace(self._progress, **changes)
        self._bell.ring()

    async def _run(self) -> None:
        running_feed.set(self)
        backoff = 0.0
        while not self._stop.is_set():
            self._has_regained_quorum = False
            try:
                await self._step()
                backoff = 0 if self._is_verified else backoff
            except Error as error:
                if self._stop.is_set():
                    return
                self._is_verified = self._was_rebuilt = False
                self._show(state="retrying", error=str(error))
                self._client.runtime.report(error)
                backoff, seen = min(max(2 * backoff, MIN_BACKOFF), MAX_BACKOFF), self._requested
                with self._monitoring(self._position, delay=0):
                    await self._bell.until(lambda: self._stop.is_set() or self._requested > seen
                                           or self._has_regained_quorum, backoff)

    async def _step(self) -> None:
        if self._must_ask:
            stored = await self._stored_position()
            is_replaying = self._position is not None and self._position < 0
            self._position = None if stored == 0 else -stored - 1 if is_replaying else stored
            self._must_ask = False
        requested = self._requested
        step = await self._next_step(None if requested > self._served else self._position)
        if step is None:
            return
        if "rebuild" in step:
            if self._was_rebuilt and requested == self._served:
                raise _failure("the rebuilt index already has a gap: store the position that "
                               "rebuild receives, and keep the retention longer than a rebuild")
            await self._rebuild(step["rebuild"])
            self._served = requested
            return
        self._counted_at, behind = monotonic(), step["behind"]
        if entries := [parse(Entry, item) for item in step["items"]]:
            self._show(state="catching_up", behind=len(entries) + behind)
            with self._monitoring(step["after"], in_progress=len(entries)):
                await self._invoke("add", entries)
            behind = self._progress.behind - len(entries)
        self._position, self._is_verified, self._was_rebuilt = step["after"], True, False
        self._history, self._lacks_quorum = step["history"], False
        self._show(state="catching_up" if behind else "current", position=_last_id(step["after"]),
                   behind=behind, error=None)

    async def _rebuild(self, order: Json) -> None:
        self._is_verified = False
        self._show(state="rebuilding", position=0, behind=0)
        with self._monitoring(order["position"]):
            await self._invoke("rebuild", IndexRebuild(order["position"], order["gap"], self._stop))
        if not self._stop.is_set():
            self._position = await self._stored_position() or order["oldest"]
            self._was_rebuilt = True

    async def _stored_position(self) -> int:
        with self._monitoring(self._position):
            position = await self._invoke("position")
        if type(position) is not int or position < 0:
            self._must_ask = True
            raise _failure(f"the index returned the position {position!r}: return an id, or 0")
        return position

    async def _invoke(self, method: str, *arguments: object) -> object:
        try:
            result = self._call(method, *arguments)
            return await result if inspect.isawaitable(result) else result
        except Exception as error:
            self._must_ask = True
            raise _failure(f"the index's method {method} raised {error!r}") from error

    @contextlib.contextmanager
    def _monitoring(self, position: int | None, in_progress: int = 0,
                    delay: float = CHECK_INTERVAL) -> Iterator[None]:
        """Follows the quorum and the entries after `position` while the feed reads nothing."""
        async def repeat(check: Callable[[], Awaitable[None]]) -> None:
            while True:
                with contextlib.suppress(Error):
                    await check()
                await asyncio.sleep(CHECK_INTERVAL)

        async def monitor() -> None:
            await asyncio.sleep(delay)
            count = functools.partial(self._count, _last_id(position or 0), in_progress)
            # A count retries during an outage, which the check of the quorum must not miss.
            await gather([repeat(self._check_quorum), repeat(count)])

        task = self._client.spawn(monitor())
        try:
            yield
        finally:
            task.cancel()

    async def _check_quorum(self) -> None:
        transport, has_quorum = self._client.transport, False
        with contextlib.suppress(Error):
            has_quorum = bool((await transport.addresses.check(transport.node)).get("quorum"))
        if has_quorum and self._lacks_quorum:
            self._has_regained_quorum = True
            self._bell.ring()
        self._lacks_quorum = not has_quorum

    async def _count(self, after: int, in_progress: int) -> None:
        request = Request("GET", "journals", self._journal, {"after": after, "limit": 1})
        page = await self._client.json(request)
        if not page["gap"]:  # Otherwise, the count omits entries that the index lacks.
            self._counted_at = monotonic()
        self._show(behind=in_progress + len(page["items"]) + page["behind"])

    async def _next_step(self, after: int | None) -> Json | None:
        """Returns None if the feed has to stop or to rebuild instead."""
        requested = self._requested
        reading = self._client.spawn(self._read(after))
        reading.add_done_callback(lambda _: self._bell.ring())
        try:
            await self._bell.until(
                lambda: reading.done() or self._stop.is_set() or self._requested > requested)
            return reading.result() if reading.done() and not self._stop.is_set() else None
        finally:
            reading.cancel()

    async def _read(self, after: int | None) -> Json:
        transport, query = self._client.transport, {"after": after, "limit": self._limit}
        wait = self._counted_at + POLL_TIME - monotonic()
        if after is not None and self._progress.state == "current" and wait > 0:
            poll = Request("GET", "index-feeds", self._journal, {**query, "wait_ms": ms(wait)},
                           needs_quorum=True, path=Path.ALONE)
            try:
                return (await transport.call(poll, wait, tries=Tries(transport, ATTEMPT_TIME))).json
            except Error:  # The plain read needs no quorum, and reports any other error.
                if monotonic() < self._counted_at + POLL_TIME:
                    await self._client.runtime.pause(MIN_BACKOFF)
        return await self._client.json(Request("GET", "index-feeds", self._journal, query))


def _last_id(position: int) -> int:
    """Returns the id of the last delivered entry. A replay may have negative positions."""
    return max(position, -position - 1)


def _failure(message: str) -> Error:
    return Error(message, {"code": "index_failed"})
