"""The names and sizes of values, counters, empty batches, and locks and elections without a session."""

from catalog import scenario
from expect import equal, equals, fails
from relay import Relay
from testbed import Testbed
from waiting import eventually


@scenario("Key-value", "Names with any characters, and the limits of names and values", timing=True)
def names(bed: Testbed) -> None:
    client = bed.connect()
    for name in ("..", "a/../b", "//", "/a/", "?x=1&name=y#", "%2F%", " a+b ", "größe 🔒"):
        client.put(key=name, value=name)
        equal((client.get(key=name), client.keys(prefix=name)), (name, [name]))
        hold = client.lock(name=name)
        client.put(key=name, value="", guard=hold)
        hold.release()
    for name in ("", "a\nb"):
        with fails("bad_name"):
            client.put(key=name, value="")
    client.put(key="largest", value="x" * (1 << 20))
    with fails("limit"):
        client.put(key="largest", value="x" * (2 << 20))
    client.remove(key="largest")


@scenario("Key-value", "Atomic counters")
def counters(bed: Testbed) -> None:
    client = bed.connect()
    equal([client.counter_add(key="counter/kept", amount=amount) for amount in (1, 41, -50, 0)], [1, 42, -8, -8])
    equal(client.counter_add(key="counter/kept", amount=1, ttl_ms=1000), -7)
    equal(client.counter_add(key="counter/brief", amount=5, ttl_ms=1000), 5)
    eventually(lambda: client.get(key="counter/brief"), equals(None))
    equal(client.get(key="counter/kept"), "-7")  # The TTL applies only to a key that the call creates.

    client.put(key="counter/text", value="many")
    with fails("bad_argument"):
        client.counter_add(key="counter/text", amount=1)

    relay = Relay(bed.folder / "counter.sock", bed.folder / "a/api.sock")
    relay.inject("lose", b"POST /v1/transactions")
    adding = bed.connect(addresses=[relay.address]).begin("counter_add", key="counter/retried", amount=3)
    eventually(lambda: client.get(key="counter/retried") is not None)
    relay.inject()
    equal((adding.take(), client.get(key="counter/retried")), (3, "3"))


@scenario("Queues", "A used idempotency key fails its transaction")
def duplicate_transactions(bed: Testbed) -> None:
    client = bed.connect()
    relay = Relay(bed.folder / "credit.sock", bed.folder / "a/api.sock")
    relay.inject("lose", b"POST /v1/transactions")
    retried = bed.connect(addresses=[relay.address]).begin("credit", key="credits", failing=["a"], skipping=[])
    eventually(lambda: client.get(key="credits") is not None)
    relay.inject()
    [first] = retried.take()["enqueued"]  # The client's own retry is no duplicate.
    equal(client.credit(key="credits", failing=["b", "a"], skipping=[]), {"duplicate_of": first})
    equal(client.credit(key="credits", failing=[], skipping=["a"]), {"enqueued": [first]})
    equal(client.credit(key="credits", failing=["b"], skipping=["a"])["enqueued"][1:], [first])
    equal((client.get(key="credits"), len(client.entries(name="credits"))), ("3", 2))


@scenario("Queues", "Empty batches succeed")
def empty_batches(bed: Testbed) -> None:
    client = bed.connect()
    equal((client.add_all(name="empty.batch", messages=[]), client.get_many(keys=[]), client.put_many(puts={})), ([], {}, {}))


@scenario("Locks", "Locks, semaphores and elections without a session", timing=True)
def sessionless_locks(bed: Testbed) -> None:
    client = bed.connect(tcp=True, sessions=False, session_ttl=None)
    for _ in range(5):  # The lock delay does not apply to a release.
        hold = client.lock(name="stream.delayed", delay=50, wait=0)
        client.put(key="stream.fenced", value="", guard=hold)
        hold.release()
    with fails("lock_lost"):
        client.put(key="stream.fenced", value="", guard=hold)
    for name, mode, contender in (("stream.shared", {"shared": True}, {}), ("stream.semaphore", {"permits": 2}, {"permits": 2})):
        holds = [client.lock(name=name, **mode) for _ in range(2)]
        with fails("held"):
            client.lock(name=name, wait=0, **contender)
        for hold in holds:
            hold.release()

    leaders = client.watch_leader(name="stream.election")
    equal(leaders.take(), None)
    term = client.campaign(name="stream.election", label="first")
    equal(leaders.take(), "first")
    candidate = client.begin("campaign", name="stream.election", label="second")
    term.release()
    assert int(candidate.take().fence) > int(term.fence)
    eventually(leaders.take, equals("second"))
