"""Streams that hand out work: what is out, when it has to stop, and how its end is told."""

from __future__ import annotations

import asyncio
import contextlib
import math
import sys
import weakref
from dataclasses import dataclass
from typing import Any, Awaitable, Iterable

from ..._outcomes import Failure
from ...errors import Error, LockLost
from ...records import Asked, Delivery, DueRun, Duration, Entries, Gap, QueueEntry
from ..common.clock import monotonic
from ..common.runtime import log
from ..common.shapes import Json, bytes_member, encoded, ms, parse
from ..common.validity import Timeline, Validity
from ..common.waiting import Signal, gather
from ..session import handlers
from ..session.drains import warn_about
from ..transport.connections import Connection
from ..transport.http import Path, Request
from ..transport.nodes import Node
from .client import Client
from .failures import failure_json, is_passive_refusal, message_of
from .feed import Ending, Feed
from .queue_codec import bounded_result

MOST_WAITING = 2_000  # pieces that nobody has taken; a queue has at most half as many places
MOST_REASON = 1_000  # characters of an exception's text


@dataclass(frozen=True)
class Outcome:
    what: str
    message: bytes | str = ""
    pause_ms: int | None = None
    upto: int | None = None
    failure: Json | None = None


class Shift:
    """The time during which one connection or session delivers work to a worker."""

    is_session = False  # Only a session can report an entry whose handler exits as lost.
    has_epilogue = False  # The shift ends by itself after its last result, and closing waits.

    def __init__(self) -> None:
        self.out: dict[str, Piece] = {}
        self.is_over = False

    def report(self, piece: Piece, outcome: Outcome) -> Awaitable[None]:
        """Validates an outcome, and returns the operation that sends it."""
        raise NotImplementedError

    async def stop_deliveries(self) -> None:
        raise NotImplementedError

    async def is_draining(self) -> bool:
        """Asks a node whether a drain is stopping the deliveries."""
        return False

    def forget(self, ticket: str) -> None:
        self.out.pop(ticket, None)


class StreamShift(Shift):
    """One connection of a worker. Tickets count only at its node, and while it is open."""

    has_epilogue = True

    def __init__(self, client: Client, connection: Connection, ticket: str) -> None:
        super().__init__()
        self.timeline = Timeline(connection.sent)
        self.validity: Validity | None = None
        self.is_spoiled = False  # a result may not have arrived, and only closing frees its place
        self._client = client
        self._connection = connection
        self._ticket = ticket

    def report(self, piece: Piece, outcome: Outcome) -> Awaitable[None]:
        return self._send({
            "ticket": piece.ticket, "what": outcome.what, "pause_ms": outcome.pause_ms,
            "upto": outcome.upto, "failure": outcome.failure,
            **bytes_member("message", outcome.message)},
            must_arrive=isinstance(piece.record, DueRun))

    async def stop_deliveries(self) -> None:
        with contextlib.suppress(Error):
            await self._send({"ticket": self._ticket, "what": "done"}, must_arrive=True)
        self.forget(self._ticket)

    async def is_draining(self) -> bool:
        status = await self._client.transport.addresses.check(self._connection.node)
        return status["state"] in ("passive", "passivating")

    async def _send(self, result: Json, must_arrive: bool) -> None:
        """Is not retried after a lost answer: the node forgets a ticket with its first result."""
        try:
            if self.is_over:
                raise LockLost("the connection that delivered this work item has closed")
            await self._client.transport.call_only(
                self._connection.node,
                Request("POST", "results", body=encoded(result), path=Path.URGENT))
        except Error as error:
            # Behind a load balancer, LockLost can come from a node that never had the ticket.
            if must_arrive or not isinstance(error, LockLost):
                self.is_spoiled = True
            raise

    def forget(self, ticket: str) -> None:
        super().forget(ticket)
        if self.is_spoiled and not self.is_over and not self.out:
            self._connection.close()


