"""An instance's changes between active and passive: its health, draining, and its listeners."""

from __future__ import annotations

import asyncio
from collections import deque
from typing import Awaitable, Callable

from ...errors import Unavailable
from ...records import Duration, InstanceState
from ..common.clock import monotonic
from ..common.shapes import encoded, in_seconds, ms
from ..common.waiting import Bell, gather
from ..transport.http import Request
from . import handlers
from .drains import Drain
from .holdings import Hold, WorkItem, WorkSource
from .preview import Preview
from .session import Session
from .sessions import Sessions
from .startup import may_start_alone

DRAIN = 30.0  # Handlers and lock holders have this long to finish, unless the caller chooses.
LISTENER_TIME = 5.0  # A state change waits this long for the listeners.
MAX_EVENTS = 1_000  # A blocked listener misses the oldest events beyond this number.


class Lifecycle:
    def __init__(self, sessions: Sessions, on_activation: Callable[[], None]) -> None:
        self.is_active = True  # This is the cluster's view, which `_state` follows.
        self.listeners: set[StateEvents] = set()
        # A drain also covers the work and the locks that do not belong to the session.
        self.shifts: set[WorkSource] = set()
        self.holds: set[Hold] = set()
        self.bell = Bell()
        self.workers: set[Bell] = set()  # They ring when `may_start_work` may have changed.
        self.is_health_checked = False  # The drain delay applies only after the first check.
        self.sessions = sessions
        self.preview = Preview(sessions)
        self._on_activation = on_activation
        self._state: InstanceState = "active"
        # A session has reported the state, the instance started alone, or sessions are disabled.
        self.is_known = not sessions.options.enabled
        self._plans_lone_start = False
        self._leavers = 0  # The calls of `passivate` in progress, and `close`.
        self.is_closed = False
        self._delay_end = 0.0  # The drain delay lasts until this time.
        self._transition: asyncio.Task[None] | None = None
        self._drain_time = DRAIN
        self._callers: list[WorkItem] = []  # These handlers are waiting for the drain themselves.
        sessions.observers.append(self._observe)
        sessions.on_registered = self.plan_lone_start

    # ---- health; these methods are thread-safe

    def is_ready(self) -> bool:
        session = self.sessions.latest
        has_quorum = bool(session and session.has_quorum and session.is_valid())
        return self._is_in_service() and (has_quorum or self.preview.is_ready())

    def is_accepting(self) -> bool:
        previewed = self.preview.is_in_service()
        is_known = self.is_known if previewed is None else previewed
        return is_known and self._state == "active" and not self.is_closed

    def may_start_work(self) -> bool:
        return self.is_active and self._state == "active"

    def _is_in_service(self) -> bool:
        return self.is_accepting() and self.is_active and not self._leavers

    # ---- changes

    def on_first_health_check(self) -> None:
        self.preview.on_health_check()
        if self.sessions.options.enabled:
            self.sessions.register_in_background()

    def plan_lone_start(self) -> None:
        """Lets the instance start alone if it gets no first session in time."""
        async def start() -> None:
            if await may_start_alone(self.sessions):
                self.is_known = True
                self._ring()

        if self.sessions.is_starting() and not self._plans_lone_start:
            self._plans_lone_start = True
            self.sessions.transport.runtime.spawn(start())

    def _start_delay(self) -> None:
        """Must be called before any change that takes the instance out of service."""
        if self._is_in_service() and self.is_health_checked:
            self._delay_end = monotonic() + self.sessions.options.drain_delay

    async def _leave(self) -> None:
        """Stops being ready, and gives load balancers the drain delay to notice that."""
        self._start_delay()
        self._leavers += 1
        await self.bell.until(lambda: not self.is_accepting(), self._delay_end - monotonic())

    async def close(self, waits: bool = True) -> None:
        if waits:
            await self._leave()
        self.is_closed, self._delay_end = True, 0
        self._ring()

    def _ring(self) -> None:
        for bell in (self.bell, *self.workers):
            bell.ring()

    def _observe(self, session: Session) -> None:
        if session.is_active != self.is_active:
            self._start_delay()
            self._on_change(session)
        self.is_known = True

    def _on_change(self, session: Session) -> None:
        self.is_active = session.is_active
        if not self.is_known:
            self._state = "passivating"  # The instance has never been in service.
        self._ring()
        if self.is_active:
            self.sessions.was_passivated = False
            self._on_activation()
        if not self._transition:
            self._transition = session.runtime.spawn(self._follow())

    def on_progress(self) -> None:
        """Wakes a drain after a work item or a hold has ended."""
        if self._transition:
            self.bell.ring()

    async def activate(self) -> None:
        await self._set_passive(False)
        if not self.is_active:
            raise Unavailable("the instance is still inactive: activate the node that it depends "
                              "on", {"code": "passive"})

    async def passivate(self, drain: Duration) -> None:
        ms(drain)  # This raises BadArgument for an invalid duration.
        self._drain_time, self._callers = in_seconds(drain), handlers.of_caller()
        try:
            await self._leave()  # Requests that arrive meanwhile can still acquire locks.
            await self._set_passive(True)
        finally:
            self._leavers -= 1
            self._drain_time, self._callers = DRAIN, []

    async def _set_passive(self, is_passive: bool) -> None:
        sessions, timeout = self.sessions, self.sessions.transport.timeout
        session = await sessions.watch()
        await session.until(lambda: not session.is_restoring, timeout)
        self.sessions.was_passivated &= is_passive
        request = Request("PATCH", "session", body=encoded({"passive": is_passive}),
                          needs_session="changing the instance's state")
        reply = await sessions.write(request)
        self.sessions.was_passivated = is_passive
        session = await sessions.watch()
        if not await session.until(lambda: session.index >= reply.index, timeout):
            raise Unavailable("no node confirmed the instance's new state within the timeout")
        if self._transition:
            await asyncio.wait([self._transition])

    async def _follow(self) -> None:
        try:
            if self._state == "passivating":
                await self._become_passive()
            while self.is_active != (self._state == "active"):
                if self.is_active:
                    await self._enter("activating")
                    await self._enter("active")
                elif not await self.bell.until(lambda: self.is_active,
                                               self._delay_end - monotonic()):
                    await self._become_passive()
        finally:
            self._transition = None

    async def _become_passive(self) -> None:
        await self._enter("passivating")
        assert self.sessions.latest
        await self._drain(self.sessions.latest)
        await self._enter("passive")

    async def _enter(self, state: InstanceState) -> None:
        self._state = state
        for listener in self.listeners:
            listener.pending.append(state)
        self._ring()
        await self.bell.until(lambda: all(one.is_idle() for one in self.listeners), LISTENER_TIME)

    async def _drain(self, session: Session) -> None:
        def running() -> list[WorkItem]:
            # An ended session never confirms a result.
            work: list[WorkItem] = [one for one in session.pieces.values()
                                    if session.is_valid() or not one.is_settled]
            work += [one for shift in self.shifts for one in shift.out.values()]
            return [one for one in work if one not in self._callers]

        def holds() -> list[Hold]:
            return [*session.holds, *self.holds]

        for piece in running():
            if not piece.is_taken:
                piece.halt()
        drain = Drain(self.bell, running, holds, lambda: self.is_active)
        await drain.run(self._drain_time)
        if not self.is_active:
            await gather(held.revoke() for held in holds())
            await drain.await_stop("the drain of the passive instance", session)


