"""The way in, with locks and elections."""

from __future__ import annotations

from typing import AsyncIterator

from .._core.client import Client
from .._core.finding import Addresses, Trust, client_for
from .._core.holds import acquire
from .._core.http import Request
from .._core.shapes import as_bytes, ms, parse
from .._core.watches import LeaderWatch
from ..records import Leader, LockInfo, Member, QueueInfo, Status
from ._holds import Hold, Opening
from ._jobs import Jobs
from ._journals import Journal
from ._messages import Cache, Channel
from ._queues import Queue
from ._streams import Watch
from ._values import Values


def connect(nodes: Addresses = None, *, token: str | None = None, ca: Trust = None,
            timeout: float = 30) -> Opening[Cluster]:
    """As `coterie.connect`. The cluster belongs to the loop that runs this."""
    async def make() -> Cluster:
        return Cluster(await client_for(nodes, token, ca, timeout))
    return Opening(make)


class Cluster:
    def __init__(self, client: Client) -> None:
        self._client = client
        self.values = Values(client)
        self.jobs = Jobs(client)

    def lock(self, name: str, *, wait: float | None = None, shared: bool = False,
             permits: int | None = None, label: str | None = None,
             delay: float | None = None) -> Opening[Hold]:
        """Waits for the lock, or raises Busy after `wait` seconds; 0 only tries.

        With `permits` it is a semaphore. When its owner goes without releasing it, nobody gets it
        for `delay` seconds.
        """
        query = {"shared": shared, "permits": permits, "label": label, "delay_ms": ms(delay)}
        return self._hold(Request("POST", "locks", name, query), wait)

    def campaign(self, election: str, *, label: str = "",
                 wait: float | None = None) -> Opening[Hold]:
        """Stands, and waits until it leads. All see the label: an address, say."""
        return self._hold(Request("POST", "elections", election, body=as_bytes(label)), wait)

    lead = campaign

    def _hold(self, request: Request, wait: float | None) -> Opening[Hold]:
        async def make() -> Hold:
            return Hold(await acquire(self._client, request, wait))
        return Opening(make)

    async def lock_info(self, name: str) -> LockInfo:
        return parse(LockInfo, await self._client.json(Request("GET", "locks", name)))

    def locks(self) -> AsyncIterator[LockInfo]:
        return self._client.items(LockInfo, Request("GET", "locks"))

    async def leader(self, election: str) -> Leader:
        return parse(Leader, await self._client.json(Request("GET", "elections", election)))

    def watch_leader(self, election: str) -> Watch[Leader]:
        """Who leads now, and after each change."""
        request = Request("GET", "elections", election, {"watch": True})
        return Watch(LeaderWatch(self._client, request))

    def queue(self, name: str) -> Queue:
        return Queue(self._client, name)

    def queues(self) -> AsyncIterator[QueueInfo]:
        return self._client.items(QueueInfo, Request("GET", "queues"))

    def journal(self, name: str) -> Journal:
        return Journal(self._client, name)

    def channel(self, name: str) -> Channel:
        return Channel(self._client, name)

    def cache(self, name: str) -> Cache:
        return Cache(self._client, name)

    async def status(self) -> Status:
        return parse(Status, await self._client.json(Request("GET", "status")))

    async def members(self) -> list[Member]:
        return [one async for one in self._client.items(Member, Request("GET", "members"))]

    async def close(self) -> None:
        """Closes workers, then watches. What is still held is `lost`, and given back."""
        await self._client.close()

    async def __aenter__(self) -> Cluster:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()
