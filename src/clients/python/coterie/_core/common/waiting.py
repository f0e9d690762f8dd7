"""Starts tasks, and waits for them or for a condition, on the loop and in other threads."""

from __future__ import annotations

import asyncio
import math
import threading
from collections import OrderedDict
from typing import Any, Awaitable, Callable, Iterable, TypeVar

from ...records import Duration
from .clock import monotonic
from .native import Latch
from .shapes import in_seconds

T = TypeVar("T")


class Bell:
    """Who changes what others wait for rings. Unlike `wait_for` this never loses a cancellation."""

    def __init__(self) -> None:
        self._waiters: dict[asyncio.Future[None], None] = {}
        self._competitors: OrderedDict[Bell, None] = OrderedDict()

    def ring(self) -> None:
        for waiter in self._waiters:
            _wake(waiter)
        self._waiters.clear()
        self._wake_first_competitor()

    def _wake_first_competitor(self) -> None:
        if self._competitors:
            next(iter(self._competitors)).ring()

    async def compete(self, condition: Callable[[], object], timeout: float | None = None) -> bool:
        """Like `until`, for waiters that all have the same condition.

        A ring wakes only the one that has waited longest. It wakes the next when it leaves.
        """
        own = Bell()
        self._competitors[own] = None
        try:
            return await own.until(condition, timeout)
        finally:
            del self._competitors[own]
            self._wake_first_competitor()

    async def until(self, condition: Callable[[], object], timeout: float | None = None) -> bool:
        """Waits until the condition holds, and returns False if the timeout expires first."""
        end = None if timeout is None or timeout == math.inf else monotonic() + timeout
        while not condition():
            left = None if end is None else end - monotonic()
            if left is not None and left <= 0:
                return False
            loop = asyncio.get_running_loop()
            waiter = loop.create_future()
            timer = None if left is None else loop.call_later(left, _wake, waiter)
            self._waiters[waiter] = None
            try:
                await waiter
            finally:
                self._waiters.pop(waiter, None)
                if timer:
                    timer.cancel()
        return True


def _wake(waiter: asyncio.Future[None]) -> None:
    if not waiter.done():
        waiter.set_result(None)


def start_task(what: Awaitable[T]) -> asyncio.Task[T]:
    """Creates a task that begins only after its creator has yielded to the event loop.

    The whole package relies on that order, so it bypasses the loop's task factory, which may be
    eager.
    """
    async def wait() -> T:
        return await what

    return asyncio.Task(what if asyncio.iscoroutine(what) else wait(),
                        loop=asyncio.get_running_loop())


def gather(some: Iterable[Awaitable[T]], *,
           return_exceptions: bool = False) -> asyncio.Future[list[Any]]:
    """Like `asyncio.gather`, but creates its tasks with `start_task`."""
    return asyncio.gather(*(one if asyncio.isfuture(one) else start_task(one) for one in some),
                          return_exceptions=return_exceptions)


async def within(timeout: float, what: Awaitable[T]) -> T:
    """Raises the TimeoutError that is an OSError. `what` has ended when this does."""
    task = start_task(what)
    try:
        await asyncio.wait([task], timeout=timeout)
    finally:
        if task.cancel():
            await asyncio.wait([task])
    if task.cancelled():
        raise TimeoutError("timed out")
    return task.result()


class _Event(threading.Event):
    """Does not depend on the loop's thread having had its turn, as after a pause of the process."""

    def __init__(self, is_due: Callable[[], bool]) -> None:
        # The base class's condition variable is expensive to create, and no method uses it.
        self._is_due = is_due
        self._latch = Latch()  # Unlike the base class, it can wake a greenlet of another thread.

    def __repr__(self) -> str:
        return f"<Event: {'set' if self.is_set() else 'unset'}>"

    def set(self) -> None:
        self._latch.set()

    def clear(self) -> None:
        self._latch.is_set = False

    def is_set(self) -> bool:
        return self._latch.is_set or self._is_due()

    def wait(self, timeout: Duration | None = None) -> bool:
        return self.is_set() or self._latch.wait(in_seconds(timeout))


class Signal:
    """An event that the client sets at most once. `for_threads` is its `threading.Event`."""

    def __init__(self, is_due: Callable[[], bool]) -> None:
        self.for_threads: threading.Event = _Event(is_due)
        self._bell = Bell()
        self._then: Callable[[], None] | None = None

    def is_set(self) -> bool:
        """Returns whether the event is set. This method is thread-safe."""
        return self.for_threads.is_set()

    async def wait(self, timeout: Duration | None = None) -> bool:
        """Waits until the event is set and returns True, or False after `timeout` seconds."""
        return await self._bell.until(self.is_set, in_seconds(timeout))

    def _set(self) -> None:
        self.for_threads.set()
        self._bell.ring()
        then, self._then = self._then, None
        if then:
            then()


class Interruption:
    """Cancels the body of an `async with` when the signal is set."""

    def __init__(self, signal: Signal) -> None:
        task = asyncio.current_task()
        assert task is not None
        self._task = task
        self._signal = signal
        self._has_cancelled = False
        self._cancels_before: int = getattr(task, "cancelling", int)()
        signal._then = self._cancel
        # A task that cancels itself is hit at its next await, which may be behind the body.
        self._soon = asyncio.get_running_loop().call_soon(self._cancel) if signal.is_set() else None

    def _cancel(self) -> None:
        if not self._has_cancelled:
            self._has_cancelled = self._task.cancel()

    def end(self, error: BaseException | None) -> bool:
        """Whether `error` is this cancellation alone. Before Python 3.11 tasks don't count them."""
        self._signal._then = None
        if self._soon:
            self._soon.cancel()
        return (self._has_cancelled
                and getattr(self._task, "uncancel", int)() <= self._cancels_before
                and isinstance(error, asyncio.CancelledError))
