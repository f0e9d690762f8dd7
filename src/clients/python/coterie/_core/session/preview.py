"""Follows the health of a managed node's instance without a session, until it is registered.

See "Report health" in docs/reference/session-protocol.md.
"""

from __future__ import annotations

import asyncio
import mmap
import struct
from typing import Callable

from ...errors import Error
from ..common.clock import monotonic
from ..transport.http import Path, Request
from .sessions import Sessions

INTERVAL = 1.0
RETRY_DELAY = 0.25
MAX_AGE = 5.0  # An older record comes from a parent process that has exited or is frozen.

# The time of the latest attempt, whether it succeeded, and whether the instance is in service.
_RECORD = struct.Struct("d??")


class Preview:
    """The record is in shared memory, so a forked child sees what its parent learns later."""

    def __init__(self, sessions: Sessions, parent: Preview | None = None) -> None:
        self._sessions = sessions
        self._memory: mmap.mmap | None = parent._memory if parent else None
        self._is_in_service: bool | None = None

    def is_in_service(self) -> bool | None:
        """Returns None unless the preview applies. This method is thread-safe."""
        record = self._record()
        return record[1] if record else None

    def has_quorum(self) -> bool:
        """This method is thread-safe."""
        record = self._record()
        return bool(record and record[0])

    def _record(self) -> tuple[bool, bool] | None:
        if self._memory is None or self._sessions.is_followed:
            return None
        time, has_quorum, is_in_service = _RECORD.unpack(self._memory[:])
        return (has_quorum, is_in_service) if time and monotonic() - time < MAX_AGE else None

    async def start(self, is_health_checked: Callable[[], bool]) -> None:
        """Returns after the first attempt, and continues in the background.

        A process that is registered but serves no health checks may fork workers that do, so the
        attempts continue for them.
        """
        sessions = self._sessions
        if sessions.options.enabled:
            self._memory = mmap.mmap(-1, _RECORD.size)
            await self._update(self._memory, lambda: sessions.is_followed and is_health_checked())

    async def _update(self, memory: mmap.mmap, is_over: Callable[[], bool]) -> None:
        def repeat() -> None:
            if not (runtime.is_closed or runtime.is_inherited() or is_over()):
                runtime.spawn(self._update(memory, is_over))

        transport = self._sessions.transport
        runtime = transport.runtime
        request = Request("GET", "instances", self._sessions.full_name, needs_quorum=True,
                          path=Path.ALONE)
        timing = transport.timing_of_attempt(request, transport.attempt_time)
        try:
            # This bypasses the failover, because a failure here must not move any call.
            state = (await transport.pools[transport.nodes[0]].exchange(request, timing)).json
            self._is_in_service = not state.get("passive") and bool(state.get("node_active"))
            has_quorum = True
        except Error:
            has_quorum = False
        if self._is_in_service is not None:
            memory[:] = _RECORD.pack(monotonic(), has_quorum, self._is_in_service)
        asyncio.get_running_loop().call_later(INTERVAL if has_quorum else RETRY_DELAY, repeat)
