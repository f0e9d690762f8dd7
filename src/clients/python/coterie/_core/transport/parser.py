"""An incremental parser of one HTTP/1.1 response (RFC 9112). It does no I/O."""

from __future__ import annotations

import functools
import re
from typing import Callable

MAX_HEAD = 64 << 10  # This limits the heads, including interim ones, and the trailers together.
MAX_BODY = 160 << 20  # This limits unconsumed bytes. JSON makes up to six of each of 24 MiB.

_STATUS_LINE = re.compile(r"HTTP/1\.([0-9]) ([1-5][0-9][0-9])(?: [^\r\n]*)?")
_FIELD = re.compile(r"([!#$%&'*+.^_`|~0-9A-Za-z-]+):([^\0\r\n]*)")
_FOLD = re.compile(r"\r\n[ \t]+")
_LENGTH = re.compile(r"[0-9]{1,18}")
_CHUNK_SIZE = re.compile(rb"0*([0-9a-fA-F]{1,15})[ \t]*(?:;[^\r\n]*)?")


class ProtocolError(Exception):
    """The response is invalid. The message names what it has, e.g. "an invalid chunk"."""


@functools.lru_cache(maxsize=64)
def field_of(line: str) -> tuple[str, str]:
    """Returns a field's name in lower case, and its value."""
    if not (match := _FIELD.fullmatch(line)):
        raise ProtocolError("an invalid header field")
    return match[1].lower(), match[2].strip(" \t")


@functools.lru_cache(maxsize=16)
def _status_of(line: str) -> tuple[int, bool]:
    """Returns the status, and whether the version is HTTP/1.0."""
    if not (match := _STATUS_LINE.fullmatch(line)) or match[2] == "101":
        raise ProtocolError("an invalid status line")
    return int(match[2]), match[1] == "0"


def _members(value: str) -> list[str]:
    """Splits a field's value that is a list (RFC 9110, 5.6.1)."""
    return [member for part in value.lower().split(",") if (member := part.strip(" \t"))]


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
        self._input = bytearray()
        self._step: Callable[[Response], bool] = Response._head  # It returns False for more input.
        self._head_room = MAX_HEAD
        self._left = 0  # The missing bytes of the body or of the current chunk.

    def feed(self, data: bytes | memoryview) -> None:
        """Parses further bytes. After a ProtocolError, discard the connection."""
        self.is_started = True
        self._input += data
        while self._input and self._step(self):
            pass
        if len(self.body) > MAX_BODY:
            raise ProtocolError(f"more than {MAX_BODY >> 20} MiB")

    def feed_end(self) -> None:
        """Notes that the peer has closed the connection gracefully, and not with a reset."""
        self.is_complete |= self.ends_with_connection

    def _take_through(self, end: bytes, limit: int) -> bytearray | None:
        at = self._input.find(end)
        if (len(self._input) if at < 0 else at + len(end)) > limit:
            raise ProtocolError("oversized headers")
        if at < 0:
            return None
        found = self._input[:at]
        del self._input[:at + len(end)]
        return found

    def _head(self) -> bool:
        if (head := self._take_through(b"\r\n\r\n", self._head_room)) is None:
            return False
        self._head_room -= len(head) + 4
        text = head.decode("latin-1")
        if "\n " in text or "\n\t" in text:
            text = _FOLD.sub(" ", text)
        first, *lines = text.split("\r\n")
        status, is_legacy = _status_of(first)
        if status >= 200:  # Interim responses are skipped (RFC 9110, 15.2).
            self.headers = dict(map(field_of, lines))
            if len(self.headers) < len(lines):
                self._combine_repeated(lines)
            self._choose_framing(status, is_legacy)
            self.status = status
        return True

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
            if not _LENGTH.fullmatch(length):
                lengths = set(_members(length))
                if len(lengths) != 1 or not _LENGTH.fullmatch(length := lengths.pop()):
                    raise ProtocolError("an invalid Content-Length")
            self._left, self._step = int(length), Response._sized_body
            if not self._left:
                self._complete()
        else:
            self.ends_with_connection, self.is_persistent = True, False
            self._step = Response._open_body

    def _take_data(self) -> bool:
        """Moves input to the body, and returns whether nothing is missing any more."""
        count = min(self._left, len(self._input))
        self.body += self._input[:count]
        del self._input[:count]
        self._left -= count
        return not self._left

    def _sized_body(self) -> bool:
        if self._take_data():
            self._complete()
        return True

    def _open_body(self) -> bool:
        self.body += self._input
        self._input.clear()
        return True

    def _chunk_size(self) -> bool:
        if (line := self._take_through(b"\r\n", MAX_HEAD)) is None:
            return False
        if not (match := _CHUNK_SIZE.fullmatch(line)):
            raise ProtocolError("an invalid chunk")
        self._left = int(match[1], 16)
        self._step = Response._chunk_data if self._left else Response._trailer
        return True

    def _chunk_data(self) -> bool:
        if not self._take_data() or len(self._input) < 2:
            return False
        if not self._input.startswith(b"\r\n"):
            raise ProtocolError("an invalid chunk")
        del self._input[:2]
        self._step = Response._chunk_size
        return True

    def _trailer(self) -> bool:
        if (line := self._take_through(b"\r\n", self._head_room)) is None:
            return False
        self._head_room -= len(line) + 2
        if not line:
            self._complete()
        return True

    def _complete(self) -> None:
        self.is_complete, self._step = True, Response._excess

    def _excess(self) -> bool:
        self.is_persistent = False
        self._input.clear()
        return True
