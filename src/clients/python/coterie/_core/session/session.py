"""One client session: its lease, its state, and its exactly-once writes.

docs/reference/session-protocol.md specifies the protocol.
"""

from __future__ import annotations

import asyncio
import itertools
import math
import weakref
from typing import Any, Awaitable, Callable, Coroutine, TypeVar

from ...errors import BadArgument, Error, Indeterminate, NotAllowed, Unavailable
from ..common.runtime import log
from ..common.shapes import Json, encoded, ms
from ..common.validity import Validity, lease_clock
from ..common.waiting import Bell
from ..transport.http import Path, Reply, Request
from ..transport.nodes import Node
from ..transport.replies import NotSent
from ..transport.retries import Tries, is_committed, passes, stopped_node
from ..transport.transport import Transport
from .holdings import Receiver, SessionHold, SessionWorkItem
from .window import Window, Write

T = TypeVar("T")

LAPSE_GRACE = 1.0  # Handlers have this long to stop before a lapsed session is closed.
CLOSE_INTERVAL = 1.0  # The close of a lapsed session is retried this often in the background.
HOLD_POLL_DELAY = 0.05  # Most locks are released sooner than this, and then need no poll.


class Session:
    """A session is never resumed after it has ended. `bell` rings when its state changes."""

    def __init__(self, transport: Transport, opened: Json, sent: float, *, is_paused: bool,
                 process: str | None, on_change: Callable[[Session], None]) -> None:
        self.transport = transport
        self.runtime = transport.runtime
        self.bell = Bell()
        self._other_bells: weakref.WeakSet[Bell] = weakref.WeakSet()
        self.validity = Validity(sent + opened["valid_ms"] / 1000, self._expire, lease_clock)
        self.poll_time: float = min(1, opened["ttl_ms"] / 8000)
        self.seen_index = int(opened["id"])  # Writes that are sent from now on commit after it.
        self.index = 0  # The following four members reflect this log index.
        self.locks: dict[int, str | None] = {}
        self.stopped_tickets: set[str] = set()
        self.is_active: bool = opened["active"]
        self.is_node_active = True
        self._has_lapsed = False
        self.is_paused = is_paused
        self.is_restoring = False  # It is being made passive like its predecessor.
        self.is_watched = False  # It polls for its state even while it holds nothing.
        self.is_polling = False
        # The latest poll has succeeded or, without polls, an active node has granted the lease.
        self.has_quorum = bool(opened.get("node_active"))
        self.was_polled = False
        self.lock_waiters: dict[int, Bell] = {}  # Each rings when its request is granted or gone.
        self.holds: set[SessionHold] = set()
        self.cursors: set[tuple[str, str]] = set()  # The journals and consumers that are in use.
        self.pieces: dict[str, SessionWorkItem] = {}  # These deliveries have no confirmed result.
        self.receiver: Receiver | None = None
        self.end_reason = "the client could not renew its session in time"
        self.id = opened["id"]
        self._handle: str = opened["handle"]
        self._renewal_period: float = opened["ttl_ms"] / 3000
        self._renewed = sent
        self._is_renewal_requested = False
        self._renewal_bell = Bell()
        self._process = process
        self._on_change = on_change
        self.window = Window(transport, opened["window"])
        self.is_close_confirmed = False
        self._has_ended = False
        self._grace = 0.0
        self._tasks: list[asyncio.Task[None]] = []
        self.closed = self.runtime.spawn(self._close_after_end())
        self.maintain(self._keep_renewing())
        self.maintain(self._keep_polling())

    # ---- the lease

    def is_valid(self) -> bool:
        return not self.validity.is_over()

    def check_valid(self) -> None:
        if not self.is_valid():
            raise Unavailable(self.end_reason, {"code": "session_ended"})

    async def until(self, condition: Callable[[], object], timeout: float | None = None,
                    bell: Bell | None = None) -> bool:
        """Waits for a condition of the state. Raises Unavailable if the session ends first.

        Locks and workers can be numerous, so each waits at its own `bell`. The session rings such
        a bell only when it ends or `is_active` changes.
        """
        if bell:
            self._other_bells.add(bell)
        is_met = await (bell or self.bell).until(lambda: self._has_ended or condition(), timeout)
        self.check_valid()
        return is_met

    def _ring_all(self) -> None:
        for bell in (self.bell, *self._other_bells):
            bell.ring()

    def maintain(self, duty: Coroutine[Any, Any, None]) -> None:
        """Runs a task until the session ends. The session lapses if the task fails."""
        def on_done(task: asyncio.Task[None]) -> None:
            if task.cancelled():
                self.end("the client's background tasks were cancelled", LAPSE_GRACE)
            else:
                self.lapse(str(task.exception()))

        self._tasks.append(self.runtime.spawn(duty))
        self._tasks[-1].add_done_callback(on_done)

    def end(self, reason: str, grace: float = 0) -> None:
        """Reports all locks and work as lost, and closes the session after `grace` seconds."""
        if self._has_ended:
            return
        self._has_ended, self.end_reason = True, reason
        self._grace = grace if self.holds or self.cursors or self._started() else 0
        self.validity.cancel()
        for held in list(self.holds):
            held.lose(reason)
        for piece in list(self.pieces.values()):
            piece.halt()
        for task in self._tasks:
            task.cancel()
        self._ring_all()
        self.window.close()

    def _started(self) -> list[str]:
        return [ticket for ticket, piece in self.pieces.items() if piece.may_have_started()]

    def _expire(self) -> None:
        self.lapse(self.end_reason)

    def lapse(self, reason: str) -> None:
        if not self._has_ended:
            log.warning("session %s has ended, and any locks, work items and ephemeral keys that "
                        "it held are lost: %s", self.id, reason)
            self._has_lapsed = True
            self.end(reason, LAPSE_GRACE)
            self.runtime.spawn(self._keep_closing())

    async def _close_after_end(self) -> None:
        try:
            await self.bell.until(lambda: self._has_ended)
            await self._close()
        except asyncio.CancelledError:
            # asyncio.run() cancels the remaining tasks and waits for them before it returns.
            self.end("the client's background tasks were cancelled", LAPSE_GRACE)
            await self._close()

    async def _close(self) -> None:
        await asyncio.sleep(self._grace)
        tries = Tries(self.transport, urgent=True)
        for _ in range(self.transport.attempts_per_round):
            if not self.is_close_confirmed:
                await self._try_to_close(tries)

    async def _keep_closing(self) -> None:
        """After an outage, the session would otherwise keep its locks and work for another TTL."""
        await asyncio.wait([self.closed])
        failure = self.closed.exception()
        for node in itertools.cycle(self.transport.nodes):
            await self.runtime.pause(CLOSE_INTERVAL)
            is_temporary = isinstance(failure, Error) and (
                passes(failure) or isinstance(failure, Indeterminate))
            if self.is_close_confirmed or failure and not is_temporary:
                return
            try:
                await self.transport.probe(node, self.signed(self._close_request()))
                self.is_close_confirmed = True
            except Error as error:
                failure = error
                self.is_close_confirmed |= error.code == "session_ended"

    def _close_request(self) -> Request:
        cause = {"lapsed": True} if self._has_lapsed else {}
        return Request("POST", "session/close", headers={"Coterie-Sequence": self._sequence(0)},
                       body=encoded({"started": self._started(), **cause}), path=Path.ALONE)

    async def _try_to_close(self, tries: Tries) -> None:
        node = self.transport.node
        try:
            await self._attempt(node, self._close_request(), tries.begin_attempt())
        except NotAllowed:
            raise
        except Error as error:
            if error.code != "session_ended":
                return await tries.after(node, error)
        self.is_close_confirmed = True

    async def confirm_close(self, tries: Tries) -> None:
        """Returns once the cluster can no longer execute a delayed write of this ended session."""
        await asyncio.wait([self.closed], timeout=max(tries.left(), 0))
        if not self.closed.done():
            raise Unavailable("no node closed the previous session within the timeout")
        while not self.is_close_confirmed:
            await self._try_to_close(tries)

    async def renew_at(self, node: Node, *, may_lapse: bool = True) -> bool:
        """Makes one attempt to renew the session, and returns whether the node is active."""
        sent = lease_clock()
        request = Request("POST", "session/renew", body=encoded({"process": self._process}),
                          path=Path.ALONE)
        try:
            reply = await self.transport.attempt(node, self.signed(request),
                                                 self.transport.attempt_time)
            state = reply.json
        except Error as error:
            self.has_quorum &= self.is_polling
            if may_lapse:
                self._on_error(error)
            raise
        if not self.is_polling:
            self.has_quorum = state["node_active"]
        self._on_state(state)
        if sent > self._renewed:
            self._renewed = sent
            self.validity.renew(sent + state["valid_ms"] / 1000)
        return bool(state["node_active"])

    def renew_now(self) -> None:
        self._is_renewal_requested = True
        self._renewal_bell.ring()

    async def _keep_renewing(self) -> None:
        while True:
            await self._renewal_bell.until(lambda: self._is_renewal_requested,
                                           self._renewed + self._renewal_period - lease_clock())
            self._is_renewal_requested = False
            tries = Tries(self.transport, math.inf, urgent=True)
            if not await self._try_to_renew(self.transport.node, tries, may_lapse=True):
                await self._renew_anywhere(tries)

    async def _try_to_renew(self, node: Node, tries: Tries, *, may_lapse: bool) -> bool:
        """Returns False after a backoff. Raises a refusal that no retry at this node can change."""
        self.check_valid()
        try:
            await self.renew_at(node, may_lapse=may_lapse)
            return True
        except Error as error:
            if error.code == "session_ended":
                raise
            await self._back_off(node, error, tries)
            return False

    async def _renew_anywhere(self, tries: Tries) -> None:
        """Retries at each address independently, so that a silent node delays no other.

        An address may lead to another cluster, so its refusal counts only once it is the first.
        """
        nodes, first, moved = self.transport.rotation(), 0, Bell()

        async def retry_at(rank: int) -> None:
            nonlocal first
            await asyncio.sleep(rank * self.transport.attempt_time / 8)
            try:
                while True:
                    is_first = rank == first
                    if await self._try_to_renew(nodes[rank], tries, may_lapse=is_first):
                        break
                    if is_first:
                        first = (rank + 1) % len(nodes)
                        moved.ring()
            except Error:
                await moved.until(lambda: rank == first)
                raise
            self.transport.node = nodes[rank]

        retries = [self.runtime.spawn(retry_at(rank)) for rank in range(len(nodes))]
        try:
            for retry in (await asyncio.wait(retries, return_when=asyncio.FIRST_COMPLETED))[0]:
                retry.result()
        finally:
            for retry in retries:
                retry.cancel()

    async def _insist(self, attempt: Callable[[Node], Awaitable[T]],
                      tries: Tries | None = None) -> T:
        """Retries a request that is no write, by default for as long as the session is valid."""
        tries = tries or Tries(self.transport, math.inf, urgent=True)
        while True:
            self.check_valid()
            node = self.transport.node
            try:
                return await attempt(node)
            except Error as error:
                await self._back_off(node, error, tries)

    async def _back_off(self, node: Node, error: Error, tries: Tries) -> None:
        if isinstance(error, (BadArgument, NotAllowed)):
            raise error
        await tries.after(node, error if passes(error) else Unavailable(str(error)))

    def signed(self, request: Request, write: Write | None = None) -> Request:
        """Returns the request with the session's headers. This method is thread-safe."""
        headers = {"Coterie-Session": self._handle}
        if write:
            headers["Coterie-Sequence"] = self._sequence(write.number, request.is_key_automatic)
        return request.with_headers(headers)

    async def _attempt(self, node: Node, request: Request, limit: float, lasts: float = 0,
                       end: float = math.inf) -> Reply:
        try:
            return await self.transport.attempt(node, self.signed(request), limit, lasts, end)
        except Error as error:
            self._on_error(error)
            raise

    def _on_error(self, error: Error) -> None:
        if error.code == "session_ended":
            self.lapse(str(error))

    # ---- the state

    async def read(self, request: Request, tries: Tries) -> Reply:
        return await self._insist(
            lambda node: self._attempt(node, request, tries.begin_attempt(), end=tries.end), tries)

    def _on_state(self, state: Json) -> None:
        self.check_valid()
        if state["index"] < self.index:
            return
        self.index = state["index"]
        self.seen_index = max(self.seen_index, self.index)
        self.locks = {lock["request"]: lock["fence"] for lock in state["locks"]}
        for number, bell in self.lock_waiters.items():
            if self.locks.get(number, "gone"):
                bell.ring()
        self.stopped_tickets = set(state["stop"])
        if state["active"] != self.is_active:
            self._ring_all()
        self.is_active, self.is_node_active = state["active"], state["node_active"]
        for held in list(self.holds):
            held.on_state()
        for ticket in self.pieces.keys() & state.get("timed_out", ()):
            self.pieces[ticket].on_timeout()
        for ticket in self.stopped_tickets & self.pieces.keys():
            self.pieces[ticket].is_stopped_by_node = True
            self.pieces[ticket].halt()
        self._on_change(self)
        self.bell.ring()

    async def _keep_polling(self) -> None:
        body: Json = {"known": []}

        async def poll_at(node: Node) -> None:
            # The instance is not ready until a poll has succeeded, so that poll must not wait.
            body["wait_ms"] = 0 if self.is_watched and not self.has_quorum else ms(self.poll_time)
            request = Request("POST", "session/poll", body=encoded({**body, "after": self.index}),
                              needs_quorum=True, path=Path.ALONE)
            try:
                reply = await self._attempt(node, request, self.transport.attempt_time,
                                            self.poll_time)
            except Error:
                self.has_quorum = False
                raise
            self.has_quorum = self.was_polled = True
            self._on_state(reply.json)
            body["known"] = reply.json["tickets"]
            if self.receiver:
                self.receiver.on_poll(reply.json)

        def expects_changes() -> bool:
            return bool(self.lock_waiters or self.is_watched
                        or self.receiver and self.receiver.need_polls())

        while True:
            self.is_polling = False
            await self.until(lambda: self.is_polling or self.holds or expects_changes())
            self.is_polling = True
            if await self.until(expects_changes, HOLD_POLL_DELAY) or self.holds:
                await self._insist(poll_at)

    # ---- writes

    async def reserve(self, write: Write, tries: Tries) -> None:
        """Assigns a sequence number if the write has none. Call `send` immediately afterwards."""
        if not write.number:
            await self.window.reserve(write, tries.left())
        if not write.number:
            self.check_valid()
            raise Unavailable(f"the write timed out behind {self.window.size} earlier writes")

    def on_reply(self, write: Write, reply: Reply) -> None:
        """Notes the success of a write. This method is thread-safe."""
        if reply.index > self.seen_index:
            self.seen_index = reply.index
        if reply.index and write.number > self.window.committed:
            self.window.committed = write.number

    async def send(self, write: Write, request: Request, tries: Tries) -> Reply:
        """Retries a write until its outcome is known. Raises Indeterminate if it stays unknown."""
        is_in_doubt, failure, write.direct_since = False, write.direct_failure, math.inf
        try:
            while True:
                if not failure:
                    self.check_valid()
                    if write not in self.window:
                        raise Unavailable("the write was abandoned to make room for later ones")
                node = failure.node if failure else self.transport.node
                try:
                    if failure:
                        raise failure.error
                    reply = await self.transport.attempt(node, self.signed(request, write),
                                                         tries.begin_attempt(), end=tries.end)
                    self.on_reply(write, reply)
                    return reply
                except Error as error:
                    failure = None
                    self._on_error(error)
                    if is_committed(error):
                        self.window.committed = max(self.window.committed, write.number)
                        raise
                    # A proxy may have delivered an earlier copy before the session ended.
                    if isinstance(error, Indeterminate) or error.code == "session_ended":
                        is_in_doubt = True
                        self.check_valid()
                    elif not tries.may_retry(error):
                        raise
                    elif error.code == "passive" and not is_in_doubt:
                        raise  # Nodes can stay passive for hours, which must not block the window.
                    if not isinstance(error, NotSent):
                        self.window.on_failure(write, node)
                    if write.is_given_up:
                        raise
                    await tries.after(node, error, is_in_doubt=is_in_doubt)
        except Error as error:
            if stopped_node(error):
                self.window.abandon(write)
                raise
            if is_committed(error) or not (is_in_doubt or write.is_given_up):
                raise
            self.window.abandon(write)
            unknown = Indeterminate(f"the outcome of the write is unknown: {error}")
            unknown.idempotency_key = request.key or None
            raise unknown from error
        except BaseException:
            self.window.abandon(write)
            raise
        finally:
            self.window.resolve(write)

    async def write(self, request: Request, tries: Tries, begun: Write | None = None) -> Reply:
        """Sends a new write, or completes one that an application's thread has begun."""
        write = begun or Write(request)
        await self.reserve(write, tries)
        return await self.send(write, request, tries)

    async def persist(self, request: Request, begun: Write | None = None) -> Reply:
        """Retries a write for as long as the session is valid."""
        tries = Tries(self.transport, math.inf, urgent=True)
        while True:
            node = self.transport.node
            try:
                return await self.write(request, tries, begun)
            except Error as error:
                begun = None
                if stopped_node(error) and request.route != "session":
                    # Renewals could otherwise keep a lock, a work item or a cursor forever.
                    self.lapse(str(error))
                if not passes(error) or not self.is_valid():
                    raise
                await tries.after(node, error)

    async def outlast_abandoned_writes(self, tries: Tries) -> None:
        """Waits until no write that has been abandoned can be executed after the next write."""
        last = self.window.abandoned()
        if not await self.window.until(lambda: self.window.acknowledged() >= last, tries.left()):
            raise Unavailable("the write timed out while it waited for earlier writes")

    def _sequence(self, number: int, is_key_automatic: bool = False) -> str:
        suffix = " automatic" if is_key_automatic else ""
        return f"{number} {self.window.acknowledged()} {self.window.abandoned()}{suffix}"
