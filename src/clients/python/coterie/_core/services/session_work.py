"""Queue workers and job runners whose work belongs to a session."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import Awaitable

from ...errors import Error, Unavailable
from ...records import DueRun
from ..common.clock import monotonic
from ..common.shapes import Json, as_bytes, ms
from ..common.waiting import Bell
from ..session.session import Session
from ..transport.http import Request
from ..transport.nodes import Node
from ..transport.retries import Tries
from .client import Client
from .deliveries import Slots, Source, deliveries_of
from .feed import Ending
from .work import Outcome, Piece, Shift, WorkFeed

MAX_MESSAGE = 16 << 10  # An error or a job's note is truncated to this many bytes.
LOCAL_RETRY = 2.0  # The seconds between attempts to receive a node's local jobs.


class SessionShift(Shift):
    """A worker's registration in one session."""

    is_session = True

    def __init__(self, feed: DeliveryFeed, session: Session, source: Source) -> None:
        super().__init__()
        self.source = source
        self.slots = feed.session_slots()
        self.counted: set[str] = set()
        self._feed = feed
        self._session = session
        self._unregistering: asyncio.Task[None] | None = None

    def concurrency(self) -> int:
        return max(self.slots.total - self.slots.hung - self._feed.withheld, 0)

    def update_slots(self) -> None:
        """Registers the worker's slots, and then requeues the waiting work if all are hung."""
        if (slots := self._feed.session_slots()) != self.slots:
            self.slots = slots
            deliveries_of(self._session).update(self.source)
            if not self._feed.free_slots():
                for piece in [one for one in self.out.values() if not one.is_taken]:
                    piece.halt()

    def deliver(self, work: Json) -> Piece:
        piece = Piece(self._feed, self, work, self._session.validity)
        self.counted.add(piece.ticket)
        self._feed.offer(piece)
        return piece

    def report(self, piece: Piece, outcome: Outcome) -> Awaitable[None]:
        message = as_bytes(outcome.message)[:MAX_MESSAGE].decode(errors="replace")
        result: Json = {"ticket": piece.ticket, "what": outcome.what, "message": message or None}
        if isinstance(piece.record, DueRun):
            result.update(job=piece.record.job, took_ms=ms(monotonic() - piece.since),
                          stopped=piece.is_stopped_by_node, failure=outcome.failure)
            if outcome.what in ("retry", "reject") and piece.saw_lock_refusal():
                result["draining"] = True
        elif outcome.what == "done" and outcome.message:
            result.update(message=None, message_hex=as_bytes(outcome.message).hex())
        else:
            result.update(pause_ms=outcome.pause_ms, failure=outcome.failure)
        self.counted.discard(piece.ticket)
        return deliveries_of(self._session).report(self.source, result)

    async def is_draining(self) -> bool:
        is_node_active = await self._session.renew_at(self._session.transport.node)
        return not (is_node_active and self._session.is_active)

    def unregister(self) -> asyncio.Task[None]:
        self._unregistering = self._unregistering or deliveries_of(self._session).remove(self)
        return self._unregistering

    async def stop_deliveries(self) -> None:
        await asyncio.wait([self.unregister()], timeout=self._session.transport.patience)


class SessionFeed(WorkFeed):
    """Works in a session, or on a request-bound stream if sessions are disabled."""

    async def _work_in(self, session: Session, tries: Tries) -> None:
        """Receives work until the session ends."""
        raise NotImplementedError

    async def _read_at(self, node: Node, tries: Tries) -> Ending:
        if not self.client.options.enabled:
            return await self._read_stream(node, tries)
        starting = Tries(self.transport, min(tries.left(), self.transport.timeout), urgent=True,
                         in_background=self._has_begun)
        try:
            session = await self.client.sessions.current(starting)
            assert session
            await self._work_in(session, starting)
        except Error as error:
            return Ending(error.code == "session_ended", error)
        return Ending(False, Unavailable("the worker has stopped"))

    async def _read_stream(self, node: Node, tries: Tries) -> Ending:
        ending = await super()._read_at(node, tries)
        if self._request.needs_quorum and ending.error and ending.error.code == "no_quorum":
            self._on_ready()  # The worker can start during an outage, and attaches afterwards.
        return ending


