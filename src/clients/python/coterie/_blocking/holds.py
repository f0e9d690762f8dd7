"""A lock or a term of office, as a thread has it."""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING, Any, Callable

from .. import aio
from .._core.services import holders
from ..aio._holds import HoldFacts
from ..errors import Closed, LockLost
from .facade import A, Facade
from .thread import LoopThread

if TYPE_CHECKING:
    from typing_extensions import Concatenate

    from .facade import P


class Hold(HoldFacts):
    """A handle for a lock, semaphore permit or election leadership that you have acquired.

    `fence` is the fencing token, which increases with each new holder. Pass `guard=hold.guard` to
    make a write fail if the lock is no longer held.

    The `ending` event asks you to finish your work and release the lock. It is set when the
    client is closing, the instance is becoming passive or, without a session, its node is stopping.
    The `lost` event is set, along with `ending`, when the lock is lost. In that case, stop working
    immediately. The `with` block then raises LockLost when it exits.

    A Hold is thread-safe. It represents one acquisition, so using it in a second `with` block
    raises RuntimeError.
    """

    def __init__(self, thread: LoopThread, inner: aio.Hold) -> None:
        super().__init__(inner._held)
        self._thread = thread
        self.lost = inner.lost.for_threads
        self.ending = inner.ending.for_threads

    def release(self) -> None:
        """Releases the lock, or raises LockLost if it had already been lost.

        If the cluster is reachable, the lock is free when this method returns. Otherwise it is
        freed as soon as the cluster is reachable again or the lock's lease expires.
        """
        try:
            self._thread.run(self._held.release)
        except Closed:
            if self.lost.is_set() and not self._thread.is_inherited():
                raise LockLost(f"lock {self.name} was lost: the client was closed") from None

    def __enter__(self) -> Hold:
        self._held.enter(holders.current_thread())
        return self

    def __exit__(self, kind: Any, error: BaseException | None, trace: Any) -> None:
        try:
            self.release()
        except LockLost:
            if error is None or isinstance(error, Exception):
                raise


def holding(method: Callable[Concatenate[A, P], aio.Opening[aio.Hold]]
            ) -> Callable[Concatenate[Facade[A], P], Hold]:
    def blocking(self: Facade[A], /, *args: P.args, **options: P.kwargs) -> Hold:
        with holders.calling_from_thread():
            return Hold(self._thread, self._thread.run(
                lambda: method(self._inner, *args, **options), undo=aio.Hold.release))
    functools.update_wrapper(blocking, method)
    return blocking
