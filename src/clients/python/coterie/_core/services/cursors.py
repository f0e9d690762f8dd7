"""Journal consumers, and the replicated cursors of a named instance."""

from __future__ import annotations

import asyncio
import contextlib
import math
from typing import AsyncIterator, Awaitable, Callable, TypeVar

from ...errors import BadArgument, Busy, Error, Indeterminate, LockLost, Unavailable
from ...records import Gap
from ..common.clock import monotonic
from ..common.shapes import Json
from ..common.waiting import Bell, gather
from ..session.session import Session
from ..transport.connections import Connection
from ..transport.http import Request
from ..transport.nodes import Node
from ..transport.retries import Tries, passes, stopped_node
from .client import Client
from .feed import Ending, ReplicatedFeed
from .session_work import SessionFeed
from .work import Outcome, Piece, Shift

T = TypeVar("T")

BACKOFF = 1.0  # The default delay before a failed batch is delivered again.
IDLE_CHECK = 5.0  # An idle consumer reads this often, in case the node that it watches is frozen.
LAG_CHECK = 0.05  # A consumer waits this long if the node that it reads from is behind.
MAX_CURSORS = 10_000  # A client remembers the positions and gaps of this many cursors.


def _positions(client: Client) -> dict[tuple[str, str], int]:
    """Creates the part of a client that has the last known position by journal and consumer."""
    return {}


def _reported_gaps(client: Client) -> dict[tuple[str, str], Gap]:
    """Creates the part of a client that has the reported gaps that no cursor has passed yet."""
    return {}


def _remember(table: dict[tuple[str, str], T], key: tuple[str, str], value: T) -> None:
    if key in table:
        del table[key]
    table[key] = value
    if len(table) > MAX_CURSORS:
        del table[next(iter(table))]


def _rewound(client: Client) -> set[tuple[str, str]]:
    """Creates the part of a client that has the cursors whose rewind is over."""
    return set()


def _query(client: Client, journal: str, consumer: str) -> Json:
    is_pending = client.rewinds_cursors and (journal, consumer) not in client.part(_rewound)
    return {"consumer": consumer, "rewind": is_pending}


class Cursor:
    def __init__(self, client: Client, session: Session, journal: str, consumer: str) -> None:
        self._client = client
        self._positions = client.part(_positions)
        self.session = session
        self.journal = journal
        self.position = 0
        self.trimmed = 0
        self._consumer = consumer

    @contextlib.asynccontextmanager
    async def held(self) -> AsyncIterator[None]:
        """Holds the cursor, or raises Busy. Do not cancel the task, or the cursor may stay held."""
        key = self.journal, self._consumer
        if key in self.session.cursors:
            raise Busy(f"consumer {self._consumer} of journal {self.journal} is running in this "
                       "client: close its worker first")
        self.session.cursors.add(key)
        try:
            taken = (await self.session.persist(self._request("POST"))).json
            self._update(taken)
            try:
                if taken.get("rewinding"):  # Until this move, no other node serves the cursor.
                    await self.move(self.position)
                yield
            except Error:
                await self.move(self.position, release=True)
                raise
            await self.move(self.position, release=True)
        finally:
            self.session.cursors.discard(key)

    async def move(self, position: int | str, release: bool = False) -> None:
        request = self._request("PUT", position=position, release=release)
        self._update((await self.session.persist(request)).json)

    async def skip_all(self) -> None:
        """Moves to the journal's end. This continues after a timeout or cancellation."""
        async def reset() -> None:
            async with self.held():
                await self.move("now")

        resetting = self.session.runtime.spawn(reset())
        await asyncio.wait([resetting], timeout=self.session.transport.timeout)
        if not resetting.done() or resetting.cancelled():
            raise Indeterminate(f"no node confirmed the reset of consumer {self._consumer}")
        resetting.result()

    async def refresh(self, tries: Tries | None = None) -> None:
        tries = tries or Tries(self.session.transport, urgent=True)
        self._update((await self.session.read(self._request("GET"), tries)).json)

    def _request(self, method: str, **query: object) -> Request:
        return Request(method, "session/cursors", self.journal,
                       {**_query(self._client, self.journal, self._consumer), **query})

    def _update(self, response: Json) -> None:
        self.position, self.trimmed = int(response["position"]), int(response["trimmed"])
        key = self.journal, self._consumer
        if response.get("rewinding") is False:
            self._client.part(_rewound).add(key)
        _remember(self._positions, key, max(self._positions.get(key, 0), self.position))


def check_may_process(client: Client) -> None:
    """Raises BadArgument if clients on other machines could take this client's entries."""
    is_unnamed = client.options.enabled and not client.options.instance
    is_remote = any(node.host for node in client.transport.nodes)
    if is_unnamed and is_remote and not client.sessions.has_managed_node:
        raise BadArgument("processing a journal over TCP requires an instance name: set "
                          "COTERIE_INSTANCE or the option `instance`, and use the same name only "
                          "for clients that should share the entries")


