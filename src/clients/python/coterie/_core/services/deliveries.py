"""Routes a session's queue entries and job runs to its workers, and sends their results."""

from __future__ import annotations

import asyncio
import math
from collections import deque
from dataclasses import dataclass
from typing import Literal, NamedTuple, Protocol

from ...errors import Error, Indeterminate, LockLost
from ..common.shapes import Json, encoded
from ..session.holdings import SessionWorkItem
from ..session.session import Session
from ..transport.http import Path, Request
from ..transport.retries import Tries, is_committed, passes, stopped_node

MAX_BATCH = 256
MAX_BATCH_BYTES = 256 << 10


class Source(NamedTuple):
    """A queue or a job runner."""

    kind: Literal["queues", "runners"]
    name: str


class Slots(NamedTuple):
    """A worker's slots. `hung` of them have handlers that the cluster no longer counts."""

    total: int
    hung: int = 0


class Taker(Protocol):
    """A worker's registration in one session."""

    source: Source
    slots: Slots
    counted: set[str]  # These tickets have no outcome yet.

    def concurrency(self) -> int:
        """Returns the number of slots that the cluster may fill."""

    def deliver(self, work: Json) -> SessionWorkItem:
        """Passes a delivery to the worker."""


@dataclass
class _Result:
    body: bytes
    outcome: asyncio.Future[Error | None]

    def finish(self, error: Error | None) -> None:
        if not self.outcome.cancelled():
            self.outcome.set_result(error)


