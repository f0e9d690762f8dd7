"""Lets tasks and the Django back ends write each operation once, for threads and for event loops.

An operation is a coroutine function that reaches the shared client only through a Caller. An
asynchronous method awaits it with ASYNC. A blocking method passes it to `blocking`, whose Caller
blocks instead of suspending, so the operation completes without an event loop.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any, Awaitable, Callable, Coroutine, TypeVar, cast

from . import _shared, aio
from ._blocking.cluster import Cluster
from ._core.common.blocking_calls import call_in_thread

T = TypeVar("T")

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec

    P = ParamSpec("P")


class Caller:
    """Waits for the shared client on any event loop, without occupying a thread."""

    async def client(self) -> Cluster:
        """Returns the shared client. Use only those of its members that do not block."""
        if _shared.is_overridden() or (
                (connected := _shared._connected) and connected[0] == _shared.options()):
            return _shared.cluster()
        return await call_in_thread(_shared.cluster)  # This may start a managed node.

    async def on_loop(self, function: Callable[[aio.Cluster], Awaitable[T]]) -> T:
        """Runs the function on the client's own event loop."""
        async def run() -> T:
            return await function(client._inner)

        client = await self.client()
        return await asyncio.wrap_future(client._thread.submit(run()))

    async def call(self, function: Callable[[aio.Cluster], Awaitable[T]]) -> T:
        """Runs a function that returns one call of a method which both kinds of client have."""
        return await self.on_loop(function)

    async def add(self, name: str, message: str, **options: Any) -> int:
        """Adds an entry to a queue. Middleware may block, so it gets a thread of its own."""
        shared = await self.client()
        if any(hasattr(layer, "add") for layer in shared._inner._client.middleware):
            return await call_in_thread(lambda: shared.queue(name).add(message, **options))
        return await self.on_loop(lambda client: client.queue(name).add(message, **options))


class _BlockingCaller(Caller):
    async def client(self) -> Cluster:
        return _shared.cluster()

    async def on_loop(self, function: Callable[[aio.Cluster], Awaitable[T]]) -> T:
        client = _shared.cluster()
        return client._thread.run(lambda: function(client._inner))

    async def call(self, function: Callable[[aio.Cluster], Awaitable[T]]) -> T:
        """Uses the blocking client, which can send a request without switching threads."""
        return cast(T, function(cast(aio.Cluster, _shared.cluster())))

    async def add(self, name: str, message: str, **options: Any) -> int:
        return _shared.cluster().queue(name).add(message, **options)


ASYNC = Caller()
_BLOCKING = _BlockingCaller()


def blocking(operation: Callable[Concatenate[Caller, P], Coroutine[Any, Any, T]], /,
             *args: P.args, **options: P.kwargs) -> T:
    """Runs the operation in the calling thread, and returns its result."""
    try:
        operation(_BLOCKING, *args, **options).send(None)
    except StopIteration as finished:
        return cast(T, finished.value)
    raise AssertionError(f"{operation} has awaited something other than its Caller")
