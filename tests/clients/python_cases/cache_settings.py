"""Refreshes, copies and closing of self-loading caches. The node is a mock, or there is none."""

import asyncio
import itertools
import queue

import coterie
from coterie._core.services.cache_store import MAX_REFRESHES

from .cache_polls import GRANT, grant
from .lanes import BatchNode
from .session_mock import SessionNode
from .support import PATIENCE, beside, equal, raises, until


def case_a_refresh_keeps_the_old_value_until_it_succeeds_and_loses_to_a_newer_one(folder):
    def load(key):
        started.append(key)
        return 6 // divisors.get(timeout=PATIENCE)

    def finish_refresh(divisor):
        divisors.put(divisor)
        until(lambda: not cache._replicas.get().store._refreshes)

    started, divisors = [], queue.Queue()
    with SessionNode(folder) as node:
        cache = node.cluster.loading_cache("c", load, local=True, refresh_after_write=1000)
        for key in range(MAX_REFRESHES + 1):
            cache.put(key, "old")
        for node.skipped, divisor, value in ((1000, 0, "old"), (2000, 3, 2)):
            equal([cache.get(0), cache.get(0)], ["old"] * 2)
            finish_refresh(divisor)
            equal(cache.get(0), value)
        equal((started, cache.stats().load_failures), ([0, 0], 1))

        node.skipped = 4000
        for key in range(MAX_REFRESHES + 1):
            cache.get(key)
            cache.put(key, "newer")
        for _ in range(MAX_REFRESHES - 1):
            divisors.put(1)
        finish_refresh(1)
        equal((len(started), cache.peek(0), node.all), (2 + MAX_REFRESHES, "newer", []))


def case_copies_are_stored_only_while_one_node_delivers_them(folder):
    def deliver(poll, *changes, lease="1"):
        grant(poll, c={**GRANT, "lease": lease, "invalidated": changes})
        return node.next("POST leases/caches")

    with BatchNode(folder) as node:
        cache = node.cluster.loading_cache("c", str.upper, by_copy=coterie.Codec(schema=7),
                                           expire_after_write=60)
        loading = beside(cache.get, "a")
        poll = deliver(node.next("POST leases/caches"))
        loading.result(PATIENCE)
        equal(poll.json["caches"][0]["settings"], {"expire_after_write_ms": 60000, "by_copy": True})
        poll = deliver(poll, {"key": "a", "schema": 7, "value_hex": b"[1]".hex()})
        equal(cache.peek("a"), [1])
        poll = deliver(poll, {"mark": "any tag"})
        equal(cache.peek("a"), None)
        poll = deliver(deliver(poll, lease="2"), {"key": "a", "schema": 7, "value": "1"})
        equal(cache.peek("a"), None)

        closing = beside(cache.close)
        assert grant(node.next("POST leases/caches")).json["caches"][0]["release"]
        closing.result(PATIENCE)
        raises(coterie.Closed, cache.get, "a")
        raises(coterie.BadArgument, node.cluster.loading_cache("d", str).put, "a", "b")


def case_local_caches_of_asyncio_need_no_node(folder):
    async def load():
        return next(loads)

    async def main():
        async with coterie.aio.connect(folder / "none.sock", local_caches_only=True) as cluster:
            refreshed = cluster.cached_reference("r", load, refresh_after_write=0.001)
            equal(await refreshed.get(), 0)
            while await refreshed.get() == 0:
                await asyncio.sleep(0)
            await refreshed.close()
            cache = cluster.loading_cache("c", lambda _: load(), tags=lambda key, _: key)
            for key in "ab":
                await cache.put(key, "put")
            await cache.invalidate_all(tag="a")
            equal((refreshed.peek(), cache.peek("a"), cache.peek("b")), (None, None, "put"))
            cluster.flush_all()
            equal(cache.peek("b"), None)

    loads = itertools.count()
    asyncio.run(asyncio.wait_for(main(), PATIENCE))
