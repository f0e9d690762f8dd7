"""The two transports of an HTTP connection: the event loop, and a blocked application thread."""

from __future__ import annotations

import asyncio
import contextlib
import select
import socket
import ssl
import time
from typing import Any, Callable, cast

from ..errors import Unavailable
from .http import Connection
from .nodes import Node
from .waiting import Bell

MOST_AHEAD = 256 << 10  # is read from the socket before somebody asks for it
READ_SIZE = 32 << 10  # This exceeds a TLS record, so a read leaves no decrypted data behind.
CLOSE_CHECK = 0.2  # A blocked thread notices within this many seconds that its client has closed.


def unreachable(node: Node, reason: object) -> Unavailable:
    return Unavailable(f"cannot reach {node}: {str(reason) or 'disconnected'}")


class LoopConnection(Connection, asyncio.Protocol):
    def __init__(self, node: Node, sock: socket.socket, bell: Bell) -> None:
        super().__init__(node, sock)
        self._on_lost = bell
        self._transport: asyncio.Transport | None = None
        self._bell = Bell()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self.is_open = True

    def data_received(self, data: bytes | memoryview) -> None:
        self._in += data
        if len(self._in) > MOST_AHEAD and self._transport:
            self._transport.pause_reading()
        self._bell.ring()

    def connection_lost(self, exc: Exception | None) -> None:
        self.is_open = False
        self._is_cut = True
        self._bell.ring()
        self._on_lost.ring()

    def close(self) -> None:
        if self._transport and not self._is_cut:
            with contextlib.suppress(OSError):
                self._socket.shutdown(socket.SHUT_WR)  # in order, even with something unread
            self._transport.abort()
        self._is_cut = True
        self._bell.ring()

    def _write(self, data: bytes) -> None:
        assert self._transport
        self._transport.write(data)

    async def _receive(self) -> None:
        had = len(self._in)
        if self._transport and not self._is_cut:
            self._transport.resume_reading()
        await self._bell.until(lambda: len(self._in) > had or self._is_cut, self.patience)


class BufferedConnection(LoopConnection, asyncio.BufferedProtocol):
    """Saves asyncio from allocating 256 KiB for each read. It is meant for sockets without TLS."""

    def __init__(self, node: Node, sock: socket.socket, bell: Bell) -> None:
        super().__init__(node, sock, bell)
        self._buffer = memoryview(bytearray(READ_SIZE))

    def get_buffer(self, sizehint: int) -> memoryview:
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        self.data_received(self._buffer[:nbytes])


class DirectConnection(Connection):
    """A connection for direct calls. Its coroutines block the thread instead of suspending."""

    is_direct = True

    def __init__(self, node: Node, sock: socket.socket,
                 is_client_closed: Callable[[], bool]) -> None:
        super().__init__(node, sock)
        self._is_client_closed = is_client_closed
        self._failure: OSError | None = None

    def shake_hands(self, timeout: float) -> None:
        """Starts TLS if the node uses it. Raises Unavailable if that fails."""
        if isinstance(self._socket, ssl.SSLSocket):
            self.patience = timeout
            self._perform(self._socket.do_handshake, False)
            if self._failure:
                self.close()
                raise unreachable(self.node, self._failure) from self._failure

    def close(self) -> None:
        self._is_cut = True
        self._socket.close()

    def _write(self, data: bytes) -> None:
        while data and not self._failure:
            data = data[self._perform(self._socket.send, data):]
        if self._failure:
            self.patience = 0  # Only a response that has already arrived can still be read.

    async def _receive(self) -> None:
        data = self._perform(self._socket.recv, READ_SIZE, select.POLLIN)
        if data:
            self._in += data
        elif not isinstance(self._failure, TimeoutError):
            self._is_cut = True

    def is_reusable(self) -> bool:
        return not self._failure and super().is_reusable()

    def _perform(self, operation: Callable[[Any], Any], argument: object, event: int = 0) -> Any:
        """Waits for `event`, and returns the result of a socket operation or records a failure."""
        deadline = time.monotonic() + self.patience
        while not event or self._wait(event, deadline):
            try:
                return operation(argument)
            except ssl.SSLWantReadError:
                event = select.POLLIN
            except ssl.SSLWantWriteError:
                event = select.POLLOUT
            except BlockingIOError:
                event = event or select.POLLOUT
            except OSError as error:
                if error.errno is None:  # A signal handler has raised it, e.g. as a TimeoutError.
                    raise
                self._failure = error
                return None
        self._failure = TimeoutError("timed out")
        return None

    def _wait(self, event: int, deadline: float) -> bool:
        poller = self._poller
        if event != select.POLLIN:
            poller = select.poll()
            poller.register(self._socket, event)
        while not poller.poll(min(max(deadline - time.monotonic(), 0), CLOSE_CHECK) * 1000):
            if time.monotonic() >= deadline or self._is_client_closed():
                return bool(poller.poll(0))  # A signal handler may have used up the time.
        return True
