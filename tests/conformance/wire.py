"""The requests that a scripted node receives, and the replies that a scenario can choose for them."""

from __future__ import annotations

import contextlib
import functools
import json
import socket
import struct
import threading
import time
from collections.abc import Callable, Iterable
from typing import Any
from urllib.parse import parse_qsl, urlsplit

FOREVER_MS = 600_000  # This validity outlasts every scenario.
FRAMES = "application/vnd.coterie.responses"
# A script for the route that adds one entry also serves the route that adds a list.
LIST_ROUTES = {"POST queue-batches": "POST queues", "POST journal-batches": "POST journals"}
# These are the status and the field `repeat` of each error code.
PROBLEMS = {"bad_argument": (400, "no"), "no_token": (401, "no"), "not_allowed": (403, "no"), "not_found": (404, "no"), "other_method": (405, "no"),
            "held": (409, "no"), "lock_lost": (409, "no"), "session_ended": (410, "no"), "other_revision": (412, "no"), "limit": (429, "safe"),
            "no_quorum": (503, "safe"), "passive": (503, "safe"), "unavailable": (503, "safe"), "indeterminate": (504, "same_key"),
            "internal_error": (403, "no"), "closed": (503, "safe")}


class Connection:
    def __init__(self, peer: socket.socket) -> None:
        self.peer, self.closed, self.writing = peer, threading.Event(), threading.Lock()

    def write(self, data: bytes) -> None:
        try:
            with self.writing:
                self.peer.sendall(data)
        except OSError:
            self.closed.set()

    def is_abandoned(self) -> bool:
        """Returns whether the client has already closed the connection, as it does when an attempt times out."""
        try:
            return not self.peer.recv(1, socket.MSG_PEEK | socket.MSG_DONTWAIT)
        except OSError as error:
            return not isinstance(error, BlockingIOError)

    def write_chunk(self, data: bytes) -> None:
        self.write(b"%x\r\n%s\r\n" % (len(data), data))

    def write_slowly(self, parts: Iterable[bytes], pause: float) -> None:
        """Writes the parts in the background, each after a pause."""
        def run() -> None:
            for part in parts:
                if self.closed.wait(pause):
                    break
                self.write(part)

        threading.Thread(target=run, daemon=True).start()

    def close(self, reset: bool = False) -> None:
        self.closed.set()
        with contextlib.suppress(OSError):
            self.peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", reset, 0))
            self.peer.shutdown(socket.SHUT_RD if reset else socket.SHUT_RDWR)


class Request:
    """One attempt of a call, alone or as an item of `batch`. Its query parameters are attributes, which are None if absent."""

    def __init__(self, connection: Connection, start: str, headers: dict[str, str], body: bytes, batch: Request | None = None) -> None:
        method, target = start.split()[:2]
        url = urlsplit(target)
        self.connection, self.path, self.headers, self.body, self.batch = connection, url.path, headers, body, batch
        self.route = f"{method} {url.path.partition('/v1/')[2].rstrip('/')}"
        self.query = dict(parse_qsl(url.query))
        self.is_list = self.route in LIST_ROUTES
        self.route = LIST_ROUTES.get(self.route, self.route)
        self.handle, self.sequence, self.idempotency_key = (headers.get(name) for name in ("coterie-session", "coterie-sequence", "idempotency-key"))
        self.number = int(self.sequence.split()[0]) if self.sequence else None
        self.needs_quorum = headers.get("coterie-require-quorum") == "true"
        self.arrived, self.is_answered = time.monotonic(), False
        self.items: list[Request] = []

    def __getattr__(self, parameter: str) -> str | None:
        return self.query.get(parameter)

    def __repr__(self) -> str:
        return f"<{self.route} {self.query} {self.handle} {self.sequence}>"

    @functools.cached_property
    def json(self) -> Any:
        return json.loads(self.body)

    @property
    def is_connected(self) -> bool:
        return not self.connection.closed.is_set()

    @property
    def is_held(self) -> bool:
        return self.is_connected and not self.is_answered

    def send(self, status: int, headers: dict[str, Any], body: bytes = b"") -> None:
        """Sends the response or the frame, unless the request already has one."""
        if self.is_answered:
            return
        self.is_answered, fields = True, [f"{name}: {value}" for name, value in headers.items() if value is not None]
        if not self.batch:
            return self.connection.write("\r\n".join([f"HTTP/1.1 {status} X", *fields, f"Content-Length: {len(body)}\r\n\r\n"]).encode() + body)
        self.connection.write_chunk("\t".join([f"{self.batch.items.index(self)} {status} {len(body)}", *fields]).encode() + b"\n" + body)
        if all(item.is_answered for item in self.batch.items):
            self.connection.write_chunk(b"")

    def begin(self, content_type: str) -> None:
        self.is_answered = True
        self.connection.write(f"HTTP/1.1 200 OK\r\nContent-Type: {content_type}\r\nTransfer-Encoding: chunked\r\n\r\n".encode())

    def say(self, *lines: dict[str, Any]) -> None:
        for line in lines:
            self.connection.write_chunk(json.dumps(line).encode() + b"\n")

    def end(self, error: dict[str, Any] | None = None) -> None:
        self.say({"type": "end", "error": error})
        self.connection.write_chunk(b"")
        self.connection.close()


