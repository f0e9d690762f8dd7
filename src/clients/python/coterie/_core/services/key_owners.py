"""Assigns keys to the active instances of an application by rendezvous hashing."""

from __future__ import annotations

import hashlib

from ...errors import Unavailable
from ..common.shapes import Json, as_bytes, checked_name
from ..transport.connections import Connection
from ..transport.http import Request
from .client import Client
from .feed import ReplicatedFeed


class _ActiveNames(ReplicatedFeed[None]):
    def __init__(self, client: Client) -> None:
        query = {"application": client.options.application, "watch": True}
        super().__init__(client, Request("GET", "instances", query=query))
        self.names: frozenset[str] | None = None  # It is None until a list has had this instance.

    async def _on_line(self, line: Json, connection: Connection) -> None:
        if line.get("type") == "instances" and (self.names is not None or any(
                one["instance"] == self.client.sessions.instance for one in line["items"])):
            self.names = frozenset(one["instance"] for one in line["items"]
                                   if one["state"] == "active")


class KeyOwners:
    """The part of a client that answers `owner_of`. Only `prepare` needs the event loop."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._feed: _ActiveNames | None = None

    def is_ready(self) -> bool:
        feed = self._feed
        return feed is not None and feed.names is not None and not feed._is_over()

    async def prepare(self) -> None:
        """Waits for the first list. It replaces a watch that has failed permanently."""
        await self._client.sessions.register()
        if not self._feed or self._feed._is_over():
            self._feed = _ActiveNames(self._client)
            self._feed.start_in_background()
        feed = self._feed
        if not await feed._bell.until(lambda: feed.names is not None or feed._is_over(),
                                      self._client.transport.timeout):
            raise Unavailable("no node listed this instance within the timeout")
        if feed._is_over():
            raise feed._end_error("the client is closed")

    def owner_of(self, key: str | bytes) -> str | None:
        names, suffix = self._feed and self._feed.names, b"\0" + as_bytes(checked_name(key))
        return max(names or (), key=lambda name: hashlib.sha256(name.encode() + suffix).digest(),
                   default=None)
