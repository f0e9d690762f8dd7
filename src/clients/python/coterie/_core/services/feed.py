"""A stream that is opened again whenever it ends, and whose reader takes one item at a time."""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections import deque
from dataclasses import replace
from functools import partial
from types import TracebackType
from typing import Any, Awaitable, Generic, NamedTuple, TypeVar

from ...errors import BadArgument, Closed, Error, Exists, Indeterminate, NotAllowed, NotFound
from ...errors import Unavailable
from ..common.clock import monotonic
from ..common.fallbacks import NO_QUORUM
from ..common.runtime import log
from ..common.shapes import Json
from ..common.waiting import Bell
from ..transport.connections import Connection
from ..transport.http import Request
from ..transport.nodes import Node
from ..transport.retries import Tries, is_too_large
from .client import Client

T = TypeVar("T")


def as_it_is(item: Any) -> Any:
    return item


class Ending(NamedTuple):
    """Whether a connection delivered a line, and why it ended: None if the client replaces it."""

    heard: bool
    error: Error | None


class Feed(Generic[T]):
    """Until its first line it fails as a call does. From then on it tries for ever."""

    def __init__(self, client: Client, request: Request) -> None:
        self.client = client
        self.transport = client.transport
        self._owner = client.runtime.owner()
        self._request = request
        self._follows_majority = (request.follows_majority
                                  and self.transport.addresses.follows_majority)
        self._items: deque[T] = deque()
        self._bell = Bell()
        self._pump: asyncio.Task[None] | None = None
        self._only_at: Node | None = None
        self._stays_at_node = False
        self._has_begun = False
        self._is_closed = False
        self._failure: Exception | None = None
        self._traceback: TracebackType | None = None

    # ---- for kinds of streams

    async def _on_line(self, line: Json, connection: Connection) -> None:
        """The next line is not read before this returns."""
        raise NotImplementedError

    def _on_down(self) -> None:
        """The connection has ended, or is closed next."""

    def _may_take(self) -> bool:
        """Returns whether the reader may have the waiting items. A change must ring the bell."""
        return True

    def _on_ready(self) -> None:
        """Lets `open` return. From now on, the stream retries indefinitely."""
        self._has_begun = True
        self._bell.ring()

    # ---- for the reader

    def start_in_background(self) -> None:
        """Starts a stream that nobody reads. It retries indefinitely from its first attempt."""
        self._has_begun = True
        self._start()

    def _start(self) -> None:
        if not self._pump and not self._is_closed:
            self.client.check_open()
            self._pump = self.client.spawn(self._run())
            self.client.streams.add(self.close)

    async def open(self) -> None:
        self._start()
        try:
            await self._bell.until(lambda: self._has_begun or self._is_over())
        except BaseException:
            self._abort()
            raise
        if not self._has_begun:
            raise self._end_error("the watch or worker was closed before it connected")

    async def take(self, timeout: float | None) -> T | None:
        """None when the time is over. Raises Closed at the end."""
        if self.client.is_inherited():
            self.client.check_open()
        if not self._has_begun:
            await self.open()
        end = math.inf if timeout is None else monotonic() + timeout
        while await self._bell.compete(lambda: self._items and self._may_take() or self._is_over(),
                                       end - monotonic()):
            if self._is_closed or self._failure and not self._items:
                raise self._end_error("the watch or worker is closed")
            self._bell.ring()
            with contextlib.suppress(IndexError):  # `take_at_once` was faster in another thread.
                return self._items.popleft()
        return None

    def take_at_once(self) -> T | None:
        """Returns the next item in any thread, or None if the reader has to call `take`."""
        return None

    async def take_in_loop(self, reader: object) -> T | None:
        """Like `take`, but for a `for` loop, which the thread or task `reader` has started."""
        return await self.take(None)

    def leave_loop(self, reader: object) -> None:
        """Notes that the reader's loop has exited, although the stream stays open."""

    def put_back(self, item: T) -> None:
        """What was taken for somebody who has gone."""
        self._items.appendleft(item)
        self._bell.ring()

    async def close(self) -> None:
        if not self.client.is_inherited():
            self._abort()
            if self._pump:
                await asyncio.wait([self._pump])

    def _abort(self) -> None:
        self._is_closed = True
        self._owner = None
        self._items.clear()
        self._bell.ring()
        self.client.streams.discard(self.close)
        if self._pump:
            self._pump.cancel()

    def _is_over(self) -> bool:
        return self._is_closed or self._failure is not None

    def _end_error(self, if_closed: str) -> Exception:
        """Returns the error to raise, without the frames that earlier callers have added to it."""
        return self._failure.with_traceback(self._traceback) if self._failure else Closed(if_closed)

    # ---- the stream

    async def _run(self) -> None:
        try:
            await self._keep_reading()
        except Exception as error:
            self._failure, self._traceback = error, error.__traceback__
        finally:
            self._is_closed = self._is_closed or not self._failure
            self._bell.ring()
            self.client.streams.discard(self.close)

    async def _keep_reading(self) -> None:
        tries = Tries(self.transport,
                      math.inf if self._has_begun else self.client.sessions.start_timeout())
        taken: set[Node] = set()  # there another has this runner, or answers on this channel
        while True:
            node = self._only_at or self.transport.node
            if self._follows_majority:
                node = await self.transport.addresses.route(node, tries.left())
            had_begun, began = self._has_begun, monotonic()
            heard, error = await self._read_at(node, tries)
            if self._is_closed:
                return
            if not error:
                tries = Tries(self.transport, math.inf) if self._has_begun else tries
                continue
            if self._has_begun:
                if (isinstance(error, (BadArgument, NotAllowed, NotFound, Closed))
                        or is_too_large(error) or error.code == "retention_gap"):
                    raise error
                if heard and error.code != "no_quorum":
                    log.warning("reconnecting the %s stream for %s: %s", self._request.route,
                                self._request.name or self._request.query.get("prefix"), error)
                if not had_begun or (heard and monotonic() - began > 1):
                    tries = Tries(self.transport, math.inf)
            elif isinstance(error, Exists):
                taken.add(node)
                if len(taken) == len(self.transport.nodes):
                    raise error
            elif isinstance(error, Indeterminate):
                error = Unavailable(str(error))
            elif not tries.may_retry(error):
                raise error
            try:
                await tries.after(node, error)
            except Unavailable:
                if not self.client.options.start_offline:
                    raise
                self._on_ready()
                tries = Tries(self.transport, math.inf)

    async def _read_at(self, node: Node, tries: Tries) -> Ending:
        read = self._read(node, self._request, self._time_to_open(tries))
        if self._follows_majority:
            return await self._read_until(self.transport.addresses.until_cut_off(node), read)
        return await read

    def _time_to_open(self, tries: Tries) -> float:
        fails_over_early = self.client.options.enabled and not self._stays_at_node
        return tries.cap(tries.begin_attempt() if fails_over_early else self.transport.stream_time)

    async def _read_until(self, move: Awaitable[None], read: Awaitable[Ending]) -> Ending:
        """Reads a stream, and closes it when `move` reports that a better one is available."""
        reading, waiting = self.client.spawn(read), self.client.spawn(move)
        try:
            await asyncio.wait([reading, waiting], return_when=asyncio.FIRST_COMPLETED)
            return reading.result() if reading.done() else Ending(True, None)
        finally:
            waiting.cancel()
            if reading.cancel():
                await asyncio.wait([reading])

    async def _read(self, node: Node, request: Request, limit: float | None) -> Ending:
        heard = False
        try:
            connection = await self.transport.open(node, request, limit)
            try:
                while (line := await self.transport.line(connection)) is not None:
                    heard = self._has_begun = True
                    await self._on_line(line, connection)
                    self._bell.ring()
            finally:
                if heard:
                    self._on_down()
                    self._bell.ring()
                self.transport.give_back(connection)
        except Error as error:
            return Ending(heard, error)
        return Ending(heard, Unavailable(f"{node} closed the stream"))


