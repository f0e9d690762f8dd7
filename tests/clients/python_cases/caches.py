"""Self-loading caches, against a node whose invalidations the test sends."""

import asyncio
import queue
import threading
import weakref

import coterie

from .scripted import STREAM, lines
from .session_mock import VALID, SessionNode
from .support import PATIENCE, beside, equal, raises, until


def grant(poll, lease="1", position=0, invalidated=(), reset=False):
    return poll.respond(lease=lease, position=position, valid_ms=VALID * 1000, reset=reset,
                        invalidated=invalidated)


def subscribe(node):
    """Acts as a node without leases, and returns the socket of the stream."""
    node.next("POST leases/caches").respond(404, code="not_found")
    stream = node.next("GET caches")
    stream.peer.sendall(STREAM + lines({"type": "reset"}))
    return stream.peer


def case_a_cache_evicts_the_least_recently_used_entry_and_frees_expired_values(folder):
    with SessionNode(folder) as node:
        stream = beside(subscribe, node)
        cache = node.cluster.loading_cache("c", lambda key: {key}, max_entries=2,
                                           expire_after_access=1000, expire_after_write=2000)
        equal([cache.get(key) for key in (1, 2, 1, 3)], [{1}, {2}, {1}, {3}])
        equal((cache.peek(2), cache.stats()), (None, coterie.CacheStats(2, 1, 3, 3, 0, 1)))
        for node.skipped in (700, 1400):
            value = weakref.ref(cache.get(1))
        equal((cache.peek(1), cache.peek(3), cache.stats().loads), ({1}, None, 3))
        node.skipped = 2000
        stream.result(PATIENCE).sendall(lines({"type": "beat"}))
        until(lambda: value() is None)
        raises(coterie.BadArgument, cache.get, (1, 2))
        raises(coterie.BadArgument, node.cluster.loading_cache, "c", str, max_entries=0)
    raises(coterie.Closed, cache.get, 1)


def case_a_cache_shares_a_load_and_drops_it_if_it_is_invalidated(folder):
    go = threading.Event()
    with SessionNode(folder) as node:
        beside(subscribe, node)
        cache = node.cluster.loading_cache("c", lambda key: go.wait(PATIENCE) and 6 // key)
        callers = [beside(cache.get, key) for key in (2, 2, 0, 0)]
        until(lambda: cache.stats().misses == 4)
        beside(cache.invalidate, 2)
        equal(node.next("DELETE caches").respond().query["key"], "2")
        go.set()
        equal([caller.result(PATIENCE) for caller in callers[:2]], [3, 3])
        for caller in callers[2:]:
            raises(ZeroDivisionError, caller.result, PATIENCE)
        equal(cache.stats(), coterie.CacheStats(0, misses=4, loads=1, load_failures=1))


def case_a_cache_keeps_nothing_while_it_may_miss_invalidations(folder):
    with SessionNode(folder) as node:
        subscribing = beside(subscribe, node)
        cache = node.cluster.loading_cache("c", str.upper, tags=lambda key, value: [value])
        equal((cache.get("a"), cache.get("b")), ("A", "B"))
        stream = subscribing.result(PATIENCE)
        stream.sendall(lines({"type": "invalidated", "mark": "B"}))
        until(lambda: (cache.peek("a"), cache.peek("b")) == ("A", None))
        for is_verified, cached in ((False, None), (True, "A")):
            stream.sendall(lines({"type": "verified", "is": is_verified}))
            until(lambda: (cache.get("a"), cache.peek("a")) == ("A", cached))
        stream.close()
        node.next("GET caches")
        equal((cache.get("a"), cache.peek("a")), ("A", None))
    with coterie.connect(folder / "none.sock") as cluster:
        equal(cluster.cached_reference("c", lambda: 7).get(), 7)
        recursive = cluster.cached_reference("c", lambda: recursive.get())
        raises(RuntimeError, recursive.get)


def case_a_cache_load_is_taken_over_when_its_task_is_cancelled(folder):
    async def main(node):
        go = asyncio.Event()
        async with coterie.aio.connect(node.path, timeout=PATIENCE, session_ttl=VALID) as cluster:
            cache = cluster.loading_cache("c", lambda key: go.wait())
            callers = []
            for count in (1, 2):
                callers.append(asyncio.create_task(cache.get("k")))
                await asyncio.to_thread(until, lambda: cache.stats().misses == count)
            callers[0].cancel()
            go.set()
            equal((await callers[1], cache.peek("k")), (True, True))

    with SessionNode(folder) as node:
        beside(subscribe, node)
        asyncio.run(main(node))


def case_a_cache_serves_only_under_a_lease_that_counts_from_sending(folder):
    def respond(poll, *args, **options):
        grant(poll, *args, **options)
        return node.next("POST leases/caches")

    with SessionNode(folder) as node:
        cache = node.cluster.loading_cache("c", str.upper, max_staleness=1)
        first = beside(cache.get, "a")
        poll = respond(node.next("POST leases/caches"))
        equal((first.result(PATIENCE), cache.get("b")), ("A", "B"))
        node.skipped = VALID / 2
        poll = respond(poll, position=4, invalidated=[{"key": "b"}])
        equal(poll.json, {"leases": [{"lease": "1", "position": 4}], "max_staleness_ms": 1000,
                          "release": False})
        equal((cache.peek("a"), cache.peek("b")), ("A", None))
        node.skipped = VALID
        equal(cache.peek("a"), None)
        for lease, reset, cached in (("1", False, None), ("2", False, None), ("1", False, "A"),
                                     ("2", True, None)):
            cache.get("a")
            poll = respond(poll, lease, reset=reset)
            equal(cache.peek("a"), cached)
        beside(node.cluster.close)
        assert node.next("POST leases/caches").json["release"]


def case_without_a_lease_callers_share_only_a_load_that_began_after_their_call(folder):
    values = queue.Queue()
    with SessionNode(folder) as node:
        cache = node.cluster.loading_cache("c", lambda key: values.get(timeout=PATIENCE))
        callers = [beside(cache.get, "k")]
        grant(node.next("POST leases/caches"))
        until(lambda: cache.stats().misses == 1)
        node.skipped = VALID
        callers += [beside(cache.get, "k") for _ in range(2)]
        for misses, value in ((3, "old"), (5, "new")):
            until(lambda: cache.stats().misses == misses)
            values.put(value)
        equal([caller.result(PATIENCE) for caller in callers], ["old", "new", "new"])


def case_a_cache_switches_to_leases_after_an_upgrade(folder):
    with SessionNode(folder) as node:
        beside(subscribe, node)
        cache = node.cluster.loading_cache("c", str.upper)
        cache.get("a")
        node.check_fallbacks(streams=1)
        grant(node.next("POST leases/caches"), lease=None)
        equal((node.next("POST leases/caches").json["release"], cache.peek("a")), (False, None))
