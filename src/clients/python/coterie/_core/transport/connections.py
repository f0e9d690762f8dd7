"""The two drivers of the HTTP parser: the event loop, and a blocked application thread."""

from __future__ import annotations

import asyncio
import contextlib
import socket
import ssl
from typing import Any, Callable, cast

from ...errors import Indeterminate, Unavailable
from ..common.clock import monotonic
from ..common.shapes import Json
from ..common.waiting import Bell
from . import sockets
from .http import Timing
from .nodes import Node
from .parser import ProtocolError, Response
from .replies import foreign, object_in

MOST_AHEAD = 256 << 10  # is read from the socket before somebody asks for it
READ_SIZE = 32 << 10  # This exceeds a TLS record, so a read leaves no decrypted data behind.
WRITE_SIZE = 64 << 10  # A request is written in pieces of this size, so that its progress shows.
CLOSE_CHECK_MS = 200  # A blocked thread notices within this time that its client has closed.

TIMED_OUT = "did not respond in time"
_CLOSED = "closed the connection"


def unreachable(node: Node, reason: object) -> Unavailable:
    return Unavailable(f"cannot reach {node}: {str(reason) or 'disconnected'}")


class BaseConnection:
    """The state of a connection that carries one exchange at a time."""

    def __init__(self, node: Node, sock: socket.socket) -> None:
        self.node = node
        self.response = Response()
        self._socket = sock
        self._is_readable = sockets.poller(sock)
        self._unsent: bytes | memoryview = b""
        self._failure: str | None = None  # The reason why nothing more can be received.

    def close(self) -> None:
        raise NotImplementedError

    def recycle(self) -> bool:
        """Prepares for the next exchange, or returns False if the connection cannot carry one."""
        finished, self.response = self.response, Response()
        return (finished.is_complete and finished.is_persistent and not self._unsent
                and not self._failure)

    def is_quiet(self) -> bool:
        """Asks the system, for the loop may not have seen yet that the node has closed it."""
        return not (self._failure or self.response.is_started or self._socket.fileno() < 0
                    or self._is_readable(0))

    def lost(self, reason: str) -> Indeterminate:
        return Indeterminate(f"{self.node} {reason}")

    def reject(self, error: ProtocolError) -> str:
        """Stops receiving because of an invalid response, and returns the reason."""
        self._failure = f"sent an HTTP response with {error}: check the API address"
        return self._failure

    def _on_data(self, data: bytes | memoryview) -> None:
        if not self._failure:
            try:
                self.response.feed(data)
            except ProtocolError as error:
                self.reject(error)

    def _on_end(self, is_graceful: bool) -> None:
        if is_graceful and not self._failure:
            self.response.feed_end()
        self._failure = self._failure or _CLOSED


class Connection(BaseConnection, asyncio.Protocol):
    """A connection of the event loop. A read that fails raises Indeterminate."""

    def __init__(self, node: Node, sock: socket.socket, on_lost: Bell) -> None:
        super().__init__(node, sock)
        self.timing = Timing(None, 0)
        self.sent = 0.0  # The time at which the current exchange began.
        self.is_open = False  # An event loop's transport has the socket.
        self.accepts_batches = False
        self._on_lost = on_lost
        self._transport: asyncio.Transport | None = None
        self._tls: ssl.SSLObject | None = None
        self._is_congested = False
        self._events = 0
        self._bell = Bell()

    # ---- asyncio's callbacks

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self._transport.set_write_buffer_limits(WRITE_SIZE)
        self._tls = transport.get_extra_info("ssl_object")
        self.is_open = True

    def data_received(self, data: bytes | memoryview) -> None:
        self._on_data(data)
        if (len(self.response.body) > MOST_AHEAD or self._failure) and self._transport:
            self._transport.pause_reading()
        self._notify()

    def pause_writing(self) -> None:
        self._is_congested = True

    def resume_writing(self) -> None:
        self._is_congested = False
        self._notify()

    def connection_lost(self, exc: Exception | None) -> None:
        self._on_end(exc is None and self.response.ends_with_connection
                     and self._has_closure_alert())
        if self._tls and self._transport:
            self._transport.abort()  # Python 3.9 would warn of an unclosed transport.
        self.is_open, self._transport = False, None
        self._notify()
        self._on_lost.ring()

    def _has_closure_alert(self) -> bool:
        """Without TLS's closure alert, the response may have been truncated (RFC 9112, 9.8)."""
        try:
            return not self._tls or not self._tls.read(1)
        except ssl.SSLError as error:
            return isinstance(error, ssl.SSLZeroReturnError)

    def _notify(self) -> None:
        self._events += 1
        self._bell.ring()

    # ---- one exchange

    def send(self, request: bytes, timing: Timing) -> None:
        self.timing, self.sent, self._unsent = timing, monotonic(), memoryview(request)
        self._write()

    def _write(self) -> None:
        while (self._unsent and not self._is_congested and self._transport
               and not self._transport.is_closing()):
            piece, self._unsent = self._unsent[:WRITE_SIZE], self._unsent[WRITE_SIZE:]
            self._transport.write(piece)

    async def advance(self, timeout: float) -> bool:
        """Waits until bytes are sent or received, and returns False after `timeout` seconds."""
        if self._failure or not self._transport:
            raise self.lost(self._failure or _CLOSED)
        events = self._events
        self._write()
        self._transport.resume_reading()
        return await self._bell.until(lambda: self._events != events, timeout)

    async def _more(self) -> None:
        if not await self.advance(self.timing.patience()):
            raise self.lost(TIMED_OUT)

    async def head(self) -> Response:
        while not self.response.status:
            await self._more()
        return self.response

    async def whole(self) -> Response:
        while not self.response.is_complete:
            await self._more()
        return self.response

    async def line(self) -> Json:
        """Returns the next object of a stream of newline-delimited JSON."""
        response, searched = self.response, 0
        while (end := response.body.find(b"\n", searched)) < 0:
            if response.is_complete:
                raise self.lost(f"ended its response with HTTP status {response.status} "
                                "unexpectedly")
            searched = len(response.body)
            await self._more()
        line = object_in(response.body[:end])
        del response.body[:end + 1]
        if "type" not in line:
            raise foreign(self.node, response.status)
        return line

    def close(self) -> None:
        self._on_end(False)
        if self._transport and not self._transport.is_closing():
            with contextlib.suppress(OSError):
                self._socket.shutdown(socket.SHUT_WR)  # in order, even with something unread
        if self._transport:
            self._transport.abort()
        self._notify()


