"""Self-loading caches with a fake clock, threads and asyncio."""

import asyncio
import itertools
import queue
import threading
import weakref

from pytest import raises

import coterie
from coterie._core.services import cache_polls
from coterie._core.services.cache_store import MAX_REFRESHES
from mock_node import VALID
from support import PATIENCE, beside
from waiting import eventually

POLL = "POST leases/caches"
GRANT = {"lease": "1", "position": 0, "valid_ms": VALID * 1000, "reset": False, "invalidated": []}


def extend(node, poll, **fields):
    """Responds to the poll of one cache, and returns the next poll."""
    poll.respond(items=[GRANT | fields])
    return node.next(POLL)


def open_cache(node, name="c", **settings):
    """Returns a cache that has a lease and the key "a", and its open poll."""
    cache = node.cluster.loading_cache(name, str.upper, **settings)
    loading = beside(cache.get, "a")
    poll = extend(node, node.next(POLL))
    assert loading.result(PATIENCE) == "A"
    return cache, poll


def test_a_cache_evicts_the_least_recently_used_entry_and_frees_expired_values(node):
    def subscribe():
        node.next(POLL).respond(404)
        return node.next("GET caches").stream({"type": "reset"})

    stream = beside(subscribe)
    cache = node.cluster.loading_cache("c", lambda key: {key}, max_entries=2,
                                       expire_after_access=1000, expire_after_write=2000)
    assert [cache.get(key) for key in (1, 2, 1, 3)] == [{1}, {2}, {1}, {3}]
    assert (cache.peek(2), cache.stats()) == (None, coterie.CacheStats(2, 1, 3, 3, 0, 1))
    for node.skipped in (700, 1400):
        value = weakref.ref(cache.get(1))
    assert (cache.peek(1), cache.peek(3), cache.stats().loads) == ({1}, None, 3)
    node.skipped = 2000
    stream.result(PATIENCE).say({"type": "beat"})
    eventually(lambda: value() is None)


