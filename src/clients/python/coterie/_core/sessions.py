"""Opens a client's sessions on demand, and detects clusters that do not support them."""

from __future__ import annotations

import asyncio
import contextlib
import math
import os
import secrets
import socket
from collections import deque
from dataclasses import replace
from typing import TYPE_CHECKING

from ..errors import BadArgument, Closed, Error, Indeterminate, NotFound, Unavailable
from . import pausing, process
from .fallbacks import NO_SESSIONS, Fallback
from .http import Reply, Request
from .lifecycle import Lifecycle
from .nodes import Node
from .retries import Tries, is_committed, passes
from .session import Session
from .shapes import encoded, ms
from .validity import lease_clock
from .waiting import Bell

if TYPE_CHECKING:
    from .client import Client

REOPEN_DELAY = 0.25  # A registered instance waits this long before it replaces an ended session.
MAX_LAPSED = 100  # No call lasts for this many sessions.
MAX_DIRECT_BODY = 64 << 10  # The loop sends larger bodies, because it also reads an early refusal.


def resend_of(request: Request, seen_index: int) -> Request:
    """Returns a write that takes effect only if the cluster can rule out that `request` has.

    `seen_index` dates from before `request` was sent. The key now outlives the session, so the
    cluster must keep it for late attempts.
    """
    first = seen_index if request.resent_after is None else request.resent_after
    return replace(request, is_key_automatic=False, resent_after=first)


