"""This client's application instance: its name, registration and lifecycle."""

from __future__ import annotations

import contextlib
import inspect
from typing import Awaitable, Callable, TypeVar

from .._core.common.runtime import log
from .._core.common.waiting import Signal
from .._core.services.bound_calls import BoundCalls
from .._core.services.key_owners import KeyOwners
from .._core.services.owner import Service
from .._core.session.handlers import registration_context
from .._core.session.lifecycle import DRAIN, Lifecycle, StateEvents
from ..errors import Closed
from ..records import Duration, InstanceState

T = TypeVar("T")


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

    def ready(self) -> bool:
        """Returns whether a load balancer should send requests here. It never blocks or raises.

        It is true while the instance is active and reaches a quorum, and false as soon as
        passivation or `close` begins. The answer is known once `start`, or the first read or write,
        has returned. Until then, it is false. The first call registers the instance in the
        background. Without sessions, it follows the status of the client's node.
        """
        return self._health().is_ready()

    def accepting_requests(self) -> bool:
        """Returns whether to serve a request that has arrived. It never blocks or raises.

        Unlike `ready`, it needs no quorum once the instance's state is known. When passivation or
        `close` begins, it stays true for the client's `drain_delay`, and the drain follows that
        delay. There is no delay unless you have called one of these two methods.
        """
        return self._health().is_accepting()

    def _health(self) -> Lifecycle:
        client = self._client
        if not client.lifecycle.is_health_checked:
            client.lifecycle.is_health_checked = True
            with contextlib.suppress(Closed):
                self._soon(client.lifecycle.on_first_health_check)
        return client.lifecycle

    def _soon(self, action: Callable[[], None]) -> None:
        """Runs `action` on the client's event loop."""
        runtime = self._client.runtime
        if not runtime.is_attached():  # This is the first call in a forked child.
            with contextlib.suppress(RuntimeError):
                runtime.attach()
        self._client.lifecycle.is_health_checked = runtime.is_attached()
        runtime.schedule(action)


class Subscription:
    """A registered listener. It stays registered until you close it or the client."""

    def __init__(self, events: StateEvents) -> None:
        self._events = events

    async def close(self) -> None:
        """Unregisters the listener, without waiting for a call of it that is in progress."""
        await self._events.close()


class Instance(InstanceFacts):
    """The running copy of your application that this client represents.

    Each method registers the instance. Except for `ready` and `accepting_requests`, it raises
    BadArgument if sessions are disabled, and Unavailable at a gossip-only node. A forked child
    inherits neither the registration nor the listeners.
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
        handlers `drain` seconds to finish. It then sets `lost` and `stop` on whatever remains. A
        handler that ignores `stop` keeps its queue entry, and a warning names it.

        This applies to all processes that share the instance's name. A named instance stays passive
        after a restart. If you use `ready`, passivation begins with the drain delay.
        """
        await self._client.lifecycle.passivate(drain)

    async def owner_of(self, key: str | bytes) -> str | None:
        """Returns the name of the active instance of this application that owns `key`, or None.

        Clients in all languages agree on the owner, and only the keys of an instance that comes or
        goes move. Two instances can briefly disagree, so use a lock for mutual exclusion.

        Only the first call waits. Later ones use a watched list, even during an outage.
        """
        owners = self._client.part(KeyOwners)
        if not owners.is_ready():
            await owners.prepare()
        return owners.owner_of(key)

    async def run(self, function: Callable[[Signal], Awaitable[T]]) -> T:
        """Calls `function(stop)` in this task if the instance is active, and returns its result.

        From "passivating" until "active", it raises Unavailable with the code "passive" instead.
        Passivation and `close` wait for the function, and set `stop` when its time is up.
        """
        call = await self._client.part(BoundCalls).admit()
        try:
            call.begin()
            return await function(call.stop)
        finally:
            call.finish()

    async def on_state(self, listener: Callable[[InstanceState], object]) -> Subscription:
        """Calls `listener` with "passivating", "passive", "activating" and "active", in order.

        The listener may be a coroutine function. Each step waits up to five seconds for it, and its
        exceptions are logged. Work starts only after the step "activating".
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
