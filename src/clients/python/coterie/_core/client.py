"""The nodes of one cluster, the connections to them, and what is repeated where.

A *direct call* of the blocking client starts its coroutine in the application's thread, which saves
two thread switches. It stays there only while its first attempt goes well. Code on that path must
be thread-safe, and must await `Client.move_to_loop` before it waits or handles a failure.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import math
import os
import secrets
import ssl
import time
from dataclasses import replace
from typing import TYPE_CHECKING, Any, AsyncIterator, Awaitable, Callable, TypeVar

from ..errors import BadArgument, Closed, Error, Indeterminate, Limit, NotFound, OtherRevision
from ..errors import Unavailable, error_of
from . import handlers, native
from .adds import Adds
from .fallbacks import NO_QUORUM, Fallbacks, old_node
from .http import Connection, Reply, Request
from .nodes import Node
from .options import SessionOptions
from .pool import Pool
from .process import INHERITED
from .retries import NODE_SHARE, Tries, interruption_of, log, passes
from .sessions import Sessions
from .shapes import Json, ms, parse
from .waiting import Bell

if TYPE_CHECKING:
    from .._blocking.thread import LoopThread
    from .watches import CacheSubscription
    from .work import WorkFeed

T = TypeVar("T")

SILENCE = 15.0  # a stream without a line for so long is dead
LATENESS = 1.0  # a node has so long to say that its own time was over
ATTEMPT_TIME = 2.0  # With sessions, a node that is silent for this long is skipped.
UPLOAD_RATE = 1 << 20  # An attempt gets one more second for this many bytes of its body.
FIRST_NODE_CHECK = 5.0  # After a failover, the first node is checked at most this often.
EXIT_DRAIN = 2.0  # At exit, handlers in daemon threads have this long to finish.


class Client:
    def __init__(self, nodes: list[Node], token: str | None, tls: ssl.SSLContext | None,
                 timeout: float, options: SessionOptions) -> None:
        self.nodes = nodes
        self.node = nodes[0]  # is asked until it fails
        self.timeout = timeout
        self.patience = timeout / 3  # with one node
        self.options = options
        self.attempt_time = min(ATTEMPT_TIME, options.ttl / 4, self.patience + LATENESS)
        self.attempts_per_round = max(len(nodes), 3)  # One address may be a load balancer.
        self.fallbacks: Fallbacks = Fallbacks(self)
        self.sessions = Sessions(self)
        self.adds = Adds(self)
        self.pool = Pool(nodes, tls)
        self.thread: LoopThread | None = None  # Only the blocking client has one.
        self.owner: Callable[[], object] = lambda: None  # A weak reference to the Owner.
        self.caches: set[CacheSubscription[Any]] = set()
        self.cursor_node: Node | None = None  # The node of the latest request-bound consumer.
        self.local_jobs: dict[str, WorkFeed] = {}
        self.identity = {"client": secrets.token_hex(16)} if options.enabled else {}
        # They need the client in order to end. Workers go first, for handlers may hold locks.
        self.workers: set[Callable[[], Awaitable[None]]] = set()
        self.streams: set[Callable[[], Awaitable[None]]] = set()
        self._token = token
        self._tls = tls
        self._process = os.getpid()
        self._is_closed = False
        self._closing: asyncio.Task[None] | None = None
        self._bell = Bell()
        self._tasks: set[asyncio.Task[Any]] = set()
        self._responded = dict.fromkeys(nodes, -math.inf)
        self._first_node_checked = -math.inf
        self._loop: asyncio.AbstractEventLoop | None = None
        self._kept_owner: object = None

    # ---- calls

    async def call(self, request: Request, lasts: float = 0, *, tries: Tries | None = None,
                   only_at: Node | None = None) -> Reply:
        """At whatever node. `lasts` is what the request takes by its nature."""
        tries = tries or Tries(self, self.timeout, urgent=self.options.enabled)
        fails_over_early = self.options.enabled and not only_at
        doubt: Indeterminate | None = None
        no_quorum: Error | None = None
        try:
            while True:
                node = only_at or self.node
                try:
                    if fails_over_early and request.may_repeat:
                        return await self.attempt(node, request, tries.begin_attempt(), lasts)
                    patience = max(min(self.patience, tries.left()), min(self.patience, LATENESS))
                    # What can't be repeated has no better use for its time than to wait.
                    waits = patience if request.may_repeat else max(tries.left(), patience)
                    if fails_over_early:
                        await self._check_responsive(node, tries)
                    return await self.call_at(node, request, patience, waits + lasts)
                except Indeterminate as error:
                    if not request.may_repeat:
                        self.avoid(node)
                        raise
                    if request.method != "GET":
                        doubt, error.key = error, request.key
                    await tries.after(node, Unavailable(str(error)))
                except Error as error:
                    if not passes(error):
                        raise
                    if request.needs_quorum and error.code == "no_quorum":
                        no_quorum = error
                    await tries.after(node, error)
        except Error as error:
            if no_quorum and passes(error):  # The last address may simply be down.
                raise no_quorum from None
            if doubt:  # what later attempts met says nothing of the earlier one
                raise doubt from error
            raise

    async def call_only(self, node: Node, request: Request) -> Reply:
        """Calls one node, and retries only while that node reports a temporary limit."""
        tries = Tries(self, self.timeout)
        while True:
            try:
                return await self.call_at(node, request, self.patience, self.patience)
            except Limit as error:
                if not passes(error):
                    raise
                await tries.after(node, error)

    async def attempt(self, node: Node, request: Request, limit: float, lasts: float = 0) -> Reply:
        """Makes one attempt, which fails if the node is `limit` seconds late."""
        self._check_first_node()
        lasts += len(request.body) / UPLOAD_RATE
        return await self.call_at(node, request, limit * NODE_SHARE + lasts,
                                  limit + lasts - LATENESS)

    async def call_at(self, node: Node, request: Request, patience: float, waits: float) -> Reply:
        """One attempt."""
        try:
            connection = await self._ask(node, request, ms(patience), waits + LATENESS)
            try:
                headers, body = connection.headers, await connection.body()
                is_json = headers.get("content-type", "").startswith("application/json")
                return Reply(headers, body, connection.object_in(body) if is_json else {})
            finally:
                self.give_back(connection)
        except Error as error:
            if not isinstance(error, (NotFound, OtherRevision)):  # These are ordinary outcomes.
                await self.move_to_loop()
            raise

    async def json(self, request: Request) -> Json:
        return (await self.call(request)).json

    async def write(self, request: Request) -> Json:
        """Sends a write to a route that a session can execute exactly once."""
        return (await self.sessions.write(request)).json

    async def pages(self, request: Request) -> AsyncIterator[Json]:
        """Repeats the request with each response's cursor, and yields the responses."""
        while True:
            page = await self.json(request)
            yield page
            if page["next"] is None:
                return
            request.query["after"] = page["next"]

    def items(self, kind: type[T], request: Request) -> AsyncIterator[T]:
        """Of all pages."""
        async def parsed(owner: object) -> AsyncIterator[T]:  # The argument keeps the client open.
            async for page in self.pages(request):
                for item in page["items"]:
                    yield parse(kind, item)
        return parsed(self.owner())

    # ---- direct calls

    def is_off_loop(self) -> bool:
        return self.thread is not None and self.thread.id != native.thread_id()

    async def move_to_loop(self) -> None:
        """Suspends a direct call, which `LoopThread.run_direct` then resumes on the event loop."""
        if self.is_off_loop():
            await asyncio.sleep(0)

    def call_on_loop(self, action: Callable[[], object]) -> None:
        """Runs `action` immediately, or schedules it if this is a direct call."""
        if self.thread and self.is_off_loop():
            with contextlib.suppress(Closed):
                self.thread.soon(action)
        else:
            action()

    # ---- the health of nodes

    def rotation(self) -> list[Node]:
        """Returns all nodes in the order of failover, starting with the current one."""
        current = self.nodes.index(self.node)
        return self.nodes[current:] + self.nodes[:current]

    async def status_of(self, node: Node, needs_quorum: bool = False) -> Json:
        request = Request("GET", "status", needs_quorum=needs_quorum)
        return (await self.attempt(node, request, self.attempt_time)).json

    async def _check_responsive(self, node: Node, tries: Tries) -> None:
        """Keeps a request that cannot be retried away from a node that is already frozen."""
        if len(self.nodes) > 1 and time.monotonic() > self._responded[node] + self.attempt_time:
            try:
                await self.attempt(node, Request("GET", "status"), tries.begin_attempt())
            except Indeterminate as error:
                raise Unavailable(str(error)) from error

    def _check_first_node(self) -> None:
        now = time.monotonic()
        if self.node == self.nodes[0] or not self.options.enabled:
            self._first_node_checked = now
        elif now > self._first_node_checked + FIRST_NODE_CHECK and not self._closing:
            self._first_node_checked = now
            self.call_on_loop(lambda: self.spawn(self._return_to_first_node()))

    async def _return_to_first_node(self) -> None:
        status = await self.status_of(self.nodes[0])
        if status["ready"] and status["quorum"] and status["state"] == "active":
            self.node = self.nodes[0]

    # ---- streams

    def stream_timeout(self, tries: Tries) -> float:
        """Returns the time that one node gets to begin a stream, given the caller's deadline."""
        return min(self.patience, max(tries.left(), 0)) + LATENESS

    async def open(self, node: Node, request: Request, limit: float | None = None) -> Connection:
        """The caller gives the connection back."""
        waits = min(limit or self.patience + LATENESS, SILENCE)
        connection = await self._ask(node, request, None, waits)
        connection.patience = SILENCE
        return connection

    async def line(self, connection: Connection) -> Json | None:
        """None after the last one. Raises the error that this has."""
        line = await connection.line()
        if line.get("type") != "end":
            return line
        with contextlib.suppress(Indeterminate):
            await connection.body()
        if line.get("error"):
            raise interruption_of(error_of(line["error"]))
        return None

    # ---- connections

    async def _ask(self, node: Node, request: Request, timeout_ms: int | None,
                   waits: float) -> Connection:
        # A stream always tries the parameters, because it would go without them until it ends.
        is_stream = timeout_ms is None
        if not request.new_query or (old_node(node) in self.fallbacks and not is_stream):
            return await self._send(node, request, timeout_ms, waits)
        try:
            extended = replace(request, query={**request.query, **request.new_query})
            connection = await self._send(node, extended, timeout_ms, waits)
            self.fallbacks.end(old_node(node))
        except BadArgument:  # Nodes before 0.4.0 refuse these parameters.
            connection = await self._send(node, request, timeout_ms, waits)
            self.fallbacks.begin(old_node(node))
        return connection

    async def _send(self, node: Node, request: Request, timeout_ms: int | None,
                    waits: float) -> Connection:
        data = request.encoded(node, self._token, timeout_ms)
        self.check_open()
        connection = (self.pool.take_idle(node, self.is_off_loop())
                      or await self._connect(node, min(self.patience, waits)))
        try:
            await connection.ask(data, waits)
            self._responded[node] = time.monotonic()
            if connection.status >= 300:
                raise error_of(_problem_in(connection, await connection.body()))
        except BaseException:
            self.give_back(connection)
            raise
        if request.needs_quorum:
            self.fallbacks.end(NO_QUORUM)
        return connection

    async def _connect(self, node: Node, timeout: float) -> Connection:
        connection: Connection
        if self.thread and self.is_off_loop():
            connection = direct = self.thread.run(lambda: self.pool.connect_direct(node, timeout))
            direct.shake_hands(timeout)
        else:
            self._loop = asyncio.get_running_loop()
            connection = await self.pool.connect(node, timeout)
        if self._is_closed:
            connection.close()
            self.check_open()
        return connection

    def give_back(self, connection: Connection) -> None:
        if not self.is_inherited():
            self.pool.give_back(connection)

    def avoid(self, node: Node) -> None:
        if self.options.enabled:  # A load balancer chooses another node only for a new connection.
            self.pool.close_idle(node)
        if self.node == node:
            self.node = self.nodes[(self.nodes.index(node) + 1) % len(self.nodes)]

    # ---- life

    def spawn(self, coroutine: Awaitable[T]) -> asyncio.Task[T]:
        """A task that ends with the client. Its error is for who awaits it, if anybody does."""
        task = asyncio.ensure_future(coroutine)
        self._tasks.add(task)
        task.add_done_callback(self._forget)
        return task

    def _forget(self, task: asyncio.Task[Any]) -> None:
        self._tasks.discard(task)
        error = None if task.cancelled() else task.exception()
        if error and not isinstance(error, Error):
            log.error("a background task of the client failed unexpectedly", exc_info=error)

    async def pause(self, seconds: float) -> None:
        await self._bell.until(lambda: self._is_closed, seconds)
        self.check_open()

    def schedule(self, action: Callable[[], object]) -> None:
        """Runs `action` on the client's event loop, if it has one. This method is thread-safe."""
        if self._loop and not self._closing and not self.is_inherited():
            with contextlib.suppress(RuntimeError):  # The loop has been closed.
                self._loop.call_soon_threadsafe(action)

    def keep_until_closed(self) -> None:
        """Keeps the client open even if the application drops all references to it."""
        self._kept_owner = self.owner()

    def for_child(self) -> Client:
        """Returns a client with the same settings and a new identity, for use after a fork."""
        child = Client(self.nodes, self._token, self._tls, self.timeout, self.options)
        child.owner = self.owner
        child._is_closed = self._is_closed
        return child

    def is_inherited(self) -> bool:
        return os.getpid() != self._process

    def check_open(self) -> None:
        if self.is_inherited():
            raise Closed(INHERITED)
        if self._is_closed:
            raise Closed("the client is closed")

    async def close(self) -> None:
        if not self.is_inherited():
            for piece in handlers.of_caller():
                piece.on_closing(self)
            self._closing = self._closing or asyncio.ensure_future(self._close())
            await asyncio.shield(self._closing)

    async def close_session_at_exit(self) -> None:
        """Frees what the session holds. Unlike `close`, it applies lock delays and never hangs."""
        if self.sessions.latest and self.workers:
            await asyncio.wait([self.spawn(drain()) for drain in self.workers],
                               timeout=EXIT_DRAIN)
        self.sessions.is_exiting = True
        await self.sessions.close()

    def close_when_dropped(self) -> None:
        """Closes the client without a task that the end of asyncio.run() could leave pending."""
        def disconnect(_: object = None) -> None:
            self._is_closed = True
            for node in self.nodes:
                self.pool.close_idle(node)
            for task in self._tasks:
                task.cancel()

        if session := self.sessions.latest:
            session.end("the client was garbage collected")
            session.closed.add_done_callback(disconnect)
        else:
            disconnect()

    async def _close(self) -> None:
        while some := self.workers or self.streams:
            closers = list(some)
            some.clear()
            await asyncio.gather(*(close() for close in closers), return_exceptions=True)
        await self.sessions.close()
        self._is_closed = True
        self._kept_owner = None
        self._bell.ring()
        connections = self.pool.close()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await self.pool.wait_closed(connections, LATENESS)


def _problem_in(connection: Connection, body: bytes) -> Json:
    problem: Json = {"title": f"{connection.node} responded with HTTP status {connection.status}"}
    if connection.headers.get("content-type", "").startswith("application/problem+json"):
        with contextlib.suppress(ValueError, TypeError):
            problem.update(json.loads(body))
    problem["status"] = connection.status
    if "code" not in problem and connection.status == 404:
        problem["status"] = 0  # a proxy's, which says nothing of a key
    if (after := connection.headers.get("retry-after", "")).isdecimal():
        problem["retry_after"] = int(after)
    if (index := connection.headers.get("coterie-index", "")).isdecimal():
        problem["log_index"] = int(index)
    return problem