def gap_or(item: Piece, batch: Callable[[Piece], T]) -> T | Gap:
    """Converts an item of a consumer to what the application receives."""
    return item.record if isinstance(item.record, Gap) else batch(item)


async def cursor_of(client: Client, journal: str, consumer: str,
                    tries: Tries | None = None) -> Cursor | None:
    """Returns the instance's cursor, or None if the client uses the cursors of a node."""
    if not client.options.instance:
        return None
    session = await client.sessions.current(tries or Tries(client.transport, urgent=True))
    return Cursor(client, session, journal, consumer) if session else None


async def pending(client: Client, journal: str, consumer: str, limit: int) -> Json | None:
    """Returns the page after the instance's cursor, or None if the client uses a node's cursors."""
    transport = client.transport
    tries = Tries(transport, urgent=True)
    while True:
        node = transport.node
        brief = Tries(transport, tries.cap(tries.begin_attempt()), urgent=True)
        try:
            if not (cursor := await cursor_of(client, journal, consumer, brief)):
                return None
            await cursor.refresh(brief)
            return await _page(client, journal, cursor.position, limit)
        except Unavailable as error:
            if error.code == "session_ended":
                raise
            position = await _position_without_quorum(client, journal, consumer, tries.end)
            if position is not None:
                return await _page(client, journal, position, limit)
            await tries.after(node, error)


async def _position_without_quorum(client: Client, journal: str, consumer: str,
                                   end: float) -> int | None:
    """Reads a node's replica. Returns None if some node has a quorum, or if none can be read."""
    transport = client.transport
    checks = (transport.addresses.check(one, end=end) for one in transport.nodes)
    statuses = await gather(checks, return_exceptions=True)
    reachable = {node: status for node, status in zip(transport.nodes, statuses)
                 if isinstance(status, dict)}
    if any(status["quorum"] for status in reachable.values()):
        return None
    request = Request("GET", "instance-cursors", journal,
                      {"instance": client.sessions.full_name, **_query(client, journal, consumer)})
    for node in reachable:
        try:
            reply = await transport.attempt(node, request, transport.attempt_time, end=end)
        except Error as error:
            if not (passes(error) or isinstance(error, Indeterminate)):
                raise
        else:
            transport.node = node
            seen = client.part(_positions).get((journal, consumer), 0)
            return max(int(reply.json["position"]), seen)
    return None


async def _page(client: Client, journal: str, after: int, limit: int) -> Json:
    return await client.json(Request("GET", "journals", journal, {"after": after, "limit": limit}))


class _Appends(ReplicatedFeed[None]):
    """Tracks the id of a journal's newest entry, and rings `on_append` when it changes."""

    def __init__(self, client: Client, cursor: Cursor, on_append: Bell) -> None:
        query = {"after": "now", "watch": True}
        super().__init__(client, Request("GET", "journals", cursor.journal, query))
        self.newest = 0
        self._on_append = on_append

    async def _on_line(self, line: Json, connection: Connection) -> None:
        if line.get("after", 0) > self.newest:
            self.newest = line["after"]
            self._on_append.ring()


class _CursorShift(Shift):
    """Delivers one batch or gap at a time while it holds the cursor."""

    has_epilogue = True

    def __init__(self, feed: CursorFeed, cursor: Cursor, limit: int) -> None:
        super().__init__()
        self.bell = Bell()
        self._feed = feed
        self._cursor = cursor
        self._session = cursor.session
        self._limit = limit
        self._is_stopping = False
        self._backoff = 0.0

    async def run(self) -> None:
        while not self._is_stopping:
            try:
                async with self._cursor.held():
                    await self._process()
            except Busy:  # Another worker of this instance has the cursor, so this one stands by.
                self._feed._on_ready()
                await self._pause(self._session.poll_time)

    async def _process(self) -> None:
        cursor, appends = self._cursor, _Appends(self._feed.client, self._cursor, self.bell)
        appends.start_in_background()
        try:
            while not self._is_stopping:
                announced = appends.newest
                page = await _page(self._feed.client, cursor.journal, cursor.position, self._limit)
                self._feed._on_ready()
                # A read from position 0 starts at the oldest entry without reporting a gap.
                if page["gap"] or (page["items"] and not cursor.position):
                    await cursor.refresh()
                if cursor.trimmed > cursor.position:
                    await self._deliver({"first": cursor.position + 1, "last": cursor.trimmed})
                elif page["items"]:
                    await self._deliver({"entries": page["items"]})
                else:
                    is_behind = announced > max(cursor.position, page["after"])
                    await self._session.until(
                        lambda: self._is_stopping or appends.newest > announced,
                        LAG_CHECK if is_behind else IDLE_CHECK, self.bell)
        finally:
            appends._abort()

    async def _deliver(self, content: Json) -> None:
        self._session.check_valid()
        if not self._is_stopping:
            line = {"ticket": "next", **content}
            self._feed.offer(Piece(self._feed, self, line, self._session.validity))
            await self._feed._bell.until(lambda: not self.out or self.is_over)
            await self._pause(self._backoff)

    async def _pause(self, seconds: float) -> None:
        await self._session.until(lambda: self._is_stopping, seconds, self.bell)

    def report(self, piece: Piece, outcome: Outcome) -> Awaitable[None]:
        last = piece.record.last if isinstance(piece.record, Gap) else piece.record.entries[-1].id
        if outcome.upto is not None and outcome.upto > last:
            raise BadArgument(f"entry {outcome.upto} is not in this batch, which ends at {last}")
        default = 0 if outcome.what == "done" else BACKOFF
        self._backoff = default if outcome.pause_ms is None else outcome.pause_ms / 1000
        is_complete = outcome.what == "done" and outcome.upto is None
        return self._advance(last if is_complete else outcome.upto or 0)

    async def _advance(self, position: int) -> None:
        if self.is_over:
            raise LockLost("the worker no longer holds the journal's cursor")
        if position > self._cursor.position:
            try:
                await self._cursor.move(position)
            except (Unavailable, Indeterminate) as error:
                raise LockLost(f"the journal's cursor was lost: {error}") from error

    def stop(self) -> None:
        self._is_stopping = True
        self.bell.ring()
        self._feed._bell.ring()

    async def stop_deliveries(self) -> None:
        self.stop()


