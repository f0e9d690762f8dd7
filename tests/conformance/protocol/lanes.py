"""How concurrent calls share batches and connections."""

import itertools
import time

from expect import CLOSED, NO_EFFECT, equal, equals, fails
from protocol.writes import burst, puts
from rules import rule
from scripted_node import BATCH, GET, INVALIDATE, PUT, STATUS, echo
from waiting import eventually
from wire import drop, hold, ok, proxy, refuse, stall, when

ACCEPT = {"get": (GET, echo), "put": (PUT, ok(revision=1))}
# Each lane has an operation, its arguments, and its number of requests in flight at an address without batches.
LANES = {"large": ("put", {"value": "x" * 70_000}, 2), "local": ("get", {"stale": True}, 2), "read": ("get", {}, 4), "write": ("put", {"value": ""}, 8)}


def form_batch(node, client, operation):
    """Starts bursts until one forms a batch of at least four calls. Returns its items, which are held, and their calls."""
    def reply(request):
        if not chosen and request.batch and len(request.batch.items) >= 4:
            chosen.append(request.batch)
        if not chosen or request.name not in [item.name for item in chosen[0].items]:
            accept(request)

    (route, accept), chosen = ACCEPT[operation], []
    node.on(route, reply)
    for prefix in range(20):
        calls = burst(client, operation, 30, f"{prefix}/")
        eventually(lambda: bool(chosen) or not any(call.empty() for call in calls.values()))
        if chosen:
            return chosen[0].items, [calls[item.name] for item in chosen[0].items]
    raise AssertionError("the client formed no batch")


def fill_write_lane(node, client):
    """Occupies the eight requests of the write lane at an address without batches, and returns their calls."""
    node.on(BATCH, proxy(403))
    node.on(PUT, when(lambda request: request.name.startswith("first"), hold, ok(revision=1)))
    calls = burst(client, "put", 8, "first")
    node.wait(PUT, count=8)
    return calls


@rule("Schedule calls", "A lone call travels alone, and a burst in bounded batches on few connections", timing=True)
def bounded_batches(node):
    client = node.connect(asynchronous=True, sessions=False)
    equal((client.get(key="k"), node.seen(BATCH)), ("k", []))
    writes = client.together("put", puts(12, "medium", "x" * 60_000) + puts(2, "large", "x" * 70_000) + puts(1000))
    reads = burst(client, "get", 1000)
    equal(([read.take() for read in reads.values()], {write.take() for write in writes}), (list(reads), {1}))
    batches = node.seen(BATCH)
    assert 100 < max(len(batch.items) for batch in batches) <= 256 and max(len(batch.body) for batch in batches) < 270_000
    equal(node.distinct(PUT, "batch", name="large0") + node.distinct(PUT, "batch", name="large1"), [None, None])
    assert len(node.connections) <= 17, len(node.connections)


@rule("Schedule calls", "Each frame settles its own call, and a read without a frame is retried", timing=True)
def read_frames(node):
    items, calls = form_batch(node, node.connect(asynchronous=True), "get")
    replies = {items[0].name: refuse("not_found"), items[1].name: refuse("not_allowed"), items[2].name: echo}
    node.on(GET, lambda request: replies.get(request.name, hold)(request))
    equal(([call.outcome() for call in calls[:3]], calls[3].empty()), ([None, "not_allowed", items[2].name], True))
    node.on(GET, when(lambda request: request in items, drop, echo))
    equal(calls[3].take(), items[3].name)


@rule("Schedule calls", "A write without a frame keeps its number, and is indeterminate without a session", {"session": True, "no session": False}, timing=True)
def write_frames(node, sessions):
    items, calls = form_batch(node, node.connect(asynchronous=True, sessions=sessions), "put")
    if not sessions:
        refuse("other_revision")(items[0])
        ok(revision=5)(items[1])
        equal([call.outcome() for call in calls[:2]], ["other_revision", 5])
    node.on(PUT, when(lambda request: request in items, drop, ok(revision=1)))
    equal((calls[3].outcome(), node.distinct(PUT, "number", name=items[3].name)), (1 if sessions else "indeterminate", [items[3].number]))
    equal((items[3].handle, items[3].batch.handle), ("h1" if sessions else None, None))


