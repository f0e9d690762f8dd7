"""Follows an instance's health without a session, until the instance is registered.

See "Report health" in docs/reference/session-protocol.md.
"""

from __future__ import annotations

import asyncio
import contextlib
import mmap
import struct

from ...errors import Error
from ..common.clock import monotonic
from ..common.fallbacks import NO_SESSIONS
from ..transport.http import NODE_SHARE, Path, Request, Timing
from ..transport.nodes import Node
from .session import Session
from .sessions import Sessions

INTERVAL = 1.0
RETRY_DELAY = 0.25
MAX_LATENESS = 4.0  # A later record comes from a parent process that has exited or is frozen.

# The time at which the record expires, whether the latest attempt succeeded, and whether the
# instance is in service.
_RECORD = struct.Struct("d??")


class Preview:
    """The record is in shared memory, so a forked child can see what its parent learns later."""

    def __init__(self, sessions: Sessions) -> None:
        self._sessions = sessions
        self._transport = sessions.transport
        self._node = self._transport.node
        self._memory: mmap.mmap | None = None
        self._is_in_service: bool | None = None
        self._is_health_checked = False
        self._is_name_refused = False
        self._first_attempt: asyncio.Task[None] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._transport.on_answer = self.start
        sessions.observers.append(self._on_session)

    def inherit(self, parent: Preview) -> None:
        """Leaves the attempts to the parent process."""
        self._memory, self._transport.on_answer = parent._memory, None

    def is_in_service(self) -> bool | None:
        """Returns None unless the preview applies. This method is thread-safe."""
        record = self._record()
        return record[1] if record and self._sessions.options.enabled else None

    def is_ready(self) -> bool:
        """This method is thread-safe."""
        return self._record() == (True, True)

    def _record(self) -> tuple[bool, bool] | None:
        if self._memory is None or self._sessions.is_followed:
            return None
        end, has_quorum, is_in_service = _RECORD.unpack(self._memory[:])
        return (has_quorum, is_in_service) if monotonic() < end else None

    async def start(self, node: Node, timeout: float | None = None) -> None:
        """Starts at `node` unless it has started, and waits for the end of the first attempt."""
        self._begin(node)
        if self._first_attempt:
            await asyncio.wait([self._first_attempt], timeout=timeout)

    def on_health_check(self) -> None:
        """Shortens the interval, and starts the preview if no session will replace it."""
        self._is_health_checked = True
        if self._timer:
            self._schedule(INTERVAL)
        elif not self._sessions.options.enabled:
            self._begin(self._transport.node)

    def _on_session(self, _: Session) -> None:
        """A session has newer knowledge. After a health check, its first poll is about to come."""
        if self._memory and not (self._sessions.has_managed_node or self._is_health_checked):
            self._is_in_service, self._memory[:] = None, bytes(_RECORD.size)

    def _begin(self, node: Node) -> None:
        if self._memory is None and not self._transport.runtime.is_closed:
            self._node, self._memory = node, mmap.mmap(-1, _RECORD.size)
            self._first_attempt = self._transport.runtime.spawn(self._update())

    def _schedule(self, delay: float) -> None:
        def repeat() -> None:
            self._timer, runtime = None, self._transport.runtime
            # A registered process that serves no health checks may fork workers that do.
            is_over = self._sessions.is_followed and self._is_health_checked
            if not (runtime.is_closed or runtime.is_inherited() or is_over):
                runtime.spawn(self._update())

        if self._timer:
            self._timer.cancel()
        self._timer = asyncio.get_running_loop().call_later(delay, repeat)

    async def _update(self) -> None:
        sessions, has_quorum = self._sessions, False
        is_paused = not sessions.has_managed_node and sessions.latest and sessions.latest.is_valid()
        if is_paused:
            self._is_in_service = None
        elif (is_in_service := await self._attempt()) is not None:
            self._is_in_service, has_quorum = is_in_service, True
        delay = sessions.options.ttl / 3
        if sessions.has_managed_node or self._is_health_checked:
            delay = INTERVAL if has_quorum or is_paused else RETRY_DELAY
        end = 0 if self._is_in_service is None else monotonic() + delay + MAX_LATENESS
        assert self._memory
        self._memory[:] = _RECORD.pack(end, has_quorum, self._is_in_service)
        self._transport.on_answer = None
        self._schedule(delay)

    async def _attempt(self) -> bool | None:
        """Returns whether the instance is in service, or None unless the node has a quorum."""
        sessions, nodes = self._sessions, self._transport.nodes
        is_pinned = sessions.has_managed_node or sessions.options.follow_node
        node = nodes[0] if is_pinned else self._node
        with contextlib.suppress(Error):
            if (is_in_service := await self._ask(node)) is not None:
                return is_in_service
        self._node = nodes[(nodes.index(node) + 1) % len(nodes)]
        return None

    async def _ask(self, node: Node) -> bool | None:
        sessions, transport = self._sessions, self._transport
        timing = Timing(int(transport.attempt_time * NODE_SHARE * 1000), transport.attempt_time)
        # This bypasses the failover, because a failure here must not move any call.
        exchange = transport.pools[node].exchange
        if (sessions.options.instance and sessions.options.enabled and not self._is_name_refused
                and NO_SESSIONS not in transport.fallbacks):
            request = Request("GET", "instances", sessions.full_name, needs_quorum=True,
                              path=Path.ALONE)
            try:
                state = (await exchange(request, timing)).json
                return not state.get("passive") and bool(state.get("node_active"))
            except Error as error:
                if error.code != "not_allowed":
                    raise
                self._is_name_refused = True
        status = await transport.addresses.check(node)
        return status.get("state") == "active" if status.get("quorum") else None