class Piece:
    """Something to do. It begins with the user's `with`, and has one result."""

    def __init__(self, worker: WorkFeed, shift: Shift, line: Json,
                 validity: Validity | None) -> None:
        self.record = _record_in(line)
        self.ticket: str = line["ticket"]
        self.validity = validity
        self.stop = Signal(self._has_run_out)
        self.since = monotonic()
        self.is_taken = False  # The application has received it.
        self.taken_at = 0  # The number of its worker's reads when the application received it.
        self.is_settled = False
        self.may_see_stop = False  # otherwise a handler that returns has completed its work
        self.is_stopped_by_node = False
        self.has_timed_out = False
        self.outcome: Outcome | None = None
        self.middleware = worker.client.middleware
        self.closes_client = False  # its handler is blocked until the client has closed
        self.timer: asyncio.TimerHandle | None = None
        self._worker = worker
        self._shift = shift
        self._is_requeued = False
        self._earlier_refusals = worker.client.lock_refusals
        self._claims: list[str] = []  # "begin" and "recall" come from any thread. The first wins.
        shift.out[self.ticket] = self
        worker.client.work.add(self)

    def _has_run_out(self) -> bool:
        return not self.is_settled and self.validity is not None and self.validity.is_over()

    def is_revoked(self) -> bool:
        """Returns whether the node has stopped the piece or its lease is over, from any thread."""
        return not self.is_settled and (
            self.is_stopped_by_node or self._shift.is_over or self._has_run_out())

    @property
    def has_begun(self) -> bool:
        return self._claims[:1] == ["begin"]

    @property
    def is_recalled(self) -> bool:
        return self._claims[:1] == ["recall"]

    def recall(self) -> bool:
        """Prevents the piece from beginning, or returns False if it is too late for that."""
        self._claims.append("recall")
        return self.is_recalled

    def begin(self) -> None:
        """Raises LockLost if the piece was recalled. This method is thread-safe."""
        self._claims.append("begin")
        if self.is_recalled:
            raise LockLost("cannot start this work item: it was requeued when its worker closed")

    def may_have_started(self) -> bool:
        """An application may process an item without `with`, so receiving it counts."""
        return self.is_taken and not self.is_recalled and not self._is_requeued

    def occupies_slot(self) -> bool:
        """Outside a `with` block, an application that reads again may have dropped the item."""
        is_latest = self.is_taken and self.taken_at == self._worker._reads
        return not self.is_settled and (self.has_begun or is_latest)

    def saw_lock_refusal(self) -> bool:
        """Returns whether a drain has refused the client a lock since this delivery."""
        return self._worker.client.lock_refusals > self._earlier_refusals

    async def is_drained(self) -> bool:
        """Returns whether a `passive` error of a task belongs to a drain of its worker.

        A task in a pool or a coroutine can use another client, which may learn of the drain first.
        """
        with contextlib.suppress(Error):
            return self.saw_lock_refusal() or await self._shift.is_draining()
        return False

    def halt(self) -> None:
        self._worker._halt(self)

    def on_timeout(self) -> None:
        if not self.has_timed_out and self._worker.logs_timeouts:
            log.warning("the handler for %s has timed out, and is asked to stop", self._label())
        self.has_timed_out = True

    def on_closing(self, client: object) -> None:
        """Notes that this piece's handler is about to wait for `client` to close."""
        if client is self._worker.client:
            self.closes_client = True
            self._worker._bell.ring()

    def _result_of_interruption(self) -> str:
        """A started run is never handed back, because another node would start it again."""
        if not (self.has_begun and isinstance(self.record, DueRun)):
            return "requeue"
        return "reject" if self.is_stopped_by_node else "lost"

    async def end(self, error: BaseException | None) -> bool:
        """Gives the result that the user has not. True: the error is dealt with."""
        if self._worker.client.is_inherited():
            return False
        is_failure = isinstance(error, Exception)
        if is_failure:
            log.error("the handler for %s raised an exception", self._label(), exc_info=error)
        try:
            if self.is_settled:
                pass
            elif (isinstance(error, SystemExit) and error.code and self._shift.is_session
                  and not self.stop.is_set()):
                await self.settle("lost")
            elif (self.stop.is_set() and (error or self.may_see_stop)) or (
                    error and not is_failure):
                await self.interrupt(error)
            elif (error and isinstance(self.record, QueueEntry) and is_passive_refusal(error)
                  and self.saw_lock_refusal()):
                await self.interrupt(error)
            elif error:
                reason = f"{type(error).__name__}: {message_of(error)}"[:MOST_REASON]
                await self.settle("retry", reason.encode(errors="replace").decode(), error=error)
            else:
                await self.settle("done")
        except Error as failure:
            log.warning("cannot report the outcome of a work item of %s; it may be redelivered: %s",
                        self._worker.name, failure)
        return is_failure

    def describe(self) -> str:
        if isinstance(self.record, QueueEntry):
            return f"entry {self.record.id} of queue {self.record.queue}"
        if isinstance(self.record, DueRun):
            return f"run of job {self.record.job}"
        kinds = {Entries: "batch of journal", Gap: "gap in journal", Asked: "request on channel"}
        return f"{kinds[type(self.record)]} {self._worker.name}"

    def _label(self) -> str:
        if not isinstance(entry := self.record, QueueEntry):
            return str(self._worker.name)
        return f"{self.describe()} (type {entry.type!r}, attempt {entry.attempt})"

    async def interrupt(self, error: BaseException | Failure | None) -> None:
        """Reports that the handler has ended because of `stop`, or because a drain refused a lock.

        In a session, the cluster stops an entry only if it has timed out or was cancelled. It then
        ignores the outcome, but keeps the failure, which shows where the handler was.
        """
        is_ignored = self.is_stopped_by_node and self._shift.is_session
        if error is not None and is_ignored and isinstance(self.record, Delivery):
            await self.settle("retry", error=error)
        else:
            await self.settle(self._result_of_interruption())

    async def settle(self, what: str, message: bytes | str = "", pause: Duration | None = None,
                     upto: int | None = None, error: BaseException | Failure | None = None) -> None:
        if self.is_settled:
            raise LockLost("an outcome has already been reported for this work item")
        if what == "requeue" and self.stop.is_set():
            what = self._result_of_interruption()
        if what == "done" and message != "" and isinstance(self.record, QueueEntry):
            message = bounded_result(message)
        keeps_failure = isinstance(self.record, (Delivery, DueRun))
        failure = failure_json(error) if error is not None and keeps_failure else None
        await asyncio.shield(self.send(Outcome(what, message, ms(pause), upto, failure)))

    def send(self, outcome: Outcome) -> asyncio.Task[None]:
        """It goes on when the caller is cancelled."""
        self._worker.client.check_open()
        sending = self._worker.client.spawn(self._shift.report(self, outcome))
        sending.add_done_callback(self._on_sent)
        self._worker._on_outcome(self, outcome)
        self._is_requeued = outcome.what == "requeue" and not self._has_run_out()
        if self.stop.is_set():
            self.stop._set()  # for good
        self.is_settled, self.outcome = True, outcome
        if self.timer:
            self.timer.cancel()
        return sending

    def _on_sent(self, _: object) -> None:
        self._shift.forget(self.ticket)
        self._worker._orphans.discard(self)
        self._worker.client.lifecycle.on_progress()
        self._worker._bell.ring()


