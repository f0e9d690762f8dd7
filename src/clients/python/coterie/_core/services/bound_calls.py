"""Application functions that may run only while the instance is active."""

from __future__ import annotations

import itertools

from ...errors import Closed, Unavailable
from ..common.waiting import Bell, Signal
from ..session import handlers
from .client import Client


def _passive() -> Unavailable:
    return Unavailable("cannot run the function, because the instance is not active",
                       {"code": "passive"})


class BoundCall:
    """One admitted function, which a drain treats like a work item."""

    is_stopped_by_node = False

    def __init__(self, calls: BoundCalls, ticket: str) -> None:
        self.stop = Signal(lambda: False)
        self.is_taken = False
        self.is_settled = False
        self.closes_client = False  # The function is blocked until the client has closed.
        self._calls = calls
        self._ticket = ticket
        calls.client.work.add(self)

    def describe(self) -> str:
        return "a bound function"

    def begin(self) -> None:
        """Raises Unavailable if it is too late to start. Call it in the function's own context."""
        if self.stop.is_set() or not self._calls.client.lifecycle.is_accepting():
            raise _passive()
        self.is_taken = True
        handlers.enter(self)

    def finish(self) -> None:
        self.is_settled = True
        del self._calls.out[self._ticket]
        self._calls.bell.ring()
        self._calls.client.lifecycle.on_progress()

    def may_have_started(self) -> bool:
        return self.is_taken

    def halt(self) -> None:
        self.stop._set()

    def on_closing(self, client: object) -> None:
        if client is self._calls.client:
            self.closes_client = True
            self._calls.bell.ring()


class BoundCalls:
    """The part of a client that tracks its bound functions."""

    def __init__(self, client: Client) -> None:
        self.client = client
        self.out: dict[str, BoundCall] = {}
        self.bell = Bell()
        self._tickets = itertools.count()

    async def admit(self) -> BoundCall:
        """Returns a call that the caller must finish, or raises Unavailable or Closed."""
        client, lifecycle = self.client, self.client.lifecycle
        client.check_open()
        if not client.sessions.is_registered:
            await client.sessions.register()
        if not lifecycle.is_accepting():
            raise Closed("the client is closed") if lifecycle.is_closed else _passive()
        lifecycle.shifts.add(self)
        client.workers.add(self._drain)
        ticket = str(next(self._tickets))
        call = self.out[ticket] = BoundCall(self, ticket)
        return call

    async def _drain(self) -> None:
        await self.bell.until(
            lambda: all(call.closes_client or not call.is_taken for call in self.out.values()))
