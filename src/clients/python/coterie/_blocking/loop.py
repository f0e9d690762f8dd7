"""The event loop of the client's thread, which is independent of gevent."""

from __future__ import annotations

import asyncio
import selectors
from typing import Any

from .._core.common import native
from .._core.common.clock import monotonic


class _SelectSelector(selectors.SelectSelector):
    def _select(self, readers: Any, writers: Any, _: Any, timeout: float | None = None) -> Any:
        """Windows reports a failed connection attempt as an exceptional condition."""
        select = native.original("select", "select")
        readable, writable, failed = select(readers, writers, writers, timeout)
        return readable, writable + failed, []


def _unpatched_selector() -> selectors.BaseSelector:
    if not hasattr(selectors, "PollSelector"):
        return _SelectSelector()

    class Selector(selectors.PollSelector):
        @staticmethod
        def _selector_cls() -> Any:
            return native.original("select", "poll")()

    return Selector()


class Loop(asyncio.SelectorEventLoop):
    def __init__(self) -> None:
        super().__init__(_unpatched_selector() if native.uses_gevent() else None)

    def time(self) -> float:
        return monotonic()