@rule("Schedule calls", "A problem for a whole batch is the outcome of each of its calls")
def refused_batch(node):
    def outcomes():
        calls = burst(client, "put", 30, str(next(rounds)))
        return {call.outcome() for call in calls.values()} - {1}

    node.on(BATCH, when(lambda batch: batch.body, refuse("not_allowed"), node.unpack))
    client, rounds = node.connect(asynchronous=True, sessions=False), itertools.count()
    eventually(outcomes, equals({"not_allowed"}))


@rule("End a fallback", "An address whose proxy refuses batches gets single requests, until a check finds that it accepts them", slow=True)
def no_batches(node):
    node.on(BATCH, proxy(403))
    client = node.connect(asynchronous=True, sessions=False)
    for _ in range(3):
        equal({call.outcome() for call in burst(client, "put", 50).values()}, {1})
    equal((len(node.seen(PUT)), len(node.seen(BATCH)) < 20), (150, True))
    node.on(BATCH, node.unpack)
    eventually(lambda: [call.take() for call in burst(client, "get", 12).values()] and bool(node.seen(GET, lambda read: read.batch)))


@rule("Schedule calls", "A full lane delays no call of another lane", {lane: lane for lane in LANES}, timing=True)
def full_lane(node, lane):
    node.grant["ttl_ms"] = 600
    node.on(BATCH, proxy(403))
    for route, accept in ACCEPT.values():
        node.on(route, when(lambda request: request.name.startswith("slow"), stall, accept))
    client = node.connect(asynchronous=True)
    held = client.lock(name="x")
    operation, arguments, in_flight = LANES[lane]
    slow = client.together(operation, [{"key": f"slow{number}", **arguments} for number in range(20)])
    node.wait(ACCEPT[operation][0], count=in_flight)
    for other in LANES.keys() - {lane}:
        client.begin(LANES[other][0], key="k", **LANES[other][1]).take()
    if lane != "local":
        client.node()
        client.publish(name="c", message="m")
        client.invalidate_key(name="c", key="k")
    held.release()
    node.wait("POST session/renew", count=len(node.seen("POST session/renew")) + 1)
    eventually(lambda: len(node.seen(ACCEPT[operation][0], lambda request: request.name.startswith("slow"), is_connected=True)), equals(in_flight))
    assert all(call.empty() for call in slow)


# This scenario keeps the driver busy, so it runs apart from `bounded_batches` and `timeouts`.
@rule("Schedule calls", "put_many stops at the first error", timing=True)
def put_many_stops(node):
    node.on(PUT, refuse("not_allowed"))
    with fails("not_allowed"):
        node.connect().put_many(puts={str(number): "" for number in range(5000)})
    assert len(node.distinct(PUT, "name")) < 2500


@rule("Schedule calls", "A node's no_quorum moves no call out of the local lane", timing=True)
def local_calls(node):
    other = node.another()
    node.on(BATCH, proxy(403))
    node.on(GET, when(lambda request: request.stale, stall, refuse("no_quorum")))
    client = node.connect(other, asynchronous=True)
    waiting = client.together("get", [{"key": "local", "stale": True}] * 10)
    node.wait(GET, count=2)
    equal([client.get(key="k") for _ in range(3)], ["k"] * 3)
    equal((other.seen(GET, name="local"), all(call.empty() for call in waiting)), ([], True))


@rule("Schedule calls", "A call that is cancelled in its lane is never sent", timing=True)
def cancelled_in_lane(node):
    client = node.connect(asynchronous=True, sessions=False)
    fill_write_lane(node, client)
    cancelled, patient = burst(client, "put", 2).values()
    client.abort(call=cancelled.number)
    equal((cancelled.outcome(), client.get(key="k")), ("cancelled", "k"))
    node.on(PUT, ok(revision=1))
    equal((patient.take(), node.seen(PUT, name="0")), (1, []))


@rule("Schedule calls", "Closing the client fails sent and unsent calls differently", timing=True)
def closed_in_lane(node):
    client = node.connect(asynchronous=True, sessions=False)
    sent, unsent = fill_write_lane(node, client), burst(client, "put", 1)["0"]
    client.close()
    equal(({call.outcome() for call in sent.values()}, unsent.outcome() in CLOSED, node.seen(PUT, name="0")), ({"indeterminate"}, True, []))
    with fails(*CLOSED):
        client.node()


