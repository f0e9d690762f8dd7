"""An incremental parser of one HTTP/1.1 response (RFC 9112). It does no I/O."""

from __future__ import annotations

import functools
import re
from typing import Callable

MAX_HEAD = 64 << 10  # This limits the heads, including interim ones, and the trailers together.
MAX_BODY = 160 << 20  # This limits unconsumed bytes. JSON makes up to six of each of 24 MiB.
MAX_LENGTH_DIGITS = 18

_STATUS_LINE = re.compile(r"HTTP/1\.([0-9]) ([1-5][0-9][0-9])(?: [^\r\n]*)?")
_FIELD_NAME = re.compile(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+")
_FOLD = re.compile(r"\r\n[ \t]+")
_CHUNK_SIZE = re.compile(rb"0*([0-9a-fA-F]{1,15})[ \t]*(?:;[^\r\n]*)?")


class ProtocolError(Exception):
    """The response is invalid. The message names what it has, e.g. "an invalid chunk"."""


@functools.lru_cache(maxsize=64)
def field_of(line: str) -> tuple[str, str]:
    """Returns a field's name in lower case, and its value."""
    name, colon, value = line.partition(":")
    if not colon or "\0" in value or "\r" in value or "\n" in value:
        raise ProtocolError("an invalid header field")
    return _field_name(name), value.strip(" \t")


@functools.lru_cache(maxsize=64)
def _field_name(name: str) -> str:
    if not _FIELD_NAME.fullmatch(name):
        raise ProtocolError("an invalid header field")
    return name.lower()


@functools.lru_cache(maxsize=16)
def _status_of(line: str) -> tuple[int, bool]:
    """Returns the status, and whether the version is HTTP/1.0."""
    if not (match := _STATUS_LINE.fullmatch(line)) or match[2] == "101":
        raise ProtocolError("an invalid status line")
    return int(match[2]), match[1] == "0"


def _members(value: str) -> list[str]:
    """Splits a field's value that is a list (RFC 9110, 5.6.1)."""
    return [member for part in value.lower().split(",") if (member := part.strip(" \t"))]


def _line_end(data: bytes, start: int, limit: int) -> int:
    """Returns the position of the CRLF that ends a line of at most `limit` bytes, or -1."""
    end = data.find(b"\r\n", start)
    if (len(data) if end < 0 else end + 2) - start > limit:
        raise ProtocolError("oversized headers")
    return end


class Response:
    """`status` is 0 until the final head has arrived. The reader may consume `body` at any time."""

    def __init__(self) -> None:
        self.status = 0
        self.headers: dict[str, str] = {}
        self.body = bytearray()
        self.is_started = False
        self.is_complete = False
        self.is_persistent = False  # The connection can carry another request afterwards.
        self.ends_with_connection = False
        self._unparsed = b""
        # A step returns the position up to which it has parsed, or its start to wait for input.
        self._step: Callable[[Response, bytes, int], int] = Response._head
        self._head_room = MAX_HEAD
        self._left = 0  # The missing bytes of the body or of the current chunk.

    def feed(self, data: bytes | memoryview) -> None:
        """Parses further bytes. After a ProtocolError, discard the connection."""
        self.is_started = True
        data, start = self._unparsed + data, 0
        while start < len(data) and (end := self._step(self, data, start)) > start:
            start = end
        self._unparsed = data[start:]
        if len(self.body) > MAX_BODY:
            raise ProtocolError(f"more than {MAX_BODY >> 20} MiB")

    def feed_end(self) -> None:
        """Notes that the peer has closed the connection gracefully, and not with a reset."""
        self.is_complete |= self.ends_with_connection

    def _head(self, data: bytes, start: int) -> int:
        head, separator, _ = data[start:].partition(b"\r\n\r\n")
        if (size := len(head) + len(separator)) > self._head_room:
            raise ProtocolError("oversized headers")
        if not separator:
            return start
        self._head_room -= size
        text = head.decode("latin-1")
        if "\n " in text or "\n\t" in text:
            text = _FOLD.sub(" ", text)
        lines = text.split("\r\n")
        status, is_legacy = _status_of(lines.pop(0))
        if status >= 200:  # Interim responses are skipped (RFC 9110, 15.2).
            self.headers = dict(map(field_of, lines))
            if len(self.headers) < len(lines):
                self._combine_repeated(lines)
            self._choose_framing(status, is_legacy)
            self.status = status
        return start + size

    def _combine_repeated(self, lines: list[str]) -> None:
        headers = self.headers = {}
        for name, value in map(field_of, lines):
            headers[name] = f"{headers[name]}, {value}" if name in headers else value

    def _choose_framing(self, status: int, is_legacy: bool) -> None:
        """Determines the length of the body (RFC 9112, 6.3)."""
        headers = self.headers
        length, coding = headers.get("content-length"), headers.get("transfer-encoding")
        self.is_persistent = not is_legacy and (
            "connection" not in headers or "close" not in _members(headers["connection"]))
        if status in (204, 304):
            self._complete()
        elif "content-encoding" in headers and {*_members(headers["content-encoding"])} - {
                "identity"}:
            raise ProtocolError(f"status {status} and a Content-Encoding that was not requested")
        elif coding is not None:
            if _members(coding) != ["chunked"] or length is not None or is_legacy:
                raise ProtocolError("an unsupported or conflicting Transfer-Encoding")
            self._step = Response._chunk_size
        elif length is not None:
            if "," in length and len(lengths := set(_members(length))) == 1:
                length = lengths.pop()
            if not length.isdecimal() or len(length) > MAX_LENGTH_DIGITS:
                raise ProtocolError("an invalid Content-Length")
            self._left, self._step = int(length), Response._sized_body
            if not self._left:
                self._complete()
        else:
            self.ends_with_connection, self.is_persistent = True, False
            self._step = Response._open_body

    def _sized_body(self, data: bytes, start: int) -> int:
        """Reads a body with a Content-Length, or one chunk."""
        piece = data[start:start + self._left]
        self.body += piece
        self._left -= len(piece)
        if not self._left:
            if "transfer-encoding" in self.headers:
                self._step = Response._chunk_end
            else:
                self._complete()
        return start + len(piece)

    def _open_body(self, data: bytes, start: int) -> int:
        self.body += data[start:]
        return len(data)

    def _chunk_size(self, data: bytes, start: int) -> int:
        if (end := _line_end(data, start, MAX_HEAD)) < 0:
            return start
        if not (match := _CHUNK_SIZE.fullmatch(data, start, end)):
            raise ProtocolError("an invalid chunk")
        self._left = int(match[1], 16)
        self._step = Response._sized_body if self._left else Response._trailer
        return end + 2

    def _chunk_end(self, data: bytes, start: int) -> int:
        if len(data) < start + 2:
            return start
        if not data.startswith(b"\r\n", start):
            raise ProtocolError("an invalid chunk")
        self._step = Response._chunk_size
        return start + 2

    def _trailer(self, data: bytes, start: int) -> int:
        if (end := _line_end(data, start, self._head_room)) < 0:
            return start
        self._head_room -= end + 2 - start
        if end == start:
            self._complete()
        return end + 2

    def _complete(self) -> None:
        self.is_complete, self._step = True, Response._excess

    def _excess(self, data: bytes, start: int) -> int:
        self.is_persistent = False
        return len(data)
