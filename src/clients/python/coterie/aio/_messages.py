"""Publish/subscribe, request/reply and cache invalidation. These messages are not stored."""

from __future__ import annotations

from .._core.client import Client
from .._core.http import Request
from .._core.shapes import as_bytes, ms, parse
from .._core.watches import CacheWatch, MessageWatch
from .._core.work import WorkFeed
from ..records import Answer, Invalidation, Message, Missed
from ._streams import Watch, Worker
from ._work import Question


class Channel:
    """A named channel for publish/subscribe and request/reply. Messages are not stored."""

    def __init__(self, client: Client, name: str) -> None:
        self._client = client
        self.name = name

    async def publish(self, body: bytes | str) -> None:
        """Sends a message to the channel's current subscribers, with at-most-once delivery."""
        await self._client.call(Request("POST", "messages", self.name, body=as_bytes(body)))

    def listen(self, *, remote: bool = False) -> Watch[Message | Missed]:
        """Subscribes to the channel and returns a watch that yields its messages.

        The watch yields Missed where messages may have been lost. `remote` excludes messages
        published on the node that the watch is connected to.
        """
        request = Request("GET", "messages", self.name, {"remote": remote})
        return Watch(MessageWatch(self._client, request))

    async def ask(self, body: bytes | str = b"", *, node: str | None = None,
                  wait: float = 5) -> list[Answer]:
        """Sends a request to all nodes, or only to `node`, and returns one Answer per node.

        A node that does not reply within `wait` seconds has the result "late".
        """
        query = {"node": node, "timeout_ms": ms(wait)}
        request = Request("POST", "questions", self.name, query, as_bytes(body))
        reply = await self._client.call(request, lasts=wait)
        return [parse(Answer, one) for one in reply.json["items"]]

    def questions(self) -> Worker[Question]:
        """Returns a worker that registers on one node and yields the requests that `ask` sends
        there.

        Each node accepts one responder per channel. Raises Exists if every node known to the client
        already has one.
        """
        request = Request("POST", "work/questions", self.name)
        return Worker(WorkFeed(self._client, request), Question)


class Cache:
    """Cluster-wide invalidation for a cache. Your application stores the cached values itself."""

    def __init__(self, client: Client, name: str) -> None:
        self._client = client
        self.name = name

    async def invalidate(self, key: str | None = None, *, tag: str | None = None,
                         wait: bool = False, mark: str | None = None) -> None:
        """Invalidates `key`, all entries with `tag`, or the whole cache if neither is given.

        With `wait`, returns only after all live nodes have received the invalidation. `mark` is an
        alias of `tag`.
        """
        query = {"key": key, "mark": mark if tag is None else tag, "wait": wait}
        await self._client.call(Request("DELETE", "caches", self.name, query, is_idempotent=True))

    def watch(self) -> Watch[Invalidation]:
        """Returns a watch that yields Reset and then each invalidation of this cache.

        Bypass the cache between Verified(False) and Verified(True): the watch is disconnected or
        its node is partitioned, so invalidations may be lost.
        """
        return Watch(CacheWatch(self._client, Request("GET", "caches", self.name)))
