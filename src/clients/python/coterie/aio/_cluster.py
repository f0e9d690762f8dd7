"""The asyncio client's entry point, including locks and leader election."""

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
    """Creates a client on the running event loop. Use it with `async with` or `await`.

    `nodes` lists nodes of one cluster, each as http://HOST:PORT, https://HOST:PORT, or the path of
    a Unix socket or data directory. It defaults to the environment variable COTERIE_API. If that is
    not set, the client discovers the nodes running on this machine.

    `token` is the API token (default: COTERIE_TOKEN). `ca` is a PEM file of trusted CA certificates
    or an SSLContext (default: COTERIE_CA if set, otherwise the system's CAs). `timeout` limits each
    call, including retries, in seconds.

    Raises BadArgument for an invalid setting or if the nodes discovered on this machine belong to
    different clusters, and Unavailable if no local node is found. Nodes that you list are not
    contacted until the first call.
    """
    async def make() -> Cluster:
        return Cluster(await client_for(nodes, token, ca, timeout))
    return Opening(make)


class Cluster:
    """An asyncio client of one cluster. Tasks on one event loop may share it; threads may not.

    Any call can raise Unavailable (it timed out and had no effect), NotAllowed, BadArgument, Limit
    or Closed. A write can also raise Indeterminate (its outcome is unknown).
    """

    def __init__(self, client: Client) -> None:
        self._client = client
        self.values = Values(client)
        self.jobs = Jobs(client)

    def lock(self, name: str, *, wait: float | None = None, shared: bool = False,
             permits: int | None = None, label: str | None = None,
             delay: float | None = None) -> Opening[Hold]:
        """Acquires a distributed lock and returns its Hold. The lock is not reentrant.

        Raises Busy if the lock is not acquired within `wait` seconds. None waits indefinitely, and
        0 does not wait.

        `shared` acquires a shared (read) lock. `permits` treats the lock as a semaphore with that
        many permits, and acquires one of them. `label` identifies the holder in listings. If the
        holder disappears without releasing the lock, nobody can acquire it for `delay` seconds.
        """
        query = {"shared": shared, "permits": permits, "label": label, "delay_ms": ms(delay)}
        return self._hold(Request("POST", "locks", name, query), wait)

    def campaign(self, election: str, *, label: str = "",
                 wait: float | None = None) -> Opening[Hold]:
        """Joins a leader election, waits until elected, and returns the leadership as a Hold.

        Release the Hold to resign. `label` is visible to all observers, e.g. the leader's address.
        Raises Busy if not elected within `wait` seconds; None waits indefinitely.
        """
        return self._hold(Request("POST", "elections", election, body=as_bytes(label)), wait)

    lead = campaign

    def _hold(self, request: Request, wait: float | None) -> Opening[Hold]:
        async def make() -> Hold:
            return Hold(await acquire(self._client, request, wait))
        return Opening(make)

    async def lock_info(self, name: str) -> LockInfo:
        """Returns the lock's current holders and the number of callers waiting for it."""
        return parse(LockInfo, await self._client.json(Request("GET", "locks", name)))

    def locks(self) -> AsyncIterator[LockInfo]:
        """Iterates over the locks that are currently held in the cluster."""
        return self._client.items(LockInfo, Request("GET", "locks"))

    async def leader(self, election: str) -> Leader:
        """Returns the election's current leader. Its `node` is None if there is no leader."""
        return parse(Leader, await self._client.json(Request("GET", "elections", election)))

    def watch_leader(self, election: str) -> Watch[Leader]:
        """Returns a watch that yields the current leader and then each change of leader."""
        request = Request("GET", "elections", election, {"watch": True})
        return Watch(LeaderWatch(self._client, request))

    def queue(self, name: str) -> Queue:
        """Returns a handle for the named work queue, without contacting a node."""
        return Queue(self._client, name)

    def queues(self) -> AsyncIterator[QueueInfo]:
        """Iterates over the statistics and options of all queues."""
        return self._client.items(QueueInfo, Request("GET", "queues"))

    def journal(self, name: str) -> Journal:
        """Returns a handle for the named journal, without contacting a node."""
        return Journal(self._client, name)

    def channel(self, name: str) -> Channel:
        """Returns a handle for the named publish/subscribe channel, without contacting a node."""
        return Channel(self._client, name)

    def cache(self, name: str) -> Cache:
        """Returns a handle for invalidating the named cache, without contacting a node."""
        return Cache(self._client, name)

    async def status(self) -> Status:
        """Returns the status of the node that the client is currently using."""
        return parse(Status, await self._client.json(Request("GET", "status")))

    async def members(self) -> list[Member]:
        """Returns the cluster's members, as seen by the node that handles the call."""
        return [one async for one in self._client.items(Member, Request("GET", "members"))]

    async def close(self) -> None:
        """Closes all workers and watches, releases all locks, and disconnects.

        This method first waits for work items that are being processed. If you still hold a lock,
        the client sets its `lost` event and then releases it. Later calls on the client raise
        Closed.
        """
        await self._client.close()

    async def __aenter__(self) -> Cluster:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()
