"""Bounds the requests in flight to one address, and sends the calls that wait as batches."""

from __future__ import annotations

import asyncio
import contextlib
import copy
import math
from collections import OrderedDict
from typing import Awaitable, Iterator, NamedTuple, Optional

from ...errors import Closed, Error, Indeterminate, Unavailable
from ..common.clock import monotonic
from ..common.fallbacks import Fallback, Fallbacks
from ..common.runtime import Runtime
from . import batches
from .connections import TIMED_OUT, Connection
from .http import Path, Reply, Request, Timing
from .nodes import Node
from .parser import ProtocolError
from .pool import Pool
from .replies import NotSent, foreign, is_blocked_by_proxy, reply_to
from .retries import is_refused_by_proxy

Attempt = asyncio.Future[Optional[Reply]]  # None means that the request cannot join a batch.

MAX_ITEMS = 256
MAX_BYTES = 256 << 10
MAX_BODY = 64 << 10  # A request with a larger body travels alone.
MAX_ITEM_HEAD = 4 << 10  # So does one with a larger head, for which a node might refuse the batch.
LINGER = 1.0  # A batch that no call waits for any more has this many seconds to end.


class Slots(NamedTuple):
    """How many requests of a lane may be in flight."""

    with_batches: int
    without_batches: int


LARGE = RELEASES = LOCAL = Slots(2, 2)
READS = Slots(2, 4)
WRITES = Slots(4, 8)

# A node serves these routes without a quorum. A waiting invalidation uses no lane.
_LOCAL_ROUTES = {"caches", "directories", "events", "index-feeds", "instance-cursors", "messages",
                 "plugins", "schedule", "status"}


def copy_of(error: Error) -> Error:
    """Returns an error for one of several callers, who must not share a traceback."""
    result = copy.copy(error)
    result.__cause__ = error.__cause__
    return result


def _is_local(request: Request) -> bool:
    """Returns whether the request needs no quorum."""
    route, query = request.route, request.query
    return route in _LOCAL_ROUTES or request.method == "GET" and bool(
        query.get("stale") or query.get("max_age_ms") is not None or route == "members"
        or route == "journals" and not query.get("visible"))


class _Call:
    """One attempt that waits in a lane.

    The outcome None means that it cannot join a batch. Unless it `needs_batch`, that outcome also
    passes a slot to its caller.
    """

    def __init__(self, request: Request, timing: Timing, needs_batch: bool = False) -> None:
        self.request = request
        self.timing = timing
        self.needs_batch = needs_batch
        self.is_sent = False
        self.outcome: Attempt = asyncio.get_running_loop().create_future()
        self.item = b""  # It stays empty if the call must travel alone.
        if len(request.body) <= MAX_BODY:
            item = batches.item_of(request, timing.timeout_ms)
            self.item = item if len(item) <= len(request.body) + MAX_ITEM_HEAD else b""

    def item_to_send(self) -> bytes:
        """Returns the item, with less time for the node if the call's deadline is near."""
        node_time = self.timing.node_time()
        is_current = node_time == self.timing.timeout_ms
        return self.item if is_current else batches.item_of(self.request, node_time)

    def fail(self, error: Error) -> None:
        if not self.outcome.done():
            is_harmless = isinstance(error, Indeterminate) and not self.is_sent
            self.outcome.set_exception(Unavailable(str(error)) if is_harmless else copy_of(error))


