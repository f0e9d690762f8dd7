"""The event loop of the client's thread, which is independent of gevent and of thread pools."""

from __future__ import annotations

import asyncio
import contextlib
import selectors
from typing import Any

from .._core.common import native
from .._core.common.clock import monotonic


def _unpatched_selector() -> selectors.BaseSelector:
    class Selector(selectors.PollSelector):
        @staticmethod
        def _selector_cls() -> Any:
            return native.original("select", "poll")()

    return Selector()


class Loop(asyncio.SelectorEventLoop):
    def __init__(self) -> None:
        super().__init__(_unpatched_selector() if native.uses_gevent() else None)
        self._lookups: dict[object, asyncio.Future[Any]] = {}

    def time(self) -> float:
        return monotonic()

    async def getaddrinfo(self, host: Any, port: Any, **options: Any) -> Any:
        """Resolves a name in one thread, which concurrent callers share.

        The default executor uses greenlets under gevent, and stops when the main thread returns.
        """
        key = host, port, *options.items()

        def resolve() -> None:
            try:
                result = native.original("socket", "getaddrinfo")(host, port, **options)
            except Exception as error:
                result = error
            with contextlib.suppress(RuntimeError):  # The loop has been closed.
                self.call_soon_threadsafe(lambda: self._lookups.pop(key).set_result(result))

        if key not in self._lookups:
            self._lookups[key] = self.create_future()
            try:
                native.start_thread(resolve)
            except RuntimeError:  # Since Python 3.12, exit handlers cannot start threads.
                resolve()
        if isinstance(found := await asyncio.shield(self._lookups[key]), Exception):
            raise found
        return found
