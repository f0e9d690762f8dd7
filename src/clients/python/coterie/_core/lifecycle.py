"""An instance's changes between active and passive: draining, and notifying listeners."""

from __future__ import annotations

import asyncio
import contextlib
from collections import deque
from typing import TYPE_CHECKING

from ..errors import Unavailable
from ..records import InstanceState
from . import handlers
from .http import Request
from .shapes import encoded, ms
from .waiting import Bell

if TYPE_CHECKING:
    from .client import Client
    from .holds import Held
    from .session import Session
    from .work import Piece, Shift

DRAIN = 30.0  # Handlers and lock holders have this long to finish, unless the caller chooses.
GRACE = 2.0  # Handlers have this long to react to `stop`.
LISTENER_TIME = 5.0  # A state change waits this long for the listeners.
MAX_EVENTS = 1_000  # A blocked listener misses the oldest events beyond this number.


class Lifecycle:
    def __init__(self, client: Client) -> None:
        self.is_active = True  # This is the cluster's view, which `_state` follows.
        self.was_passivated = False  # This client made the instance passive.
        self.is_restoring = False  # A new session is being made passive like its predecessor.
        self.listeners: set[StateEvents] = set()
        # A drain also covers the work and the locks that do not belong to the session.
        self.shifts: set[Shift] = set()
        self.holds: set[Held] = set()
        self.bell = Bell()
        self._client = client
        self._state: InstanceState = "active"
        self._transition: asyncio.Task[None] | None = None
        self._drain_time = DRAIN
        self._callers: list[Piece] = []  # These handlers are waiting for the drain themselves.

    def observe(self, session: Session) -> None:
        if session.is_active == self.is_active:
            return
        self.is_active = session.is_active
        if self.is_active:
            self.was_passivated = False
            for cache in self._client.caches:
                cache.clear()
        if not self._transition:
            self._transition = self._client.spawn(self._follow())

    def on_progress(self) -> None:
        """Wakes a drain after a change in `shifts` or `holds`."""
        if self._transition and self._client.sessions.latest:
            self._client.sessions.latest.bell.ring()

    async def activate(self) -> None:
        await self._set_passive(False)
        if not self.is_active:
            raise Unavailable("the instance is still inactive: activate the node that it depends "
                              "on", {"code": "passive"})

    async def passivate(self, drain: float) -> None:
        ms(drain)  # This raises BadArgument for an invalid duration.
        self._drain_time, self._callers = drain, handlers.of_caller()
        try:
            await self._set_passive(True)
        finally:
            self._drain_time, self._callers = DRAIN, []

    async def _set_passive(self, is_passive: bool) -> None:
        sessions, timeout = self._client.sessions, self._client.timeout
        session = await sessions.register()
        await session.until(lambda: not self.is_restoring, timeout)
        self.was_passivated &= is_passive
        request = Request("PATCH", "session", body=encoded({"passive": is_passive}))
        reply = await sessions.write(request, "changing the instance's state")
        self.was_passivated = is_passive
        session = await sessions.register()
        if not await session.until(lambda: session.index >= reply.index, timeout):
            raise Unavailable("no node confirmed the instance's new state within the timeout")
        if self._transition:
            await asyncio.wait([self._transition])

    async def _follow(self) -> None:
        try:
            while self.is_active != (self._state == "active"):
                if self.is_active:
                    await self._enter("activating")
                    await self._enter("active")
                    continue
                await self._enter("passivating")
                assert self._client.sessions.latest
                with contextlib.suppress(Unavailable):  # An ended session holds nothing.
                    await self._drain(self._client.sessions.latest)
                await self._enter("passive")
        finally:
            self._transition = None

    async def _enter(self, state: InstanceState) -> None:
        self._state = state
        for listener in self.listeners:
            listener.pending.append(state)
        self.bell.ring()
        await self.bell.until(lambda: all(one.is_idle() for one in self.listeners), LISTENER_TIME)

    async def _drain(self, session: Session) -> None:
        def running() -> list[Piece]:
            groups = session.deliveries.pieces, *(shift.out for shift in self.shifts)
            return [one for group in groups for one in group.values() if one not in self._callers]

        def holds() -> list[Held]:
            return [*session.holds, *self.holds]

        for held in holds():
            held.ending._set()
        for piece in running():
            if not piece.is_taken:
                piece.halt()
        await session.until(lambda: self.is_active or not (holds() or running()), self._drain_time)
        if self.is_active:
            return
        for piece in running():
            piece.halt()
        await asyncio.gather(*(held.revoke() for held in holds()))
        await session.until(lambda: not running(), GRACE)


class StateEvents:
    """The lifecycle events that one listener has not handled yet."""

    def __init__(self, client: Client) -> None:
        self.pending: deque[InstanceState] = deque(maxlen=MAX_EVENTS)
        self._client = client
        self._lifecycle = client.sessions.lifecycle
        self._is_handling = False

    async def open(self) -> None:
        self._lifecycle.listeners.add(self)
        self._client.streams.add(self.close)
        try:
            await self._client.sessions.register()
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
        if not self._client.is_inherited():
            self.pending.clear()
            self._client.streams.discard(self.close)
            self._lifecycle.listeners.discard(self)
            self._lifecycle.bell.ring()
