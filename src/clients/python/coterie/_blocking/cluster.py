"""The way in, and each service. What their methods do is written in `coterie.aio`."""

from __future__ import annotations

from pathlib import Path
from typing import Any, Callable, Generator, Iterable, Literal, Mapping, cast

from .. import aio
from .._core.common.codec import Codec
from .._core.common.runtime import ErrorHandler
from .._core.common.shapes import ms
from .._core.services import holders, values
from .._core.services.cache_feed import MAX_STALENESS
from .._core.services.cache_store import Policy, bounds_of, encode_key
from .._core.services.directories import DataFolder, SharedFolder, locate
from .._core.services.finding import Addresses, Trust
from .._core.services.views import View
from ..aio._caches import K, V
from ..errors import Error
from ..records import Duration, Value
from . import adding, lifetime
from .caches import CachedReference, LoadingCache
from .config import Config
from .direct import direct_call
from .facade import Facade, call, listing
from .holds import holding
from .index_feed import Index, IndexFeed, start_feed
from .instance import Instance
from .jobs import Jobs
from .streams import watching, working
from .thread import LoopThread, in_thread
from .work import Question, Task, batch_or_gap


def connect(nodes: Addresses = None, *, token: str | None = None, ca: Trust = None,
            timeout: Duration = 30, application: str | None = None, instance: str | None = None,
            middleware: Iterable[object] = (),
            tags: Mapping[str, str] | None = None, advertise: str | None = None,
            session_ttl: Duration = 15, sessions: bool | None = None,
            job_concurrency: int | None = None, follow_node: bool = False,
            start_offline: bool = False, on_error: ErrorHandler | None = None,
            drain_delay: Duration = 2, local_caches_only: bool = False) -> Cluster:
    """Creates a blocking, thread-safe client. Close it with `with` or `close()`.

    `nodes` lists nodes of one cluster, each as http[s]://HOST:PORT[/PREFIX] or the path of a Unix
    socket or data directory. It defaults to the environment variable COTERIE_API. If that is not
    set, the client discovers the nodes running on this machine.

    `token` is the API token (default: COTERIE_TOKEN). `ca` is a PEM file of trusted CA certificates
    or an SSLContext (default: COTERIE_CA if set, otherwise the system's CAs). `timeout` limits each
    call, including retries, in seconds.

    Locks, work and ephemeral keys belong to the client's session, which survives the failure of any
    node. They are lost if the client cannot renew the session for `session_ttl` seconds (2 to 600).
    `sessions=False` (default: COTERIE_SESSIONS) ties locks and work to their connections instead.

    `application` (default: COTERIE_APP) and `instance` (default: COTERIE_INSTANCE, or a unique
    name) identify this program. `Cluster.instances` lists them with `tags` and the address
    `advertise`. `job_concurrency` limits the client's concurrent job runs. With `follow_node`, the
    client is inactive while its first node is passive.

    With `start_offline`, watches, workers, local jobs and the instance's registration start even if
    the cluster is unreachable, and attach when it returns. If the client gets no first session
    within 10 s, `jobs.put`, `configure` and `set_controls` return, and take effect once there is a
    quorum. The instance then also runs its local jobs and accepts requests, if its node last knew
    it as active. Other calls still raise Unavailable.

    `middleware` lists objects, outermost first, whose generator methods enclose the adding and the
    handling of each queue entry. `add(queue, entry)` yields the NewTask to send, and receives its
    id. `handle(delivery)` yields while the handler runs, and receives a Handled. An error is raised
    at the `yield`.

    `on_error` receives errors that keep recurring in the background, at most one of each code in
    ten seconds. It runs in its own thread. By default, they are logged.

    `drain_delay` is how long `Instance.accepting_requests` stays true after `Instance.ready` has
    fallen. `local_caches_only` makes every self-loading cache local.

    Raises BadArgument for an invalid setting or if the nodes discovered on this machine belong to
    different clusters, and Unavailable if no local node is found. Nodes that you list are not
    contacted until the first call.
    """
    return _open(aio.connect(
        nodes, token=token, ca=ca, timeout=timeout, application=application, instance=instance,
        middleware=middleware,
        tags=tags, advertise=advertise, session_ttl=session_ttl, sessions=sessions,
        job_concurrency=job_concurrency, follow_node=follow_node, start_offline=start_offline,
        drain_delay=drain_delay, local_caches_only=local_caches_only,
        on_error=None if on_error is None else _in_own_thread(on_error)))


