"""The sequence numbers of a session's writes."""

from __future__ import annotations

import itertools
import math
import time
from typing import TYPE_CHECKING, Callable

from .waiting import Bell

if TYPE_CHECKING:
    from .client import Client


class Write:
    """One write of a session. Its number is 0 until `Window.begin` assigns one."""

    def __init__(self) -> None:
        self.number = 0
        self.direct_since = math.inf  # It is finite while an application's thread sends the write.


class Window:
    """Numbers writes, and tracks which of them are resolved. Only `until` needs the event loop.

    Application threads use the window in direct calls, where a signal handler can raise, block or
    write at any point. It therefore has no lock, and each statement leaves it consistent.
    """

    def __init__(self, client: Client, size: int) -> None:
        self.size = size
        self.waiters = 0
        self._client = client
        self._bell = Bell()
        self._numbers = itertools.count(1)
        self._last = 0  # A number that has been assigned. After a race, it is not the highest.
        self._unresolved: dict[Write, int] = {}  # Each value is at most the write's number.
        self._abandoned = {0}

    def begin(self, write: Write) -> None:
        if self._client.is_off_loop():
            write.direct_since = time.monotonic()
        # The write is registered first, so that no other thread acknowledges its new number.
        self._unresolved[write] = self._last + 1
        write.number = self._unresolved[write] = self._last = next(self._numbers)

    def resolve(self, write: Write) -> None:
        self._unresolved.pop(write, None)
        self.notify()

    def abandon(self, write: Write) -> None:
        """Gives up a write with an unknown outcome, unless it is already resolved."""
        if write in self._unresolved:
            self._abandoned.add(write.number)
            self._abandoned.difference_update(sorted(self._abandoned)[:-1])
        self.resolve(write)

    def abandon_stalled(self, age: float) -> None:
        """Gives up the direct calls whose threads are stuck, e.g. in a signal handler."""
        for write in self._unresolved.copy():
            if time.monotonic() - write.direct_since > age:
                self.abandon(write)

    def __contains__(self, write: Write) -> bool:
        return write in self._unresolved

    def abandoned(self) -> int:
        return max(self._abandoned)

    def acknowledged(self) -> int:
        last = max(self._last, *self._abandoned)
        unresolved = self._unresolved.copy()
        return min(unresolved.values()) - 1 if unresolved else last

    def used(self) -> int:
        return self._last - self.acknowledged() if self._unresolved else 0

    def notify(self) -> None:
        if self.waiters:
            self._client.call_on_loop(self._bell.ring)

    async def until(self, condition: Callable[[], object], timeout: float | None = None) -> bool:
        self.waiters += 1
        try:
            return await self._bell.until(condition, timeout)
        finally:
            self.waiters -= 1
