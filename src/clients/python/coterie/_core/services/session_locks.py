"""Locks, semaphore permits and leaderships that belong to a session."""

from __future__ import annotations

import asyncio
import math
from dataclasses import dataclass

from ...errors import Busy, Error, Indeterminate, LockLost, Unavailable
from ..common.clock import monotonic
from ..common.runtime import log
from ..common.shapes import ms
from ..session.session import Session
from ..session.window import Write
from ..transport.http import Path, Request
from ..transport.retries import Tries, is_committed, passes
from . import holds
from .client import Client

RECALL_TIME = 2.0  # A node has this long to return a cached grant to a caller that does not wait.


@dataclass
class Claim:
    """A lock request. `index` and `granted` come from its response, which later states override."""

    session: Session
    name: str
    number: int
    index: int = 0
    granted: str | None = None

    def fence(self) -> str | None:
        is_overridden = self.session.index >= self.index
        return self.session.locks.get(self.number) if is_overridden else self.granted

    def is_gone(self) -> bool:
        return self.session.index >= self.index and self.number not in self.session.locks

    async def withdraw(self) -> bool | None:
        """Releases or voids the request. Returns whether it held the lock, if that is known."""
        request = Request("DELETE", "session/locks", self.name, {"request": self.number},
                          path=Path.URGENT)
        try:
            return bool((await self.session.persist(request)).json["released"])
        except Error as error:
            was_accepted = self.index or self.number in self.session.locks
            if was_accepted and not is_committed(error):  # Renewals would keep the lock forever.
                self.session.lapse(f"the release of lock {self.name} was refused: {error}")
            elif self.session.is_valid():
                log.warning("cannot release lock %s; it will be freed when the session ends: %s",
                            self.name, error)
            return None


class SessionHeld(holds.Held):
    def __init__(self, client: Client, claim: Claim, fence: int, delay: float) -> None:
        super().__init__(client, claim.name, fence)
        self._claim = claim
        self._session = claim.session
        self._delay = delay
        self._why = claim.session.end_reason
        self._session.holds.add(self)

    def valid_for(self) -> float:
        return 0.0 if self._is_let_go or self.lost.is_set() else self._session.validity.left()

    def _has_run_out(self) -> bool:
        return not self._is_let_go and not self._session.is_valid()

    def on_state(self) -> None:
        if self._claim.is_gone():
            self.lose("an operator broke it")

    def lose(self, reason: str) -> None:
        self._why = reason
        self.lost._set()
        self.ending._set()
        self._detach()

    def _detach(self) -> None:
        self._session.holds.discard(self)
        if self.ending.is_set():  # A drain or `revoke` may be waiting.
            self._session.bell.ring()
        self._client.streams.discard(self._close)

    async def release(self) -> None:
        if self._client.is_inherited():
            return
        if self in self._session.holds and not self._session.is_valid():
            self.lose(self._session.end_reason)
        self._is_let_go = True
        self._detach()
        try:
            await self._free(self._client.transport.timeout)
        finally:
            self._client.holders.locks.discard(self)
        self._owner = None
        if self.lost.is_set():
            raise LockLost(f"lock {self.name} was lost: {self._why}")

    async def revoke(self) -> None:
        """Takes the lock from its holder. Its delay applies unless the holder releases it."""
        async def free_after_delay() -> None:
            await self._session.until(lambda: self._is_let_go, self._delay)
            await self._free(self._client.transport.timeout)

        if self in self._session.holds:
            self.lose("the instance became passive")
            freeing = self._client.spawn(free_after_delay())
            if not self._delay:
                await asyncio.wait([freeing])

    async def _close(self) -> None:
        if self in self._session.holds:
            self.lose("the client was closed")
            if self._delay:  # Closing the session frees the lock too, but applies the delay.
                await self._free(self._client.transport.patience)

    async def _free(self, timeout: float) -> None:
        """The release continues in the background after a timeout or cancellation."""
        async def withdraw() -> None:
            if await self._claim.withdraw() is False and not self.lost.is_set():
                self.lose("an operator broke it")

        if not self._session.is_valid():
            return
        self._releasing = self._releasing or self._client.spawn(withdraw())
        await asyncio.wait([self._releasing], timeout=timeout)
        if not self._releasing.done():
            log.warning("the release of lock %s is not confirmed yet; retrying", self.name)