def start(*, client: Mapping[str, Any] | None = None, start_timeout: Duration = 60,
          **settings: object) -> Cluster:
    """Starts or shares a managed node, and returns its client. Close it with `with` or `close()`.

    The node is a separate process, which all processes with the same data directory share. It
    is restarted if it crashes, and stops after its last client has closed. Its log goes to the
    logger `coterie`. The program comes from COTERIE_BIN, the package coterie-bin or the PATH.

    `settings` are those of the node's configuration file, with `_` instead of `-`, and default to
    the COTERIE_NODE_* variables. In production, pass `data`, `bind`, `seeds` and `key_file`, or the
    path of a file that has them as `config`. For a development node, omit `data`, and set
    COTERIE_DEVELOPMENT=1 or pass `development=True`. `development=False` always requires `data`.

    `client` holds the arguments of `connect`. Its `nodes` are fallbacks for the managed node, and
    COTERIE_API is ignored. The default name of the instance is the node's name.

    A node runs only on Linux. If COTERIE_EXTERNAL_NODE is set, this function instead connects to
    that address with COTERIE_TOKEN and COTERIE_CA, and ignores `settings`.

    Raises BadArgument for an invalid setting, and StartFailed if the program is missing, or if the
    node fails or is not ready within `start_timeout` seconds. It does not wait for other machines.
    """
    options = dict(client or {})
    if options.get("on_error"):
        options["on_error"] = _in_own_thread(options["on_error"])
    return _open(aio.start(client=options, start_timeout=start_timeout, **settings))


def _open(opening: aio.Opening[aio.Cluster]) -> Cluster:
    thread = LoopThread()
    try:
        inner = thread.run(lambda: opening)
    except BaseException:
        thread.stop()
        raise
    return Cluster(lifetime.manage(thread, inner._owner), inner)


def _in_own_thread(handler: ErrorHandler) -> ErrorHandler:
    """Lets the handler block and use the client, which it cannot do on the event loop."""
    async def run(error: Error) -> None:
        await in_thread(lambda: handler(error))
    return run


class Values(Facade[aio.Values]):
    __doc__ = aio.Values.__doc__

    get = direct_call(aio.Values.get, values.get)
    put = direct_call(aio.Values.put, values.put)
    add = direct_call(aio.Values.add, values.add)
    remove = direct_call(aio.Values.remove, values.remove)
    put_many = call(aio.Values.put_many)
    items = listing(aio.Values.items)
    keys = listing(aio.Values.keys)
    transact = direct_call(aio.Values.transact, values.transact)
    watch = watching(aio.Values.watch)
    watch_key = watching(aio.Values.watch_key)

    def get_many(self, keys: Iterable[str | bytes], *, stale: bool = False,
                 max_age: Duration | None = None) -> dict[str, Value]:
        # A lazy iterable may block or use the client, so it must not run on the event loop.
        listed = keys if isinstance(keys, (str, bytes)) else list(keys)
        return self._thread.run(lambda: self._inner.get_many(
            cast("Iterable[str]", listed), stale=stale, max_age=max_age))

    def snapshot(self, prefix: str = "") -> Generator[Value, None, None]:
        thread, view = self._thread, View(self._inner._client, prefix)
        try:
            while (page := thread.run(view.next_page)) is not None:
                yield from page
        finally:
            thread.end(view.close)

    get_many.__doc__ = aio.Values.get_many.__doc__
    snapshot.__doc__ = aio.Values.snapshot.__doc__