class DeliveryFeed(SessionFeed):
    """A queue worker or a job runner. `request` is its request-bound form."""

    def __init__(self, client: Client, request: Request, source: Source, concurrency: int) -> None:
        super().__init__(client, request, slots=concurrency)
        self._source = source
        self.withheld = 0

    async def withhold_slots(self, count: int) -> None:
        """Lowers the concurrency in a session by `count`, and waits until the cluster knows."""
        self.withheld += count
        if isinstance(shift := self.latest_shift(), SessionShift):
            await asyncio.wait([deliveries_of(shift._session).update(self._source)])

    def _may_take(self) -> bool:
        return self.client.lifecycle.may_start_work()

    def _on_ready(self) -> None:
        if self._stream:
            self.client.lifecycle.shifts.add(self._stream)
        super()._on_ready()

    async def _run(self) -> None:
        self.client.lifecycle.workers.add(self._bell)
        try:
            await super()._run()
        finally:
            self.client.lifecycle.workers.discard(self._bell)

    async def _work_in(self, session: Session, tries: Tries) -> None:
        shift = SessionShift(self, session, self._source)
        self._shifts.append(shift)
        offering = self.client.spawn(self._offer_slots(shift))
        try:
            await deliveries_of(session).add(shift, tries)
            self._on_ready()
            await self._serve_local_jobs(session)
            await session.until(lambda: False, bell=Bell())
        except Unavailable as error:
            if error.code == "passive" and session.is_paused:
                self._on_ready()  # A standby's worker registers once its node is active.
            raise
        finally:
            offering.cancel()
            shift.unregister()
            for piece in list(shift.out.values()):
                if not piece.is_taken and not piece.is_settled:
                    piece.send(Outcome("requeue"))
            self._retire(shift)

    def session_slots(self) -> Slots:
        return Slots(self.free_slots())

    async def _offer_slots(self, shift: SessionShift) -> None:
        while True:
            await self._bell.until(lambda: self.session_slots() != shift.slots)
            shift.update_slots()

    async def _serve_local_jobs(self, session: Session) -> None:
        """A queue has no local jobs."""


class RunnerFeed(DeliveryFeed):
    """A job runner. Its slots are the most runs that its readers have held or awaited at once."""

    def __init__(self, client: Client, request: Request, source: Source) -> None:
        super().__init__(client, request, source, 1)
        self._readers = 0

    async def take(self, timeout: float | None) -> Piece | None:
        pieces = set(self._orphans).union(*(shift.out.values() for shift in self._shifts))
        self._readers += 1
        held = sum(piece.is_taken and not piece.is_settled for piece in pieces)
        self._slots = max(self._slots, self._readers + held)
        self._bell.ring()
        try:
            return await super().take(timeout)
        finally:
            self._readers -= 1

    def session_slots(self) -> Slots:
        return Slots(self._slots, self._slots - self.free_slots())

    def _may_connect(self) -> bool:
        """A node takes a runner without a stream for absent, and deletes its local jobs."""
        return True

    def _has_room_for(self, piece: Piece) -> bool:
        is_local = piece.validity is None  # No other runner could take the run.
        return super()._has_room_for(piece) and (is_local or self.free_slots() > 0)

    async def _serve_local_jobs(self, session: Session) -> None:
        """Receives the local jobs of the first node at which no other client receives them."""
        while not self._is_closed:
            for node in self.transport.nodes:
                await session.until(lambda: session.is_active, bell=Bell())
                if self._is_closed or await self._serve_local_jobs_at(node, session):
                    break
            await session.until(lambda: False, LOCAL_RETRY, Bell())

    async def _serve_local_jobs_at(self, node: Node, session: Session) -> bool:
        """Returns whether the node had accepted the runner."""
        request = replace(self._request, query={"local": True})
        reading, bell = self.client.spawn(self._read(node, request, None)), Bell()
        reading.add_done_callback(lambda _: bell.ring())
        try:
            await session.until(lambda: reading.done() or not session.is_active, bell=bell)
            if self._stream:
                await self._end_shift(self._stream, is_passivating=True)
            return not reading.done() or reading.result().heard
        finally:
            if reading.cancel():
                await asyncio.wait([reading])
