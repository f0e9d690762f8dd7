"""Lets a client with `start_offline` start without a quorum.

See "Start without a quorum" in docs/reference/session-protocol.md.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import deque

from ...errors import Error, Exists, Indeterminate, Unavailable
from ..common.runtime import log
from ..common.shapes import Json
from ..common.waiting import Bell
from ..transport.http import Path, Request
from ..transport.retries import Tries, passes
from .sessions import Sessions

MAX_DEFERRED = 1_000
RETRY_DELAY = 1.0


class Startup:
    def __init__(self, sessions: Sessions) -> None:
        self._sessions = sessions
        self._transport = sessions.transport
        self._runtime = sessions.transport.runtime
        self._deferred: deque[Request] = deque()
        self._sender: asyncio.Task[None] | None = None
        self._bell = Bell()

    async def declare(self, request: Request) -> Json | None:
        """Sends an idempotent write, or keeps it for later and returns None."""
        if await self._is_alone() and len(self._deferred) < MAX_DEFERRED:
            self._deferred.append(request)
            if len(self._deferred) == 1:
                self._runtime.keep_until_closed()
                self._sender = self._runtime.spawn(self._send_deferred())
            return None
        return await self.write(request)

    async def write(self, request: Request) -> Json:
        """Sends a write that must not overtake the deferred ones."""
        if self._deferred and not await self._bell.until(
                lambda: not self._deferred, Tries(self._transport).left()):
            raise Unavailable("no node accepted the writes deferred at startup within the timeout")
        return await self._send(request)

    async def _send(self, request: Request, tries: Tries | None = None) -> Json:
        reply = (await self._sessions.write(request, tries)).json
        if (request.method, request.route) == ("PUT", "jobs") and reply.get("warning"):
            log.warning("job %s: %s", request.name, reply["warning"])
        return reply

    def discard(self) -> None:
        """Gives up the deferred writes because the client is closing."""
        if self._sender:
            self._sender.cancel()
        while self._deferred:
            request = self._deferred.popleft()
            log.warning("the client is closing, and discards the deferred declaration of %s %s, "
                        "which the cluster has not confirmed",
                        "job" if request.route == "jobs" else "queue", request.name)
        self._bell.ring()

    async def _is_alone(self) -> bool:
        sessions, transport = self._sessions, self._transport
        self._runtime.check_open()
        if sessions.is_starting() and not self._deferred:
            wait = min(max(sessions.start_time_left(), transport.attempt_time), transport.timeout)
            with contextlib.suppress(Unavailable):
                await sessions.current(Tries(transport, wait, urgent=True), optional=True)
        return sessions.is_starting()

    async def _send_deferred(self) -> None:
        while self._deferred:
            request = self._deferred[0]
            try:
                await self._send(request, Tries(self._transport, urgent=True, in_background=True))
            except Error as error:
                if passes(error) or isinstance(error, Indeterminate):
                    await self._runtime.pause(RETRY_DELAY)
                    continue
                if not isinstance(error, Exists):
                    self._runtime.report(Error(
                        f"{request.method} {request.route}/{request.name!s}, which was deferred at "
                        f"startup, has failed: {error}", {**error.problem, "code": error.code}),
                        recurs=False)
            self._deferred.popleft()
        self._bell.ring()


async def may_start_alone(sessions: Sessions) -> bool:
    """Waits until the instance may start without a session, or returns False once it has one."""
    transport = sessions.transport
    request = Request("GET", "instances", sessions.full_name, path=Path.ALONE)
    await transport.runtime.pause(sessions.start_time_left())
    has_own_node = sessions.has_managed_node or sessions.options.follow_node
    only_at = transport.nodes[0] if has_own_node else None
    while sessions.is_starting():
        with contextlib.suppress(Error):
            tries = Tries(transport, 2 * transport.attempt_time)
            state = (await transport.call(request, tries=tries, only_at=only_at)).json
            if not state["passive"] and state.get("node_active"):
                break
        await transport.runtime.pause(RETRY_DELAY)
    return sessions.is_starting()