class _Lane:
    """A call that finds the lane idle leaves at once. Those that arrive meanwhile go together."""

    def __init__(self, runtime: Runtime, pool: Pool, fallbacks: Fallbacks[Node],
                 slots: Slots) -> None:
        self._runtime = runtime
        self._pool = pool
        self._fallbacks = fallbacks
        self._no_batches = Fallback(f"{pool.node} does not accept batches",
                                    "each call takes its own request")
        self._slots = slots
        self._in_flight = 0
        self._queue: OrderedDict[_Call, None] = OrderedDict()
        self._is_dispatch_due = False

    def is_idle(self) -> bool:
        return not self._in_flight and not self._queue

    async def send(self, request: Request, timing: Timing, call: _Call | None) -> Reply:
        """Queues `call`. The caller passes None instead if the lane is idle."""
        if not call:
            self._in_flight += 1
        elif reply := await self._wait(call):
            return reply
        try:
            return await self._pool.exchange(request, timing)
        finally:
            self._free_slot()

    @contextlib.contextmanager
    def send_together(self, requests: list[Request], timing: Timing) -> Iterator[list[Attempt]]:
        calls = [_Call(request, timing, needs_batch=True) for request in requests]
        timer = self._enqueue(*calls)
        try:
            yield [call.outcome for call in calls]
        finally:
            for call in calls:
                call.outcome.cancel()
                self._queue.pop(call, None)
            if timer:
                timer.cancel()

    def fail_queued(self, error: Error) -> None:
        while self._queue:
            self._queue.popitem(last=False)[0].fail(error)

    # ---- the queue

    def _enqueue(self, *calls: _Call) -> asyncio.TimerHandle | None:
        """Queues calls that have the same deadline, and returns the timer that enforces it."""
        for call in calls:
            self._queue[call] = None
        self._dispatch_soon()
        loop, left = asyncio.get_running_loop(), calls[0].timing.deadline - monotonic()
        return None if left == math.inf else loop.call_later(left, self._expire, calls)

    async def _wait(self, call: _Call) -> Reply | None:
        timer, outcome = self._enqueue(call), call.outcome
        try:
            return await outcome
        except asyncio.CancelledError:
            if not outcome.cancel() and not outcome.cancelled():
                if not outcome.exception() and not outcome.result():
                    self._free_slot()
            raise
        finally:
            self._queue.pop(call, None)
            if timer:
                timer.cancel()

    def _expire(self, calls: tuple[_Call, ...]) -> None:
        node = self._pool.node
        unsent = NotSent(f"the call timed out while it waited for earlier calls to {node}")
        for call in calls:
            call.fail(Indeterminate(f"{node} {TIMED_OUT}") if call.is_sent else unsent)

    def _free_slot(self) -> None:
        self._in_flight -= 1
        self._dispatch_soon()

    def _dispatch_soon(self) -> None:
        """Waits for the loop's next iteration, so that the calls of this one leave together."""
        if self._queue and not self._is_dispatch_due:
            self._is_dispatch_due = True
            asyncio.get_running_loop().call_soon(self._dispatch)

    def _dispatch(self) -> None:
        self._is_dispatch_due = False
        if self._runtime.is_closed:
            return self.fail_queued(Closed("the client is closed"))
        may_batch = self._no_batches not in self._fallbacks
        slots = self._slots.with_batches if may_batch else self._slots.without_batches
        while self._in_flight < slots and (calls := self._take(MAX_ITEMS if may_batch else 1)):
            first = calls[0]
            if len(calls) > 1 or (first.needs_batch and first.item and may_batch):
                self._in_flight += 1
                self._start_batch(calls)
            else:
                self._in_flight += 0 if first.needs_batch else 1
                first.outcome.set_result(None)

    def _take(self, limit: int) -> list[_Call]:
        calls: list[_Call] = []
        size = 0
        while self._queue and len(calls) < limit:
            call = next(iter(self._queue))
            if not call.outcome.done():
                size += len(call.item) or MAX_BYTES
                if calls and size > MAX_BYTES:
                    break
                calls.append(call)
            del self._queue[call]
        return calls

    # ---- batches

    def _start_batch(self, calls: list[_Call]) -> None:
        def on_done(task: asyncio.Task[None]) -> None:
            if task.cancelled() or task.exception():
                for call in calls:
                    call.fail(Indeterminate("the client stopped before the response arrived"))
            self._free_slot()

        self._runtime.spawn(self._send_batch(calls)).add_done_callback(on_done)

    async def _send_batch(self, calls: list[_Call]) -> None:
        try:
            connection = await self._connection_for_batch(_shortest_silence(calls))
            try:
                await self._exchange(connection, [one for one in calls if not one.outcome.done()])
            finally:
                self._pool.give_back(connection)
        except Error as error:
            is_too_large = is_refused_by_proxy(error) and any(call.is_sent for call in calls)
            is_refused = is_too_large or is_blocked_by_proxy(error)
            if is_refused and not is_too_large:
                self._fallbacks.begin(self._no_batches)
            for call in reversed(calls):
                may_have_started = call.is_sent and isinstance(error, Indeterminate)
                if is_refused and not may_have_started and not call.outcome.done():
                    call.is_sent, call.item = False, b""
                    self._queue[call] = None
                    self._queue.move_to_end(call, last=False)
                else:
                    call.fail(error)

    async def _connection_for_batch(self, silence: float) -> Connection:
        """Tests a connection with an empty batch first.

        A proxy that blocks the route would leave the outcome of every write in the batch unknown.
        """
        timing = Timing(None, silence, monotonic() + silence)
        connection = await self._pool.take(timing)
        if connection.accepts_batches:
            return connection
        try:
            connection.send(self._pool.encode(batches.batch_of([]), timing), timing)
            await self._check_head(connection)
            await connection.whole()
            connection.accepts_batches = True
            self._fallbacks.end(self._no_batches)
        finally:
            self._pool.give_back(connection)
        return await self._pool.take(timing)  # It is the same one, unless a proxy has closed that.

    async def _check_head(self, connection: Connection) -> None:
        response = await self._pool.success_on(connection)
        if not response.headers.get("content-type", "").startswith(batches.RESPONSE_TYPE):
            raise foreign(self._pool.node, response.status)

    async def _exchange(self, connection: Connection, calls: list[_Call]) -> None:
        """Settles each call when its frame arrives, or when the node's silence exceeds its own."""
        timing = Timing(None, _shortest_silence(calls))
        batch = batches.batch_of([call.item_to_send() for call in calls])
        connection.send(self._pool.encode(batch, timing), timing)
        for call in calls:
            call.is_sent = True
        response = connection.response
        while not response.status:
            await _advance(connection, calls)
        await self._check_head(connection)
        while True:
            try:
                for frame in batches.take_frames(response.body):
                    self._settle(calls, frame)
            except ProtocolError as error:
                raise connection.lost(connection.reject(error)) from None
            if response.is_complete:
                break
            await _advance(connection, calls)
        if not all(call.outcome.done() for call in calls):
            raise connection.lost("ended a batch without the response to this call")

    def _settle(self, calls: list[_Call], frame: batches.Frame) -> None:
        if frame.position >= len(calls):
            raise ProtocolError("a frame for an unknown batch item")
        call = calls[frame.position]
        if not call.outcome.done():
            try:
                call.outcome.set_result(reply_to(call.request, self._pool.node, frame.status,
                                                 frame.headers, frame.body))
            except Error as error:
                call.outcome.set_exception(error.with_traceback(None))


