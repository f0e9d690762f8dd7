"""Publish/subscribe, request/reply and cache invalidation. These messages are not stored."""

from __future__ import annotations

from .._core.http import Request
from .._core.owner import Owner, Service
from .._core.shapes import as_bytes, ms, parse
from .._core.watches import CacheWatch, MessageWatch
from .._core.work import WorkFeed
from ..records import Answer, Invalidation, Message, Missed
from ._streams import Watch, Worker
from ._work import Question


class Channel(Service):
    """A named channel for publish/subscribe and request/reply. Messages are not stored."""

    def __init__(self, owner: Owner, name: str) -> None:
        super().__init__(owner)
        self.name = name

    async def publish(self, body: bytes | str) -> None:
        """Sends a message to the channel's current subscribers, with at-most-once delivery."""
        await self._client.call(
            Request("POST", "messages", self.name, body=as_bytes(body), names_client=True))

    def listen(self, *, remote: bool = False) -> Watch[Message | Missed]:
        """Subscribes to the channel and returns a watch that yields its messages.

        The watch yields a Missed event whenever messages may have been lost. `remote=True` excludes
        this client's own messages. With `sessions=False` or a node before 0.4.0, it excludes all
        messages published on the node that the watch is connected to.
        """
        request = Request("GET", "messages", self.name, {"remote": remote}, names_client=remote)
        return Watch(MessageWatch(self._client, request))

    async def ask(self, body: bytes | str = b"", *, node: str | None = None,
                  wait: float = 5) -> list[Answer]:
        """Sends a request to all nodes, or only to `node`, and returns one Answer per node.

        If a node does not reply within `wait` seconds, the `result` of its Answer is "late".
        """
        query = {"node": node, "timeout_ms": ms(wait)}
        request = Request("POST", "questions", self.name, query, as_bytes(body))
        reply = await self._client.call(request, lasts=wait)
        return [parse(Answer, one) for one in reply.json["items"]]

    def questions(self) -> Worker[Question]:
        """Returns a worker that yields this channel's incoming requests for you to reply to.

        The worker registers as the request handler of one node, and receives the requests that
        `ask` sends to that node.

        Each node accepts only one request handler per channel. Raises Exists if every node known to
        the client already has a handler for this channel.
        """
        request = Request("POST", "work/questions", self.name)
        return Worker(WorkFeed(self._client, request), Question)


class Cache(Service):
    """Cluster-wide invalidation for a cache. Your application stores the cached values itself."""

    def __init__(self, owner: Owner, name: str) -> None:
        super().__init__(owner)
        self.name = name

    async def invalidate(self, key: str | None = None, *, tag: str | None = None,
                         wait: bool = False, mark: str | None = None) -> None:
        """Invalidates `key`, all entries with `tag`, or the whole cache if neither is given.

        With `wait`, returns only after all live nodes have received the invalidation. `mark` is an
        alias of `tag`.
        """
        tag = mark if tag is None else tag
        for cache in self._client.caches:
            cache.on_own_invalidation(self.name, key, tag)
        query = {"key": key, "mark": tag, "wait": wait}
        await self._client.call(Request("DELETE", "caches", self.name, query, is_idempotent=True),
                                lasts=self._client.patience if wait else 0)

    def watch(self) -> Watch[Invalidation]:
        """Returns a watch that yields the invalidations of this cache.

        The first event is a Reset, which tells you to clear your local cache. A Verified(False)
        event means that invalidations may be lost, because the watch is disconnected or its node is
        partitioned. Bypass the cache from then until you receive Verified(True).
        """
        return Watch(CacheWatch(self._client, Request("GET", "caches", self.name)))