class Sessions:
    def __init__(self, client: Client) -> None:
        self.instance = client.options.instance or (
            f"{socket.gethostname()[:40]}-{os.getpid()}-{secrets.token_hex(4)}")
        self.process: str | None = process.identity()
        self.lifecycle: Lifecycle = Lifecycle(client)
        self.latest: Session | None = None
        self.is_registered: bool = False
        self.is_exiting = False
        self._client = client
        self._bell = Bell()
        self._is_opening = False
        self._is_closed = False
        self._unclosed: set[asyncio.Task[None]] = set()
        self._lapsed: deque[Session] = deque(maxlen=MAX_LAPSED)  # They may still be open.
        # The key of an unanswered request to open a session, its time, and its `paused` field.
        self._pending: tuple[str, float, bool] | None = None

    async def current(self, tries: Tries) -> Session | None:
        """Returns a valid session, or None if sessions are disabled or unsupported."""
        while self._client.options.enabled:
            self._client.check_open()
            if self._is_closed:
                raise Closed("the client is closed")
            if (latest := self.latest) and latest.is_valid():
                return latest
            if NO_SESSIONS in self._client.fallbacks:
                break
            if self._client.is_off_loop():
                await self._client.move_to_loop()
                continue
            if self._is_opening:
                if not await self._bell.until(lambda: not self._is_opening, tries.left()):
                    raise Unavailable("no node opened a session within the timeout")
                continue
            node = self._client.node
            try:
                await self._open_at(node, tries)
            except NotFound as error:
                if self.latest:  # A cluster never loses the feature, so this node is not ready.
                    await tries.after(node, Unavailable(str(error)))
                else:
                    self._client.fallbacks.begin(NO_SESSIONS)
            except Indeterminate as error:
                await tries.after(node, Unavailable(str(error)))
            except Error as error:
                if not passes(error):
                    raise
                await tries.after(node, error)
        return None

    async def wait_for_support(self) -> None:
        """Waits until the fallback for a cluster without sessions has ended."""
        await self._client.fallbacks.wait_for_end(NO_SESSIONS, self._probe)

    async def _probe(self, node: Node) -> None:
        await self._bell.until(lambda: not self._is_opening)
        if not (self.latest and self.latest.is_valid()):
            await self._open_at(node, Tries(self._client, self._client.timeout))

    async def required(self, feature: str, tries: Tries) -> Session:
        """Returns a valid session, or raises an error that says why `feature` is unavailable."""
        if session := await self.current(tries):
            return session
        if not self._client.options.enabled:
            raise BadArgument(f"{feature} requires a session: remove sessions=False or "
                              "COTERIE_SESSIONS=false")
        raise Unavailable(f"{feature} requires a session, but the cluster does not support "
                          "sessions: upgrade all nodes to 0.4.0 or later")

    async def _open_at(self, node: Node, tries: Tries) -> None:
        client, options = self._client, self._client.options
        # The cluster forgets the passive state of an unnamed instance along with its session.
        restores_passive = self.lifecycle.was_passivated and not options.instance
        self._is_opening = True
        try:
            # Validity counts from a key's first use, so an old key would yield a lapsed session.
            if not self._pending or lease_clock() > self._pending[1] + options.ttl / 2:
                is_paused = restores_passive or await pausing.starts_paused(client, self.latest)
                self._pending = secrets.token_hex(16), lease_clock(), is_paused
            key, sent, is_paused = self._pending
            request = Request("POST", "sessions", body=encoded({
                "key": key, "application": options.application, "instance": self.instance,
                "named": bool(options.instance), "tags": options.tags, "address": options.advertise,
                "ttl_ms": ms(options.ttl), "job_concurrency": options.job_concurrency,
                "paused": is_paused, "process": self.process}))
            opened = (await client.attempt(node, request, tries.begin_attempt())).json
        except Error as error:
            if error.code == "session_ended":
                self._pending = None
            raise
        finally:
            self._is_opening = False
            self._bell.ring()
        self._pending = None
        if self.latest and not self.latest.is_close_confirmed:
            self._lapsed.append(self.latest)
        session = self.latest = Session(client, opened, sent, is_paused)
        self._unclosed.add(session.closed)
        session.closed.add_done_callback(self._unclosed.discard)
        self.lifecycle.is_restoring = restores_passive
        session.maintain(pausing.follow_nodes(session, self.lifecycle))
        if self._is_closed:
            session.end("the client was closed")
        session.check_valid()
        self.lifecycle.observe(session)

    async def write(self, request: Request, feature: str | None = None, *,
                    tries: Tries | None = None) -> Reply:
        """Executes a write exactly once. It needs no session unless `feature` names a reason."""
        tries = tries or Tries(self._client, self._client.timeout, urgent=True)
        if len(request.body) > MAX_DIRECT_BODY:
            await self._client.move_to_loop()
        doubt: Indeterminate | None = None
        try:
            while session := await (self.required(feature, tries) if feature
                                    else self.current(tries)):
                node, seen_index = self._client.node, session.seen_index
                if request.resent_after is not None:
                    await self._outlast_earlier_attempts(session, tries)
                try:
                    return await session.write(request, tries)
                except Indeterminate as error:
                    if not request.key or is_committed(error):
                        doubt = None
                        raise
                    request = resend_of(request, seen_index)
                    error.problem["resent_after"] = request.resent_after
                    if session.is_valid() or tries.left() <= 0:
                        raise
                    doubt = error
                except Error as error:
                    if not passes(error):
                        raise
                    await tries.after(node, error)
            return await self._client.call(request, tries=tries)
        except Error as error:
            if doubt:  # A later error says nothing about the attempt in the earlier session.
                raise doubt from error
            raise

    async def _outlast_earlier_attempts(self, session: Session, tries: Tries) -> None:
        """Ensures that no delayed copy of a write can be executed after it has been resent."""
        for lapsed in list(self._lapsed):
            await lapsed.confirm_close(tries)
            with contextlib.suppress(ValueError):  # Another write has removed it.
                self._lapsed.remove(lapsed)
        await session.outlast_abandoned_writes()

    async def register(self) -> Session:
        """Opens a session, watches its state, and replaces it whenever it ends."""
        session = await self.required("registering the instance",
                                      Tries(self._client, self._client.timeout, urgent=True))
        if not self.is_registered:
            self.is_registered = True
            self._client.keep_until_closed()
            self._client.spawn(self._stay_registered())
            session.bell.ring()
        return session

    async def _stay_registered(self) -> None:
        while not self._is_closed:
            try:
                with contextlib.suppress(Closed, Unavailable):
                    if session := await self.current(Tries(self._client, math.inf)):
                        await session.until(lambda: False)
            except Error as error:
                refusal = Fallback(f"cannot register instance {self.instance} again: {error}",
                                   "it is not listed and does not learn of changes to its state")
                self._client.fallbacks.begin(refusal)
                await self._client.fallbacks.wait_for_end(refusal, self._probe)
            await self._client.pause(REOPEN_DELAY)

    async def close(self) -> None:
        self._is_closed = True
        if self.latest:
            self.latest.end("the client was closed")
        while self._unclosed:
            await asyncio.wait(self._unclosed)
