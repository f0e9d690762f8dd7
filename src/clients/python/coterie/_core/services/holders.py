"""The threads, greenlets and tasks that hold locks, and how a closing client waits for them."""

from __future__ import annotations

import asyncio
import contextlib
import sys
import threading
import weakref
from contextvars import ContextVar
from typing import Any, Callable, Iterator, Protocol

from ...errors import Closed
from ..common import native
from ..common.clock import monotonic
from ..common.waiting import Bell, Signal
from ..session.holdings import Hold

DRAIN = 10.0  # Holders have this long to release their locks, unless the caller of `close` chooses.
GRACE = 2.0  # At exit, they then have this long to react to `lost`.
POLL_INTERVAL = 0.02  # Nothing notifies the event loop when a thread ends.

# A call of the blocking client runs on the event loop in a copy of its caller's context.
_blocked: ContextVar[object] = ContextVar("coterie_caller", default=None)


def current_thread() -> object:
    if native.uses_gevent():
        return sys.modules["gevent"].getcurrent()
    return threading.current_thread()


@contextlib.contextmanager
def calling_from_thread() -> Iterator[None]:
    """Makes `caller` return this thread in the coroutines that it starts on the event loop."""
    token = _blocked.set(current_thread())
    try:
        yield
    finally:
        _blocked.reset(token)


def caller() -> object:
    """Returns the thread, greenlet or task on whose behalf the current coroutine runs."""
    thread = _blocked.get()
    return asyncio.current_task() if thread is None else thread


def _is_running(holder: Any) -> bool:
    if isinstance(holder, threading.Thread):
        return holder.is_alive()
    return holder is not None and not (holder.done() if asyncio.isfuture(holder) else holder.dead)


class Lock(Hold, Protocol):
    holder: object
    lost: Signal

    def is_entered_by(self, holder: object) -> bool:
        """Returns whether `holder` uses the lock in a `with` block."""

    def lose(self, reason: str) -> None:
        """Notifies the holder that the lock is lost."""


class Holders:
    """The locks that the application has acquired and not yet released."""

    def __init__(self) -> None:
        # Any thread can change this set. The application need not release a lock that it has lost.
        self.locks: weakref.WeakKeyDictionary[Lock, None] = weakref.WeakKeyDictionary()
        self._is_draining = False
        self._is_closed = False
        self._bell = Bell()

    async def admit(self, holder: object) -> None:
        """During a drain, blocks a caller that has no lock, and raises Closed after `close`."""
        if self._is_draining and all(lock.holder is not holder for lock in self._listed()):
            await self._bell.until(lambda: self._is_closed)
            self.check_open()

    def check_open(self) -> None:
        if self._is_closed:
            raise Closed("the client is closed")

    def close(self) -> None:
        self._is_closed = True
        self._bell.ring()

    def _listed(self) -> list[Lock]:
        return [lock for reference in self.locks.keyrefs() if (lock := reference())]

    def in_use(self, closer: object) -> list[Lock]:
        """Returns the locks whose holders are running, other than those of `closer`."""
        return [lock for lock in self._listed()
                if lock.holder is not closer and _is_running(lock.holder)]

    def releasable(self, closer: object) -> list[Lock]:
        """Returns the held locks, other than those whose `with` block `closer` is in."""
        return [lock for lock in self._listed()
                if not lock.lost.is_set() and not lock.is_entered_by(closer)]

    async def drain(self, awaited: Callable[[], list[Lock]], end: float) -> list[Lock]:
        """Asks for the release of the awaited locks, and returns those that remain at `end`."""
        self._is_draining = True
        while locks := [lock for lock in awaited() if not lock.lost.is_set()]:
            for lock in locks:
                lock.ending._set()
            if monotonic() >= end:
                break
            await asyncio.sleep(POLL_INTERVAL)
        return locks

    async def drain_for_exit(self, closer: object, end: float) -> bool:
        """Also reports the remaining locks as lost. Returns whether no lock is in use any more."""
        overdue = set(await self.drain(lambda: self.in_use(closer), end))
        for lock in overdue:
            lock.lose("the process is exiting")
        end = monotonic() + GRACE
        while any(lock in overdue or not lock.lost.is_set() for lock in self.in_use(closer)):
            if monotonic() >= end:
                return False
            await asyncio.sleep(POLL_INTERVAL)
        return True