async def acquire(client: Client, request: Request, fallback: Request,
                  wait: float | None) -> holds.Held:
    """Acquires a lock with `request` in a session, or with `fallback` if there are no sessions."""
    ms(wait)  # This raises BadArgument for an invalid duration.
    end = math.inf if wait is None else monotonic() + wait

    def new_tries() -> Tries:
        return Tries(client.transport, urgent=True,
                     refusal_deadline=end + holds.ELECTION_TIME + client.transport.attempt_time)

    tries = new_tries()
    while True:
        session = await client.sessions.current(tries)
        if not session:
            if held := await _without_session(client, fallback,
                                              wait and max(end - monotonic(), 0)):
                return held
            tries = new_tries()
            continue
        node = client.transport.node
        try:
            claim = await _submit(session, request, tries)
            try:
                left = RECALL_TIME if wait == 0 else end - monotonic()
                fence = await _await_grant(claim, left)
            finally:
                tries = new_tries()  # The time spent waiting is not part of the call's timeout.
            if fence:
                delay = (request.query.get("delay_ms") or 0) / 1000
                return SessionHeld(client, claim, int(fence), delay)
            if monotonic() >= end and session.is_active:
                raise Busy(f"lock {claim.name} is held by another owner")
        except Error as error:
            is_inactive = error.code == "passive" and (is_committed(error) or not session.is_active)
            if is_inactive or not passes(error):
                raise
            if client.sessions.is_exiting:  # A daemon thread must not get the lock during exit.
                await client.runtime.pause(math.inf)
            await tries.after(node, error)


async def _without_session(client: Client, request: Request,
                           wait: float | None) -> holds.Held | None:
    """Acquires a request-bound lock, or returns None if the cluster gains sessions first."""
    if not client.options.enabled:
        return await holds.acquire(client, request, wait)
    acquiring = client.spawn(holds.acquire(client, request, wait))
    support = client.spawn(client.sessions.wait_for_support())
    try:
        await asyncio.wait([acquiring, support], return_when=asyncio.FIRST_COMPLETED)
    except asyncio.CancelledError:
        if acquiring.done() and not acquiring.cancelled() and not acquiring.exception():
            client.spawn(acquiring.result().release())
        raise
    finally:
        support.cancel()
        is_withdrawn = acquiring.cancel()
    return None if is_withdrawn or acquiring.cancelled() else acquiring.result()


async def _submit(session: Session, request: Request, tries: Tries) -> Claim:
    assert request.name is not None
    write = Write(request)
    await session.reserve(write, tries)
    claim = Claim(session, request.name, write.number)
    try:
        reply = await session.send(write, request, tries)
    except asyncio.CancelledError:
        session.runtime.spawn(claim.withdraw())
        raise
    except Indeterminate as error:
        session.runtime.spawn(claim.withdraw())
        cause = error.__cause__
        if isinstance(cause, Error) and not isinstance(cause, Indeterminate):
            raise cause from None
        raise Unavailable(f"cannot acquire lock {claim.name}: {cause}") from None
    claim.index, claim.granted = reply.index, reply.json["fence"]
    return claim


async def _await_grant(claim: Claim, timeout: float) -> str | None:
    """Returns the fencing token, or None if the wait has ended without the lock."""
    session = claim.session
    session.lock_waiters += 1
    if not claim.fence() or not session.is_polling:
        session.bell.ring()
    try:
        await session.until(lambda: claim.fence() or claim.is_gone(), timeout)
    except asyncio.CancelledError:
        session.runtime.spawn(claim.withdraw())
        raise
    finally:
        session.lock_waiters -= 1
    # A drain that has already begun would miss a lock that was granted just before it.
    if claim.fence() and (session.is_active or session.index < claim.index):
        return claim.fence()
    if not claim.is_gone():
        await asyncio.wait([session.runtime.spawn(claim.withdraw())],
                           timeout=session.transport.attempt_time)
    return None
