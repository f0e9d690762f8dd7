"""One connection of HTTP/1.1: a request, then its answer as a whole or as lines of JSON."""

from __future__ import annotations

import asyncio
import contextlib
import json
import re
import socket
import time
import uuid
from dataclasses import dataclass, field
from typing import cast
from urllib.parse import quote

from ..errors import BadArgument, Indeterminate
from .nodes import Node
from .shapes import Json, as_text
from .waiting import Bell

MOST_HEAD = 64 << 10
MOST_AHEAD = 256 << 10  # is read from the socket before somebody asks for it
MOST_BODY = 160 << 20  # of an answer or a line: JSON makes up to six bytes of each of 24 MiB


def _quoted(value: object) -> str:
    return quote(as_text(value), errors="surrogateescape")


def key_or_new(key: str | None) -> str:
    return uuid.uuid4().hex if key is None else key


@dataclass
class Reply:
    headers: dict[str, str]
    body: bytes
    json: Json

    @property
    def index(self) -> int:
        """The log index at which a session's write was committed."""
        return int(self.headers["coterie-index"])


@dataclass
class Request:
    """`query` may have None and False, which are left out."""

    method: str
    route: str
    name: str | None = None
    query: Json = field(default_factory=dict)
    body: bytes = b""
    headers: dict[str, str] = field(default_factory=dict)
    key: str | None = None
    is_idempotent: bool = False
    is_key_automatic: bool = False
    new_query: Json = field(default_factory=dict)  # It is omitted for nodes before 0.4.0.

    @property
    def may_repeat(self) -> bool:
        """Also when nobody knows what came of it."""
        return self.method == "GET" or bool(self.key) or self.is_idempotent

    def encoded(self, node: Node, token: str | None, timeout_ms: int | None) -> bytes:
        # A name in the path would not pass every proxy as it is.
        options = {"name": self.name, "timeout_ms": timeout_ms, **self.query}
        query = "&".join(
            f"{name}={'true' if value is True else _quoted(value)}"
            for name, value in options.items() if value is not None and value is not False)
        headers = {"Host": node.authority, **self.headers}
        if self.method != "GET":
            headers["Content-Length"] = str(len(self.body))
        if token and not node.path:
            headers["Authorization"] = "Bearer " + token
        if self.key:
            if re.search(r"[\x00-\x1f\x7f]|^ | $", self.key):
                raise BadArgument(f"invalid idempotency key {self.key!r}: remove control "
                                  "characters and leading or trailing spaces")
            headers["Idempotency-Key"] = self.key
        target = f"/v1/{self.route}{'' if self.name is None else '/'}{query and '?'}{query}"
        lines = [f"{self.method} {target} HTTP/1.1", *(f"{n}: {v}" for n, v in headers.items())]
        return "\r\n".join([*lines, "", ""]).encode() + self.body


class Connection(asyncio.Protocol):
    """Reads raise Indeterminate when it is cut, or silent for `patience`. They never close it."""

    def __init__(self, node: Node, sock: socket.socket, bell: Bell) -> None:
        self.node = node
        self.status = 0
        self.headers: dict[str, str] = {}
        self.sent = 0.0
        self.patience = 0.0
        self.is_open = False  # the transport has the socket
        self._socket = sock
        self._on_lost = bell
        self._transport: asyncio.Transport | None = None
        self._bell = Bell()
        self._in = bytearray()
        self._lines = bytearray()
        self._is_cut = False
        self._is_chunked = False
        self._left: int | None = 0  # of the body or the chunk; None: until the connection ends
        self._is_whole = True

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self.is_open = True

    def data_received(self, data: bytes) -> None:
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

    def is_reusable(self) -> bool:
        """Asks the system, for the loop may not have seen yet that the node has closed it."""
        if (self._is_cut or not self._is_whole or self._in or self._lines
                or self._socket.fileno() < 0
                or "close" in self.headers.get("connection", "").lower()):
            return False
        try:
            self._socket.recv(1, socket.MSG_PEEK | socket.MSG_DONTWAIT)
        except OSError as error:
            return isinstance(error, BlockingIOError)
        return False

    async def ask(self, request: bytes, patience: float) -> None:
        """Sends it, and reads the head of the answer."""
        assert self._transport
        self.patience, self.sent, self._is_whole = patience, time.monotonic(), False
        self._transport.write(request)
        first, *rest = (await self._through(b"\r\n\r\n")).decode("latin-1").split("\r\n")
        self.headers = {name.lower(): value.strip()
                        for name, _, value in (line.partition(":") for line in rest)}
        status = re.match(r"HTTP/1\.[01] ([2-5]\d\d)", first)
        length = self.headers.get("content-length")
        if not status or not re.fullmatch("[0-9]{1,18}", length or "0"):
            raise self._cut("sent an invalid HTTP response: check the API address")
        self.status = int(status[1])
        self._is_chunked = self.headers.get("transfer-encoding", "").lower() == "chunked"
        self._left = int(length) if length else None
        if self._is_chunked or self.status == 204:
            self._left = 0

    async def body(self) -> bytes:
        whole = bytearray()
        while part := await self._part():
            whole += part
            if len(whole) > MOST_BODY:
                raise self._cut(f"sent a response larger than {MOST_BODY >> 20} MiB")
        return bytes(whole)

    async def line(self) -> Json:
        searched = 0
        while (end := self._lines.find(b"\n", searched)) < 0:
            searched = len(self._lines)
            if searched > MOST_BODY:
                raise self._cut(f"sent a stream line larger than {MOST_BODY >> 20} MiB")
            part = await self._part()
            if not part:
                raise self._cut("closed the stream unexpectedly")
            self._lines += part
        text = bytes(self._lines[:end])
        del self._lines[:end + 1]
        return self.object_in(text)

    def object_in(self, text: bytes) -> Json:
        with contextlib.suppress(ValueError):
            if isinstance(found := json.loads(text), dict):
                return found
        raise self._cut("sent a response that is not a JSON object: check the API address")

    async def _part(self) -> bytes:
        """The next bytes of the body; none at its end."""
        if self._is_chunked and self._left == 0 and not self._is_whole:
            size = await self._through(b"\r\n") or await self._through(b"\r\n")
            digits = re.match(b"[0-9a-fA-F]{1,15}", size)
            if not digits:
                raise self._cut("sent an invalid HTTP response: check the API address")
            self._left = int(digits[0], 16)
            while self._left == 0 and await self._through(b"\r\n"):
                pass  # a trailer
        if self._left == 0:
            self._is_whole = True
            return b""
        if not self._in:
            try:
                await self._more()
            except Indeterminate:
                if self._left is not None or not self._is_cut:
                    raise
        part = bytes(self._in[:self._left])
        del self._in[:len(part)]
        if self._left is not None:
            self._left -= len(part)
        return part

    async def _through(self, end: bytes) -> bytes:
        while (at := self._in.find(end)) < 0:
            if len(self._in) > MOST_HEAD:
                raise self._cut("sent an invalid HTTP response: check the API address")
            await self._more()
        found = bytes(self._in[:at])
        del self._in[:at + len(end)]
        return found

    async def _more(self) -> None:
        had = len(self._in)
        if self._transport and not self._is_cut:
            self._transport.resume_reading()
        await self._bell.until(lambda: len(self._in) > had or self._is_cut, self.patience)
        if len(self._in) == had:
            raise self._cut("closed the connection" if self._is_cut else "did not respond in time")

    def _cut(self, what: str) -> Indeterminate:
        return Indeterminate(f"{self.node} {what}")
