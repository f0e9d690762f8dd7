"""A thread pool that is bound to the state of the instance."""

from __future__ import annotations

import contextlib
from concurrent.futures import Future, ThreadPoolExecutor
from typing import TYPE_CHECKING, Callable, TypeVar

from .._core.services.bound_calls import BoundCall, BoundCalls
from .._core.session.handlers import registration_context
from ..errors import Closed
from .thread import LoopThread

if TYPE_CHECKING:
    from .facade import P

T = TypeVar("T")


async def _withdraw(call: BoundCall) -> None:
    call.finish()


class BoundExecutor(ThreadPoolExecutor):
    """Each function runs with the context variables of the caller that submitted it."""

    def __init__(self, thread: LoopThread, calls: BoundCalls, max_workers: int | None) -> None:
        super().__init__(max_workers, thread_name_prefix="coterie-bound")
        self._thread = thread
        self._calls = calls

    def submit(self, function: Callable[P, T], /, *args: P.args, **options: P.kwargs) -> Future[T]:
        def run() -> T:
            call.begin()
            return function(*args, **options)

        def finish(_: object = None) -> None:
            with contextlib.suppress(Closed):
                self._thread.soon(call.finish)

        call, context = self._thread.run(self._calls.admit, undo=_withdraw), registration_context()
        try:
            future = super().submit(lambda: context.run(run))
        except BaseException:
            finish()
            raise
        future.add_done_callback(finish)
        return future
