"""The asyncio client's entry point, including locks and leader election."""

from __future__ import annotations

from pathlib import Path
from typing import AsyncIterator, Awaitable, Callable, Iterable, Literal, Mapping

from .._core.common.blocking_calls import call_in_thread
from .._core.common.codec import Codec
from .._core.common.middleware import checked_middleware
from .._core.common.runtime import ErrorHandler
from .._core.common.shapes import Json, as_bytes, checked_name, in_seconds, ms, parse
from .._core.services.cache_feed import MAX_STALENESS
from .._core.services.cache_store import Policy, bounds_of, encode_key
from .._core.services.directories import DataFolder, Location, SharedFolder, locate
from .._core.services.finding import Addresses, Trust, client_for
from .._core.services.owner import Owner, Service
from .._core.services.plugins import Plugins
from .._core.services.watches import EventWatch, InstanceWatch, LeaderWatch, MemberWatch, event_of
from .._core.session.options import session_options
from .._core.transport.http import Request
from ..records import Duration, Event, InstanceInfo, Leader, LockInfo, Member, MemberEvent, Missed
from ..records import QueueInfo, Status
from ._admin import Admin
from ._caches import CachedReference, K, LoadingCache, V
from ._config import Config
from ._holds import Acquisition, Hold, Opening
from ._instance import Instance
from ._jobs import Jobs
from ._journals import Journal
from ._messages import Cache, Channel
from ._queues import Queue
from ._streams import Watch
from ._values import Values


def connect(nodes: Addresses = None, *, token: str | None = None, ca: Trust = None,
            timeout: Duration = 30, application: str | None = None, instance: str | None = None,
            middleware: Iterable[object] = (),
            tags: Mapping[str, str] | None = None, advertise: str | None = None,
            session_ttl: Duration = 15, sessions: bool | None = None,
            job_concurrency: int | None = None, follow_node: bool = False,
            start_offline: bool = False, on_error: ErrorHandler | None = None,
            drain_delay: Duration = 2, local_caches_only: bool = False) -> Opening[Cluster]:
    """Creates a client on the running event loop. Use it with `async with` or `await`.

    See `coterie.connect` for the arguments and errors. `on_error` runs on the event loop, and may
    be a coroutine function.
    """
    async def make() -> Cluster:
        options = session_options(
            enabled=sessions, application=application, instance=instance, tags=tags,
            advertise=advertise, job_concurrency=job_concurrency, follow_node=follow_node,
            ttl=in_seconds(session_ttl), start_offline=start_offline,
            drain_delay=in_seconds(drain_delay), local_caches_only=local_caches_only)
        client = await client_for(nodes, token, ca, in_seconds(timeout), options, on_error)
        client.runtime.attach()
        client.middleware = checked_middleware(middleware)
        return Cluster(Owner(client))
    return Opening(make)


