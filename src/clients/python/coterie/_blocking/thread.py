"""The client's thread, and how others wait for it."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import os
import sys
import threading
from collections import deque
from contextvars import Context, copy_context
from typing import Any, Awaitable, Callable, Coroutine, TypeVar

from .._core.common import native
from .._core.common.process import INHERITED
from .._core.common.waiting import start_task
from .._core.session.handlers import registration_context
from ..errors import Closed
from .loop import Loop

T = TypeVar("T")


def start_handler(name: str, run: Callable[[], object]) -> threading.Thread:
    """Starts a daemon thread for an application's handler, with the caller's context variables."""
    thread = threading.Thread(target=registration_context().run, args=(run,), name=name,
                              daemon=True)
    thread.start()
    return thread


async def in_thread(run: Callable[[], object]) -> None:
    """Like `asyncio.to_thread`, but in a daemon thread that is independent of gevent."""
    loop, context = asyncio.get_running_loop(), registration_context()
    finished: asyncio.Future[None] = loop.create_future()
    errors: list[Exception] = []

    def serve() -> None:
        try:
            context.run(run)
        except Exception as error:
            errors.append(error)
        finally:
            with contextlib.suppress(RuntimeError):  # The loop has been closed.
                loop.call_soon_threadsafe(finished.set_result, None)

    native.start_thread(serve)
    await asyncio.shield(finished)
    if errors:
        raise errors.pop()


class LoopThread:
    """A daemon thread, so that an open client does not keep its process alive."""

    def __init__(self) -> None:
        self._process = os.getpid()
        self._loop = Loop()
        self._gate = native.new_reentrant_lock()  # a signal's handler may enter it again
        self.is_stopped = False
        self._calls: deque[tuple[Context, Callable[[], object]]] = deque()
        self._tasks: set[asyncio.Future[Any]] = set()  # the loop does not keep them alive
        self.id: int | None = None
        self._join = native.start_thread(self._serve)

    def _serve(self) -> None:
        self.id = native.thread_id()
        try:
            self._loop.run_forever()
            self._loop.run_until_complete(self._end_tasks())
        finally:
            self._loop.close()

    async def _end_tasks(self) -> None:
        # Calls that were under way end by themselves, and say what may have been done.
        if others := asyncio.all_tasks() - {asyncio.current_task()}:
            await asyncio.wait(others, timeout=1)
        while others := asyncio.all_tasks() - {asyncio.current_task()}:
            for task in others:
                task.cancel()
            await asyncio.wait(others)
        await self._loop.shutdown_asyncgens()

    def is_inherited(self) -> bool:
        return os.getpid() != self._process

    def soon(self, what: Callable[[], object]) -> None:
        """Runs `what` on the loop, in a copy of the caller's context, or raises Closed.

        It runs after the earlier calls of this method, but possibly before other callbacks.
        """
        if self.is_inherited():
            raise Closed("the client is closed" if self.is_stopped else INHERITED)
        call = copy_context(), what
        with self._gate:
            if self.is_stopped:
                raise Closed("the client is closed")
            self._calls.append(call)
        # Waking the loop releases the GIL, so inside the gate it would make all callers line up.
        try:
            self._loop.call_soon_threadsafe(self._run_calls)
        except RuntimeError:
            if not self.is_stopped:  # Otherwise, the loop has run the call before it closed.
                raise

    def _run_calls(self) -> None:
        for _ in range(len(self._calls)):
            context, what = self._calls.popleft()
            try:
                context.run(what)
            except Exception as error:  # It must not strand the remaining calls.
                self._loop.call_exception_handler({"message": f"{what} failed", "exception": error})

    def run(self, make: Callable[[], Awaitable[T]],
            undo: Callable[[T], Awaitable[object]] | None = None) -> T:
        """Ctrl-C cancels it. Where that comes too late, `undo` gets what nobody has taken."""
        results: list[T] = []
        errors: list[Exception] = []
        tasks: list[asyncio.Future[None]] = []
        finished = native.Latch()

        async def work() -> None:
            try:
                results.append(await make())
            except Exception as error:
                errors.append(error)
            finally:
                finished.set()

        def start() -> None:
            tasks.append(start_task(work()))  # The blocked caller keeps it alive.

        async def clean_up(result: T) -> None:
            with contextlib.suppress(Exception):
                if undo:
                    await undo(result)

        def abandon() -> None:
            if results:
                self._start(clean_up(results[0]))
            elif tasks:
                self._keep(tasks[0]).cancel()

        try:
            self.soon(start)
            finished.wait()
            if results:
                return results[0]
        except BaseException:
            with contextlib.suppress(Closed):
                self.soon(abandon)
            raise
        raise errors.pop() if errors else Closed("the client is closed")

    def submit(self, coroutine: Coroutine[Any, Any, T]) -> concurrent.futures.Future[T]:
        """Starts the coroutine without waiting for it. Cancelling the future cancels it."""
        with self._gate:
            if self.is_stopped:
                coroutine.close()
                raise Closed("the client is closed")
            return asyncio.run_coroutine_threadsafe(coroutine, self._loop)

    def _start(self, what: Awaitable[T]) -> asyncio.Future[T]:
        return self._keep(start_task(what))

    def _keep(self, task: asyncio.Future[T]) -> asyncio.Future[T]:
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def end(self, make: Callable[[], Awaitable[object]]) -> None:
        """Runs what closes something, unless all is closed. The collector may call it anywhere."""
        with contextlib.suppress(Closed):
            if native.thread_id() == self.id:
                self.soon(lambda: self._start(make()))
            elif not sys.is_finalizing():
                self.run(make)

    def stop(self, last: Callable[[], Awaitable[object]] | None = None) -> None:
        """Ends the thread after `last`, also when the caller is interrupted meanwhile."""
        if not self.is_inherited() and not sys.is_finalizing():
            self.begin_stopping(last)
            self._join()

    def begin_stopping(self, last: Callable[[], Awaitable[object]] | None) -> None:
        async def end() -> None:
            try:
                if last:
                    await last()
            finally:
                with self._gate:
                    if not self.is_stopped:
                        self.is_stopped = True
                        self._loop.call_soon(self._run_calls)
                        self._loop.call_soon(self._loop.stop)

        with contextlib.suppress(Closed):
            self.soon(lambda: self._start(end()))
