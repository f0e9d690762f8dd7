"""The format of `POST /v1/batch`: request items and response frames. This module does no I/O."""

from __future__ import annotations

import re
from typing import Iterator, NamedTuple

from .http import Request
from .parser import MAX_HEAD, ProtocolError, field_of
from .replies import PROBLEM_TYPE

RESPONSE_TYPE = "application/vnd.coterie.responses"

_FRAME_HEAD = re.compile(rb"([0-9]{1,9}) ([2-5][0-9][0-9]) ([0-9]{1,18})(?:\t(.*))?\n")


class Frame(NamedTuple):
    position: int  # The item's position in its batch.
    status: int
    headers: dict[str, str]
    body: bytes


def item_of(request: Request, timeout_ms: int | None) -> bytes:
    head = f"{request.method} {request.target(timeout_ms)} {len(request.body)}"
    return (head + request.fields("\t") + "\n").encode() + request.body


def batch_of(items: list[bytes]) -> Request:
    return Request("POST", "batch", body=b"".join(items),
                   headers={"Content-Type": "application/vnd.coterie.requests"})


def take_frames(buffer: bytearray) -> Iterator[Frame]:
    """Removes and yields the complete frames at the buffer's start. Raises ProtocolError."""
    while head := _FRAME_HEAD.match(buffer):
        position, status, length, fields = head.groups()
        if len(buffer) < (end := head.end() + int(length)):
            return
        headers = dict(map(field_of, fields.decode("latin-1").split("\t"))) if fields else {}
        if int(status) >= 400:
            headers["content-type"] = PROBLEM_TYPE
        frame = Frame(int(position), int(status), headers, bytes(buffer[head.end():end]))
        del buffer[:end]
        yield frame
    if b"\n" in buffer or len(buffer) > MAX_HEAD:
        raise ProtocolError("an invalid batch frame")
