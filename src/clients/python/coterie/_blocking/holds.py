"""Acquires and releases locks and leaderships for threads."""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING, Any, Callable, cast

from .. import aio
from .._core.common import native
from .._core.common.clock import monotonic
from .._core.common.shapes import ms
from .._core.services import holders
from .._core.services.holds import Held
from .._core.services.session_locks import Claim, SessionHeld, hold_at_once
from .._core.session.window import Write
from .._core.transport.retries import Tries
from ..aio._holds import Acquisition, HoldFacts
from ..errors import Closed, Error, LockLost
from . import direct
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

    def __init__(self, thread: LoopThread, held: Held) -> None:
        super().__init__(held)
        self._thread = thread
        self._sending = native.new_lock()  # The thread that sends the release has this lock.
        self.lost = held.lost.for_threads
        self.ending = held.ending.for_threads

    def release(self) -> None:
        """Releases the lock, or raises LockLost if it had already been lost.

        If the cluster is reachable, the lock is free when this method returns. Otherwise it is
        freed as soon as the cluster is reachable again or the lock's lease expires.
        """
        held = self._held
        try:
            if isinstance(held, SessionHeld) and held.claim.session.is_valid():
                self._release_in_session(held)
            else:
                self._thread.run(held.release)
        except Closed:
            if self.lost.is_set() and not self._thread.is_inherited():
                raise LockLost(f"lock {self.name} was lost: the client was closed") from None

    def _release_in_session(self, held: SessionHeld) -> None:
        """Makes the first attempt in this thread. The loop continues even after an interrupt."""
        client, request = held._client, held.claim.withdrawal()
        write, tries = Write(request), Tries(client.transport, urgent=True)
        # A signal handler may release the lock too, so the wait for another caller is limited.
        is_alone = not native.is_patched() and self._sending.acquire(
            timeout=client.transport.attempt_time)
        held.is_released_twice |= not is_alone and not native.is_patched()
        try:
            session = direct.session_for(client, request)
            if is_alone and held.let_go() and session is held.claim.session:
                reply = direct.begin_write(self._thread, client, session, write, request, tries)
                if reply:
                    held.on_released(reply.json["released"])
        except Error:
            pass  # The loop repeats the request, and handles its error.
        finally:
            if not held.is_free:
                held.let_go()
                client.runtime.schedule(lambda: held.free_in_background(write))
            if is_alone:
                self._sending.release()
        if held.is_free:
            held.finish()
        else:
            self._thread.run(lambda: held.release(tries.left()))

    def __enter__(self) -> Hold:
        self._held.enter(holders.current_thread())
        return self

    def __exit__(self, kind: Any, error: BaseException | None, trace: Any) -> None:
        try:
            self.release()
        except LockLost:
            if error is None or isinstance(error, Exception):
                raise


def _acquire(thread: LoopThread, acquisition: Acquisition) -> Hold:
    """Takes a free lock in the calling thread. Waiting and retrying need the event loop."""
    def on_loop(begun: Claim | None = None, spent: float = 0) -> Held:
        with holders.calling_from_thread():
            return thread.run(lambda: acquisition._make(begun, spent), undo=aio.Hold.release)._held

    client, request = acquisition._owner.client(), acquisition._request
    ms(acquisition._wait)  # This raises BadArgument for an invalid duration.
    if client.lifecycle.is_closed or not (session := direct.session_for(client, request)):
        return Hold(thread, on_loop())
    claim, began = Claim(session, request), monotonic()
    try:
        if reply := direct.begin_write(thread, client, session, claim.write, request,
                                       Tries(client.transport, urgent=True)):
            claim.on_reply(reply)
        return Hold(thread, hold_at_once(client, claim, holders.current_thread())
                    or on_loop(claim, monotonic() - began))
    except BaseException:  # A signal handler can raise anywhere.
        client.runtime.schedule(claim.abandon)
        raise


def holding(method: Callable[Concatenate[A, P], aio.Opening[aio.Hold]]
            ) -> Callable[Concatenate[Facade[A], P], Hold]:
    def blocking(self: Facade[A], /, *args: P.args, **options: P.kwargs) -> Hold:
        return _acquire(self._thread, cast(Acquisition, method(self._inner, *args, **options)))
    functools.update_wrapper(blocking, method)
    return blocking
