"""What all services of one client share, and the order in which it closes."""

from __future__ import annotations

import asyncio
import functools
import math
import secrets
import weakref
from typing import Any, AsyncGenerator, Awaitable, Callable, Generator, Protocol, TypeVar, cast

from ...errors import Error
from ..common.clock import monotonic
from ..common.runtime import Runtime
from ..common.shapes import Json, parse
from ..common.waiting import gather, start_task
from ..managed.attachment import Attachment
from ..session import handlers
from ..session.drains import Drain
from ..session.holdings import WorkItem
from ..session.lifecycle import Lifecycle
from ..session.options import SessionOptions
from ..session.sessions import Sessions
from ..session.startup import Startup
from ..transport.failover import Settings
from ..transport.http import Reply, Request
from ..transport.nodes import Node
from ..transport.retries import Tries
from ..transport.transport import Transport
from . import holders
from .listings import Listing

T = TypeVar("T")

# An operation without I/O. It yields requests, and receives each one's reply or error. `perform`
# drives it on the event loop, and the blocking client drives it in the calling thread.
Operation = Generator[Request, Reply, T]

EXIT_DRAIN = 2.0  # At exit, handlers in daemon threads have this long to finish.


class CacheListener(Protocol):
    def clear(self) -> None:
        """Discards all cached values because the instance has been activated."""

    def on_own_invalidation(self, name: str, key: str | None, tag: str | None) -> None:
        """Is called before this client sends an invalidation of any cache."""


class CacheStore(Protocol):
    is_flushable: bool

    def invalidate(self) -> None:
        """Discards all values. This method is thread-safe."""


