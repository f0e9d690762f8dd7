"""The nodes of one cluster, the connections to them, and what is repeated where."""

from __future__ import annotations

import asyncio
import contextlib
import json
import logging
import math
import os
import random
import ssl
import time
from dataclasses import dataclass
from typing import Any, AsyncIterator, Awaitable, Callable, Coroutine, TypeVar

from ..errors import Closed, Error, Indeterminate, Limit, Unavailable, error_of
from . import handlers, sockets
from .http import Connection, Request
from .nodes import Node
from .shapes import Json, ms, parse
from .waiting import Bell, within

T = TypeVar("T")

SILENCE = 15.0  # a stream without a line for so long is dead
LATENESS = 1.0  # a node has so long to say that its own time was over
MOST_IDLE = 16  # connections to each node
LONGEST_IDLE = 60.0  # half of the time after which a node closes one

log = logging.getLogger("coterie")
_random = random.SystemRandom()  # differs after a fork, and leaves the program's seed alone


@dataclass
class Reply:
    headers: dict[str, str]
    body: bytes
    json: Json


def passes(error: Error) -> bool:
    """Whether nothing was done, and it may go better later or elsewhere."""
    return isinstance(error, Unavailable) or (
        isinstance(error, Limit) and "retry_after" in error.problem and not is_too_large(error))


def is_too_large(error: Error) -> bool:
    """Whether the request can never succeed because of its size."""
    return error.problem.get("status") in (413, 431)


class Tries:
    """Between the attempts at one thing: the next node, a growing pause, and the deadline."""

    def __init__(self, client: Client, timeout: float) -> None:
        self._client = client
        self._end = time.monotonic() + timeout
        self._longest = 0.02
        self._untrusted: set[Node] = set()

    def left(self) -> float:
        return self._end - time.monotonic()

    async def after(self, node: Node, error: Error) -> None:
        """Raises the error when there is to be no further attempt."""
        self._client.check_open()
        self._client.avoid(node)
        if isinstance(error.__cause__, ssl.SSLCertVerificationError):
            self._untrusted.add(node)
        hopeless = self._end < math.inf and len(self._untrusted) == len(self._client.nodes)
        pause = error.problem.get("retry_after", 0) + self._longest * _random.uniform(0.5, 1)
        self._longest = min(self._longest * 2, 2.0)
        if hopeless or pause >= self.left():
            raise error
        await self._client.pause(pause)