def _shortest_silence(calls: list[_Call]) -> float:
    return min((call.timing.silence for call in calls if not call.outcome.done()), default=LINGER)


async def _advance(connection: Connection, calls: list[_Call]) -> None:
    """Waits for progress. A write that cannot be retried waits longer than the other calls."""
    silent = 0.0
    while not await connection.advance((limit := _shortest_silence(calls)) - silent):
        silent = limit
        for call in calls:
            if call.timing.silence <= silent:
                call.fail(connection.lost(TIMED_OUT))
        if all(call.outcome.done() for call in calls):
            raise connection.lost(TIMED_OUT)


class Lanes:
    """The lanes of one address, which keep calls from waiting for what only others need."""

    def __init__(self, runtime: Runtime, pool: Pool, fallbacks: Fallbacks[Node]) -> None:
        self._node = pool.node
        self._all = [_Lane(runtime, pool, fallbacks, slots)
                     for slots in (LARGE, RELEASES, LOCAL, READS, WRITES)]
        self._large, self._releases, self._local, self._reads, self._writes = self._all

    def send(self, request: Request, timing: Timing) -> Awaitable[Reply]:
        """Sends the request in its lane. The caller must await the result immediately."""
        lane = self._lane_for(request)
        if lane.is_idle():
            return lane.send(request, timing, None)
        call = _Call(request, timing)  # The size of the head is known only now.
        return (lane if call.item else self._large).send(request, timing, call)

    def send_together(self, requests: list[Request],
                      timing: Timing) -> contextlib.AbstractContextManager[list[Attempt]]:
        """Sends requests of one lane in batches. Leaving the context abandons them."""
        return self._lane_for(requests[0]).send_together(requests, timing)

    def _lane_for(self, request: Request) -> _Lane:
        if len(request.body) > MAX_BODY:
            return self._large
        if request.path is Path.URGENT:
            return self._releases
        if _is_local(request):
            return self._local
        return self._reads if request.method == "GET" else self._writes

    def move_on(self, has_responded: bool) -> None:
        """Sends queued calls to the next address. A node that responds keeps the local ones."""
        error = NotSent(f"the call timed out while it waited for {self._node}, which has failed")
        for lane in self._all:
            if lane is not self._local or not has_responded:
                lane.fail_queued(error)