def _record_in(line: Json) -> Any:
    if "entries" in line:
        return parse(Entries, line)
    if "first" in line:
        return parse(Gap, line)
    if "entry" in line:
        return parse(Delivery, line["entry"])
    return parse(DueRun, line["run"]) if "run" in line else parse(Asked, line["question"])


class WorkFeed(Feed[Piece]):
    def __init__(self, client: Client, request: Request, stays_at_node: bool = False,
                 slots: int = sys.maxsize) -> None:
        super().__init__(client, request)
        self._slots = slots
        self.name = request.name
        self.logs_timeouts = True
        self._stays_at_node = stays_at_node
        self._stream: StreamShift | None = None
        self._shifts: list[Shift] = []  # A runner in a session also has a stream for local jobs.
        self._closing: asyncio.Task[None] | None = None
        self._reads = 0
        self._orphans: weakref.WeakSet[Piece] = weakref.WeakSet()  # No node counts these any more.
        self._had_orphans = False  # The garbage collector removes an orphan without a notification.

    async def take(self, timeout: float | None) -> Piece | None:
        self._reads += 1
        if self._had_orphans:
            self._had_orphans = bool(self._orphans)
            self._bell.ring()
        while item := await super().take(timeout):
            if not item.stop.is_set():
                item.is_taken, item.taken_at, item.since = True, self._reads, monotonic()
                return item
            item.send(Outcome("requeue"))  # Its lease ran out while the process was paused.
        return None

    def put_back(self, item: Piece) -> None:
        item.is_taken = False
        super().put_back(item)

    def offer(self, piece: Piece) -> None:
        self._items.append(piece)
        self._bell.ring()
        if self._is_closed:
            self._halt(piece)

    def latest_shift(self) -> Shift | None:
        """Returns the session or connection that now delivers work. This method is thread-safe."""
        return next(iter(self._shifts[-1:]), None)

    def add_orphans(self, pieces: Iterable[Piece]) -> None:
        self._orphans.update(pieces)
        self._had_orphans = True
        self._bell.ring()

    def free_slots(self) -> int:
        """Returns the slots to offer. A handler keeps its slot even after its delivery ends."""
        return max(self._slots - sum(piece.occupies_slot() for piece in self._orphans), 0)

    def _may_connect(self) -> bool:
        return self.free_slots() > 0

    def _has_room_for(self, piece: Piece) -> bool:
        """Returns whether a stream's item may wait for a reader."""
        return len(self._items) < MOST_WAITING

    async def _read(self, node: Node, request: Request, limit: float | None) -> Ending:
        await self._bell.until(self._may_connect)
        return await super()._read(node, request, limit)

    def _on_ready(self) -> None:
        self.client.workers.add(self._drain)
        super()._on_ready()

    def _on_outcome(self, piece: Piece, outcome: Outcome) -> None:
        """Is called when a valid outcome is about to be sent."""

    async def _on_line(self, line: Json, connection: Connection) -> None:
        kind = line.get("type")
        if kind == "ready":
            self._stream = StreamShift(self.client, connection, line["ticket"])
            self._shifts.append(self._stream)
            if self._stays_at_node:
                self._only_at = self.client.cursor_node = connection.node
            self._on_ready()
        elif kind == "gap" and "ticket" not in line:
            error = Error(f"journal entries {line['first']} to {line['last']} may have been "
                          "deleted unprocessed, and the cursor has passed them: let your proxy "
                          "forward the header Coterie-Gaps", {"code": "retention_gap"})
            log.error("the consumer of journal %s stops: %s", self.name, error)
            raise error
        shift = self._stream
        if not shift:
            return
        if "valid_ms" in line:
            self._renew(shift, shift.timeline.sure_until(line, monotonic()))
        if kind == "stop" and line["ticket"] in shift.out:
            shift.out[line["ticket"]].is_stopped_by_node = True
            self._halt(shift.out[line["ticket"]])
        elif kind in ("work", "gap"):
            piece = Piece(self, shift, line, shift.validity if "valid_ms" in line else None)
            if (self._is_closed or shift.is_spoiled or piece.stop.is_set()
                    or not self._has_room_for(piece)):
                await asyncio.wait([piece.send(Outcome("requeue"))])
                return
            self._items.append(piece)
            if isinstance(piece.record, Asked):
                piece.timer = asyncio.get_running_loop().call_later(
                    piece.record.patience, self._halt, piece)

    def _renew(self, shift: StreamShift, until: float) -> None:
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
            piece.send(Outcome("requeue"))

    def _on_down(self) -> None:
        shift, self._stream = self._stream, None
        if shift:
            self._retire(shift)
            if shift.validity:
                shift.validity.cancel()

    def _retire(self, shift: Shift) -> None:
        shift.is_over = True
        self._shifts.remove(shift)
        self.add_orphans(shift.out.values())
        self.client.lifecycle.shifts.discard(shift)
        self.client.lifecycle.on_progress()
        self._drop_waiting(shift)
        for piece in list(shift.out.values()):
            self._halt(piece)
        self._bell.ring()

    def _drop_waiting(self, shift: Shift) -> None:
        others = [item for item in self._items if item._shift is not shift]
        self._items.clear()
        self._items.extend(others)

    def finish(self) -> None:
        """Begins to close."""
        if not self._closing:
            self._is_closed = True
            self._bell.ring()
            self._closing = self.client.spawn(self._close())

    async def close(self) -> None:
        if not self.client.is_inherited():
            self.finish()
            if not any(isinstance(piece, Piece) and piece._worker is self
                       for piece in handlers.of_caller()):
                await self._drain()

    async def _drain(self) -> None:
        self.finish()
        self._bell.ring()  # The client may have set a deadline.
        assert self._closing
        await asyncio.wait([self._closing])

    async def _close(self) -> None:
        try:
            await gather(map(self._end_shift, self._shifts))
        finally:
            self.client.workers.discard(self._drain)
            await super().close()

    async def _end_shift(self, shift: Shift, is_passivating: bool = False) -> None:
        """Stops the deliveries, and waits for the handlers and their results."""
        def stop_time() -> float:
            if client.deadline is not None:
                return client.deadline
            # The drain of a passivation asks the handlers to stop at its own deadline.
            return math.inf if is_passivating and not client.lifecycle.is_active else grace_end

        def is_through() -> bool:
            return not shift.out or (shift.is_over and all(
                piece.is_settled or not piece.has_begun for piece in shift.out.values()))

        def handlers_have_ended() -> bool:
            return all(piece.is_settled or not piece.has_begun or piece.closes_client
                       for piece in shift.out.values())

        self._drop_waiting(shift)
        recalled = [p for p in shift.out.values() if not p.is_settled and p.recall()]
        for piece in recalled:
            piece.stop._set()
        # First this, else the node would give again what is handed back.
        await shift.stop_deliveries()
        for piece in recalled:
            if not piece.is_settled:
                piece.send(Outcome("requeue"))
        client, grace_end = self.client, monotonic() + self.transport.timeout
        while not is_through() and (end := stop_time()) > monotonic():
            await self._bell.until(lambda: is_through() or stop_time() != end, end - monotonic())
        if not is_through():
            for piece in list(shift.out.values()):
                self._halt(piece)
            # Closing the stream would give running work to another worker.
            if not await self._bell.until(handlers_have_ended, self.transport.patience):
                if not client.lifecycle.is_closed:  # A closing client logs one warning for all.
                    warn_about(shift.out.values(), f"closing worker {self.name}",
                               client.sessions.latest)
                await self._bell.until(handlers_have_ended)
            await self._bell.until(is_through, self.transport.patience)
        # Work that was on its way is handed back meanwhile.
        if shift.has_epilogue and not shift.out:
            await self._bell.until(lambda: shift.is_over, self.transport.patience)