def test_threads_share_a_load_and_its_error_and_an_invalidation_discards_it(cluster, name):
    go = threading.Event()
    cache = cluster.loading_cache(name, lambda key: go.wait(PATIENCE) and 6 // key, local=True)
    callers = [beside(cache.get, key) for key in (2, 2, 0, 0)]
    eventually(lambda: cache.stats().misses == 4)
    cache.invalidate(2)
    go.set()
    assert [caller.result(PATIENCE) for caller in callers[:2]] == [3, 3]
    for caller in callers[2:]:
        raises(ZeroDivisionError, caller.result, PATIENCE)
    assert cache.stats() == coterie.CacheStats(0, misses=4, loads=1, load_failures=1)


def test_a_cache_loads_without_a_node_and_refuses_recursion(folder):
    with coterie.connect(folder / "none.sock") as cluster:
        assert cluster.cached_reference("c", lambda: 7).get() == 7
        recursive = cluster.cached_reference("c", lambda: recursive.get())
        raises(RuntimeError, recursive.get)
    raises(coterie.Closed, recursive.get)


def test_a_lease_counts_from_the_sending_of_its_poll(node):
    cache, poll = open_cache(node, max_staleness=1)
    node.skipped = VALID / 2
    assert extend(node, poll).json["caches"][0]["max_staleness_ms"] == 1000
    assert cache.peek("a") == "A"
    node.skipped = VALID
    assert cache.peek("a") is None


def test_without_a_lease_callers_share_only_a_load_that_began_after_their_call(node):
    values = queue.Queue()
    cache = node.cluster.loading_cache("c", lambda key: values.get(timeout=PATIENCE))
    callers = [beside(cache.get, "k")]
    extend(node, node.next(POLL))
    eventually(lambda: cache.stats().misses == 1)
    node.skipped = VALID
    callers += [beside(cache.get, "k") for _ in range(2)]
    for misses, value in ((3, "old"), (5, "new")):
        eventually(lambda: cache.stats().misses == misses)
        values.put(value)
    assert [caller.result(PATIENCE) for caller in callers] == ["old", "new", "new"]


def test_caches_of_one_name_share_a_lease_and_its_refusal(node):
    cache, poll = open_cache(node)
    twin = node.cluster.loading_cache("c", str.lower)
    assert twin.get("B") == twin.peek("B") == "b"
    poll = extend(node, poll, reset=True)
    assert (cache.peek("a"), twin.peek("B")) == (None, None)
    poll.respond(items=[{"error": {"status": 403, "code": "not_allowed"}}])
    eventually(lambda: isinstance(beside(twin.get, "B").exception(PATIENCE), coterie.NotAllowed))


def test_caches_beyond_the_limit_of_a_poll_get_another_one(node, monkeypatch):
    monkeypatch.setattr(cache_polls, "MAX_CACHES", 1)
    opened = [open_cache(node, name) for name in "ab"]
    assert [[one["name"] for one in poll.json["caches"]] for _, poll in opened] == [["a"], ["b"]]


def test_a_copy_can_be_binary_and_any_tag_invalidates_it(node):
    cache, poll = open_cache(node, by_copy=coterie.Codec(schema=7))
    poll = extend(node, poll, invalidated=[{"key": "a", "schema": 7, "value_hex": b"[1]".hex()}])
    assert cache.peek("a") == [1]
    extend(node, poll, invalidated=[{"mark": "any tag"}])
    assert cache.peek("a") is None


def test_a_refresh_keeps_the_old_value_until_it_succeeds_and_loses_to_a_newer_one(node):
    def load(key):
        started.append(key)
        return 6 // divisors.get(timeout=PATIENCE)

    def finish_refreshes(*results):
        for divisor in results:
            divisors.put(divisor)
        eventually(lambda: not cache._replicas.get().store._refreshes)

    started, divisors, keys = [], queue.Queue(), range(MAX_REFRESHES + 1)
    cache = node.cluster.loading_cache("c", load, local=True, refresh_after_write=1000)
    for key in keys:
        cache.put(key, "old")
    for node.skipped, divisor, value in ((1000, 0, "old"), (2000, 3, 2)):
        assert [cache.get(0), cache.get(0)] == ["old"] * 2
        finish_refreshes(divisor)
        assert cache.get(0) == value
    assert (started, cache.stats().load_failures) == ([0, 0], 1)

    node.skipped = 4000
    for key in keys:
        cache.get(key)
        cache.put(key, "newer")
    finish_refreshes(*[1] * MAX_REFRESHES)
    assert (len(started), cache.peek(0), node.all) == (2 + MAX_REFRESHES, "newer", [])


async def test_a_load_is_taken_over_when_its_task_is_cancelled(folder):
    go, callers = asyncio.Event(), []
    async with coterie.aio.connect(folder / "none.sock", local_caches_only=True) as cluster:
        cache = cluster.loading_cache("c", lambda key: go.wait())
        for count in (1, 2):
            callers.append(asyncio.create_task(cache.get("k")))
            await asyncio.to_thread(eventually, lambda: cache.stats().misses == count)
        callers[0].cancel()
        go.set()
        assert (await callers[1], cache.peek("k")) == (True, True)


async def test_asyncio_has_refreshes_puts_and_tags(folder):
    async def load():
        return next(loads)

    loads, loop = itertools.count(), asyncio.get_running_loop()
    async with coterie.aio.connect(folder / "none.sock", local_caches_only=True) as cluster:
        refreshed = cluster.cached_reference("r", load, refresh_after_write=0.001)
        assert await refreshed.get() == 0
        await asyncio.to_thread(
            eventually, lambda: asyncio.run_coroutine_threadsafe(refreshed.get(), loop).result())
        await refreshed.close()
        cache = cluster.loading_cache("c", lambda _: load(), tags=lambda key, _: key)
        for key in "ab":
            await cache.put(key, "put")
        await cache.invalidate_all(tag="a")
        assert (refreshed.peek(), cache.peek("a"), cache.peek("b")) == (None, None, "put")
        cluster.flush_all()
        assert cache.peek("b") is None
