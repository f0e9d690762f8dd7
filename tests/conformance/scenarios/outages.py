"""What clients guarantee when their session ends in the middle of a write, or their node has no quorum."""

from catalog import scenario
from expect import equal, equals, fails
from relay import Relay
from scenarios.caches import cached
from testbed import Testbed
from waiting import eventually


@scenario("Outages", "A write outlives its session only while its key is known")
def resent_write(bed: Testbed) -> None:
    def end_session(application: str) -> None:
        operator.revoke_session(session=operator.instances(application=application)[0]["session"])
        relay.inject()

    operator, relay = bed.connect(), Relay(bed.folder / "relay.sock", bed.folder / "a/api.sock")
    relay.inject("lose", b"POST /v1/journal")
    appending = bed.connect(addresses=[relay.address], application="known").begin("append", name="known", message="once")
    eventually(lambda: operator.read(name="known", after=0), equals(["once"]))
    end_session("known")
    equal([appending.take()], [entry["id"] for entry in bed.http("a", "GET", "journals/known")["items"]])

    bed.http("a", "PUT", "queues/forgotten", {"key_window_ms": 1000})
    relay.inject("lose", b"POST /v1/queue")
    adding = bed.connect(addresses=[relay.address], application="forgotten").begin("add", name="forgotten", message="once", type="once")
    eventually(lambda: len(operator.entries(name="forgotten", type="once")), equals(1))
    later = operator.add(name="forgotten", message="later", key="later")
    eventually(lambda: operator.add(name="forgotten", message="later", key="later") != later)
    end_session("forgotten")
    with fails("indeterminate"):
        adding.take()
    equal(len(operator.entries(name="forgotten", type="once")), 1)


@scenario("Outages", "Watches and waiting invalidations avoid an isolated node")
def isolated_node(bed: Testbed) -> None:
    writer = bed.connect("b", application="majority")
    cache = writer.cache(name="isolated", max_entries=10)
    bed.isolate("a")
    following = bed.connect("ab").follow(name="isolated", after=0)
    keys = bed.connect("ab").watch(prefix="isolated/")
    instances = bed.connect("ab").watch_instances(application="majority")
    equal((keys.take(2), instances.take()), ([["reset"], ["listed"]], []))
    writer.commit(puts={"isolated/key": "new"}, append=[["isolated", "new"]])
    equal((following.take(), keys.take(), len(instances.take())), ("new", ["put", "isolated/key", "new"], 1))
    before = cached(cache, "a")
    bed.connect("ab").invalidate_and_wait(name="isolated", key="a")
    assert cache.load(key="a") != before


@scenario("Outages", "Without any quorum, watches continue and invalidations fail", timing=True)
def no_quorum(bed: Testbed) -> None:
    client = bed.connect("ab")
    client.append(name="minority", message="before")
    earlier = client.follow(name="minority", after=0)
    equal(earlier.take(), "before")
    for node in "bc":
        bed.inject("kill", node)
    eventually(lambda: bed.http("a", "GET", "status")["quorum"], equals(False))
    with fails("no_quorum"):
        bed.connect("ab", timeout=5).invalidate_and_wait(name="minority", key="a")
    later = bed.connect("ab").follow(name="minority", after=0)
    equal(later.take(), "before")
    for node in "bc":
        bed.repair(node)
    client.append(name="minority", message="after")
    equal((earlier.take(), later.take()), ("after", "after"))