@rule("Schedule calls", "The calls in a lane move to the next address when theirs fails", timing=True)
def failed_address(node):
    other = node.another()
    client = node.connect(other, asynchronous=True, sessions=False)
    sent, unsent = fill_write_lane(node, client), burst(client, "put", 3)
    drop(node.seen(PUT, name="first0")[0])
    equal((sent["first0"].outcome(), [call.take() for call in unsent.values()]), ("indeterminate", [1] * 3))
    equal((sorted(other.distinct(PUT, "name")), len(node.seen(PUT))), (list(unsent), 8))


@rule("Schedule calls", "A write that times out in a partly sent batch is not reported as having no effect", {"session": True, "no session": False})
def partly_sent(node, sessions):
    node.on(PUT, hold)
    client = node.connect(asynchronous=True, sessions=sessions, timeout=2, start_offline=True)
    eventually(lambda: [call.outcome() for call in burst(client, "get", 12).values()] and bool(node.seen(GET, lambda read: read.batch)))
    node.reads_batches, calls = False, {}
    for number in range(16):  # The first calls fill the lane. The others have different deadlines, and form batches that exceed a socket's buffer.
        calls[str(number)], = client.together("put", [{"key": str(number), "value": "x" * 64_000}])
        time.sleep(0.1)
    outcomes = {key: calls[key].outcome() for key in list(calls)[:6]}
    with node.changed:
        node.reads_batches = True
        node.changed.notify_all()
    outcomes |= {key: calls[key].outcome() for key in list(calls)[6:]}
    equal({outcomes[key] for key in node.distinct(PUT, "name")} - {"indeterminate"}, set())
    equal(set(outcomes.values()) - {"indeterminate", *NO_EFFECT}, set())


@rule("Schedule calls", "A call ends at its timeout although its node is frozen, and leaves the node time to respond", {
    "read": (GET, "get", {"key": "k"}, True), "write": (PUT, "put", {"key": "k", "value": ""}, True),
    "write without a session": (PUT, "put", {"key": "k", "value": ""}, False), "status": (STATUS, "node", {}, False),
    "waiting invalidation": (INVALIDATE, "invalidate_and_wait", {"name": "c", "key": "k"}, True)}, timing=True)
def timeouts(node, case):
    route, operation, arguments, sessions = case
    client = node.connect(timeout=1, sessions=sessions, start_offline=True)
    node.on(route, hold)
    began = time.monotonic()
    with fails("indeterminate", *NO_EFFECT):
        client.begin(operation, **arguments).take()
    took = time.monotonic() - began
    assert took < 1.3 and node.seen(route), (took, node.requests)
    assert max(int(request.timeout_ms or 0) for request in node.seen(route)) <= 810, node.distinct(route, "timeout_ms")


@rule("Schedule calls", "put_many reports a permanent refusal only if every key's outcome is known", {
    "written": (ok(revision=1), refuse("not_allowed"), "not_allowed"), "lost": (drop, refuse("not_allowed"), "indeterminate"),
    "refused": (refuse("not_allowed"), refuse("not_allowed"), "not_allowed")})
def put_many(node, case):
    node.on(BATCH, proxy(403))
    node.on(PUT, hold)
    writing = node.connect(sessions=False).begin("put_many", puts={"a": "", "b": ""})
    node.wait(PUT, count=2)
    case[1](node.seen(PUT)[1])  # The refusal arrives first, so the call must wait for the other key.
    case[0](node.seen(PUT)[0])
    equal(writing.outcome(), case[2])


@rule("Schedule calls", "put_many that times out has had no effect only if no key was written", {
    "none": (refuse("no_quorum", retry_after=9), NO_EFFECT), "one": (ok(revision=1), ["indeterminate"])}, timing=True)
def put_many_timeout(node, case):
    node.on(PUT, when(lambda request: request.name == "a", case[0], refuse("no_quorum", retry_after=9)))
    client = node.connect(sessions=False, timeout=2, start_offline=True)
    with fails(*case[1]):
        client.put_many(puts={"a": "", "b": ""})
