"""Runs calls that can block for long outside the event loop, without its default executor.

That executor has few threads, which the application needs too. It also uses greenlets under gevent,
and stops when the main thread returns.
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
from typing import Any, Callable, Hashable, TypeVar, cast

from . import native

T = TypeVar("T")

_running: dict[Hashable, asyncio.Future[tuple[Any, BaseException | None]]] = {}


async def call_in_thread(function: Callable[..., T], *arguments: Hashable) -> T:
    """Calls the function in a daemon thread, which continues if the caller is cancelled.

    Equal calls on one event loop share their thread and outcome while it runs. Retrying a call that
    hangs therefore adds no thread.
    """
    loop, context = asyncio.get_running_loop(), contextvars.copy_context()
    key = loop, function, arguments

    def run() -> None:
        outcome: tuple[Any, BaseException | None]
        try:
            outcome = context.run(function, *arguments), None
        except BaseException as error:
            outcome = None, error
        finished = _running.pop(key)
        with contextlib.suppress(RuntimeError):  # The loop has been closed.
            loop.call_soon_threadsafe(finished.set_result, outcome)

    if (future := _running.get(key)) is None:
        future = _running[key] = loop.create_future()
        try:
            native.start_thread(run)
        except RuntimeError:  # Since Python 3.12, exit handlers cannot start threads.
            run()
    result, failure = await asyncio.shield(future)
    if failure is not None:
        raise failure
    return cast(T, result)
