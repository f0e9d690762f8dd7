"""Opens a client's sessions on demand, and detects gossip-only nodes, which have none."""

from __future__ import annotations

import asyncio
import contextlib
import math
import os
import secrets
import socket
from collections import deque
from dataclasses import replace
from typing import Callable

from ...errors import BadArgument, Closed, Error, Indeterminate, NotFound, Unavailable
from ..common import process
from ..common.clock import monotonic
from ..common.fallbacks import NO_SESSIONS, Fallback
from ..common.shapes import encoded, ms
from ..common.validity import lease_clock
from ..common.waiting import Bell
from ..transport.http import Path, Reply, Request
from ..transport.nodes import Node
from ..transport.retries import Tries, is_committed, passes, stopped_node
from ..transport.transport import Transport
from . import pausing
from .options import SessionOptions
from .session import Session
from .window import Write

REOPEN_DELAY = 0.25  # A registered instance waits this long before it replaces an ended session.
START_TIME = 10.0  # A client with `start_offline` waits this long for its first session.
MAX_LAPSED = 100  # No call lasts for this many sessions.


def resend_of(request: Request, seen_index: int) -> Request:
    """Returns a write that takes effect only if the cluster can rule out that `request` has.

    `seen_index` dates from before `request` was sent. The key now outlives the session, so a queue
    must keep it for late attempts. A journal must still count it apart from the application's.
    """
    first = seen_index if request.resent_after is None else request.resent_after
    is_append = request.route in ("journals", "journal-batches")
    return replace(request, is_key_automatic=request.is_key_automatic and is_append,
                   resent_after=first)


