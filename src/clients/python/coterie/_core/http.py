"""One connection of HTTP/1.1: a request, then its answer as a whole or as lines of JSON."""

from __future__ import annotations

import functools
import json
import os
import re
import select
import socket
import time
from dataclasses import dataclass, field
from urllib.parse import quote

from ..errors import BadArgument, Indeterminate
from . import native
from .nodes import Node
from .shapes import Json, as_text

MOST_HEAD = 64 << 10
MOST_BODY = 160 << 20  # of an answer or a line: JSON makes up to six bytes of each of 24 MiB

_UNRESERVED = re.compile(r"[A-Za-z0-9_.~/-]*")
_INVALID_KEY = re.compile(r"[\x00-\x1f\x7f\ud800-\udfff]|^ | $")
_STATUS = re.compile(r"HTTP/1\.[01] ([2-5]\d\d)")


def _quoted(value: object) -> str:
    text = as_text(value)
    return text if _UNRESERVED.fullmatch(text) else quote(text, errors="surrogateescape")


@functools.lru_cache(maxsize=64)
def _header(line: str) -> tuple[str, str]:
    name, _, value = line.partition(":")
    return name.lower(), value.strip()


def key_or_new(key: str | None) -> str:
    return os.urandom(16).hex() if key is None else key


def check_key(key: str) -> None:
    if _INVALID_KEY.search(key):
        raise BadArgument(f"invalid idempotency key {key!r}: remove control characters and "
                          "leading or trailing spaces")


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
    needs_quorum: bool = False  # A node without a quorum refuses the request, or ends its stream.
    resent_after: int | None = None  # A log index from before this write was first sent.

    @property
    def may_repeat(self) -> bool:
        """Also when nobody knows what came of it."""
        return self.method == "GET" or bool(self.key) or self.is_idempotent

    def with_headers(self, headers: dict[str, str]) -> Request:
        """Returns a copy with additional headers, much faster than `dataclasses.replace`."""
        return Request(self.method, self.route, self.name, self.query, self.body,
                       {**self.headers, **headers}, self.key, self.is_idempotent,
                       self.is_key_automatic, self.new_query, self.needs_quorum, self.resent_after)

    def encoded(self, node: Node, token: str | None, timeout_ms: int | None) -> bytes:
        # A name in the path would not pass every proxy as it is.
        head = f"{self.method} /v1/{self.route}{'' if self.name is None else '/'}"
        separator = "?"
        for name, value in {"name": self.name, "timeout_ms": timeout_ms,
                            "resent_after": self.resent_after, **self.query}.items():
            if value is not None and value is not False:
                head += f"{separator}{name}={'true' if value is True else _quoted(value)}"
                separator = "&"
        head += f" HTTP/1.1\r\nHost: {node.authority}\r\n"
        for name, value in self.headers.items():
            head += f"{name}: {value}\r\n"
        if self.needs_quorum:
            head += "Coterie-Require-Quorum: true\r\n"
        if self.method != "GET":
            head += f"Content-Length: {len(self.body)}\r\n"
        if token and not node.path:
            head += f"Authorization: Bearer {token}\r\n"
        if self.key:
            check_key(self.key)
            head += f"Idempotency-Key: {self.key}\r\n"
        return f"{head}\r\n".encode() + self.body


class Connection:
    """Reads raise Indeterminate when it is cut, or silent for `patience`. They never close it."""

    is_direct = False

    def __init__(self, node: Node, sock: socket.socket) -> None:
        self.node = node
        self.status = 0
        self.headers: dict[str, str] = {}
        self.sent = 0.0
        self.patience = 0.0
        self.is_open = False  # An event loop's transport has the socket.
        self._socket = sock
        self._poller = native.original("select", "poll")()
        self._poller.register(sock, select.POLLIN)
        self._in = bytearray()
        self._lines = bytearray()
        self._is_cut = False
        self._is_chunked = False
        self._left: int | None = 0  # of the body or the chunk; None: until the connection ends
        self._is_whole = True

    def close(self) -> None:
        raise NotImplementedError

    def _write(self, data: bytes) -> None:
        raise NotImplementedError

    async def _receive(self) -> None:
        """Waits up to `patience` seconds to extend `_in` or to set `_is_cut`."""
        raise NotImplementedError

    def is_reusable(self) -> bool:
        return not (self._is_cut or not self._is_whole or self._in or self._lines
                    or "close" in self.headers.get("connection", "").lower())

    def is_quiet(self) -> bool:
        """Asks the system, for the loop may not have seen yet that the node has closed it."""
        return not (self._is_cut or self._in or self._socket.fileno() < 0 or self._poller.poll(0))

    async def ask(self, request: bytes, patience: float) -> None:
        """Sends it, and reads the head of the answer."""
        self.patience, self.sent, self._is_whole = patience, time.monotonic(), False
        self._write(request)
        first, *rest = (await self._through(b"\r\n\r\n")).decode("latin-1").split("\r\n")
        headers = self.headers = dict(map(_header, rest))
        status = _STATUS.match(first)
        length = headers.get("content-length")
        if not status or (length and not (length.isdecimal() and len(length) <= 18)):
            raise self._cut("sent an invalid HTTP response: check the API address")
        self.status = int(status[1])
        self._is_chunked = headers.get("transfer-encoding", "").lower() == "chunked"
        self._left = int(length) if length else None
        if self._is_chunked or self.status == 204:
            self._left = 0

    async def body(self) -> bytes:
        whole = bytearray()
        if self._left == len(self._in) and not self._is_chunked:  # It arrived with the head.
            whole, self._in, self._left, self._is_whole = self._in, whole, 0, True
        while not self._is_whole and (part := await self._part()):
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
        try:
            if isinstance(found := json.loads(text.decode()), dict):
                return found
        except ValueError:
            pass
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
        await self._receive()
        if len(self._in) == had:
            raise self._cut("closed the connection" if self._is_cut else "did not respond in time")

    def _cut(self, what: str) -> Indeterminate:
        return Indeterminate(f"{self.node} {what}")
