"""Locks, semaphore permits and leaderships that belong to a session."""

from __future__ import annotations

import asyncio
import math
import ssl
from typing import Callable

from ...errors import Busy, Error, Indeterminate, LockLost, Unavailable
from ..common.clock import monotonic
from ..common.runtime import log
from ..common.waiting import Bell
from ..session.session import Session
from ..session.window import Write
from ..transport.http import Path, Reply, Request
from ..transport.retries import Tries, is_committed, passes, stopped_node
from . import holds
from .client import Client

RECALL_TIME = 2.0  # A node has this long to return a cached grant to a caller that does not wait.
CAMPAIGN_BACKOFF = 0.25


class Claim:
    """A lock request. `index` and `granted` come from its response, which later states override."""

    def __init__(self, session: Session, request: Request) -> None:
        self.session = session
        self.name = request.name or ""
        self.delay: float = (request.query.get("delay_ms") or 0) / 1000
        self.write = Write(request)
        self.index = 0
        self.granted: str | None = None
        self.is_submitted = False  # The event loop is responsible for it, and not a blocked thread.

    def on_reply(self, reply: Reply) -> None:
        self.index, self.granted = reply.index, reply.json["fence"]

    def fence(self) -> str | None:
        is_overridden = self.session.index >= self.index
        return self.session.locks.get(self.write.number) if is_overridden else self.granted

    def is_gone(self) -> bool:
        return self.session.index >= self.index and self.write.number not in self.session.locks

    def withdrawal(self) -> Request:
        return Request("DELETE", "session/locks", self.name, {"request": self.write.number},
                       path=Path.URGENT)

    def abandon(self) -> None:
        """Voids the request after its thread was interrupted."""
        if not self.is_submitted:
            self.session.window.abandon(self.write)
            if self.write.number:
                self.session.runtime.spawn(self.withdraw())

    async def withdraw(self, begun: Write | None = None) -> bool | None:
        """Releases or voids the request. Returns whether it held the lock, if that is known."""
        try:
            return bool((await self.session.persist(self.withdrawal(), begun)).json["released"])
        except Error as error:
            was_accepted = self.index or self.write.number in self.session.locks
            if was_accepted and not is_committed(error):  # Renewals would keep the lock forever.
                self.session.lapse(f"the release of lock {self.name} was refused: {error}")
            elif self.session.is_valid():
                log.warning("cannot release lock %s; it will be freed when the session ends: %s",
                            self.name, error)
            return None


class SessionHeld(holds.Held):
    """The blocking client creates and releases it in the application's thread.

    Only `free_in_background` and the coroutines need the event loop.
    """

    def __init__(self, client: Client, claim: Claim, fence: str) -> None:
        self.claim = claim
        self.is_free = False  # The release has been confirmed, or has ended the session.
        self.is_released_twice = False  # One of two releases then finds the lock already free.
        self._session = claim.session
        self._why = claim.session.end_reason
        super().__init__(client, claim.name, int(fence))
        self._session.holds.add(self)

    def valid_for(self) -> float:
        return 0.0 if self._is_let_go or self.lost.is_set() else self._session.validity.left()

    def _has_run_out(self) -> bool:
        return not self._is_let_go and not self._session.is_valid()

    def on_state(self) -> None:
        if self.claim.is_gone():
            self.lose("an operator broke it")

    def lose(self, reason: str) -> None:
        self._why = reason
        self.lost._set()
        self.ending._set()
        self._detach()

    def _detach(self) -> None:
        self._session.holds.discard(self)
        if self.ending.is_set():  # A drain or `revoke` may be waiting.
            self._client.runtime.on_loop(self._session.bell.ring)
            self._client.runtime.on_loop(self._client.lifecycle.on_progress)
        self._client.streams.discard(self._close)

    def let_go(self) -> bool:
        """Stops reporting the lock as held. Returns whether nothing else has begun to free it."""
        if self in self._session.holds and not self._session.is_valid():
            self.lose(self._session.end_reason)
        is_first = self in self._session.holds
        self._is_let_go = True
        self._detach()
        return is_first

    def on_released(self, was_held: bool | None) -> None:
        self.is_free = True
        if was_held is False and not (self.is_released_twice or self.lost.is_set()):
            self.lose("an operator broke it")

    def finish(self) -> None:
        """Ends a call of `release`, and raises LockLost if the hold has not lasted."""
        self._client.holders.locks.pop(self, None)
        self._owner = None
        if self.lost.is_set():
            raise LockLost(f"lock {self.name} was lost: {self._why}")

    async def release(self, timeout: float | None = None) -> None:
        if self._client.is_inherited():
            return
        self.let_go()
        try:
            await self._free(self._client.transport.timeout if timeout is None else timeout)
        finally:
            self._client.holders.locks.pop(self, None)
        self.finish()

    async def revoke(self) -> None:
        """Takes the lock from its holder. Its delay applies unless the holder releases it."""
        async def free_after_delay() -> None:
            await self._session.until(lambda: self._is_let_go, self.claim.delay)
            await self._free(self._client.transport.timeout)

        if self in self._session.holds:
            self.lose("the instance became passive")
            freeing = self._client.spawn(free_after_delay())
            if not self.claim.delay:
                await asyncio.wait([freeing])

    async def _close(self) -> None:
        if self in self._session.holds:
            self.lose("the client was closed")
            if self.claim.delay:  # Closing the session frees the lock too, but applies the delay.
                await self._free(self._client.transport.patience)

    def free_in_background(self, begun: Write | None = None) -> asyncio.Task[None]:
        """Starts the release, or continues the one that an application's thread has begun."""
        async def withdraw() -> None:
            # An interrupted thread may have dropped the response after resolving its write.
            is_repeated = begun and begun.number and begun not in self._session.window
            was_held = await self.claim.withdraw(begun)
            self.on_released(None if is_repeated else was_held)

        if begun and self._releasing:
            self._session.window.abandon(begun)
        self._releasing = self._releasing or self._client.spawn(withdraw())
        return self._releasing

    async def _free(self, timeout: float) -> None:
        """The release continues in the background after a timeout or cancellation."""
        if self._session.is_valid() and not self.is_free:
            done, _ = await asyncio.wait([self.free_in_background()], timeout=timeout)
            if not done:
                log.warning("the release of lock %s is not confirmed yet; retrying", self.name)


