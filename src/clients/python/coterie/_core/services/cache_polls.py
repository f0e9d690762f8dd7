"""Combines the lease polls of a client's caches into one request."""

from __future__ import annotations

import asyncio
from typing import Callable, NamedTuple

from ...errors import Closed, Error, error_of
from ..common.fallbacks import Fallback
from ..common.shapes import Json, encoded
from ..common.validity import lease_clock
from ..transport.http import Path, Reply, Request
from ..transport.lanes import copy_of
from ..transport.nodes import Node
from ..transport.replies import foreign, is_blocked_by_proxy
from ..transport.transport import Transport
from .client import Client

MAX_CACHES = 1024
MAX_LEASES = 8  # With this many leases for each cache, a request stays below 1 MiB.
MAX_NAME = 255


class Polled(NamedTuple):
    response: Json
    sent: float  # The lease counts from this time of the lease clock.


class _Poll(NamedTuple):
    body: Json
    outcome: asyncio.Future[Polled]


async def _send(transport: Transport, node: Node, polls: list[_Poll],
                request_for: Callable[[list[bytes]], Request]) -> tuple[Reply, float]:
    """Returns the reply and the time of sending."""
    request = request_for([encoded(one.body) for one in polls])
    lasts, sent = min(one.body["max_staleness_ms"] for one in polls) / 4000, lease_clock()
    return await transport.attempt(node, request, transport.attempt_time, lasts), sent


class _Group:
    """Keeps one request open for caches with distinct names, for as long as they keep polling."""

    def __init__(self, client: Client, groups: list[_Group], node: Node, waits: bool) -> None:
        self.kind = node, waits
        self.waiting: dict[str, _Poll] = {}
        self.sent: dict[str, _Poll] = {}  # This includes the polls that the node keeps.
        self.has_open_request = False
        self._transport = client.transport
        self._groups = groups
        self._task = client.spawn(self._run())
        self._task.add_done_callback(self._end)
        groups.append(self)

    def has_room_for(self, name: str) -> bool:
        return (name not in self.waiting and name not in self.sent
                and len(self.waiting) + len(self.sent) < MAX_CACHES)

    def withdraw(self, name: str, poll: _Poll) -> None:
        """Closes the request when its last cache has gone."""
        for polls in (self.waiting, self.sent):
            if polls.get(name) is poll:
                del polls[name]
                if not self.waiting and not self.sent:
                    self._task.cancel()
                    self._end()

    async def _run(self) -> None:
        continuation = None
        while self.waiting or self.sent:
            if not (continuation and self.waiting):
                continuation, self.waiting, self.sent = None, self.sent | self.waiting, {}
            polls, self.waiting = self.waiting, {}
            self.sent |= polls
            self.has_open_request = True
            try:
                continuation = await self._exchange(polls, continuation)
            except Error as error:
                _fail(list(self.sent.values()), error)
                continuation, self.sent = None, {}
            self.has_open_request = False
            await asyncio.sleep(0)  # The caches apply their responses, and poll again.
        self._end()

    async def _exchange(self, polls: dict[str, _Poll], continuation: str | None) -> str | None:
        """Returns the next continuation, if the node keeps the polls that it has not answered."""
        node, waits = self.kind
        reply, sent = await _send(
            self._transport, node, list(polls.values()), lambda elements: Request(
                "POST", "leases/caches", body=b'{"caches":[%b]}' % b",".join(elements),
                headers={"Coterie-Continuation": continuation or "0"} if waits else {},
                path=Path.PINNED if waits else Path.ALONE))
        items = reply.json["items"]
        if not isinstance(items, list) or not all(
                isinstance(item, dict) and item.keys() & {"lease", "error"} for item in items):
            raise foreign(node, 200)
        names = [item["name"] for item in items if "name" in item] or list(polls)
        if len(names) != len(items):
            raise foreign(node, 200)
        for name, item in zip(names, items):
            poll = self.sent.pop(name, None)
            if poll and item.get("error"):
                _fail([poll], error_of(item["error"]))
            elif poll and not poll.outcome.done():
                poll.outcome.set_result(Polled(item, sent))
        following: str | None = reply.json.get("continuation")
        return following

    def _end(self, _: object = None) -> None:
        if self in self._groups:
            self._groups.remove(self)
        _fail([*self.waiting.values(), *self.sent.values()], Closed("the client has stopped"))


def _fail(polls: list[_Poll], error: Error) -> None:
    for poll in polls:
        if not poll.outcome.done():
            poll.outcome.set_exception(copy_of(error))


class CachePolls:
    """Polls that a node answers at once have a request of their own, so that they never wait.

    These are a cache's first poll and its release. After the first, the cache joins the others
    when their open request returns.
    """

    def __init__(self, client: Client) -> None:
        self._client = client
        self._groups: list[_Group] = []
        self._sharing: set[Node] = set()  # These nodes have accepted a shared poll.

    async def poll(self, node: Node, name: str, body: Json, settings: Json, waits: bool) -> Polled:
        """Makes one attempt. Raises NotFound if the node grants no leases at all."""
        transport = self._client.transport
        fallback = Fallback(f"{node} does not accept one poll for many caches",
                            "each cache takes its own connection")
        poll = _Poll(body, asyncio.get_running_loop().create_future())
        # An invalid name must not make the node refuse the other caches.
        is_plain = name.isprintable() and len(name.encode()) <= MAX_NAME
        if is_plain and fallback not in transport.fallbacks:
            try:
                # A proxy that refuses the poll may close its connection, so that is not pinned.
                polled = await self._poll_together(
                    node, name, waits and node in self._sharing,
                    poll._replace(body={"name": name, "settings": settings, **body}))
                self._sharing.add(node)
                transport.fallbacks.end(fallback)
                return polled
            except Error as error:
                if not is_blocked_by_proxy(error):
                    raise
                self._sharing.discard(node)
                transport.fallbacks.begin(fallback)
        reply, sent = await _send(transport, node, [poll], lambda bodies: Request(
            "POST", "leases/caches", name, body=bodies[0], path=Path.PINNED))
        return Polled(reply.json, sent)

    async def _poll_together(self, node: Node, name: str, waits: bool, poll: _Poll) -> Polled:
        usable = [one for one in self._groups
                  if one.kind == (node, waits) and one.has_room_for(name)]
        group = (min(usable, key=lambda one: one.has_open_request) if usable
                 else _Group(self._client, self._groups, node, waits))
        group.waiting[name] = poll
        try:
            return await poll.outcome
        except asyncio.CancelledError:
            group.withdraw(name, poll)
            raise
