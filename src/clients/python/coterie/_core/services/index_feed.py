"""Runs an index feed. The node decides whether the index gets entries or must be rebuilt."""

from __future__ import annotations

import asyncio
import inspect
from contextvars import ContextVar
from dataclasses import dataclass, replace
from typing import Any, Callable, Generic, Literal, Optional, TypeVar

from ...errors import BadArgument, Closed, Error, Unavailable
from ...records import Entry
from ..common.shapes import Json, ms, parse
from ..common.waiting import Bell, Signal
from ..session.handlers import registration_context
from ..transport.http import Path, Request
from ..transport.retries import Tries
from .client import Client

S = TypeVar("S")

POLL_TIME = 5.0  # This bounds the time that a frozen node can cost.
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

    `position` is the id of the last indexed entry, and `behind` counts the entries that followed it
    at the latest read. `error` describes the latest failure until the feed has recovered.
    """

    state: Literal["rebuilding", "catching_up", "current", "retrying", "stopped"] = "catching_up"
    position: int = 0
    behind: int = 0
    error: Optional[str] = None


class IndexLoop:
    """`call` invokes a method of the index by its name, and may return an awaitable."""

    def __init__(self, client: Client, journal: str, call: Callable[..., Any], limit: int) -> None:
        client.check_open()
        self.progress = IndexProgress()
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
                    and self.progress.position >= reply.json["last"])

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
        self.progress = replace(self.progress, **changes)
        self._bell.ring()

    async def _run(self) -> None:
        running_feed.set(self)
        backoff = 0.0
        while not self._stop.is_set():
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
                await self._bell.until(lambda: self._stop.is_set() or self._requested > seen,
                                       backoff)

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
        if step["items"]:
            self._show(state="catching_up", behind=len(step["items"]) + step["behind"])
            await self._invoke("add", [parse(Entry, item) for item in step["items"]])
        self._position, self._is_verified, self._was_rebuilt = step["after"], True, False
        self._history = step["history"]
        last_id = max(step["after"], -step["after"] - 1)  # A replay may have negative positions.
        self._show(state="catching_up" if step["behind"] else "current", position=last_id,
                   behind=step["behind"], error=None)

    async def _rebuild(self, order: Json) -> None:
        self._is_verified = False
        self._show(state="rebuilding", position=0, behind=0)
        await self._invoke("rebuild", IndexRebuild(order["position"], order["gap"], self._stop))
        if not self._stop.is_set():
            self._position = await self._stored_position() or order["oldest"]
            self._was_rebuilt = True

    async def _stored_position(self) -> int:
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
        if after is not None and self.progress.state == "current":
            poll = Request("GET", "index-feeds", self._journal, {**query, "wait_ms": ms(POLL_TIME)},
                           needs_quorum=True, path=Path.ALONE)
            try:
                return (await transport.call(poll, POLL_TIME)).json
            except Error:  # The plain read needs no quorum, and reports any other error.
                await self._client.runtime.pause(MIN_BACKOFF)
        return await self._client.json(Request("GET", "index-feeds", self._journal, query))


def _failure(message: str) -> Error:
    return Error(message, {"code": "index_failed"})
