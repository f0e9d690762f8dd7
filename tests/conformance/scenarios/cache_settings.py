"""The settings of self-loading caches. ../README.md describes a driver's loader and codec."""

from catalog import scenario
from expect import equal
from scenarios.caches import cached
from testbed import Testbed
from waiting import eventually


@scenario("Caches", "Local caches, flushing, statistics and closing")
def local(bed: Testbed) -> None:
    client, name = bed.connect(), "private"
    caches = [client.cache(name=name, max_entries=10, local=True), bed.connect(local_caches_only=True).cache(name=name, max_entries=10)]
    for cache in caches:
        equal(cache.load(key="a"), "a:1")
        cache.put_value(key="b", value="put")
    bed.connect("b").invalidate_and_wait(name=name, key="a")
    caches[0].invalidate(key="b")
    equal([[cache.load(key=key) for key in "ab"] for cache in caches], [["a:1", "b:2"], ["a:1", "put"]])
    equal(caches[0].stats(), {"hits": 1, "misses": 2, "loads": 2})

    kept = client.cache(name="kept", max_entries=10, local=True, flushable=False, statistics=False)
    clustered = client.cache(name="flushed", max_entries=10)
    kept.load(key="a")
    before = cached(clustered, "a")
    client.flush_all()
    equal([cache.load(key="a") for cache in (*caches, kept)], ["a:3", "a:1", "a:1"])
    equal((clustered.load(key="a") == before, kept.stats()), (False, {"hits": 0, "misses": 0, "loads": 0}))
    for cache, settings in ((caches[0], {"name": name, "local": True}), (clustered, {"name": "flushed"})):
        cache.close()
        equal(client.cache(max_entries=10, **settings).load(key="new"), "new:1")


@scenario("Caches", "An old value is served while it is refreshed")
def refresh(bed: Testbed) -> None:
    cache = bed.connect().cache(name="refreshed", max_entries=10, local=True, refresh_after_write=1)
    equal(cache.load(key="a"), "a:1")
    eventually(lambda: cache.load(key="a") != "a:1")
    equal(cache.stats()["misses"], 1)


@scenario("Caches", "Synchronous copies reach the caches with the same schema", timing=True)
def copies(bed: Testbed) -> None:
    settings = {"name": "copied", "max_entries": 10, "by_copy": True, "synchronous": True}
    sender, neighbour, remote, newer = (bed.connect(node).cache(schema=schema, **settings) for node, schema in zip("aabb", (1, 1, 1, 2)))
    receivers = [sender, neighbour, remote]

    def put(value: str) -> list[bool]:
        """Returns which caches have the new value. None of them may still have the previous one."""
        before = [cached(cache, "a") for cache in (*receivers, newer)]
        sender.put_value(key="a", value=value)
        after = [cache.load(key="a") for cache in (*receivers, newer)]
        assert all(new == value or new != old for old, new in zip(before, after))
        return [new == value for new in after]

    equal(put("cöpy"), [True, True, True, False])
    sender.invalidate(key="a")
    assert all(cache.load(key="a").startswith("a:") for cache in receivers)
    for value in ("!undecodable", "x" * (65 << 10)):
        equal(put(value)[1:], [False] * 3)


@scenario("Caches", "Different settings are reported")
def mismatch(bed: Testbed) -> None:
    def is_reported() -> bool:
        events = bed.http("a", "GET", "events", after="0")["items"]
        return any(event["kind"] == "cache.settings_differ" and "disputed" in event.values() for event in events)

    for size in (10, 20):
        cached(bed.connect().cache(name="disputed", max_entries=size), "a")
    eventually(is_reported)
