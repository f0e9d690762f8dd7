"""The way in, and each service. What their methods do is written in `coterie.aio`."""

from __future__ import annotations

from .. import aio
from .._core.finding import Addresses, Trust
from .facade import Facade, call, listing
from .holds import holding
from .streams import watching, working
from .thread import LoopThread
from .work import Question, Run, Task, batch_or_gap


def connect(nodes: Addresses = None, *, token: str | None = None, ca: Trust = None,
            timeout: float = 30) -> Cluster:
    """Creates a blocking, thread-safe client. Close it with `with` or `close()`.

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
    thread = LoopThread()
    try:
        inner = thread.run(lambda: aio.connect(nodes, token=token, ca=ca, timeout=timeout))
    except BaseException:
        thread.stop()
        raise
    return Cluster(thread, inner)


class Values(Facade[aio.Values]):
    __doc__ = aio.Values.__doc__

    get = call(aio.Values.get)
    put = call(aio.Values.put)
    remove = call(aio.Values.remove)
    items = listing(aio.Values.items)
    keys = listing(aio.Values.keys)
    transact = call(aio.Values.transact)
    watch = watching(aio.Values.watch)
    watch_key = watching(aio.Values.watch_key)


class Queue(Facade[aio.Queue]):
    __doc__ = aio.Queue.__doc__
    add = call(aio.Queue.add)
    add_all = call(aio.Queue.add_all)
    work = working(aio.Queue.work, Task)
    info = call(aio.Queue.info)
    configure = call(aio.Queue.configure)
    dead_letters = listing(aio.Queue.dead_letters)
    aside = dead_letters
    retry = call(aio.Queue.retry)
    remove = call(aio.Queue.remove)
    drop = call(aio.Queue.drop)


class Journal(Facade[aio.Journal]):
    __doc__ = aio.Journal.__doc__
    append = call(aio.Journal.append)
    append_all = call(aio.Journal.append_all)
    read = call(aio.Journal.read)
    follow = watching(aio.Journal.follow)
    process = working(aio.Journal.process, batch_or_gap)


class Channel(Facade[aio.Channel]):
    __doc__ = aio.Channel.__doc__
    publish = call(aio.Channel.publish)
    listen = watching(aio.Channel.listen)
    ask = call(aio.Channel.ask)
    questions = working(aio.Channel.questions, Question)


class Cache(Facade[aio.Cache]):
    __doc__ = aio.Cache.__doc__

    invalidate = call(aio.Cache.invalidate)
    watch = watching(aio.Cache.watch)


class Jobs(Facade[aio.Jobs]):
    __doc__ = aio.Jobs.__doc__
    put = call(aio.Jobs.put)
    get = call(aio.Jobs.get)
    all = listing(aio.Jobs.all)
    pause = call(aio.Jobs.pause)
    resume = call(aio.Jobs.resume)
    run = call(aio.Jobs.run)
    cancel = call(aio.Jobs.cancel)
    remove = call(aio.Jobs.remove)
    history = call(aio.Jobs.history)
    runner = working(aio.Jobs.runner, Run)


class Cluster(Facade[aio.Cluster]):
    """A blocking client of one cluster. The client and its services are thread-safe.

    Any call can raise Unavailable (it timed out and had no effect), NotAllowed, BadArgument, Limit
    or Closed. A write can also raise Indeterminate (its outcome is unknown).
    """

    def __init__(self, thread: LoopThread, inner: aio.Cluster) -> None:
        super().__init__(thread, inner)
        self.values = Values(thread, inner.values)
        self.jobs = Jobs(thread, inner.jobs)

    lock = holding(aio.Cluster.lock)
    lock_info = call(aio.Cluster.lock_info)
    locks = listing(aio.Cluster.locks)
    campaign = holding(aio.Cluster.campaign)
    lead = campaign
    leader = call(aio.Cluster.leader)
    watch_leader = watching(aio.Cluster.watch_leader)
    queues = listing(aio.Cluster.queues)
    status = call(aio.Cluster.status)
    members = call(aio.Cluster.members)

    def queue(self, name: str) -> Queue:
        """Returns a handle for the named work queue, without contacting a node."""
        return Queue(self._thread, self._inner.queue(name))

    def journal(self, name: str) -> Journal:
        """Returns a handle for the named journal, without contacting a node."""
        return Journal(self._thread, self._inner.journal(name))

    def channel(self, name: str) -> Channel:
        """Returns a handle for the named publish/subscribe channel, without contacting a node."""
        return Channel(self._thread, self._inner.channel(name))

    def cache(self, name: str) -> Cache:
        """Returns a handle for invalidating the named cache, without contacting a node."""
        return Cache(self._thread, self._inner.cache(name))

    def close(self) -> None:
        """Closes all workers and watches, releases all locks, and disconnects.

        This method first waits for work items that are being processed. If you still hold a lock,
        the client sets its `lost` event and then releases it. Later calls on the client raise
        Closed.
        """
        self._thread.stop(self._inner.close)

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()
