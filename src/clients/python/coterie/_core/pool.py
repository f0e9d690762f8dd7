"""Opens a client's connections, and keeps idle ones for reuse."""

from __future__ import annotations

import asyncio
import ssl
import time

from . import sockets
from .connections import BufferedConnection, DirectConnection, LoopConnection, unreachable
from .http import Connection
from .nodes import Node
from .waiting import Bell, within

MOST_IDLE = 64  # connections of each kind to each node
LONGEST_IDLE = 60.0  # half of the time after which a node closes one


class Pool:
    """Any thread may take and give back a direct connection. Everything else needs the loop."""

    def __init__(self, nodes: list[Node], tls: ssl.SSLContext | None) -> None:
        self._nodes = nodes
        self._tls = tls
        self._is_closed = False
        self._on_lost = Bell()
        self._busy: set[Connection] = set()  # A busy direct connection belongs to its thread alone.
        self._idle: dict[tuple[Node, bool], list[tuple[Connection, float]]] = {
            (node, is_direct): [] for node in nodes for is_direct in (False, True)}

    def take_idle(self, node: Node, is_direct: bool) -> Connection | None:
        while True:
            try:
                connection, since = self._idle[node, is_direct].pop()
            except IndexError:
                return None
            if time.monotonic() - since < LONGEST_IDLE and connection.is_quiet():
                if not is_direct:
                    self._busy.add(connection)
                return connection
            connection.close()

    async def connect(self, node: Node, timeout: float) -> Connection:
        try:
            sock = await sockets.connected(node, timeout)
            # With TLS, asyncio can drop the data beyond one buffer when the peer closes.
            kind = LoopConnection if node.tls else BufferedConnection
            connection = kind(node, sock, self._on_lost)
            try:
                await within(timeout, asyncio.get_running_loop().create_connection(
                    lambda: connection, sock=sock, ssl=self._tls if node.tls else None,
                    server_hostname=node.host if node.tls else None))
            except BaseException:
                connection.close()
                sock.close()
                raise
        except OSError as error:
            raise unreachable(node, error) from error
        self._busy.add(connection)
        return connection

    async def connect_direct(self, node: Node, timeout: float) -> DirectConnection:
        """Returns a connection whose `shake_hands` the application's thread must call first."""
        try:
            sock = await sockets.connected(node, timeout)
            if node.tls:
                assert self._tls
                sock = sockets.with_tls(sock, self._tls, node.host)
        except OSError as error:
            raise unreachable(node, error) from error
        return DirectConnection(node, sock, lambda: self._is_closed)

    def give_back(self, connection: Connection) -> None:
        """Closes the connection unless its response was read to the end."""
        if not connection.is_direct:
            if connection not in self._busy:
                return
            self._busy.remove(connection)
        idle = self._idle[connection.node, connection.is_direct]
        if len(idle) < MOST_IDLE and connection.is_reusable():
            idle.append((connection, time.monotonic()))
            if self._is_closed:
                _close_all(idle)
        else:
            connection.close()

    def close_idle(self, node: Node) -> list[Connection]:
        return _close_all(self._idle[node, False]) + _close_all(self._idle[node, True])

    def close(self) -> list[Connection]:
        """Closes all connections, and returns them for `wait_closed`."""
        self._is_closed = True
        busy, self._busy = self._busy, set()
        for connection in busy:
            connection.close()
        return [*busy, *(one for node in self._nodes for one in self.close_idle(node))]

    async def wait_closed(self, connections: list[Connection], timeout: float) -> None:
        await asyncio.sleep(0)  # for transports that were closed a moment ago
        await self._on_lost.until(lambda: not any(one.is_open for one in connections), timeout)


def _close_all(idle: list[tuple[Connection, float]]) -> list[Connection]:
    closed: list[Connection] = []
    while True:
        try:
            closed.append(idle.pop()[0])
        except IndexError:
            return closed
        closed[-1].close()