class ReplicatedFeed(Feed[T]):
    """Follows replicated state at a node with a quorum, or else at any node until one has it."""

    _latest_node: Node | None = None

    async def _read_at(self, node: Node, tries: Tries) -> Ending:
        transport = self.transport
        refusing: list[Node] = []
        for candidate in (transport.rotation() * 3)[:transport.attempts_per_round]:
            ending = await self._follow(candidate, tries, needs_quorum=True)
            error = ending.error
            if ending.heard or not isinstance(error, (Unavailable, Indeterminate)):
                return ending
            if error.code == "no_quorum":
                refusing.append(candidate)
            elif not refusing:
                return ending
            transport.avoid(candidate)
        # Another node's replica may be older than what the reader has seen.
        local = self._latest_node if self._latest_node in refusing else refusing[0]
        transport.fallbacks.begin(NO_QUORUM)
        check = partial(transport.addresses.check, needs_quorum=True)
        return await self._read_until(transport.fallbacks.wait_for_end(NO_QUORUM, check),
                                      self._follow(local, tries, needs_quorum=False))

    async def _follow(self, node: Node, tries: Tries, *, needs_quorum: bool) -> Ending:
        request = replace(self._request, needs_quorum=needs_quorum)
        ending = await self._read(node, request, self._time_to_open(tries))
        if ending.heard:
            self._latest_node = node
        return ending
