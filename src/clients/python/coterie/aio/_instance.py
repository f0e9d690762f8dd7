"""This client's application instance: its name, registration and lifecycle."""

from __future__ import annotations

import inspect
from typing import Callable

from .._core.common.runtime import log
from .._core.services.owner import Service
from .._core.session.handlers import registration_context
from .._core.session.lifecycle import DRAIN, StateEvents
from ..records import Duration, InstanceState


class InstanceFacts(Service):
    """The properties of an instance that are safe to read from any thread."""

    @property
    def application(self) -> str:
        """The name of the application."""
        return self._client.options.application

    @property
    def name(self) -> str:
        """The name of the instance. It is unique to this client and process unless you chose it."""
        return self._client.sessions.instance

    @property
    def active(self) -> bool:
        """Whether the instance gets locks and work. Call `register` to keep this up to date."""
        return self._client.lifecycle.is_active


class Subscription:
    """A registered listener. It stays registered until you close it or the client."""

    def __init__(self, events: StateEvents) -> None:
        self._events = events

    async def close(self) -> None:
        """Unregisters the listener, without waiting for a call of it that is in progress."""
        await self._events.close()


class Instance(InstanceFacts):
    """The running copy of your application that this client represents.

    Each method registers the instance. It raises BadArgument if sessions are disabled, and
    Unavailable if the cluster does not support them. A forked child inherits neither the
    registration nor the listeners.
    """

    async def register(self) -> None:
        """Keeps a session open until the client closes, so that `Cluster.instances` lists it."""
        await self._client.sessions.register()

    async def activate(self) -> None:
        """Puts a passive instance back into service, and clears its caches.

        Raises Unavailable if the instance stays inactive because its nodes are passive.
        """
        await self._client.lifecycle.activate()

    async def passivate(self, drain: Duration = DRAIN) -> None:
        """Stops taking locks, job runs and queue entries, and waits until this client has drained.

        The client sets the `ending` event of its locks, and gives their holders and running
        handlers `drain` seconds to finish. It then sets `lost` and `stop` on whatever remains.

        This applies to all processes that share the instance's name. A named instance stays passive
        after a restart.
        """
        await self._client.lifecycle.passivate(drain)

    async def on_state(self, listener: Callable[[InstanceState], object]) -> Subscription:
        """Calls `listener` with "passivating", "passive", "activating" and "active", in order.

        The listener may be a coroutine function. Each step waits up to five seconds for it, and its
        exceptions are logged.
        """
        async def notify() -> None:
            while state := await events.next():
                try:
                    if inspect.isawaitable(result := listener(state)):
                        await result
                except Exception:
                    log.exception("a state listener raised an exception")

        events = StateEvents(self._client.lifecycle, self._client.streams)
        await events.open()
        self._client.spawn(notify(), registration_context())
        return Subscription(events)
