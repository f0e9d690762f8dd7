"""Opens the connections to one address, and keeps idle ones for reuse."""

from __future__ import annotations

import asyncio
import contextlib
import math
import os
import ssl
import weakref
from typing import Callable, Generic, TypeVar

from ..common.clock import monotonic
from ..common.runtime import Runtime
from ..common.waiting import Bell, within
from . import sockets
from .connections import (
    BaseConnection, BlockingConnection, BufferedConnection, Connection, unreachable)
from .http import Path, Reply, Request, Timing
from .nodes import Node
from .parser import Response
from .replies import NotSent, error_in, reply_to

C = TypeVar("C", bound=BaseConnection)

MAX_IDLE = 16  # The idle connections of each kind.
MAX_BLOCKING = 16  # The connections for application threads. Further threads use the lanes.
LONGEST_IDLE = 60.0  # half of the time after which a node closes one


class Idle(Generic[C]):
    """Idle connections, of which the latest is reused first. It is thread-safe without a lock."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._connections: list[tuple[C, float]] = []

    def take(self) -> C | None:
        while True:
            try:
                connection, since = self._connections.pop()
            except IndexError:
                return None
            if monotonic() - since < LONGEST_IDLE and connection.is_quiet():
                return connection
            connection.close()

    def put(self, connection: C) -> None:
        """Closes the connection unless its response was read to the end."""
        if len(self._connections) < MAX_IDLE and connection.recycle():
            self._connections.append((connection, monotonic()))
            if self._runtime.is_closed:
                self.close()
        else:
            connection.close()

    def close(self) -> None:
        while connection := self.take():
            connection.close()


class Pool:
    """Any thread may use `blocking`, `encode` and `reply`. Everything else needs the event loop."""

    def __init__(self, runtime: Runtime, node: Node, token: str | None, tls: ssl.SSLContext | None,
                 connect_timeout: float) -> None:
        self.node = node
        self.connect_timeout = connect_timeout
        self.responded = -math.inf  # The time of the latest response.
        self.blocking: Idle[BlockingConnection] = Idle(runtime)
        self.on_restart: Callable[[], None] = lambda: None  # It applies only to a Unix socket.
        self._socket_file: tuple[int, int] | None = None
        self._runtime = runtime
        self._fields = f"\r\nHost: {node.authority}\r\nAccept-Encoding: identity"
        self._credentials = f"\r\nAuthorization: Bearer {token}" if token and not node.path else ""
        self._tls = tls if node.tls else None
        self._idle: Idle[Connection] = Idle(runtime)
        self._pinned: Idle[Connection] = Idle(runtime)
        self._busy: dict[Connection, Idle[Connection]] = {}  # Each returns to its own kind.
        self._open: weakref.WeakSet[Connection] = weakref.WeakSet()
        self._on_lost = Bell()
        # A signal can make a thread drop its connection, which must then stop counting.
        self._open_blocking: weakref.WeakSet[BlockingConnection] = weakref.WeakSet()
        self._connecting_blocking = 0

    # ---- exchanges

    def encode(self, request: Request, timing: Timing) -> bytes:
        target, fields = request.target(timing.node_time()), request.fields("\r\n")
        length = "" if request.method == "GET" else f"\r\nContent-Length: {len(request.body)}"
        return (f"{request.method} {self.node.prefix}{target} HTTP/1.1{self._fields}{length}"
                f"{self._credentials}{fields}\r\n\r\n").encode() + request.body

    def reply(self, request: Request, response: Response) -> Reply:
        self.responded = monotonic()
        return reply_to(request, self.node, response.status, response.headers, bytes(response.body))

    async def exchange(self, request: Request, timing: Timing) -> Reply:
        data = self.encode(request, timing)
        connection = await self.take(timing, request.path)
        try:
            connection.send(data, timing)
            return self.reply(request, await connection.whole())
        finally:
            self.give_back(connection)

    async def open(self, request: Request, timing: Timing) -> Connection:
        """Returns a connection with the head of a success. The caller must give it back."""
        data = self.encode(request, timing)
        connection = await self.take(timing)
        try:
            connection.send(data, timing)
            await self.success_on(connection)
        except BaseException:
            self.give_back(connection)
            raise
        return connection

    async def success_on(self, connection: Connection) -> Response:
        """Waits for the head of the response, and raises the error that it announces."""
        response = await connection.head()
        self.responded = monotonic()
        if response.status >= 300:
            await connection.whole()
            raise error_in(self.node, response.status, response.headers, bytes(response.body))
        return response

    # ---- connections

    async def take(self, timing: Timing, path: Path = Path.SHARED) -> Connection:
        self._runtime.check_open()
        idle = self._pinned if path is Path.PINNED else self._idle
        if (patience := timing.patience()) <= 0:
            raise NotSent(f"the call timed out before it could be sent to {self.node}")
        connection = idle.take() or await self._connect(min(self.connect_timeout, patience))
        self._busy[connection] = idle
        return connection

    def give_back(self, connection: Connection) -> None:
        if not self._runtime.is_inherited() and (idle := self._busy.pop(connection, None)):
            idle.put(connection)

    async def _connect(self, timeout: float) -> Connection:
        node = self.node
        self._runtime.attach()
        end = monotonic() + timeout
        try:
            sock = await sockets.connected(node, timeout)
            self._detect_restart()
            # With TLS, asyncio can drop the data beyond one buffer when the peer closes.
            kind = Connection if node.tls else BufferedConnection
            connection = kind(node, sock, self._on_lost)
            self._open.add(connection)
            try:
                await within(end - monotonic(), asyncio.get_running_loop().create_connection(
                    lambda: connection, sock=sock, ssl=self._tls,
                    server_hostname=node.host if node.tls else None))
                self._runtime.check_open()
            except BaseException:
                connection.close()
                sock.close()
                raise
        except OSError as error:
            raise unreachable(node, error) from error
        return connection

    def _detect_restart(self) -> None:
        """A node creates a new socket file whenever it starts."""
        if self.node.path:
            with contextlib.suppress(OSError):
                file = os.stat(self.node.socket_path())
                before, self._socket_file = self._socket_file, (file.st_ino, file.st_mtime_ns)
                if before not in (None, self._socket_file):
                    self.on_restart()

    def has_room_for_blocking(self) -> bool:
        """This method is thread-safe."""
        return len(self._open_blocking) + self._connecting_blocking < MAX_BLOCKING

    async def connect_blocking(self, timeout: float) -> BlockingConnection | None:
        """Returns a connection whose `shake_hands` is still due, or None if there are enough."""
        if not self.has_room_for_blocking():
            return None
        runtime = self._runtime
        runtime.attach()
        self._connecting_blocking += 1
        try:
            sock = await sockets.connected(self.node, timeout)
            self._detect_restart()
            if self._tls:
                sock = sockets.with_tls(sock, self._tls, self.node.host)
        except OSError as error:
            raise unreachable(self.node, error) from error
        finally:
            self._connecting_blocking -= 1
        connection = BlockingConnection(self.node, sock, lambda: runtime.is_closed,
                                        self._open_blocking.discard)
        self._open_blocking.add(connection)
        return connection

    def close_idle(self) -> None:
        self._idle.close()
        self._pinned.close()
        self.blocking.close()

    def close(self) -> None:
        """Closes all connections except those in blocked threads, which notice it themselves."""
        while self._busy:
            self._busy.popitem()[0].close()
        self.close_idle()

    async def wait_closed(self, timeout: float) -> None:
        await self._on_lost.until(lambda: not any(one.is_open for one in self._open), timeout)
