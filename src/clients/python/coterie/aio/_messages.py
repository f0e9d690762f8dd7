"""Publish/subscribe, request/reply and cache invalidation. These messages are not stored."""

from __future__ import annotations

from .._core.common.shapes import Json, as_bytes, in_seconds, ms, optional_name, parse
from .._core.services import cache_writes
from .._core.services.client import Client
from .._core.services.owner import NamedService
from .._core.services.watches import CacheWatch, MessageWatch
from .._core.services.work import WorkFeed
from .._core.transport.http import Path, Request
from ..errors import BadArgument
from ..records import Answer, Duration, Invalidation, Message, Missed
from ._streams import Watch, Worker
from ._work import Question

MAX_INSTANCE = 255


def _sender(client: Client) -> str | None:
    """Returns the instance's full name, unless it has no session or nodes would refuse the name."""
    name = client.sessions.full_name
    return name if client.options.enabled and len(name.encode()) <= MAX_INSTANCE else None


class Channel(NamedService):
    """A named channel for publish/subscribe and request/reply. Messages are not stored."""

    async def publish(self, body: bytes | str) -> None:
        """Sends a message to the channel's current subscribers, with at-most-once delivery."""
        client = self._client
        stays = self.name in client.transport.addresses.staying_channels
        query = {**client.identity, "instance": _sender(client)}
        await client.json(Request("POST", "messages", self.name, query, as_bytes(body),
                                  follows_majority=not stays))

    def listen(self, *, remote: bool = False) -> Watch[Message | Missed]:
        """Subscribes to the channel and returns a watch that yields its messages.

        The watch yields a Missed event whenever messages may have been lost. `remote=True` excludes
        this client's own messages. With `sessions=False`, it excludes all messages published on the
        node that the watch is connected to.
        """
        query: Json = {"remote": True, **self._client.identity} if remote else {}
        request = Request("GET", "messages", self.name, query,
                          follows_majority=self._client.options.enabled or not remote)
        return Watch(MessageWatch(self._client, request))

    async def ask(self, body: bytes | str = b"", *, node: str | None = None,
                  wait: Duration = 5) -> list[Answer]:
        """Sends a request to all nodes, or only to `node`, and returns one Answer per node.

        If a node does not reply within `wait` seconds, the `result` of its Answer is "late".
        """
        return await self._ask(body, wait, node=node)

    async def ask_instances(self, body: bytes | str = b"", *, wait: Duration = 5) -> list[Answer]:
        """Sends a request to every instance that has a handler, and returns one Answer for each.

        An Answer without `instance` comes from a handler that has no instance name, or describes a
        node whose instances could not be asked within `wait` seconds.
        """
        return await self._ask(body, wait, instances=True)

    async def _ask(self, body: bytes | str, wait: Duration, **query: object) -> list[Answer]:
        query.update(timeout_ms=ms(wait), instance=_sender(self._client))
        request = Request("POST", "questions", self.name, query, as_bytes(body), path=Path.ALONE)
        reply = await self._client.transport.call(request, lasts=in_seconds(wait))
        return [parse(Answer, one) for one in reply.json["items"]]

    def questions(self) -> Worker[Question]:
        """Returns a worker that yields this channel's incoming requests for you to reply to.

        The worker registers at one node. `ask` reaches one handler of each node, and
        `ask_instances` reaches every instance.

        A node accepts one handler per client and channel, or only one per channel with
        `sessions=False`. Raises Exists if no known node accepts this one.
        """
        client = self._client
        instance = client.sessions.full_name
        if len(instance.encode()) > MAX_INSTANCE:
            raise BadArgument(f"the name {instance} is too long for a request handler: shorten the "
                              "application or instance name to 254 bytes in total")
        request = Request("POST", "work/questions", self.name,
                          client.identity and {**client.identity, "instance": instance})
        return Worker(WorkFeed(self._client, request), Question)


class Cache(NamedService):
    """Cluster-wide invalidation for a cache. Your application stores the cached values itself."""

    async def invalidate(self, key: str | None = None, *, tag: str | None = None,
                         wait: bool = False) -> None:
        """Invalidates `key`, all entries with `tag`, or the whole cache if neither is given.

        With `wait`, returns only after all live nodes have received the invalidation. Only a node
        with a quorum confirms that; without one, the call raises Unavailable with the code
        "no_quorum".
        """
        key, tag = optional_name(key), optional_name(tag)
        await cache_writes.invalidate(self._client, self.name, key, tag, wait)

    def watch(self) -> Watch[Invalidation]:
        """Returns a watch that yields the invalidations of this cache.

        The first event is a Reset, which tells you to clear your local cache. A Verified(False)
        event means that invalidations may be lost, because the watch is disconnected or its node is
        partitioned. Bypass the cache from then until you receive Verified(True).
        """
        request = Request("GET", "caches", self.name, follows_majority=True)
        return Watch(CacheWatch(self._client, request))