def hold_at_once(client: Client, claim: Claim, holder: object) -> SessionHeld | None:
    """Takes a granted lock in the application's thread, or returns None if the loop must decide.

    The hold is registered before the checks, so any later change on the event loop affects it.
    """
    if not claim.granted:
        return None
    held, session = SessionHeld(client, claim, claim.granted), claim.session
    held.holder = holder
    if not (claim.fence() and session.is_active and session.is_valid()
            and not client.lifecycle.is_closed):
        held.lose("it was not handed out")
        return None
    if not session.is_polling:
        session.is_polling = True  # Further holds need not wake the loop again.
        client.runtime.schedule(session.bell.ring)
    return held


async def acquire(client: Client, request: Request, fallback: Request, wait: float | None,
                  begun: Claim | None = None, spent: float = 0) -> holds.Held:
    """Acquires a lock with `request` in a session, or with `fallback` if sessions are disabled.

    It continues a request on which an application's thread has spent some seconds already. A
    campaign without a time limit outlasts any outage once the cluster has accepted it.
    """
    outlasts_outages = False

    def on_accepted() -> None:
        nonlocal outlasts_outages
        outlasts_outages = fallback.route == "elections" and wait in (None, math.inf)

    while True:
        try:
            return await _acquire(client, request, fallback, wait, begun, spent, on_accepted)
        except Unavailable as error:
            if (not outlasts_outages or error.code == "passive"
                    or isinstance(error.__cause__, ssl.SSLCertVerificationError)):
                raise
            log.warning("the campaign in election %s continues when the cluster is available "
                        "again: %s", request.name, error)
        begun, spent = None, 0
        await client.runtime.pause(CAMPAIGN_BACKOFF)


async def _acquire(client: Client, request: Request, fallback: Request, wait: float | None,
                   begun: Claim | None, spent: float,
                   on_accepted: Callable[[], None]) -> holds.Held:
    end = math.inf if wait is None else monotonic() + wait - spent

    def new_tries() -> Tries:
        return Tries(client.transport, urgent=True,
                     refusal_deadline=end + holds.ELECTION_TIME + client.transport.attempt_time)

    tries = new_tries()
    tries.end -= spent
    while True:
        session = begun.session if begun else await client.sessions.current(tries)
        if not session:
            return await holds.acquire(client, fallback, wait and max(end - monotonic(), 0),
                                       on_accepted)
        node, claim, begun = client.transport.node, begun or Claim(session, request), None
        try:
            await _submit(claim, request, tries)
            on_accepted()
            try:
                left = RECALL_TIME if wait == 0 else end - monotonic()
                fence = await _await_grant(claim, left)
            finally:
                tries = new_tries()  # The time spent waiting is not part of the call's timeout.
            if fence:
                return SessionHeld(client, claim, fence)
            if monotonic() >= end and session.is_active:
                raise Busy(f"lock {claim.name} is held by another owner")
        except Error as error:
            is_inactive = error.code == "passive" and (is_committed(error) or not session.is_active)
            if is_inactive or not passes(error):
                raise
            if client.sessions.is_exiting:  # A daemon thread must not get the lock during exit.
                await client.runtime.pause(math.inf)
            await tries.after(node, error)


async def _submit(claim: Claim, request: Request, tries: Tries) -> None:
    session, claim.is_submitted = claim.session, True
    try:
        if not claim.index:
            claim.on_reply(await session.write(request, tries, claim.write))
    except asyncio.CancelledError:
        if claim.write.number:
            session.runtime.spawn(claim.withdraw())
        raise
    except Indeterminate as error:
        session.runtime.spawn(claim.withdraw())
        cause = error.__cause__
        if isinstance(cause, Error) and not isinstance(cause, Indeterminate):
            raise cause from None
        raise Unavailable(f"cannot acquire lock {claim.name}: {cause}") from None
    except Error as error:
        if stopped_node(error):
            session.runtime.spawn(claim.withdraw())
        raise


async def _await_grant(claim: Claim, timeout: float) -> str | None:
    """Returns the fencing token, or None if the wait has ended without the lock."""
    session = claim.session
    bell = session.lock_waiters[claim.write.number] = Bell()
    if not claim.fence() or not session.is_polling:
        session.bell.ring()
    try:
        await session.until(lambda: claim.fence() or claim.is_gone(), timeout, bell)
    except asyncio.CancelledError:
        session.runtime.spawn(claim.withdraw())
        raise
    finally:
        del session.lock_waiters[claim.write.number]
    # A drain that has already begun would miss a lock that was granted just before it.
    if claim.fence() and (session.is_active or session.index < claim.index):
        return claim.fence()
    if not claim.is_gone():
        await asyncio.wait([session.runtime.spawn(claim.withdraw())],
                           timeout=session.transport.attempt_time)
    return None