class Queue(Facade[aio.Queue]):
    __doc__ = aio.Queue.__doc__
    add = adding.adding_one(aio.Queue.add)
    add_if_absent = adding.add_if_absent
    add_all = adding.add_all
    work = working(aio.Queue.work, Task)
    info = call(aio.Queue.info)
    configure = call(aio.Queue.configure)
    pause = call(aio.Queue.pause)
    resume = call(aio.Queue.resume)
    set_controls = call(aio.Queue.set_controls)
    entries = listing(aio.Queue.entries)
    entry = call(aio.Queue.entry)
    wait = call(aio.Queue.wait)
    retry_now = call(aio.Queue.retry_now)
    cancel = call(aio.Queue.cancel)
    retry_all = call(aio.Queue.retry_all)
    cancel_all = call(aio.Queue.cancel_all)
    purge = call(aio.Queue.purge)
    release_key = call(aio.Queue.release_key)
    dead_letters = listing(aio.Queue.dead_letters)
    retry = call(aio.Queue.retry)
    remove = call(aio.Queue.remove)
    drop = call(aio.Queue.drop)


class Journal(Facade[aio.Journal]):
    __doc__ = aio.Journal.__doc__
    append = call(aio.Journal.append)
    append_all = call(aio.Journal.append_all)
    read = call(aio.Journal.read)
    wait_visible = call(aio.Journal.wait_visible)
    follow = watching(aio.Journal.follow)
    process = working(aio.Journal.process, batch_or_gap)
    peek = call(aio.Journal.peek)
    count = call(aio.Journal.count)
    reset = call(aio.Journal.reset)
    consumers = call(aio.Journal.consumers)
    remove_consumer = call(aio.Journal.remove_consumer)
    set_retention = call(aio.Journal.set_retention)
    set_max_message_length = call(aio.Journal.set_max_message_length)

    def index_feed(self, index: Index, *, limit: int = 100) -> IndexFeed:
        return start_feed(self._thread, self._inner, index, limit)

    index_feed.__doc__ = aio.Journal.index_feed.__doc__


class Channel(Facade[aio.Channel]):
    __doc__ = aio.Channel.__doc__
    publish = call(aio.Channel.publish)
    listen = watching(aio.Channel.listen)
    ask = call(aio.Channel.ask)
    ask_instances = call(aio.Channel.ask_instances)
    questions = working(aio.Channel.questions, Question)


class Cache(Facade[aio.Cache]):
    __doc__ = aio.Cache.__doc__

    invalidate = call(aio.Cache.invalidate)
    watch = watching(aio.Cache.watch)


class Admin(Facade[aio.Admin]):
    __doc__ = aio.Admin.__doc__
    break_lock = call(aio.Admin.break_lock)
    passivate_instance = call(aio.Admin.passivate_instance)
    activate_instance = call(aio.Admin.activate_instance)
    revoke_session = call(aio.Admin.revoke_session)
    activate_node = call(aio.Admin.activate_node)
    passivate_node = call(aio.Admin.passivate_node)
    set_node_tags = call(aio.Admin.set_node_tags)
    hold_level = call(aio.Admin.hold_level)
    transfer_leadership = call(aio.Admin.transfer_leadership)
    remove_member = call(aio.Admin.remove_member)
    tokens = listing(aio.Admin.tokens)
    add_token = call(aio.Admin.add_token)
    remove_token = call(aio.Admin.remove_token)