class Deliveries:
    """All workers of one source share a single registration with their combined concurrency."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._transport = session.transport
        self._shifts: dict[Source, list[Taker]] = {}
        self._registered: dict[Source, Json] = {}  # It has the parameters of each registration.
        self._uncertain: set[Source] = set()  # Their latest change has no known outcome.
        self._registering = asyncio.Lock()
        self._changed_at = 0  # The log index of the latest change of a registration.
        self._drained_at = 0  # The log index of the latest poll without work.
        self._results: dict[str, deque[_Result]] = {}  # Each queue has one batch in flight.

    # ---- registrations

    async def add(self, shift: Taker, tries: Tries) -> None:
        """Registers a worker. The caller must call `remove` later, even if this fails."""
        self._shifts.setdefault(shift.source, []).append(shift)
        await self._register(shift.source, tries)

    def remove(self, shift: Taker) -> asyncio.Task[None]:
        """Stops routing work to the worker, and returns the task that informs the cluster."""
        self._shifts[shift.source].remove(shift)
        if not self._shifts[shift.source]:
            del self._shifts[shift.source]
        return self.update(shift.source)

    def update(self, source: Source) -> asyncio.Task[None]:
        """Returns a task that informs the cluster of the workers' current concurrency."""
        return self._session.runtime.spawn(self._register_persistently(source))

    async def _register_persistently(self, source: Source) -> None:
        tries = Tries(self._transport, math.inf)
        while self._session.is_valid():
            node = self._transport.node
            try:
                return await self._register(
                    source, Tries(self._transport, urgent=True, in_background=True))
            except Error as error:
                if stopped_node(error):
                    self._session.lapse(str(error))
                if not passes(error) and not isinstance(error, Indeterminate):
                    raise
                await tries.after(node, error)

    async def _register(self, source: Source, tries: Tries) -> None:
        async with self._registering:
            if was_uncertain := source in self._uncertain:
                await self._session.outlast_abandoned_writes(tries)
            wanted = self._parameters(source)
            if wanted == self._registered.get(source) and not was_uncertain:
                return
            self._uncertain.add(source)
            self._session.bell.ring()
            try:
                reply = await self._session.write(_registration(source, wanted), tries)
            except Error as error:
                if not (was_uncertain or isinstance(error, Indeterminate) or stopped_node(error)):
                    self._uncertain.remove(source)
                raise
            self._changed_at = reply.index
            self._uncertain.remove(source)
            if wanted is None:
                self._registered.pop(source, None)
            else:
                self._registered[source] = wanted

    def _parameters(self, source: Source) -> Json | None:
        """Returns the parameters of the source's registration, or None if it should have none."""
        if not (shifts := self._shifts.get(source)):
            return None
        if source.kind == "queues":
            concurrency = sum(shift.concurrency() for shift in shifts)
            return {"concurrency": concurrency} if concurrency else None
        hung = sum(shift.slots.hung for shift in shifts)
        return {"slots": sum(shift.slots.total for shift in shifts), "hung": hung or None}

    # ---- deliveries

    def need_polls(self) -> bool:
        return (bool(self._registered or self._uncertain or self._session.pieces)
                or self._drained_at < self._changed_at)

    def on_poll(self, response: Json) -> None:
        deliveries = response["work"]
        for work in deliveries:
            if work["ticket"] not in self._session.pieces:
                self._route(work)
        if not deliveries:
            self._drained_at = max(self._drained_at, response["index"])

    def _route(self, work: Json) -> None:
        is_stopped = work["ticket"] in self._session.stopped_tickets
        result = {"ticket": work["ticket"], "what": "requeue"}
        if "entry" in work:
            source = Source("queues", work["entry"]["queue"])
        else:
            source = Source("runners", work["runner"])
            result.update(job=work["run"]["job"], took_ms=0, stopped=is_stopped)
        shifts = [one for one in self._shifts.get(source, []) if one.concurrency()]
        if shifts and self._session.is_active and not is_stopped:
            shift = max(shifts, key=lambda one: one.concurrency() - len(one.counted))
            self._session.pieces[work["ticket"]] = shift.deliver(work)
        else:
            self._session.runtime.spawn(self.report(source, result))

    # ---- results

    async def report(self, source: Source, result: Json) -> None:
        """Sends a result. Raises LockLost if the session ends before it is confirmed."""
        if source.kind == "runners" and result["what"] == "requeue":
            # The leader would refill a hung slot that the pending registrations have yet to report.
            async with self._registering:
                pass
        error = await self._send(source, encoded(result))
        if error and not self._session.is_valid():
            raise LockLost(f"the work item was lost: {self._session.end_reason}") from error
        if error and not is_committed(error):
            # Without a result, the delivery would stay active for as long as the session.
            plain = {**result, "what": "lost", "message": None, "pause_ms": None, "failure": None}
            if plain.pop("message_hex", None):  # A refused result must not repeat completed work.
                plain["what"] = "done"
            refusal = await self._send(source, encoded(plain))
            if refusal and not is_committed(refusal):
                self._session.lapse(f"the result of a work item was refused: {refusal}")
        if not error or self._session.is_valid():
            self._session.pieces.pop(result["ticket"], None)
            self._session.bell.ring()
        if error:
            raise error

    async def _send(self, source: Source, body: bytes) -> Error | None:
        if source.kind == "runners":
            return await self._write(Request("POST", "session/runs", body=body, path=Path.URGENT))
        if source.name not in self._results:
            self._results[source.name] = deque()
            self._session.runtime.spawn(self._flush(source.name))
        result = _Result(body, asyncio.get_running_loop().create_future())
        self._results[source.name].append(result)
        return await result.outcome

    async def _flush(self, queue: str) -> None:
        pending = self._results[queue]
        try:
            while pending:
                batch: list[_Result] = []
                size = 0
                while pending and len(batch) < MAX_BATCH and size < MAX_BATCH_BYTES:
                    batch.append(pending.popleft())
                    size += len(batch[-1].body)
                await self._send_batch(queue, batch)
        finally:
            for result in self._results.pop(queue):
                result.finish(LockLost("the client has stopped"))

    async def _send_batch(self, queue: str, batch: list[_Result]) -> None:
        body = b'{"results":[%b]}' % b",".join(result.body for result in batch)
        error = await self._write(
            Request("POST", "session/entries", queue, body=body, path=Path.URGENT))
        for result in batch:
            if error and len(batch) > 1:  # One invalid result must not fail the others.
                await self._send_batch(queue, [result])
            else:
                result.finish(error)

    async def _write(self, request: Request) -> Error | None:
        try:
            await self._session.persist(request)
        except Error as error:
            return error
        return None


def _registration(source: Source, parameters: Json | None) -> Request:
    if parameters is not None:
        return Request("PUT", f"session/{source.kind}", source.name, dict(parameters))
    if source.kind == "queues":
        return Request("PUT", "session/queues", source.name, {"concurrency": 0})
    return Request("DELETE", "session/runners", source.name)


def deliveries_of(session: Session) -> Deliveries:
    if not isinstance(session.receiver, Deliveries):
        session.receiver = Deliveries(session)
    return session.receiver
