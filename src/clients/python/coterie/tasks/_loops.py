"""The event loops of coroutine tasks, which last as long as their process.

A connection belongs to the loop that opened it, so every coroutine runs on the first loop that is
free. Threads that run coroutines at the same time get further loops, so that one that blocks does
not stop the others, unless a start hook has opened connections for all of them.
"""

from __future__ import annotations

import asyncio
import atexit
import contextlib
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Coroutine

from .._blocking.thread import start_handler
from .._core.common.process import PerProcess
from .._core.common.waiting import gather


class _Loop:
    """Only the thread that holds `lock` may use it."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self._process = os.getpid()
        self._loop = asyncio.new_event_loop()
        self._executor = ThreadPoolExecutor()
        self._loop.set_default_executor(self._executor)
        atexit.register(self._close)

    def run(self, coroutine: Coroutine[Any, Any, object]) -> object:
        earlier = asyncio.all_tasks(self._loop)
        asyncio.set_event_loop(self._loop)
        try:
            return self._loop.run_until_complete(coroutine)
        except (InterruptedError, KeyboardInterrupt, SystemExit):
            # No part of an aborted attempt may go on beside its retry.
            self._cancel(asyncio.all_tasks(self._loop) - earlier)
            used, self._executor = self._executor, ThreadPoolExecutor()
            self._loop.set_default_executor(self._executor)
            self._loop.run_until_complete(asyncio.to_thread(used.shutdown))
            raise
        finally:
            asyncio.set_event_loop(None)

    def _cancel(self, tasks: set[asyncio.Task[Any]]) -> None:
        if cancelled := [task for task in tasks if task.cancel()]:
            self._loop.run_until_complete(gather(cancelled, return_exceptions=True))

    def _close(self) -> None:
        if self._process == os.getpid() and self.lock.acquire(blocking=False):
            self._cancel(asyncio.all_tasks(self._loop))
            self._loop.run_until_complete(self._loop.shutdown_asyncgens())
            self._loop.close()


_loops: PerProcess[list[_Loop]] = PerProcess([], lambda inherited: [])
_single: PerProcess[list[asyncio.AbstractEventLoop]] = PerProcess([], lambda inherited: [])


def use_single_loop() -> None:
    """Makes all later coroutines of this process share one loop, which has its own thread."""
    def serve() -> None:
        while True:
            with contextlib.suppress(KeyboardInterrupt, SystemExit):  # A task has raised it.
                single[0].run_forever()

    if not (single := _single.get()):
        single.append(asyncio.new_event_loop())
        start_handler("coterie-loop", serve)


def run_on_loop(coroutine: Coroutine[Any, Any, object], timeout: float | None = None) -> object:
    """Blocks until the coroutine has ended, and returns its result.

    `timeout` applies only to the single loop, in which another coroutine may be stuck.
    """
    if single := _single.get():
        return asyncio.run_coroutine_threadsafe(coroutine, single[0]).result(timeout)
    loops = _loops.get()
    while not (loop := next((one for one in loops if one.lock.acquire(blocking=False)), None)):
        loops.append(_Loop())
    try:
        return loop.run(coroutine)
    finally:
        loop.lock.release()
