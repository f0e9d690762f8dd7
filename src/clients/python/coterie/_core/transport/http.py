"""Requests to the HTTP API and their replies, as data. This module does no I/O."""

from __future__ import annotations

import enum
import math
import os
import re
from dataclasses import dataclass, field
from urllib.parse import quote

from ...errors import BadArgument
from ..common.clock import monotonic
from ..common.shapes import Json, as_text

# A node gets this share of an attempt's time, so that its own error arrives before the timeout.
NODE_SHARE = 0.8

_UNRESERVED = re.compile(r"[A-Za-z0-9_.~/-]*")
_INVALID_KEY = re.compile(r"[\x00-\x1f\x7f\ud800-\udfff]|^ | $")


def _quoted(value: object) -> object:
    if type(value) is int:
        return value
    text = as_text(value)
    return text if _UNRESERVED.fullmatch(text) else quote(text, errors="surrogateescape")


def key_or_new(key: str | None) -> str:
    return os.urandom(16).hex() if key is None else as_text(key)


def check_key(key: str) -> None:
    if _INVALID_KEY.search(key):
        raise BadArgument(f"invalid idempotency key {key!r}: remove control characters and "
                          "leading or trailing spaces")


class Path(enum.Enum):
    """How a request reaches its node."""

    SHARED = enum.auto()  # It shares a lane with other short calls of its kind.
    URGENT = enum.auto()  # It is a release or a result, which overtakes other writes.
    ALONE = enum.auto()  # It takes a connection at once, however many others are in use.
    PINNED = enum.auto()  # It is alone, and only pinned requests reuse its connection.


@dataclass
class Timing:
    """The time limits of one attempt."""

    timeout_ms: int | None  # The node gives up after this long. A stream has no such limit.
    silence: float  # The attempt fails after this many seconds without a byte sent or received.
    deadline: float = math.inf  # It also fails at this time of the monotonic clock.

    def patience(self) -> float:
        """Returns how long the attempt may wait for its next byte."""
        return min(self.silence, self.deadline - monotonic())

    def node_time(self) -> int | None:
        """Returns `timeout_ms`, shortened so that the node's error arrives before the deadline."""
        left = (self.deadline - monotonic()) * 1000 * NODE_SHARE
        return max(int(left), 1) if self.timeout_ms and left < self.timeout_ms else self.timeout_ms


@dataclass
class Reply:
    headers: dict[str, str]
    body: bytes
    json: Json
    index: int  # The log index at which a session's write was committed, or else 0.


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
    needs_quorum: bool = False  # A node without a quorum refuses the request, or ends its stream.
    resent_after: int | None = None  # A log index from before this write was first sent.
    needs_session: str | None = None  # The feature for which this write must belong to a session.
    path: Path = Path.SHARED
    follows_majority: bool = False  # It leaves a node that is cut off, but needs no quorum.

    @property
    def may_repeat(self) -> bool:
        """Also when nobody knows what came of it."""
        return self.method == "GET" or bool(self.key) or self.is_idempotent

    def with_headers(self, headers: dict[str, str]) -> Request:
        """Returns a copy with additional headers, much faster than `dataclasses.replace`."""
        return Request(self.method, self.route, self.name, self.query, self.body,
                       {**self.headers, **headers}, self.key, self.is_idempotent,
                       self.is_key_automatic, self.needs_quorum, self.resent_after,
                       self.needs_session, self.path, self.follows_majority)

    def target(self, timeout_ms: int | None) -> str:
        """Returns the path and the query, without an address's path prefix."""
        # A name in the path would not pass every proxy as it is.
        target = f"/v1/{self.route}{'' if self.name is None else '/'}"
        separator = "?"
        for name, value in {"name": self.name, "timeout_ms": timeout_ms,
                            "resent_after": self.resent_after, **self.query}.items():
            if value is not None and value is not False:
                target += f"{separator}{name}={'true' if value is True else _quoted(value)}"
                separator = "&"
        return target

    def fields(self, separator: str) -> str:
        """Returns the header fields that also belong to a batch item, each after `separator`."""
        text = ""
        for name, value in self.headers.items():
            text += f"{separator}{name}: {value}"
        if self.needs_quorum:
            text += f"{separator}Coterie-Require-Quorum: true"
        if self.key:
            check_key(self.key)
            text += f"{separator}Idempotency-Key: {self.key}"
        return text
