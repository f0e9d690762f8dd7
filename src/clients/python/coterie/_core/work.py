"""Streams that hand out work: what is out, when it has to stop, and how its end is told."""

from __future__ import annotations

import asyncio
import contextlib
import time
from dataclasses import dataclass, field
from typing import Any, Union

from ..errors import Error, LockLost
from ..records import Asked, DueRun, Entries, Gap, QueueEntry
from . import handlers
from .client import Client, log
from .feed import Feed
from .http import Connection, Request
from .shapes import Json, bytes_member, encoded, ms, parse
from .validity import Timeline, Validity
from .waiting import Signal

MOST_WAITING = 2_000  # pieces that nobody has taken; a queue has at most half as many places
MOST_REASON = 1_000  # characters of an exception's text


@dataclass
class Shift:
    """One connection of a worker. Tickets count only at its node, and while it is open."""

    connection: Connection
    timeline: Timeline
    ticket: str
    out: dict[str, Piece] = field(default_factory=dict)
    validity: Validity | None = None
    is_over: bool = False
    is_spoiled: bool = False  # a result may not have arrived, and only closing frees its place


class Piece:
    """Something to do. It begins with the user's `with`, and has one result."""

    def __init__(self, worker: WorkFeed, shift: Shift, line: Json) -> None:
        self.record = _record_in(line)
        self.ticket: str = line["ticket"]
        self.validity = shift.validity if "valid_ms" in line else None
        self.stop = Signal(self._has_run_out)
        self.has_begun = False
        self.is_settled = False
        self.is_recalled = False  # by closing, before it began
        self.may_see_stop = False  # otherwise a handler that returns has completed its work
        self.is_stopped_by_node = False
        self.closes_client = False  # its handler is blocked until the client has closed
        self.timer: asyncio.TimerHandle | None = None
        self._worker = worker
        self._shift = shift

    def _has_run_out(self) -> bool:
        return not self.is_settled and self.validity is not None and self.validity.is_over()

    def begin(self) -> None:
        if self.is_recalled:
            raise LockLost("cannot start this work item: it was requeued when its worker closed")
        self.has_begun = True

    def on_closing(self, client: Client) -> None:
        """Notes that this piece's handler is about to wait for `client` to close."""
        if client is self._worker.client:
            self.closes_client = True
            self._worker._bell.ring()

    def _result_of_interruption(self) -> str:
        """A started run is never handed back, because another node would start it again."""
        if not (self.has_begun and isinstance(self.record, DueRun)):
            return "back"
        # A node of 0.3.0 refuses `lost`. The stream is then closed, which has the same effect.
        return "failed" if self.is_stopped_by_node else "lost"

    async def end(self, error: BaseException | None) -> bool:
        """Gives the result that the user has not. True: the error is dealt with."""
        if self._worker.client.is_inherited():
            return False
        is_failure = isinstance(error, Exception)
        if is_failure:
            log.error("the handler for %s raised an exception", self._worker.name, exc_info=error)
        try:
            if self.is_settled:
                pass
            elif (self.stop.is_set() and (error or self.may_see_stop)) or (
                    error and not is_failure):
                await self.settle(self._result_of_interruption())
            elif error:
                reason = f"{type(error).__name__}: {error}"[:MOST_REASON]
                await self.settle("again", reason.encode(errors="replace").decode())
            else:
                await self.settle("done")
        except Error as failure:
            log.warning("cannot report the outcome of a work item of %s; it may be redelivered: %s",
                        self._worker.name, failure)
        return is_failure

    async def settle(self, what: str, message: bytes | str = "", pause: float | None = None,
                     upto: int | None = None) -> None:
        if self.is_settled:
            raise LockLost("an outcome has already been reported for this work item")
        if what == "back" and self.stop.is_set():
            what = self._result_of_interruption()
        await asyncio.shield(self.send({"what": what, "pause_ms": ms(pause), "upto": upto,
                                        **bytes_member("message", message)}))

    def send(self, result: Json) -> asyncio.Task[None]:
        """It goes on when the caller is cancelled."""
        self._worker.client.check_open()
        body = encoded({"ticket": self.ticket, **result})
        if self.stop.is_set():
            self.stop._set()  # for good
        self.is_settled = True
        if self.timer:
            self.timer.cancel()
        return self._worker.client.spawn(self._worker.report(self._shift, self.ticket, body))


def _record_in(line: Json) -> Any:
    if "entries" in line:
        return parse(Entries, line)
    if "entry" in line:
        return parse(QueueEntry, line["entry"])
    return parse(DueRun, line["run"]) if "run" in line else parse(Asked, line["question"])


