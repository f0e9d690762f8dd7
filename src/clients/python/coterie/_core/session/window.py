"""The sequence numbers of a session's writes."""

from __future__ import annotations

import asyncio
import itertools
import math
from collections import Counter, OrderedDict
from typing import Callable

from ..common.clock import monotonic
from ..common.waiting import Bell
from ..transport.failover import Failover
from ..transport.http import Path, Request
from ..transport.nodes import Node
from ..transport.retries import Failure

STALLED_ATTEMPTS = 3  # A direct call may take an attempt's time to connect, for TLS, and to read.
MIN_FAILURES = 3  # A write that fills the window is abandoned after at least this many failures.
URGENT_SHARE = 8  # One in this many numbers of the window is reserved for urgent writes.


class Write:
    """One write of a session. Its number is 0 until `Window.begin` assigns one."""

    def __init__(self, request: Request) -> None:
        self.number = 0
        self.is_urgent = request.path is Path.URGENT
        # The session's own state depends on its other writes, e.g. on results and registrations.
        self.is_dispensable = not self.is_urgent and (
            request.route == "session/locks" or not request.route.startswith("session"))
        self.failures: Counter[Node] | None = None  # It counts once a later write is committed.
        self.is_given_up = False  # It has kept failing while later writes waited for room.
        self.direct_since = math.inf  # It is finite while an application's thread sends the write.
        self.direct_failure: Failure | None = None  # The loop continues after this attempt.


class Window:
    """Numbers writes, and tracks which of them are resolved. Only coroutines need the event loop.

    Application threads use the window in direct calls, where a signal handler can raise, block or
    write at any point. It therefore has no lock, and each statement leaves it consistent.
    """

    def __init__(self, failover: Failover, size: int) -> None:
        self.size = size
        self.waiters = 0
        self.committed = 0  # The highest number of a committed write, except after a race.
        self._failover = failover
        self._bell = Bell()
        self._numbers = itertools.count(1)
        self._last = 0  # A number that has been assigned. After a race, it is not the highest.
        self._acknowledged = 0
        # Each value is at most the number of its write, and of all writes that follow it here.
        self._unresolved: dict[Write, int] = {}
        self._abandoned = {0}
        self._queue: OrderedDict[Write, asyncio.Future[None]] = OrderedDict()
        self._stall_check: asyncio.TimerHandle | None = None
        self._is_closed = False

    def begin(self, write: Write) -> None:
        # The write is registered first, so that no other thread acknowledges its new number.
        self._unresolved.setdefault(write, self._last + 1)
        write.number = self._last = next(self._numbers)

    def resolve(self, write: Write) -> None:
        self._unresolved.pop(write, None)
        if self.waiters:
            self._failover.runtime.on_loop(self._admit)

    def abandon(self, write: Write) -> None:
        """Gives up a write with an unknown outcome, unless it is already resolved."""
        if write in self._unresolved:
            self._abandoned.add(write.number)
            self._abandoned.difference_update(sorted(self._abandoned)[:-1])
        self.resolve(write)

    def on_failure(self, write: Write, node: Node) -> None:
        if write.is_dispensable and self.committed > write.number:
            write.failures = write.failures or Counter()
            write.failures[node] += 1
            self._admit()

    def __contains__(self, write: Write) -> bool:
        return write in self._unresolved

    def abandoned(self) -> int:
        return max(self._abandoned)

    def acknowledged(self) -> int:
        last = max(self._last, *self._abandoned)
        while True:
            try:
                first = next(iter(self._unresolved.values()), last + 1)
                break
            except RuntimeError:  # Another thread has changed the dictionary.
                continue
        result = self._acknowledged = max(self._acknowledged, first - 1)
        return result

    def used(self) -> int:
        return self._last - self.acknowledged() if self._unresolved else 0

    def is_half_empty(self) -> bool:
        """Direct calls race for their numbers, so they stay away from the end of the window."""
        return self.used() < self.size / 2

    # ---- waiting

    async def reserve(self, write: Write, timeout: float) -> None:
        """Begins the write when its turn has come. After a timeout, its number is still 0."""
        if (write.is_urgent or not self._queue) and self._has_room_for(write):
            return self.begin(write)
        loop = asyncio.get_running_loop()
        turn = self._queue[write] = loop.create_future()
        self._queue.move_to_end(write, last=not write.is_urgent)
        timer = None if timeout == math.inf else loop.call_later(timeout, self._dismiss, write)
        self.waiters += 1
        try:
            self._admit()
            await turn
        except BaseException:
            self.resolve(write)
            raise
        finally:
            self.waiters -= 1
            self._queue.pop(write, None)
            if timer:
                timer.cancel()

    async def until(self, condition: Callable[[], object], timeout: float) -> bool:
        """Waits for a condition of the numbers, or until the window is closed."""
        self.waiters += 1
        try:
            return await self._bell.until(lambda: self._is_closed or condition(), timeout)
        finally:
            self.waiters -= 1

    def close(self) -> None:
        """Ends all waits, because the session has ended."""
        self._is_closed = True
        self._admit()

    def _has_room_for(self, write: Write) -> bool:
        return self.used() < self.size - (0 if write.is_urgent else self.size // URGENT_SHARE)

    def _admit(self) -> None:
        self._bell.ring()
        while self._queue:
            write, turn = next(iter(self._queue.items()))
            if not self._is_closed and not turn.cancelled():
                if not self._has_room_for(write):
                    if self._give_up_oldest():
                        continue
                    self._stall_check = self._stall_check or turn.get_loop().call_later(
                        self._failover.attempt_time, self._abandon_stalled)
                    return
                self.begin(write)
            self._dismiss(write)

    def _give_up_oldest(self) -> bool:
        """Abandons the oldest write if it keeps failing alone, and returns whether it did."""
        oldest = next(iter(self._unresolved.copy()), None)
        if (not oldest or not oldest.failures or len(oldest.failures) < len(self._failover.pools)
                or sum(oldest.failures.values()) < MIN_FAILURES):
            return False
        oldest.is_given_up = True
        self._abandoned.add(oldest.number)
        self._unresolved.pop(oldest, None)
        return True

    def _dismiss(self, write: Write) -> None:
        if (turn := self._queue.pop(write, None)) and not turn.cancelled():
            turn.set_result(None)

    def _abandon_stalled(self) -> None:
        """Gives up the direct calls whose threads are stuck, e.g. in a signal handler."""
        self._stall_check = None
        oldest = monotonic() - STALLED_ATTEMPTS * self._failover.attempt_time
        for write in self._unresolved.copy():
            if write.direct_since < oldest:
                self.abandon(write)
        self._admit()