class Cluster(Facade[aio.Cluster]):
    """A blocking client of one cluster. The client and its services are thread-safe.

    Any call can raise Unavailable (it timed out and had no effect), NotAllowed, BadArgument, Limit
    or Closed. A write can also raise Indeterminate (its outcome is unknown).
    """

    def __init__(self, get_thread: Callable[[], LoopThread], inner: aio.Cluster) -> None:
        super().__init__(get_thread, inner)
        self.values = Values(get_thread, inner.values)
        self.jobs = Jobs(get_thread, inner.jobs)
        self.instance = Instance(get_thread, inner.instance)
        self.admin = Admin(get_thread, inner.admin)

    lock = holding(aio.Cluster.lock)
    lock_info = call(aio.Cluster.lock_info)
    locks = listing(aio.Cluster.locks)
    campaign = holding(aio.Cluster.campaign)
    leader = call(aio.Cluster.leader)
    watch_leader = watching(aio.Cluster.watch_leader)
    queues = listing(aio.Cluster.queues)
    instances = call(aio.Cluster.instances)
    watch_instances = watching(aio.Cluster.watch_instances)
    events = call(aio.Cluster.events)
    watch_events = watching(aio.Cluster.watch_events)
    status = call(aio.Cluster.status)
    members = call(aio.Cluster.members)
    watch_members = watching(aio.Cluster.watch_members)
    plugins = call(aio.Cluster.plugins)

    def queue(self, name: str) -> Queue:
        """Returns a handle for the named work queue, without contacting a node."""
        return Queue(self._get_thread, self._inner.queue(name))

    def journal(self, name: str) -> Journal:
        """Returns a handle for the named journal, without contacting a node."""
        return Journal(self._get_thread, self._inner.journal(name))

    def channel(self, name: str) -> Channel:
        """Returns a handle for the named publish/subscribe channel, without contacting a node."""
        return Channel(self._get_thread, self._inner.channel(name))

    def cache(self, name: str) -> Cache:
        """Returns a handle for invalidating the named cache, without contacting a node."""
        return Cache(self._get_thread, self._inner.cache(name))

    def loading_cache(
        self, name: str, loader: Callable[[K], V], *, max_entries: int | None = None,
        expire_after_write: Duration | None = None, expire_after_access: Duration | None = None,
        max_staleness: Duration = MAX_STALENESS, encode_key: Callable[[K], str] = encode_key,
        tags: Callable[[K, V], Iterable[str]] | None = None,
        refresh_after_write: Duration | None = None, local: bool = False, synchronous: bool = False,
        by_copy: Codec[V] | None = None, flushable: bool = True, statistics: bool = True,
    ) -> LoadingCache[K, V]:
        bounds = bounds_of(max_entries, expire_after_write, expire_after_access, max_staleness,
                           refresh_after_write)
        policy = Policy(local or self._inner._client.options.local_caches_only, synchronous,
                        by_copy, flushable, statistics)
        return LoadingCache(self, name, loader, bounds, encode_key, tags, policy)

    loading_cache.__doc__ = aio.Cluster.loading_cache.__doc__

    def cached_reference(self, name: str, loader: Callable[[], V], *,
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
        self._inner.flush_all()

    def config(self, name: str, initial: V, codec: Codec[V] | None = None) -> Config[V]:
        return Config(self._get_thread, self._inner.config(name, initial, codec))

    config.__doc__ = aio.Cluster.config.__doc__

    def data_directory(self, folder: DataFolder | None = None) -> Path:
        """Returns the first node's data directory, or creates and returns a folder in it.

        Raises Unavailable if this process cannot use the directory, e.g. on another machine.
        """
        return self._directory("data", folder)

    def shared_directory(self, folder: SharedFolder | None = None) -> Path:
        """Returns the directory that all nodes share, or creates and returns a folder in it.

        Raises NotFound with the code "no_shared_home" if the first node has none, and Unavailable
        if it is not mounted.
        """
        return self._directory("shared", folder)

    def _directory(self, kind: Literal["data", "shared"], folder: str | None) -> Path:
        return self._thread.run(lambda: locate(self._inner._client, kind, folder)).prepare()

    def close(self, drain: Duration | None = None) -> None:
        """Closes all workers and watches, releases all locks, and disconnects.

        `drain` gives running handlers and lock holders that many seconds to finish, and sets
        `ending` on the locks at once. The client does not wait for a lock whose `with` block
        encloses this call. Without `drain`, handlers have the client's timeout. A client from
        `start` then sets `ending` on the locks of other threads, and waits until 10 s have passed.

        When the time is up, the client sets `stop` on the remaining work. It keeps its session and
        locks until those handlers have returned, and then sets `lost` on the remaining locks.

        If you use `Instance.ready`, all of this follows the drain delay. Later calls raise Closed.
        """
        ms(drain)  # This raises BadArgument for an invalid duration.
        with holders.calling_from_thread():
            self._thread.stop(lambda: self._inner.close(drain))

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()