class WorkFeed(Feed[Union[Piece, Gap]]):
    def __init__(self, client: Client, request: Request, stays_at_node: bool = False) -> None:
        super().__init__(client, request)
        self.name = request.name
        self._stays_at_node = stays_at_node
        self._shift: Shift | None = None
        self._closing: asyncio.Task[None] | None = None

    async def _on_line(self, line: Json, connection: Connection) -> None:
        kind = line.get("type")
        if kind == "ready":
            self._shift = Shift(connection, Timeline(connection.sent), line["ticket"])
            self._only_at = connection.node if self._stays_at_node else None
            self.client.workers.add(self._drain)
        elif kind == "gap":
            self._items.append(parse(Gap, line))
            self._bell.ring()
            await self._bell.until(lambda: len(self._items) < MOST_WAITING)
        shift = self._shift
        if not shift:
            return
        if "valid_ms" in line:
            self._renew(shift, shift.timeline.sure_until(line, time.monotonic()))
        if kind == "stop" and line["ticket"] in shift.out:
            shift.out[line["ticket"]].is_stopped_by_node = True
            self._halt(shift.out[line["ticket"]])
        elif kind == "work":
            piece = shift.out[line["ticket"]] = Piece(self, shift, line)
            if (self._is_closed or shift.is_spoiled or piece.stop.is_set()
                    or len(self._items) >= MOST_WAITING):
                await asyncio.wait([piece.send({"what": "back"})])
                return
            self._items.append(piece)
            if isinstance(piece.record, Asked):
                piece.timer = asyncio.get_running_loop().call_later(
                    piece.record.patience, self._halt, piece)

    def _renew(self, shift: Shift, until: float) -> None:
        """A validity that has run out stays so for its pieces. Later ones get a new one."""
        if shift.validity and not shift.validity.is_over():
            shift.validity.renew(until)
        else:
            shift.validity = Validity(until, lambda: self._halt_outdated(shift))

    def _halt_outdated(self, shift: Shift) -> None:
        for piece in list(shift.out.values()):
            if piece.stop.is_set():
                self._halt(piece)

    def _halt(self, piece: Piece) -> None:
        if piece.is_settled:
            return
        piece.stop._set()
        if piece in self._items:
            self._items.remove(piece)
            piece.send({"what": "back"})

    def _on_down(self) -> None:
        shift, self._shift = self._shift, None
        if shift:
            shift.is_over = True
            self._drop_waiting()
            for piece in list(shift.out.values()):
                self._halt(piece)
            if shift.validity:
                shift.validity.cancel()

    def _drop_waiting(self) -> None:
        gaps = [item for item in self._items if isinstance(item, Gap)]
        self._items.clear()
        self._items.extend(gaps)

    async def report(self, shift: Shift, ticket: str, body: bytes) -> None:
        """Is not retried after a lost answer: the node forgets a ticket with its first result."""
        try:
            if shift.is_over:
                raise LockLost("the connection that delivered this work item has closed")
            await self.client.call_only(shift.connection.node,
                                        Request("POST", "results", body=body))
        except Error as error:
            if not isinstance(error, LockLost):
                shift.is_spoiled = True
            raise
        finally:
            shift.out.pop(ticket, None)
            if shift.is_spoiled and not shift.is_over and not shift.out:
                shift.connection.close()
            self._bell.ring()

    def finish(self) -> None:
        """Begins to close."""
        if not self._closing:
            self._is_closed = True
            self._bell.ring()
            self._closing = self.client.spawn(self._close())

    async def close(self) -> None:
        if not self.client.is_inherited():
            self.finish()
            if not any(piece._worker is self for piece in handlers.of_caller()):
                await self._drain()

    async def _drain(self) -> None:
        self.finish()
        assert self._closing
        await asyncio.wait([self._closing])

    async def _close(self) -> None:
        try:
            for gap in (item for item in self._items if isinstance(item, Gap)):
                log.error("the consumer of journal %s closed without handling %s", self.name, gap)
            if shift := self._shift:
                await self._end_shift(shift)
        finally:
            self.client.workers.discard(self._drain)
            await super().close()

    async def _end_shift(self, shift: Shift) -> None:
        def is_through() -> bool:
            return not shift.out or (shift.is_over and all(
                piece.is_settled or not piece.has_begun for piece in shift.out.values()))

        def handlers_have_ended() -> bool:
            return all(piece.is_settled or not piece.has_begun or piece.closes_client
                       for piece in shift.out.values())

        self._items.clear()
        recalled = [p for p in shift.out.values() if not p.has_begun and not p.is_settled]
        for piece in recalled:
            piece.is_recalled = True
            piece.stop._set()
        # First this, else the node would give again what is handed back.
        with contextlib.suppress(Error):
            await self.report(shift, "", encoded({"ticket": shift.ticket, "what": "done"}))
        for piece in recalled:
            if not piece.is_settled:
                piece.send({"what": "back"})
        if not await self._bell.until(is_through, self.client.timeout):
            for piece in list(shift.out.values()):
                self._halt(piece)
            # Closing the stream would give running work to another worker.
            if not await self._bell.until(handlers_have_ended, self.client.patience):
                log.warning("cannot close worker %s yet: a handler is ignoring `stop`", self.name)
                await self._bell.until(handlers_have_ended)
            await self._bell.until(is_through, self.client.patience)
        # Work that was on its way is handed back meanwhile.
        if not shift.out:
            await self._bell.until(lambda: shift.is_over, self.client.patience)
