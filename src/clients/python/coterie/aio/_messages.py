"""What goes from node to node and is not kept: messages, questions, invalidations of caches."""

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
    def __init__(self, client: Client, name: str) -> None:
        self._client = client
        self.name = name

    async def publish(self, body: bytes | str) -> None:
        """To who listens now, at most once."""
        await self._client.call(Request("POST", "messages", self.name, body=as_bytes(body)))

    def listen(self, *, remote: bool = False) -> Watch[Message | Missed]:
        """With `remote` only to what is published at other nodes."""
        request = Request("GET", "messages", self.name, {"remote": remote})
        return Watch(MessageWatch(self._client, request))

    async def ask(self, body: bytes | str = b"", *, node: str | None = None,
                  wait: float = 5) -> list[Answer]:
        """Asks all nodes, or the one of that name. Each has `wait` seconds."""
        query = {"node": node, "timeout_ms": ms(wait)}
        request = Request("POST", "questions", self.name, query, as_bytes(body))
        reply = await self._client.call(request, lasts=wait)
        return [parse(Answer, one) for one in reply.json["items"]]

    def questions(self) -> Worker[Question]:
        """Answers for one node. Raises Exists when each that the client knows has somebody."""
        request = Request("POST", "work/questions", self.name)
        return Worker(WorkFeed(self._client, request), Question)


class Cache:
    """The program keeps the values. Only what is to be forgotten travels."""

    def __init__(self, client: Client, name: str) -> None:
        self._client = client
        self.name = name

    async def invalidate(self, key: str | None = None, *, tag: str | None = None,
                         wait: bool = False, mark: str | None = None) -> None:
        """A key, all entries with a mark, or everything. `wait`: until all live nodes have it."""
        query = {"key": key, "mark": mark if tag is None else tag, "wait": wait}
        await self._client.call(Request("DELETE", "caches", self.name, query, is_idempotent=True))

    def watch(self) -> Watch[Invalidation]:
        """Begins with Reset. While its connection is down it is not Verified."""
        return Watch(CacheWatch(self._client, Request("GET", "caches", self.name)))