class Sessions:
    def __init__(self, transport: Transport, options: SessionOptions) -> None:
        self.transport = transport
        self.options = options
        self.instance = options.instance or (
            f"{socket.gethostname()[:40]}-{os.getpid()}-{secrets.token_hex(4)}")
        self.full_name = f"{options.application}/{self.instance}"
        self.process: str | None = process.identity()
        self.observers: list[Callable[[Session], None]] = []  # They receive each new state.
        self.was_passivated = False  # This client made the instance passive.
        self.on_registered: Callable[[], None] = lambda: None
        self.latest: Session | None = None
        self.is_registered: bool = False
        self.is_followed = False  # It is registered, and a poll has reported its state.
        self.is_exiting = False
        self.has_managed_node = False  # It is the first address.
        self._runtime = transport.runtime
        self._bell = Bell()
        self._start_end = math.inf
        self._is_opening = False
        self._is_closed = False
        self._unclosed: set[asyncio.Task[None]] = set()
        self._lapsed: deque[Session] = deque(maxlen=MAX_LAPSED)  # They may still be open.
        # The key of an unanswered request to open a session, its time, and its `paused` field.
        self._pending: tuple[str, float, bool] | None = None
        for pool in transport.pools.values():
            pool.on_restart = self._on_node_restart

    def _on_node_restart(self) -> None:
        """A restarted node detects the exit of this process only after it has seen a renewal."""
        if self.latest:
            self.latest.renew_now()

    def is_starting(self) -> bool:
        """Returns whether a client with `start_offline` still expects its first session."""
        return (self.options.start_offline and self.options.enabled and not self.latest
                and not self._is_closed and NO_SESSIONS not in self.transport.fallbacks)

    def start_time_left(self) -> float:
        """Returns the rest of the start time, which begins when a session is first needed."""
        self._start_end = min(self._start_end, monotonic() + START_TIME)
        return max(self._start_end - monotonic(), 0)

    async def current(self, tries: Tries, *, optional: bool = False) -> Session | None:
        """Returns a valid session, or None if sessions are disabled.

        A gossip-only node counts as unavailable, unless `optional` accepts None in that case too.
        """
        while self.options.enabled:
            self._runtime.check_open()
            if self._is_closed:
                raise Closed("the client is closed")
            if (latest := self.latest) and latest.is_valid():
                return latest
            if optional and NO_SESSIONS in self.transport.fallbacks:
                break
            if self._is_opening:
                if not await self._bell.until(lambda: not self._is_opening, tries.left()):
                    raise Unavailable("no node opened a session within the timeout")
                continue
            node = self.transport.node
            try:
                await self._open_at(node, tries)
            except NotFound as error:
                if optional and not self.latest:
                    self.transport.fallbacks.begin(NO_SESSIONS)
                else:
                    await tries.after(node, Unavailable(str(error)))
            except Indeterminate as error:
                await tries.after(node, Unavailable(str(error)))
            except Error as error:
                if not tries.may_retry(error):
                    raise
                await tries.after(node, error)
        return None

    async def wait_for_support(self) -> None:
        """Waits until the fallback for a gossip-only node has ended."""
        await self.transport.fallbacks.wait_for_end(NO_SESSIONS, self._probe)

    async def _probe(self, node: Node) -> None:
        await self._bell.until(lambda: not self._is_opening)
        if not (self.latest and self.latest.is_valid()):
            await self._open_at(node, Tries(self.transport))

    async def required(self, feature: str, tries: Tries) -> Session:
        """Returns a valid session, or raises an error that says why `feature` is unavailable."""
        if session := await self.current(tries, optional=True):
            return session
        if not self.options.enabled:
            raise BadArgument(f"{feature} requires a session: remove sessions=False or "
                              "COTERIE_SESSIONS=false")
        raise Unavailable(f"{feature} requires a session, but the node is gossip-only: use a "
                          "node that runs without --gossip-only")

    async def _open_at(self, node: Node, tries: Tries) -> None:
        transport, options = self.transport, self.options
        # The cluster forgets the passive state of an unnamed instance along with its session.
        restores_passive = self.was_passivated and not options.instance
        self._is_opening = True
        self.start_time_left()
        try:
            # Validity counts from a key's first use, so an old key would yield a lapsed session.
            if not self._pending or lease_clock() > self._pending[1] + options.ttl / 2:
                is_paused = restores_passive or await pausing.starts_paused(
                    transport, options.follow_node, self.latest, tries.end)
                self._pending = secrets.token_hex(16), lease_clock(), is_paused
            key, sent, is_paused = self._pending
            request = Request("POST", "sessions", body=encoded({
                "key": key, "application": options.application, "instance": self.instance,
                "named": bool(options.instance), "tags": options.tags, "address": options.advertise,
                "ttl_ms": ms(options.ttl), "job_concurrency": options.job_concurrency,
                "paused": is_paused, "process": self.process}), path=Path.ALONE)
            opened = (await transport.attempt(node, request, tries.begin_attempt(),
                                              end=tries.end)).json
        except Error as error:
            if error.code == "session_ended":
                self._pending = None
            raise
        finally:
            self._is_opening = False
            self._bell.ring()
        self._pending = None
        transport.fallbacks.end(NO_SESSIONS)
        self._lapsed = deque((one for one in (*self._lapsed, self.latest)
                              if one and not one.is_close_confirmed), MAX_LAPSED)
        session = self.latest = Session(transport, opened, sent, is_paused=is_paused,
                                        process=self.process, on_change=self._notify)
        self._unclosed.add(session.closed)
        session.closed.add_done_callback(self._unclosed.discard)
        session.is_restoring, session.is_watched = restores_passive, self.is_registered
        session.maintain(pausing.follow_nodes(session, options.follow_node))
        if self._is_closed:
            session.end("the client was closed")
        session.check_valid()
        self._notify(session)

    def _notify(self, session: Session) -> None:
        # A new session at a passive node is active until the client has paused it.
        if self.is_registered and session.was_polled:
            self.is_followed |= session.is_node_active or not session.is_active
        for observe in self.observers:
            observe(session)

    async def write(self, request: Request, tries: Tries | None = None) -> Reply:
        """Executes a write exactly once, or at most once if sessions are disabled."""
        tries = tries or Tries(self.transport, urgent=True)
        feature = request.needs_session
        doubt: Indeterminate | None = None
        try:
            while session := await (self.required(feature, tries) if feature
                                    else self.current(tries)):
                node, seen_index = self.transport.node, session.seen_index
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
            return await self.transport.call(request, tries=tries)
        except Error as error:
            # A later error says nothing about the attempt in the earlier session.
            if doubt and not stopped_node(error):
                raise doubt from error
            raise

    async def resume(self, session: Session, write: Write, request: Request, tries: Tries) -> Reply:
        """Completes a write without an idempotency key that an application's thread has begun."""
        node = self.transport.node
        try:
            return await session.send(write, request, tries)
        except Error as error:
            if not passes(error):
                raise
            await tries.after(node, error)
        return await self.write(request, tries)

    async def _outlast_earlier_attempts(self, session: Session, tries: Tries) -> None:
        """Ensures that no delayed copy of a write can be executed after it has been resent."""
        for lapsed in list(self._lapsed):
            await lapsed.confirm_close(tries)
            with contextlib.suppress(ValueError):  # Another write has removed it.
                self._lapsed.remove(lapsed)
        await session.outlast_abandoned_writes(tries)

    async def register(self) -> None:
        """Opens a session, watches its state, and replaces it whenever it ends."""
        try:
            await self.watch(self.start_timeout())
        except Unavailable:
            if not self.options.start_offline or NO_SESSIONS in self.transport.fallbacks:
                raise
            self._keep_registered()

    def register_in_background(self) -> None:
        """Registers the instance without waiting, and reports why if that is impossible."""
        async def check() -> None:
            try:
                await self.required("reporting readiness", Tries(self.transport, math.inf))
            except Error as error:
                if not isinstance(error, Closed):
                    self._runtime.report(error)

        if not self._is_closed and not self._runtime.is_closed:
            self._runtime.spawn(check())
            self._keep_registered()

    async def watch(self, timeout: float | None = None) -> Session:
        """Registers the instance and returns its session, even with `start_offline`."""
        session = await self.required("registering the instance",
                                      Tries(self.transport, timeout, urgent=True))
        self._keep_registered()
        return session

    def start_timeout(self) -> float:
        """Returns how long a watch, a worker or a registration may take to reach the cluster."""
        transport = self.transport
        if self.options.start_offline:
            return min(transport.timeout, transport.attempt_time)
        return transport.timeout

    def _keep_registered(self) -> None:
        if not self.is_registered:
            self.is_registered = True
            self._runtime.keep_until_closed()
            self._runtime.spawn(self._stay_registered())
            self.on_registered()
            if self.latest:
                self.latest.is_watched = True
                self.latest.bell.ring()

    async def _stay_registered(self) -> None:
        while not self._is_closed:
            try:
                with contextlib.suppress(Closed, Unavailable):
                    tries = Tries(self.transport, math.inf)
                    if session := await self.current(tries, optional=True):
                        await session.until(lambda: False)
            except Error as error:
                refusal = Fallback(f"cannot register instance {self.instance} again: {error}",
                                   "it is not listed and does not learn of changes to its state")
                self.transport.fallbacks.begin(refusal)
                await self.transport.fallbacks.wait_for_end(refusal, self._probe)
            await self._runtime.pause(REOPEN_DELAY)

    async def close(self) -> None:
        self._is_closed = True
        if self.latest:
            self.latest.end("the client was closed")
        while self._unclosed:
            await asyncio.wait(self._unclosed)