class Cluster(Service):
    """An asyncio client of one cluster. Tasks on one event loop may share it; threads may not.

    Any call can raise Unavailable (it timed out and had no effect), NotAllowed, BadArgument, Limit
    or Closed. A write can also raise Indeterminate (its outcome is unknown).
    """

    def __init__(self, owner: Owner) -> None:
        super().__init__(owner)
        self.values = Values(owner)
        self.jobs = Jobs(owner)
        self.instance = Instance(owner)
        self.admin = Admin(owner)

    def lock(self, name: str, *, wait: Duration | None = None, shared: bool = False,
             permits: int | None = None, label: str | None = None,
             delay: Duration | None = None) -> Opening[Hold]:
        """Acquires a distributed lock and returns its Hold. The lock is not reentrant.

        Raises Busy if the lock is not acquired within `wait` seconds. None waits indefinitely, and
        0 does not wait. Raises Unavailable with the code "passive" if the instance is passive.

        `shared` acquires a shared (read) lock. `permits` treats the lock as a semaphore with that
        many permits, and acquires one of them. `label` identifies the holder in listings. If the
        holder disappears without releasing the lock, nobody can acquire it for `delay` seconds.
        """
        query = {"shared": shared, "permits": permits, "label": label, "delay_ms": ms(delay)}
        return self._hold(Request("POST", "locks", name, query), query, wait)

    def campaign(self, election: str, *, label: str = "",
                 wait: Duration | None = None) -> Opening[Hold]:
        """Joins a leader election, waits until elected, and returns the leadership as a Hold.

        Release the Hold to resign. `label` is visible to all observers, e.g. the leader's address.
        Raises Busy if not elected within `wait` seconds. None waits indefinitely, and also outlasts
        any outage once the cluster has accepted the candidate.
        """
        fallback = Request("POST", "elections", election, body=as_bytes(label))
        return self._hold(fallback, {"permits": 1, "label": label}, wait)

    def _hold(self, fallback: Request, query: Json, wait: Duration | None) -> Opening[Hold]:
        seconds = in_seconds(wait)
        request = Request("POST", "session/locks", checked_name(fallback.name),
                          {**query, "try": seconds == 0})
        return Acquisition(self._owner, request, fallback, seconds)

    async def lock_info(self, name: str, *, stale: bool = False) -> LockInfo:
        """Returns the lock's holders and its number of waiters. See `Values.get` for `stale`."""
        request = Request("GET", "locks", checked_name(name), {"stale": stale})
        return parse(LockInfo, await self._client.json(request))

    def locks(self, *, stale: bool = False) -> AsyncIterator[LockInfo]:
        """Iterates over the locks that are currently held in the cluster."""
        return self._client.items(LockInfo, Request("GET", "locks", query={"stale": stale}))

    async def leader(self, election: str, *, stale: bool = False) -> Leader:
        """Returns the election's current leader. Its `node` is None if there is no leader."""
        request = Request("GET", "elections", checked_name(election), {"stale": stale})
        return parse(Leader, await self._client.json(request))

    def watch_leader(self, election: str) -> Watch[Leader]:
        """Returns a watch that yields the current leader and then each change of leader."""
        request = Request("GET", "elections", checked_name(election), {"watch": True})
        return Watch(LeaderWatch(self._client, request))

    def queue(self, name: str) -> Queue:
        """Returns a handle for the named work queue, without contacting a node."""
        return Queue(self._owner, name)

    def queues(self) -> AsyncIterator[QueueInfo]:
        """Iterates over the statistics and options of all queues."""
        return self._client.items(QueueInfo, Request("GET", "queues"))

    def journal(self, name: str) -> Journal:
        """Returns a handle for the named journal, without contacting a node."""
        return Journal(self._owner, name)

    def channel(self, name: str) -> Channel:
        """Returns a handle for the named publish/subscribe channel, without contacting a node."""
        return Channel(self._owner, name)

    def cache(self, name: str) -> Cache:
        """Returns a handle for invalidating the named cache, without contacting a node."""
        return Cache(self._owner, name)

    def loading_cache(
        self, name: str, loader: Callable[[K], Awaitable[V]], *, max_entries: int | None = None,
        expire_after_write: Duration | None = None, expire_after_access: Duration | None = None,
        max_staleness: Duration = MAX_STALENESS, encode_key: Callable[[K], str] = encode_key,
        tags: Callable[[K, V], Iterable[str]] | None = None,
        refresh_after_write: Duration | None = None, local: bool = False, synchronous: bool = False,
        by_copy: Codec[V] | None = None, flushable: bool = True, statistics: bool = True,
    ) -> LoadingCache[K, V]:
        """Creates a cache that calls `loader` for missing keys. Create it once and keep it.

        Above `max_entries` (default: 10,000), the least recently used entry is evicted. An entry
        expires the given number of seconds after its load or its last use. After
        `refresh_after_write`, `get` returns the old value and reloads it in the background. `tags`
        returns an entry's cache tags. Without contact to the cluster, the cache serves values for
        `max_staleness` seconds (0.5 to 2).

        A `local` cache neither sends nor receives invalidations, and needs no node. In a
        `synchronous` cache, every change waits as with `wait=True`. With a codec in `by_copy`,
        `put` sends values to the other caches. `flush_all` skips a cache that is not `flushable`.
        Without `statistics`, `stats` returns zeros.

        Keys may be strings, bytes, integers, UUIDs or enums. For other types, `encode_key` must
        return a string that identifies the key in every process.
        """
        bounds = bounds_of(max_entries, expire_after_write, expire_after_access, max_staleness,
                           refresh_after_write)
        policy = Policy(local or self._client.options.local_caches_only, synchronous,
                        by_copy, flushable, statistics)
        return LoadingCache(self._owner, name, loader, bounds, encode_key, tags, policy)

    def cached_reference(self, name: str, loader: Callable[[], Awaitable[V]], *,
                         expire_after_write: Duration | None = None,
                         expire_after_access: Duration | None = None,
                         max_staleness: Duration = MAX_STALENESS,
                         refresh_after_write: Duration | None = None, local: bool = False,
                         synchronous: bool = False, flushable: bool = True) -> CachedReference[V]:
        """Creates a cache of the one value that `loader` returns. Create it once and keep it."""
        return CachedReference(self.loading_cache(
            name, lambda _: loader(), expire_after_write=expire_after_write,
            expire_after_access=expire_after_access, max_staleness=max_staleness,
            refresh_after_write=refresh_after_write, local=local, synchronous=synchronous,
            flushable=flushable))

    def flush_all(self) -> None:
        """Empties this client's flushable self-loading caches. Other clients are not affected."""
        self._client.flush_stores()

    def config(self, name: str, initial: V, codec: Codec[V] | None = None) -> Config[V]:
        """Returns a setting that is stored in the key `name`. Create it once and keep it.

        It has the value `initial` while the key does not exist. The default codec is JSON.
        """
        return Config(self._owner, name, initial, codec or Codec())

    async def plugins(self) -> Plugins:
        """Returns the plugin sets of the live nodes."""
        return parse(Plugins, await self._client.json(Request("GET", "plugins")))

    async def instances(self, application: str | None = None) -> list[InstanceInfo]:
        """Returns the live instances of one or all applications, with one item per session."""
        request = Request("GET", "instances", query={"application": application})
        return [one async for one in self._client.items(InstanceInfo, request)]

    def watch_instances(self, application: str | None = None) -> Watch[list[InstanceInfo]]:
        """Returns a watch that yields the whole list of instances, first and after each change."""
        query = {"application": application, "watch": True}
        return Watch(InstanceWatch(self._client, Request("GET", "instances", query=query)))

    async def events(self) -> list[Event]:
        """Returns the recent events of the node that the client is currently using."""
        page = await self._client.json(Request("GET", "events", query={"after": 0}))
        return [event_of(item) for item in page["items"]]

    def watch_events(self) -> Watch[Event | Missed]:
        """Returns a watch that yields a node's new events, and Missed if it has to reconnect."""
        return Watch(EventWatch(self._client, Request("GET", "events", query={"watch": True})))

    async def status(self) -> Status:
        """Returns the status of the node that the client is currently using."""
        return parse(Status, await self._client.json(Request("GET", "status")))

    async def members(self) -> list[Member]:
        """Returns the cluster's members, as seen by the node that handles the call."""
        return [one async for one in self._client.items(Member, Request("GET", "members"))]

    def watch_members(self) -> Watch[MemberEvent]:
        """Returns a watch that yields a MemberSnapshot, and then a MemberChange for every change.

        It prefers a node with a quorum but needs none, and yields a new snapshot whenever it
        reconnects.
        """
        return Watch(MemberWatch(self._client, Request("GET", "members", query={"watch": True})))

    async def data_directory(self, folder: DataFolder | None = None) -> Path:
        """Returns the first node's data directory, or creates and returns a folder in it.

        Raises Unavailable if this process cannot use the directory, e.g. on another machine.
        """
        return await self._directory("data", folder)

    async def shared_directory(self, folder: SharedFolder | None = None) -> Path:
        """Returns the directory that all nodes share, or creates and returns a folder in it.

        Raises NotFound with the code "no_shared_home" if the first node has none, and Unavailable
        if it is not mounted.
        """
        return await self._directory("shared", folder)

    async def _directory(self, kind: Literal["data", "shared"], folder: str | None) -> Path:
        return await call_in_thread(Location.prepare, await locate(self._client, kind, folder))

    async def close(self, drain: Duration | None = None) -> None:
        """Closes all workers and watches, releases all locks, and disconnects.

        `drain` gives running handlers and lock holders that many seconds to finish, and sets
        `ending` on the locks at once. The client does not wait for a lock whose `async with` block
        encloses this call. Without `drain`, handlers have the client's timeout. A client from
        `start` then sets `ending` on the locks of other tasks, and waits until 10 s have passed.

        When the time is up, the client sets `stop` on the remaining work. It keeps its session and
        locks until those handlers have returned, and then sets `lost` on the remaining locks.

        If you use `Instance.ready`, all of this follows the drain delay. Later calls raise Closed.
        """
        ms(drain)  # This raises BadArgument for an invalid duration.
        await self._client.close(in_seconds(drain))

    async def __aenter__(self) -> Cluster:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()
