"""Drives operations in the calling thread, which saves the two thread switches of the event loop.

The thread makes only the first attempt of a request, on a blocking connection. If that fails or no
such connection is free, it passes the request and the failure to the loop, and waits.
"""

from __future__ import annotations

from functools import partial, update_wrapper
from typing import TYPE_CHECKING, Awaitable, Callable, TypeVar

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
        thread, client = self._get_thread(), self._inner._owner.client()
        steps = operation(client, *args, **options)
        try:
            request = next(steps)
            tries = client.tries_for(request)
            while True:
                try:
                    reply = _send(thread, client, request, tries)
                except Error as error:
                    request = steps.throw(error)
                else:
                    request = steps.send(reply)
        except StopIteration as finished:
            result: T = finished.value
            return result
    update_wrapper(blocking, method)
    return blocking


def _may_block(request: Request) -> bool:
    """A blocked socket would stop all greenlets, and would miss the refusal of a large body."""
    return not native.is_patched() and len(request.body) <= MAX_BODY


def session_for(client: Client, request: Request) -> Session | None:
    """Returns the session in which the calling thread may send this write, if there is one."""
    session = client.sessions.latest
    if session and session.is_valid() and session.window.is_half_empty() and _may_block(request):
        return session
    return None


def _send(thread: LoopThread, client: Client, request: Request, tries: Tries) -> Reply:
    client.check_open()
    transport, has_sessions = client.transport, client.options.enabled
    if request.method != "GET" and (session := session_for(client, request)):
        return _write(thread, client, session, request, tries)
    needs_session = request.method != "GET" and (has_sessions or request.needs_session)
    if needs_session or transport.on_answer or not _may_block(request):
        return thread.run(partial(client.send, request, tries))
    timing = transport.timing_of_call(request, tries, has_sessions, 0, tries.end)
    outcome = _attempt(thread, client, request, timing)
    if isinstance(outcome, Reply):
        return outcome
    return _continue(thread, request, outcome,
                     partial(transport.call, request, tries=tries, failure=outcome))


def _write(thread: LoopThread, client: Client, session: Session, request: Request,
           tries: Tries) -> Reply:
    write = Write(request)
    try:
        return begin_write(thread, client, session, write, request, tries) or _continue(
            thread, request, write.direct_failure,
            partial(client.sessions.resume, session, write, request, tries))
    except _ORDINARY_OUTCOMES:
        session.window.resolve(write)
        raise
    except BaseException:  # A signal handler can raise anywhere.
        session.window.abandon(write)
        raise


def begin_write(thread: LoopThread, client: Client, session: Session, write: Write,
                request: Request, tries: Tries) -> Reply | None:
    """Makes the first attempt. After None or an exception, the caller must resolve the write."""
    timing = client.transport.timing_of_attempt(request, tries.begin_attempt(), end=tries.end)
    write.direct_since = monotonic()
    session.window.begin(write)
    outcome = _attempt(thread, client, session.signed(request, write), timing)
    if isinstance(outcome, Reply):
        session.on_reply(write, outcome)
        session.window.resolve(write)
        return outcome
    write.direct_failure = outcome
    return None


def _attempt(thread: LoopThread, client: Client, request: Request,
             timing: Timing) -> Reply | Failure | None:
    """Returns None if no connection is free."""
    pool = client.transport.pools[client.transport.node]
    try:
        connection = pool.blocking.take()
        if not connection and pool.has_room_for_blocking():
            timeout = min(pool.connect_timeout, timing.patience())
            if connection := thread.run(partial(pool.connect_blocking, timeout)):
                connection.shake_hands(min(timeout, timing.patience()))
        if not connection:
            return None
        try:
            return pool.reply(request, connection.exchange(pool.encode(request, timing), timing))
        finally:
            if not client.is_inherited():
                pool.blocking.put(connection)
    except _ORDINARY_OUTCOMES:
        raise
    except Error as error:
        return Failure(pool.node, error)


def _continue(thread: LoopThread, request: Request, failure: Failure | None,
              make: Callable[[], Awaitable[Reply]]) -> Reply:
    """Passes a call to the event loop."""
    try:
        return thread.run(make)
    except Closed as closed:  # Even without a loop, a write must report what it may have done.
        if failure and isinstance(failure.error, Indeterminate) and request.method != "GET":
            raise failure.error from closed
        raise
