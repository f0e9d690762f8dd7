"""Drives operations in the calling thread, which saves the two thread switches of the event loop.

The thread makes only the first attempt of a request, on a blocking connection. If that fails or no
such connection is free, it passes the request and the failure to the loop, and waits.
"""

from __future__ import annotations

import functools
import math
from typing import TYPE_CHECKING, Awaitable, Callable, TypeVar, cast

from .._core.common import native
from .._core.common.clock import monotonic
from .._core.services.client import Client, Operation
from .._core.services.owner import Service
from .._core.session.session import Session
from .._core.session.window import Write
from .._core.transport.http import Reply, Request, Timing
from .._core.transport.lanes import MAX_BODY
from .._core.transport.retries import Failure, Tries
from ..errors import Closed, Error, Indeterminate, NotFound, OtherRevision
from .facade import Facade
from .thread import LoopThread

S = TypeVar("S", bound=Service)
T = TypeVar("T")

if TYPE_CHECKING:
    from typing_extensions import Concatenate

    from .facade import P

_ORDINARY_OUTCOMES = (NotFound, OtherRevision)


def direct_call(method: Callable[Concatenate[S, P], Awaitable[T]],
                operation: Callable[..., Operation[T]]) -> Callable[Concatenate[Facade[S], P], T]:
    """Returns the blocking form of an asyncio method that only performs `operation`."""
    def blocking(self: Facade[S], /, *args: P.args, **options: P.kwargs) -> T:
        thread, client = self._thread, self._inner._client
        return _perform(thread, client, operation(client, *args, **options))
    functools.update_wrapper(blocking, method)
    return blocking


def _perform(thread: LoopThread, client: Client, operation: Operation[T]) -> T:
    try:
        request = next(operation)
        tries = client.tries_for(request)
        while True:
            try:
                reply = _Call(thread, client, request, tries).send()
            except Error as error:
                request = operation.throw(error)
            else:
                request = operation.send(reply)
    except StopIteration as finished:
        return cast(T, finished.value)


class _Call:
    def __init__(self, thread: LoopThread, client: Client, request: Request, tries: Tries) -> None:
        self._thread = thread
        self._client = client
        self._transport = client.transport
        self._request = request
        self._tries = tries
        self._failure: Failure | None = None

    def send(self) -> Reply:
        client, request = self._client, self._request
        client.check_open()
        # A blocked socket would stop all greenlets, and would miss the refusal of a large body.
        if not native.is_patched() and len(request.body) <= MAX_BODY:
            if request.method == "GET" or not (client.options.enabled or request.needs_session):
                return self._without_session()
            session = client.sessions.latest
            if session and session.is_valid() and session.window.is_half_empty():
                return self._in_session(session)
        return self._on_loop(lambda: client.send(request, self._tries))

    def _without_session(self) -> Reply:
        transport, request, tries = self._transport, self._request, self._tries
        has_sessions = self._client.options.enabled
        timing = transport.timing_of_call(request, tries, has_sessions, 0, tries.end)
        return self._attempt(request, timing) or self._on_loop(
            lambda: transport.call(request, tries=tries, failure=self._failure))

    def _in_session(self, session: Session) -> Reply:
        request, tries, write = self._request, self._tries, Write(self._request)
        timing = self._transport.timing_of_attempt(request, tries.begin_attempt(), end=tries.end)
        write.direct_since = monotonic()
        try:
            session.window.begin(write)
            if reply := self._attempt(session.signed(request, write), timing):
                session.on_reply(write, reply)
                session.window.resolve(write)
                return reply
            write.direct_since = math.inf
            return self._on_loop(
                lambda: self._client.sessions.resume(session, write, request, tries, self._failure))
        except _ORDINARY_OUTCOMES:
            session.window.resolve(write)
            raise
        except BaseException:  # A signal handler can raise anywhere.
            session.window.abandon(write)
            raise

    def _attempt(self, request: Request, timing: Timing) -> Reply | None:
        """Returns the reply, or None if the event loop must continue."""
        pool = self._transport.pools[self._transport.node]
        data = pool.encode(request, timing)
        try:
            connection = pool.blocking.take()
            if not connection and pool.has_room_for_blocking():
                timeout = min(pool.connect_timeout, timing.patience())
                if connection := self._thread.run(lambda: pool.connect_blocking(timeout)):
                    connection.shake_hands(min(timeout, timing.patience()))
            if not connection:
                return None
            try:
                return pool.reply(request, connection.exchange(data, timing))
            finally:
                if not self._client.is_inherited():
                    pool.blocking.put(connection)
        except _ORDINARY_OUTCOMES:
            raise
        except Error as error:
            self._failure = Failure(pool.node, error)
            return None

    def _on_loop(self, make: Callable[[], Awaitable[Reply]]) -> Reply:
        try:
            return self._thread.run(make)
        except Closed as closed:  # Even without a loop, a write must report what it may have done.
            error = self._failure and self._failure.error
            if isinstance(error, Indeterminate) and self._request.method != "GET":
                raise error from closed
            raise
