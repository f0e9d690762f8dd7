"""The application instance and its listeners, for threads."""

from __future__ import annotations

import contextlib
from concurrent.futures import Executor
from typing import Callable

from .. import aio
from .._core.common.runtime import log
from .._core.services.bound_calls import BoundCalls
from .._core.services.key_owners import KeyOwners
from .._core.session.lifecycle import StateEvents
from ..aio._instance import InstanceFacts
from ..errors import Closed
from ..records import InstanceState
from .executor import BoundExecutor
from .facade import Facade, call
from .thread import LoopThread, start_handler


class Subscription:
    __doc__ = aio.Subscription.__doc__

    def __init__(self, thread: LoopThread, events: StateEvents) -> None:
        self._thread = thread
        self._events = events

    def close(self) -> None:
        """Unregisters the listener, without waiting for a call of it that is in progress."""
        self._thread.end(self._events.close)


class Instance(Facade[aio.Instance], InstanceFacts):
    __doc__ = aio.Instance.__doc__

    def __init__(self, get_thread: Callable[[], LoopThread], inner: aio.Instance) -> None:
        Facade.__init__(self, get_thread, inner)
        InstanceFacts.__init__(self, inner._owner)

    register = call(aio.Instance.register)
    activate = call(aio.Instance.activate)
    passivate = call(aio.Instance.passivate)

    def _soon(self, action: Callable[[], None]) -> None:
        self._thread.soon(action)

    def owner_of(self, key: str | bytes) -> str | None:
        owners = self._client.part(KeyOwners)
        if not owners.is_ready():
            self._thread.run(owners.prepare)
        return owners.owner_of(key)

    owner_of.__doc__ = aio.Instance.owner_of.__doc__

    def bound_executor(self, max_workers: int | None = None) -> Executor:
        """Returns a thread pool that runs functions only while the instance is active.

        From "passivating" until "active", `submit` raises Unavailable with the code "passive", and
        so do the futures of functions that have not started. Passivation waits for running
        functions until its drain time is up, and `close` until they have returned.
        """
        self.register()
        return BoundExecutor(self._thread, self._client.part(BoundCalls), max_workers)

    def on_state(self, listener: Callable[[InstanceState], object]) -> Subscription:
        """Calls `listener` with "passivating", "passive", "activating" and "active", in order.

        The listener runs in its own thread and may use the client. Each step waits up to five
        seconds for it, and its exceptions are logged. Work starts only after the step "activating".
        """
        def notify() -> None:
            with contextlib.suppress(Closed), contextlib.closing(subscription):
                while state := thread.run(events.next):
                    try:
                        listener(state)
                    except Exception:
                        log.exception("a state listener raised an exception")

        thread, events = self._thread, StateEvents(self._client.lifecycle, self._client.streams)
        thread.run(events.open, undo=lambda _: events.close())
        subscription = Subscription(thread, events)
        start_handler("coterie-listener", notify)
        return subscription
