"""Self-loading caches, against a node whose invalidations the test sends."""

import asyncio
import threading
import weakref

import coterie

from .scripted import STREAM, lines
from .session_mock import VALID, SessionNode
from .support import PATIENCE, beside, equal, raises, until


def subscribe(node):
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