class BufferedConnection(Connection, asyncio.BufferedProtocol):
    """Saves asyncio from allocating 256 KiB for each read. It is meant for sockets without TLS."""

    def __init__(self, node: Node, sock: socket.socket, on_lost: Bell) -> None:
        super().__init__(node, sock, on_lost)
        self._buffer = memoryview(bytearray(READ_SIZE))

    def get_buffer(self, sizehint: int) -> memoryview:
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        self.data_received(self._buffer[:nbytes])


class BlockingConnection(BaseConnection):
    """A connection that blocks the thread which uses it. `on_close` may run in any thread."""

    def __init__(self, node: Node, sock: socket.socket, is_client_closed: Callable[[], bool],
                 on_close: Callable[[BlockingConnection], None]) -> None:
        super().__init__(node, sock)
        self._is_client_closed = is_client_closed
        self._on_close = on_close
        self._error: OSError | None = None

    def shake_hands(self, timeout: float) -> None:
        """Starts TLS if the node uses it. Raises Unavailable if that fails."""
        if isinstance(self._socket, ssl.SSLSocket):
            self._perform(self._socket.do_handshake, False, Timing(None, timeout))
            if self._error:
                self.close()
                raise unreachable(self.node, self._error) from self._error

    def exchange(self, request: bytes, timing: Timing) -> Response:
        """Sends a request and returns its whole response, or raises Indeterminate."""
        self._unsent = request
        while self._unsent and (count := self._perform(self._socket.send, self._unsent, timing)):
            self._unsent = self._unsent[count:]
        if self._unsent:
            timing = Timing(None, 0)  # Only a response that has already arrived can still be read.
        while not self.response.is_complete:
            if self._failure:
                raise self.lost(self._failure)
            data = self._perform(self._socket.recv, READ_SIZE, timing, self._is_readable)
            if data:
                self._on_data(data)
            elif isinstance(self._error, TimeoutError):
                self._failure = TIMED_OUT
            else:
                self._on_end(not self._error)
        return self.response

    def close(self) -> None:
        self._on_end(False)
        self._socket.close()
        self._on_close(self)

    def _perform(self, operation: Callable[[Any], Any], argument: object, timing: Timing,
                 is_ready: sockets.Poller | None = None) -> Any:
        """Waits for `is_ready`, and returns an operation's result or records its error."""
        silence_end = monotonic() + timing.silence
        deadline = silence_end if silence_end < timing.deadline else timing.deadline
        while not is_ready or self._wait(is_ready, deadline):
            try:
                return operation(argument)
            except ssl.SSLWantReadError:
                is_ready = self._is_readable
            except ssl.SSLWantWriteError:
                is_ready = sockets.poller(self._socket, for_writing=True)
            except BlockingIOError:
                is_ready = is_ready or sockets.poller(self._socket, for_writing=True)
            except OSError as error:
                if error.errno is None:  # A signal handler has raised it, e.g. as a TimeoutError.
                    raise
                self._error = error
                return None
        self._error = TimeoutError("timed out")
        return None

    def _wait(self, is_ready: sockets.Poller, deadline: float) -> bool:
        while (left_ms := (deadline - monotonic()) * 1000) > 0:
            if is_ready(left_ms if left_ms < CLOSE_CHECK_MS else CLOSE_CHECK_MS):
                return True
            if self._is_client_closed():
                break
        return bool(is_ready(0))  # A signal handler may have used up the time.