class CursorFeed(SessionFeed):
    """A journal consumer. `request` is its form for a node's cursor.

    A gap is a work item that the application completes by asking for the next item, either of the
    same worker or of one that it opens afterwards. Loops take turns, so that none completes the gap
    of another. Calls of `take` do not, because a single reader may make each from another thread.
    """

    def __init__(self, client: Client, request: Request) -> None:
        super().__init__(client, request, stays_at_node=True, slots=1)
        self._key = str(request.name), request.query["consumer"]
        self._reported_gaps = client.part(_reported_gaps)
        self._reported = self._reported_gaps.get(self._key)
        self._open_gap: Piece | None = None  # The delivery of `_reported`, until the next read.
        self._turn: object = None  # The reader whose loop is reading or handling a gap.

    async def take(self, timeout: float | None) -> Piece | None:
        handled, delivery, self._open_gap = self._reported, self._open_gap, None
        if handled and delivery and not (delivery.is_settled or self._is_closed):
            self._pass(delivery, handled)
        end = monotonic() + (math.inf if timeout is None else timeout)
        while True:
            item = await super().take(end - monotonic())
            if not (item and isinstance(gap := item.record, Gap)):
                return item
            if not (handled and handled.first <= gap.first <= handled.last):
                self._open_gap, self._reported = item, gap
                _remember(self._reported_gaps, self._key, gap)
                return item
            self._pass(item, handled)

    async def take_in_loop(self, reader: object) -> Piece | None:
        if self._turn not in (None, reader):
            await self._bell.until(lambda: self._turn is None or self._is_over())
            if self._open_gap and not self._is_over():  # The other loop has exited at this gap.
                self.put_back(self._open_gap)
        self._turn = reader
        item = await self.take(None)
        if item is not self._open_gap:
            self.leave_loop(reader)
        return item

    def leave_loop(self, reader: object) -> None:
        if self._turn is reader:
            self._turn = None
            self._bell.ring()

    def put_back(self, item: Piece) -> None:
        if item is self._open_gap:
            self._forget(item.record)
        super().put_back(item)

    def _pass(self, delivery: Piece, handled: Gap) -> None:
        """Moves the cursor past `handled`. The rest of a gap that has grown is delivered next."""
        def on_sent(sending: asyncio.Task[None]) -> None:
            if not sending.cancelled() and not sending.exception():
                self._forget(handled)

        outcome = Outcome("done", upto=min(handled.last, delivery.record.last))
        delivery.send(outcome).add_done_callback(on_sent)

    def _forget(self, gap: Gap) -> None:
        if self._reported == gap:
            self._reported = None
        if self._reported_gaps.get(self._key) == gap:
            del self._reported_gaps[self._key]

    async def _read_at(self, node: Node, tries: Tries) -> Ending:
        read = super()._read_at if self.client.options.instance else self._read_stream
        return await read(node, tries)

    async def _work_in(self, session: Session, tries: Tries) -> None:
        assert self.name is not None
        await self._bell.until(self.free_slots)
        session.check_valid()
        self._only_at = None
        query = self._request.query
        cursor = Cursor(self.client, session, self.name, query["consumer"])
        shift = _CursorShift(self, cursor, query["limit"])
        self._shifts.append(shift)
        running = self.client.spawn(shift.run())
        running.add_done_callback(lambda _: shift.bell.ring())
        try:
            await session.until(running.done, tries.left(), shift.bell)
            if not await session.until(running.done, math.inf if self._has_begun else 0,
                                       shift.bell):
                raise Unavailable(f"cannot take the cursor of journal {self.name} in time")
            running.result()
        except Unavailable:
            # The end of the session must not hide this cause, or the next one would repeat it.
            cause = running.exception() if running.done() and not running.cancelled() else None
            if isinstance(cause, Error) and stopped_node(cause):
                raise cause from None
            raise
        finally:
            shift.stop()
            self._retire(shift)
