"""Self-loading caches. A driver's loader returns KEY:N for its Nth load, with the tag tag-KEY."""

import signal

from catalog import scenario
from expect import equal
from remote import Remote
from testbed import Testbed
from waiting import eventually


def cached(cache: Remote, key: str) -> str:
    """Returns the key's value once the cache keeps it, which it does only while it is sure to receive invalidations."""
    eventually(lambda: cache.load(key=key) == cache.load(key=key))
    return str(cache.load(key=key))


@scenario("Caches", "Self-loading caches with cluster-wide invalidation")
def invalidation(bed: Testbed) -> None:
    caches = [bed.connect(node).cache(name="pages", max_entries=10) for node in "aab"]
    equal(caches[0].load(key="home"), "home:1")
    before = [cached(cache, "home") for cache in caches]
    caches[0].invalidate(key="home")
    assert caches[0].load(key="home") != before[0]
    for cache, old in zip(caches, before):
        eventually(lambda: cache.load(key="home") != old)


@scenario("Caches", "No stale hit after an invalidation that waits")
def leases(bed: Testbed) -> None:
    driver, writer = bed.spawn(), bed.connect("a")
    caches = [bed.connect(node, driver=driver).cache(name="leased", max_entries=10) for node in "ab"]
    for is_frozen in (False, True):
        before = [cached(cache, "a") for cache in caches]
        if is_frozen:
            driver.process.send_signal(signal.SIGSTOP)
        writer.invalidate_and_wait(name="leased", key="a")
        loads = [cache.begin("load", key="a") for cache in caches]
        driver.process.send_signal(signal.SIGCONT)
        equal([load.take() == old for load, old in zip(loads, before)], [False, False])


@scenario("Caches", "Bounded size")
def eviction(bed: Testbed) -> None:
    cache = bed.connect().cache(name="small", max_entries=2)
    before = {key: cached(cache, key) for key in "abcde"}
    assert sum(cache.load(key=key) == before[key] for key in "edcba") <= 2


@scenario("Caches", "Tags on the entries of a self-loading cache", unsupported=("Java",), timing=True)
def tags(bed: Testbed) -> None:
    cache, other = (bed.connect(node).cache(name="tagged", max_entries=10) for node in "ab")
    tagged, untagged = cached(cache, "a"), cached(cache, "b")
    other.invalidate_tag(tag="tag-a")
    eventually(lambda: cache.load(key="a") != tagged)
    equal(cache.load(key="b"), untagged)


@scenario("Caches", "Activation of the instance clears its caches")
def activation(bed: Testbed) -> None:
    client = bed.connect()
    cache = client.cache(name="standby", max_entries=10)
    before = cached(cache, "a")
    client.passivate()
    meanwhile = cache.load(key="b")
    client.activate()
    assert cache.load(key="a") != before and cache.load(key="b") != meanwhile
