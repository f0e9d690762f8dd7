"""A client's event loop: its background tasks, their errors, and whether the client is open."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import inspect
import logging
import math
import os
from typing import Any, Awaitable, Callable, TypeVar

from ...errors import Closed, Error
from . import native
from .clock import monotonic
from .process import INHERITED
from .waiting import Bell, start_task

T = TypeVar("T")

ErrorHandler = Callable[[Error], object]

REPORT_INTERVAL = 10.0  # Background errors with the same code are reported at most this often.

log = logging.getLogger("coterie")


class Runtime:
    def __init__(self, on_error: ErrorHandler | None = None) -> None:
        self.is_closed = False
        self.owner: Callable[[], object] = lambda: None  # A weak reference to the Owner.
        self._on_error = on_error
        self._context = contextvars.copy_context()  # `on_error` was registered in this context.
        self._notifying: asyncio.Task[None] | None = None
        self._reported: dict[str, float] = {}
        self._process = os.getpid()
        self._bell = Bell()
        self._tasks: set[asyncio.Task[Any]] = set()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._thread: int | None = None
        self._kept_owner: object = None

    # ---- tasks

    def attach(self) -> None:
        """Makes the running event loop the one that `on_loop` and `schedule` use."""
        self._loop, self._thread = asyncio.get_running_loop(), native.thread_id()

    def is_attached(self) -> bool:
        return self._loop is not None

    def is_running(self) -> bool:
        return bool(self._loop and self._loop.is_running())

    def on_loop(self, action: Callable[[], object]) -> None:
        """Runs `action` immediately in the loop's thread, or schedules it from any other."""
        if native.thread_id() == self._thread:
            action()
        else:
            self.schedule(action)

    def schedule(self, action: Callable[[], object]) -> None:
        """Runs `action` on the client's event loop, if it has one. This method is thread-safe."""
        if self._loop and not self.is_inherited():
            with contextlib.suppress(RuntimeError):  # The loop has been closed.
                self._loop.call_soon_threadsafe(action)

    def spawn(self, coroutine: Awaitable[T],
              context: contextvars.Context | None = None) -> asyncio.Task[T]:
        """Starts a task that ends with the client. Only its awaiter receives a coterie error.

        The task can outlive the call that starts it, so its context is empty by default.
        """
        def start() -> asyncio.Task[T]:
            task = start_task(coroutine)
            task.add_done_callback(self._forget)
            self._tasks.add(task)
            return task

        return (contextvars.Context() if context is None else context).run(start)

    def _forget(self, task: asyncio.Task[Any]) -> None:
        self._tasks.discard(task)
        error = None if task.cancelled() else task.exception()
        if error and not isinstance(error, Error):
            log.error("a background task of the client failed unexpectedly", exc_info=error)

    async def pause(self, seconds: float) -> None:
        """Sleeps, and raises Closed as soon as the client closes."""
        await self._bell.until(lambda: self.is_closed, seconds)
        self.check_open()

    # ---- background errors

    def report(self, error: Error, *, recurs: bool = True) -> None:
        """Passes an error that no caller receives to `on_error`, or else to the log."""
        async def notify(handler: ErrorHandler) -> None:
            try:
                if inspect.isawaitable(result := handler(error)):
                    await result
            except Exception:
                log.exception("the on_error handler raised an exception")

        now = monotonic()
        is_busy = self._notifying and not self._notifying.done()
        is_recent = now < self._reported.get(error.code, -math.inf) + REPORT_INTERVAL
        if recurs and (is_busy or is_recent):
            return
        self._reported[error.code] = now
        if self._on_error:
            self._notifying = self.spawn(notify(self._on_error), self._context)
        else:
            log.warning("a background operation keeps failing: %s" if recurs else "%s", error)

    def report_from_thread(self, error: Error) -> None:
        """Calls `report` on the event loop, or logs the error if no loop is running."""
        if self.is_running():
            self.schedule(lambda: self.report(error))
        else:
            log.warning("a background operation keeps failing: %s", error)

    # ---- the client's lifetime

    def keep_until_closed(self) -> None:
        """Keeps the client open even if the application drops it. This method is thread-safe."""
        self._kept_owner = self.owner()

    def for_child(self) -> Runtime:
        """Returns a runtime with the same owner and error handler, for use after a fork."""
        child = Runtime(self._on_error)
        child.owner, child.is_closed, child._context = self.owner, self.is_closed, self._context
        return child

    def is_inherited(self) -> bool:
        return os.getpid() != self._process

    def check_open(self) -> None:
        if self.is_inherited():
            raise Closed(INHERITED)
        if self.is_closed:
            raise Closed("the client is closed")

    def close(self) -> list[asyncio.Task[Any]]:
        """Cancels all background tasks, and returns them."""
        self.is_closed, self._kept_owner = True, None
        self._bell.ring()
        for task in self._tasks:
            task.cancel()
        return list(self._tasks)