class Client:
    def __init__(self, runtime: Runtime, settings: Settings, options: SessionOptions) -> None:
        self.runtime = runtime
        self.options = options
        self.middleware: tuple[object, ...] = ()
        self.transport = Transport(runtime, settings)
        self.sessions = Sessions(self.transport, options)
        self.lifecycle = Lifecycle(self.sessions, self._clear_caches)
        self.startup = Startup(self.sessions)
        self.caches: set[CacheListener] = set()
        # This is a set that any thread can add to and list.
        self.stores: weakref.WeakKeyDictionary[CacheStore, None] = weakref.WeakKeyDictionary()
        self.cursor_node: Node | None = None  # The node of the latest request-bound consumer.
        self.rewinds_cursors = False  # The cursors belong to the managed node's data directory.
        self.identity = {"client": secrets.token_hex(16)} if options.enabled else {}
        # They need the client in order to end. Workers go first, for handlers may hold locks.
        self.workers: set[Callable[[], Awaitable[None]]] = set()
        self.streams: set[Callable[[], Awaitable[None]]] = set()
        self.holders = holders.Holders()
        self.lock_refusals = 0  # A drain has failed this many of the client's lock calls.
        self.work: weakref.WeakSet[WorkItem] = weakref.WeakSet()
        self.deadline: float | None = None  # It replaces the grace period of closing workers.
        self.spawn, self.check_open = runtime.spawn, runtime.check_open
        self.is_inherited = runtime.is_inherited
        self._attachment: Attachment | None = None
        self._parts: dict[object, Any] = {}
        self._closing: asyncio.Task[None] | None = None

    def part(self, create: Callable[[Client], T]) -> T:
        """Returns the state that a service keeps once per client, and creates it on first use."""
        if create not in self._parts:
            self._parts.setdefault(create, create(self))  # Threads may race.
        return cast(T, self._parts[create])

    def _clear_caches(self) -> None:
        for cache in self.caches:
            cache.clear()
        self.flush_stores(even_unflushable=True)

    def flush_stores(self, even_unflushable: bool = False) -> None:
        """Empties the self-loading caches. This method is thread-safe."""
        for reference in self.stores.keyrefs():
            if (store := reference()) and (store.is_flushable or even_unflushable):
                store.invalidate()

    # ---- calls

    def tries_for(self, request: Request) -> Tries:
        """This method is thread-safe."""
        return Tries(self.transport, urgent=self.options.enabled or request.method != "GET")

    def send(self, request: Request, tries: Tries) -> Awaitable[Reply]:
        """Sends a read, or a write to a route that a session can execute exactly once."""
        if request.method == "GET":
            return self.transport.call(request, tries=tries)
        return self.sessions.write(request, tries)

    async def perform(self, operation: Operation[T], tries: Tries | None = None) -> T:
        """Sends an operation's requests, which share one timeout, and returns its result."""
        try:
            request = next(operation)
            tries = tries or self.tries_for(request)
            while True:
                try:
                    reply = await self.send(request, tries)
                except Error as error:
                    request = operation.throw(error)
                else:
                    request = operation.send(reply)
        except StopIteration as finished:
            return cast(T, finished.value)

    async def json(self, request: Request) -> Json:
        return (await self.transport.call(request)).json

    async def write(self, request: Request) -> Json:
        """Sends a write to a route that a session can execute exactly once."""
        return (await self.sessions.write(request)).json

    async def pages(self, request: Request) -> AsyncGenerator[Json, None]:
        """Repeats the request with each response's cursor, and yields the responses."""
        while True:
            page = await self.json(request)
            yield page
            if page["next"] is None:
                return
            request.query["after"] = page["next"]

    def listing(self, convert: Callable[[Json], T], request: Request) -> Listing[T]:
        """Returns the converted items of all pages."""
        return Listing(self.pages(request), convert, self.runtime.owner())

    def items(self, kind: type[T], request: Request) -> Listing[T]:
        return self.listing(functools.partial(parse, kind), request)

    # ---- life

    def schedule(self, action: Callable[[], object]) -> None:
        """Runs `action` on the event loop unless the client is closing. It is thread-safe."""
        if not self._closing:
            self.runtime.schedule(action)

    def for_child(self) -> Client:
        """Returns a client with the same settings and a new identity, for use after a fork."""
        child = Client(self.runtime.for_child(), self.transport.settings, self.options)
        child.middleware, child.rewinds_cursors = self.middleware, self.rewinds_cursors
        if self._attachment and not self._closing:
            child.lifecycle.preview.inherit(self.lifecycle.preview)
            # Calls are retried until the node responds, so the child need not wait for it.
            child.adopt(Attachment(self._attachment.invocation, child.runtime.report_from_thread))
        return child

    def adopt(self, attachment: Attachment) -> None:
        """Uses the managed node until this client is closed or garbage collected."""
        self._attachment, attachment.report = attachment, self.runtime.report_from_thread
        self.sessions.has_managed_node = True
        weakref.finalize(self, attachment.detach).atexit = False

    async def close(self, drain: float | None = None) -> None:
        if not self.is_inherited():
            for piece in handlers.of_caller():
                piece.on_closing(self)
            self._closing = self._closing or start_task(self._close(holders.caller(), drain))
            await asyncio.shield(self._closing)

    async def close_session_at_exit(self, closer: object) -> None:
        """Frees what the session holds. Unlike `close`, it applies lock delays and never hangs.

        With a managed node, it leaves the session open if a thread other than `closer` keeps using
        a lock.
        """
        await self.lifecycle.close(waits=False)
        end = monotonic() + holders.DRAIN
        if self.sessions.latest and self.workers:
            await asyncio.wait([self.spawn(drain()) for drain in self.workers],
                               timeout=EXIT_DRAIN)
        if not self._attachment or await self.holders.drain_for_exit(closer, end):
            self.sessions.is_exiting = True
            self.startup.discard()
            await self.sessions.close()

    def has_open_session(self) -> bool:
        """This method is thread-safe."""
        return bool(self.sessions.latest and not self.sessions.latest.closed.done())

    def close_when_dropped(self) -> None:
        """Closes the client without a task that the end of asyncio.run() could leave pending."""
        if session := self.sessions.latest:
            session.end("the client was garbage collected")
            session.closed.add_done_callback(lambda _: self._disconnect())
        else:
            self._disconnect()

    def _disconnect(self) -> None:
        self.transport.disconnect()
        if self._attachment:
            self._attachment.detach()

    async def _close(self, closer: object, drain: float | None) -> None:
        self.deadline = None if drain is None else math.inf  # The drain delay comes first.
        await self.lifecycle.close()
        if drain is None:  # Locks have their own time, and are left alone while handlers run.
            end = monotonic() + holders.DRAIN
            await self._close_workers(self.transport.timeout, list)
            if self._attachment:
                await self.holders.drain(lambda: self.holders.in_use(closer), end)
        else:
            self.deadline = monotonic() + drain
            locks = functools.partial(self.holders.releasable, closer)
            await self._close_workers(drain, locks)
            await self.holders.drain(locks, self.deadline)
        self.holders.close()
        await self._close_all(self.workers, self.streams)
        self.startup.discard()
        await self.sessions.close()
        await self.transport.close()
        if self._attachment:
            await self._attachment.close()

    async def _close_workers(self, seconds: float, locks: Callable[[], list[holders.Lock]]) -> None:
        """Returns when all handlers have returned, however long they ignore the deadline."""
        def running() -> list[WorkItem]:
            return [one for one in self.work if not one.is_settled and not one.closes_client]

        async def enforce_deadline() -> None:
            drain = Drain(self.lifecycle.bell, running, locks)
            await drain.run(seconds)
            await drain.await_stop("closing the client", self.sessions.latest)

        enforcing = self.spawn(enforce_deadline())
        await self._close_all(self.workers)
        enforcing.cancel()

    @staticmethod
    async def _close_all(*groups: set[Callable[[], Awaitable[None]]]) -> None:
        while some := next(filter(None, groups), None):
            closers = list(some)
            some.clear()
            await gather((close() for close in closers), return_exceptions=True)