class StateEvents:
    """The lifecycle events that one listener has not handled yet.

    `closers` are the functions that the client calls when it closes.
    """

    def __init__(self, lifecycle: Lifecycle, closers: set[Callable[[], Awaitable[None]]]) -> None:
        self.pending: deque[InstanceState] = deque(maxlen=MAX_EVENTS)
        self._closers = closers
        self._lifecycle = lifecycle
        self._is_handling = False

    async def open(self) -> None:
        self._lifecycle.listeners.add(self)
        self._closers.add(self.close)
        try:
            await self._lifecycle.sessions.register()
        except BaseException:
            await self.close()
            raise

    def is_idle(self) -> bool:
        return not self.pending and not self._is_handling

    async def next(self) -> InstanceState | None:
        """Marks the previous event as handled, and returns the next one, or None once closed."""
        lifecycle = self._lifecycle
        self._is_handling = False
        lifecycle.bell.ring()
        await lifecycle.bell.until(lambda: self.pending or self not in lifecycle.listeners)
        self._is_handling = True
        return self.pending.popleft() if self.pending else None

    async def close(self) -> None:
        if not self._lifecycle.sessions.transport.runtime.is_inherited():
            self.pending.clear()
            self._closers.discard(self.close)
            self._lifecycle.listeners.discard(self)
            self._lifecycle.bell.ring()