def headers_in(fields: Iterable[str]) -> dict[str, str]:
    return {name.lower(): value.strip() for name, _, value in (field.partition(":") for field in fields)}


def items_of(batch: Request) -> list[Request]:
    items, rest = [], batch.body
    while rest:
        head, _, rest = rest.partition(b"\n")
        start, *fields = head.decode("latin-1").split("\t")
        length = int(start.split()[2])
        items.append(Request(batch.connection, start, headers_in(fields), rest[:length], batch))
        rest = rest[length:]
    return items


Reply = Callable[[Request], object]


def hold(request: Request) -> None:
    """Leaves the request without a response, until the scenario sends one."""


def drop(request: Request) -> None:
    request.connection.close()


def stall(request: Request) -> None:
    """Never completes the response, but sends often enough that the attempt does not time out."""
    raw(b'HTTP/1.1 200 OK\r\nETag: "1"\r\nContent-Length: 100000\r\n\r\n')(request)
    request.connection.write_slowly([b" "] * 9999, 0.1)


def ok(committed: int = 10, /, **fields: Any) -> Reply:
    """Returns a success. For a session's write, it has this log index."""
    return lambda request: request.send(200 if fields else 204, {"Coterie-Index": committed if request.number else None},
                                        json.dumps(fields).encode() if fields else b"")


def problem(code: str, **fields: Any) -> dict[str, Any]:
    return {"code": code, "status": PROBLEMS[code][0], "repeat": PROBLEMS[code][1], "title": code, **fields}


def refuse(code: str, committed: int | None = None, **fields: Any) -> Reply:
    body = problem(code, **fields)
    headers = {"Content-Type": "application/problem+json", "Coterie-Index": committed, "Retry-After": fields.get("retry_after")}
    return lambda request: request.send(body["status"], headers, json.dumps(body).encode())


def proxy(status: int, body: bytes = b"<html>\n", headers: dict[str, str] | None = None) -> Reply:
    """Returns a response that does not come from a node."""
    return lambda request: request.send(status, headers or {}, body)


def raw(data: bytes, then: Reply = hold) -> Reply:
    def reply(request: Request) -> None:
        request.is_answered = True
        request.connection.write(data)
        then(request)

    return reply


def stream(*lines: dict[str, Any], then: Reply | None = None, valid_ms: int = FOREVER_MS) -> Reply:
    """Returns a stream that starts with these lines. Without `then`, it continues with heartbeats, which repeat this validity."""
    def reply(request: Request) -> None:
        request.begin("application/x-ndjson")
        request.say(*lines)
        if then:
            return then(request)
        beat = json.dumps({"type": "beat", "valid_ms": valid_ms, "at_ms": 0}).encode() + b"\n"
        request.connection.write_slowly([b"%x\r\n%s\r\n" % (len(beat), beat)] * 99, 3)

    return reply


def when(condition: Callable[[Request], object], reply: Reply, otherwise: Reply) -> Reply:
    return lambda request: (reply if condition(request) else otherwise)(request)
