"""Keeps the latest value of one key in memory."""

from __future__ import annotations

from ...errors import Unavailable
from ...records import Listed, Removed, Reset, Value
from ..common.shapes import Json
from ..transport.connections import Connection
from ..transport.http import Request
from .client import Client
from .watches import ValueWatch


class WatchedKey(ValueWatch):
    """Any thread may call `is_ready` and read `data`, which is None if the key does not exist."""

    def __init__(self, client: Client, key: str) -> None:
        super().__init__(client, Request("GET", "values", key, {"watch": True}))
        self.data: bytes | None = None
        self._owner = None  # The object that uses the watch keeps the client alive.
        self._is_listed = False
        self._watched: bytes | None = None
        self._position = 0
        self._own_revision = 0  # The watch is outdated until it has reached this client's write.

    def is_ready(self) -> bool:
        return self._is_listed and not self._is_over()

    async def prepare(self) -> None:
        """Waits for the first value. After a timeout, the watch keeps trying."""
        self.start_in_background()
        if not await self._bell.until(lambda: self._is_listed or self._is_over(),
                                      self.transport.timeout):
            raise Unavailable(f"no node returned key {self._request.name} within the timeout")
        if self._is_over():
            raise self._end_error(f"setting {self._request.name} is closed")

    def on_own_write(self, data: bytes, revision: int) -> None:
        if revision > max(self._position, self._own_revision):
            self.data, self._own_revision = data, revision

    async def _on_line(self, line: Json, connection: Connection) -> None:
        for change in self._meaning(line):
            if isinstance(change, Reset):
                self._watched = None
                if self._is_listed:  # A cluster that was restored has lower revisions.
                    self._position = self._own_revision = 0
            elif isinstance(change, (Value, Removed)):
                self._watched = change.value if isinstance(change, Value) else None
            elif isinstance(change, Listed):
                self._is_listed = True
        position = self._request.query.get("after")  # It is None during a listing.
        if position is not None:
            self._position = position
            if position >= self._own_revision:
                self.data = self._watched