class Client:
    def __init__(self, nodes: list[Node], token: str | None, tls: ssl.SSLContext | None,
                 timeout: float) -> None:
        self.nodes = nodes
        self.node = nodes[0]  # is asked until it fails
        self.timeout = timeout
        self.patience = timeout / 3  # with one node
        # They need the client in order to end. Workers go first, for handlers may hold locks.
        self.workers: set[Callable[[], Awaitable[None]]] = set()
        self.streams: set[Callable[[], Awaitable[None]]] = set()
        self._token = token
        self._tls = tls
        self._process = os.getpid()
        self._is_closed = False
        self._closing: asyncio.Task[None] | None = None
        self._bell = Bell()
        self._on_lost = Bell()
        self._tasks: set[asyncio.Task[Any]] = set()
        self._busy: set[Connection] = set()
        self._idle: dict[Node, list[tuple[Connection, float]]] = {node: [] for node in nodes}

    # ---- calls

    async def call(self, request: Request, lasts: float = 0) -> Reply:
        """At whatever node. `lasts` is what the request takes by its nature."""
        tries = Tries(self, self.timeout)
        doubt: Indeterminate | None = None
        try:
            while True:
                node = self.node
                patience = max(min(self.patience, tries.left()), min(self.patience, LATENESS))
                # What can't be repeated has no better use for its time than to wait.
                waits = patience if request.may_repeat else max(tries.left(), patience)
                try:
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
                    await tries.after(node, error)
        except Error as error:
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

    async def call_at(self, node: Node, request: Request, patience: float, waits: float) -> Reply:
        """One attempt."""
        connection = await self._ask(node, request, ms(patience), waits + LATENESS)
        try:
            body = await connection.body()
            is_json = connection.headers.get("content-type", "").startswith("application/json")
            return Reply(connection.headers, body, connection.object_in(body) if is_json else {})
        finally:
            self.give_back(connection)

    async def json(self, request: Request) -> Json:
        return (await self.call(request)).json

    async def items(self, kind: type[T], request: Request) -> AsyncIterator[T]:
        """Of all pages."""
        while True:
            page = await self.json(request)
            for item in page["items"]:
                yield parse(kind, item)
            if page["next"] is None:
                return
            request.query["after"] = page["next"]

    # ---- streams

    async def open(self, node: Node, request: Request) -> Connection:
        """The caller gives the connection back."""
        connection = await self._ask(node, request, None, min(self.patience + LATENESS, SILENCE))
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
            raise error_of(line["error"])
        return None

    # ---- connections

    async def _ask(self, node: Node, request: Request, timeout_ms: int | None,
                   waits: float) -> Connection:
        data = request.encoded(node, self._token, timeout_ms)
        connection = await self._take(node)
        try:
            await connection.ask(data, waits)
            if connection.status >= 300:
                raise error_of(_problem_in(connection, await connection.body()))
        except BaseException:
            self.give_back(connection)
            raise
        return connection

    async def _take(self, node: Node) -> Connection:
        self.check_open()
        while self._idle[node]:
            connection, since = self._idle[node].pop()
            if time.monotonic() - since < LONGEST_IDLE and connection.is_reusable():
                self._busy.add(connection)
                return connection
            connection.close()
        try:
            connection = await self._connect(node)
        except OSError as error:
            raise Unavailable(f"cannot reach {node}: {str(error) or 'disconnected'}") from error
        if self._is_closed:
            connection.close()
            self.check_open()
        self._busy.add(connection)
        return connection

    async def _connect(self, node: Node) -> Connection:
        sock = await sockets.connected(node, self.patience)
        connection = Connection(node, sock, self._on_lost)
        try:
            await within(self.patience, asyncio.get_running_loop().create_connection(
                lambda: connection, sock=sock, ssl=self._tls if node.tls else None,
                server_hostname=node.host if node.tls else None))
        except BaseException:
            connection.close()
            sock.close()
            raise
        return connection

    def give_back(self, connection: Connection) -> None:
        """Closes it, unless its answer was read to the end."""
        if connection not in self._busy or self.is_inherited():
            return
        self._busy.remove(connection)
        idle = self._idle[connection.node]
        if len(idle) < MOST_IDLE and connection.is_reusable():
            idle.append((connection, time.monotonic()))
        else:
            connection.close()

    def avoid(self, node: Node) -> None:
        if self.node == node:
            self.node = self.nodes[(self.nodes.index(node) + 1) % len(self.nodes)]

    # ---- life

    def spawn(self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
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

    def is_inherited(self) -> bool:
        return os.getpid() != self._process

    def check_open(self) -> None:
        if self.is_inherited():
            raise Closed("cannot use a client created before fork(): call connect() in the child")
        if self._is_closed:
            raise Closed("the client is closed")

    async def close(self) -> None:
        if not self.is_inherited():
            for piece in handlers.of_caller():
                piece.on_closing(self)
            self._closing = self._closing or asyncio.ensure_future(self._close())
            await asyncio.shield(self._closing)

    async def _close(self) -> None:
        while some := self.workers or self.streams:
            closers = list(some)
            some.clear()
            await asyncio.gather(*(close() for close in closers), return_exceptions=True)
        self._is_closed = True
        self._bell.ring()
        connections = [*self._busy, *(c for idle in self._idle.values() for c, _ in idle)]
        self._busy.clear()
        for connection in connections:
            connection.close()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await asyncio.sleep(0)  # for transports that were closed a moment ago
        await self._on_lost.until(lambda: not any(c.is_open for c in connections), LATENESS)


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
    return problem
