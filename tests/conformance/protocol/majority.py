"""Messages and invalidations follow the majority, and campaigns and lapsed sessions outlast an outage."""

import itertools
import socket
import time
from collections.abc import Callable
from typing import Any

from expect import CLOSED, NO_EFFECT, equal, fails
from remote import Driver, Inbox, Remote
from rules import rule
from scripted_node import ACQUIRE, CLOSE, INVALIDATE, OPEN, PUBLISH, RENEW, STATUS, ScriptedNode
from waiting import eventually
from wire import FOREVER_MS, Reply, Request, drop, hold, ok, refuse, stream, when

LISTEN, WATCH_CACHE, CAMPAIGN = "GET messages", "GET caches", "POST elections"
SECTION = "Follow the majority"


def status(has_quorum: bool) -> Reply:
    return ok(node="n", ready=has_quorum, quorum=has_quorum, state="active")


def set_quorum(node: ScriptedNode, has_quorum: bool) -> None:
    node.has_quorum = has_quorum
    node.on(STATUS, status(has_quorum))


def second_node(first: ScriptedNode) -> ScriptedNode:
    """Returns another node. Each of the two sends its position to every subscriber."""
    second = first.another()
    for node, name in ((first, "first"), (second, "second")):
        node.on(LISTEN, stream({"type": "message", "channel": "c", "sender": name, "boot": "1", "seq": 1, "body": name}))
        node.on(WATCH_CACHE, stream({"type": "reset"}, {"type": "invalidated", "key": name}))
    return second


def expect_gap(node: ScriptedNode, client: Remote, messages: Inbox) -> None:
    """Java reports a gap to onError, and the other clients among the messages."""
    assert "channel c may have been lost" in client.take() if node.driver.language == "Java" else messages.take() is None


def broadcast(client: Remote, name: str) -> None:
    client.publish(name=name, message="m")
    client.invalidate_key(name=name, key="k")


def received(node: ScriptedNode, name: str) -> list[int]:
    return [len(node.seen(route, name=name, needs_quorum=False)) for route in (PUBLISH, INVALIDATE)]


@rule(SECTION, "Subscribing, publishing and invalidating move together and report a gap, and only the calls return", {"sessions": True, "none": False},
      timing=True)
def moved_broadcasts(node: ScriptedNode, sessions: bool) -> None:
    other = second_node(node)
    client = node.connect(other, sessions=sessions, on_error=True)
    messages, invalidations = client.listen(name="c", remote=sessions), client.watch_cache(name="c")
    equal(messages.take(), "first")
    eventually(lambda: invalidations.take() == "first")
    set_quorum(node, False)
    expect_gap(node, client, messages)
    equal((messages.take(), invalidations.take(4)), ("second", ["unverified", "reset", "verified", "second"]))
    node.wait_closed(node.wait(LISTEN))
    silent = node.another()
    silent.on(STATUS, hold)
    for one in (client, node.connect(silent, other, asynchronous=True)):  # Even the first call of a new client finds the majority.
        broadcast(one, "moved")
    equal((received(node, "moved"), received(other, "moved")), ([0, 0], [2, 2]))
    set_quorum(node, True)
    eventually(lambda: (broadcast(client, "returned"), all(received(node, "returned")))[1])
    equal([request.is_connected for request in other.seen(LISTEN)], [True])


@rule(SECTION, "A subscription that has moved drops the messages that it had already received", {"move": True, "failover": False}, timing=True)
def delayed_messages(node: ScriptedNode, moves: bool) -> None:
    def messages(*names: str) -> list[dict[str, object]]:
        return [{"type": "message", "channel": "c", "sender": name[0], "boot": name[1], "seq": int(name[2]), "body": name} for name in names]

    other, later = node.another(), ["b11", "a11", "a12", "a13", "a21"]  # Each name consists of the sender, its boot and a number.
    node.on(LISTEN, stream(*messages("a11", "a12"), **({} if moves else {"then": drop})))
    other.on(LISTEN, stream(*messages(*later)))
    subscription = node.connect(other).listen(name="c")
    equal(subscription.take(2), ["a11", "a12"])
    set_quorum(node, not moves)
    # After a failure, the sender may be a new node of the same name.
    expected = ["b11", "a13", "a21"] if moves else later
    equal(list(itertools.islice(filter(None, iter(subscription.take, "")), len(expected))), expected)


@rule(SECTION, "Calls stay with the subscriptions that have moved while the other nodes lack a quorum too", slow=True, timing=True)
def lost_majority(node: ScriptedNode) -> None:
    other, third = second_node(node), node.another()
    set_quorum(third, False)
    client = node.connect(other, third, sessions=False)
    client.listen(name="c")
    set_quorum(node, False)
    subscription = other.wait(LISTEN)
    set_quorum(other, False)
    third.wait(STATUS, count=len(third.seen(STATUS)) + 3)
    broadcast(client, "c")
    equal((received(node, "c"), received(other, "c"), subscription.is_connected), ([0, 0], [1, 1], True))
    for failed, successor in ((other, third), (third, node)):
        failed.stop()
        eventually(lambda: (broadcast(client, "later"), all(received(successor, "later")))[1])


@rule(SECTION, "A subscription reports the gap that its node announces, and keeps its stream")
def announced_gap(node: ScriptedNode) -> None:
    second_node(node)
    client = node.connect(on_error=True)
    messages = client.listen(name="c")
    equal(messages.take(), "first")
    node.seen(LISTEN)[-1].say({"type": "gap"}, {"type": "message", "channel": "c", "sender": "first", "boot": "1", "seq": 2, "body": "later"})
    expect_gap(node, client, messages)
    equal(messages.take(), "later")


@rule(SECTION, "A subscription reports a gap when it has reconnected, as after a load balancer has closed its stream")
def reconnect_gap(node: ScriptedNode) -> None:
    second_node(node)
    client = node.connect(on_error=True)
    messages = client.listen(name="c")
    equal(messages.take(), "first")
    drop(node.seen(LISTEN)[-1])
    expect_gap(node, client, messages)


@rule(SECTION, "A call waits for no check after recent evidence of a quorum, and a check asks for the brief status",
      {"status": "status", "opening": "opening", "renewal": "renewal"}, slow=True, timing=True)
def recent_evidence(node: ScriptedNode, evidence: str) -> None:
    other = second_node(node)
    if evidence == "renewal":
        node.grant |= {"ttl_ms": 21_000}  # The opening is no longer recent at the first renewal.
    client = node.connect(other, session_ttl=21)
    if evidence == "status":
        client.node()
    else:
        client.put(key="k", value="", ephemeral=True)
    if evidence == "renewal":
        node.wait(RENEW)
        client.get(key="k")  # The client has processed the renewal by the end of this call.
    # Only the status shows that the node is cut off, so a call that waited for the check would go to the other node.
    node.on(STATUS, when(lambda request: request.needs_quorum, refuse("no_quorum"), status(False)))
    client.invalidate_key(name="early", key="k")
    equal((node.distinct(INVALIDATE, "name"), other.seen(INVALIDATE)), (["early"], []))
    eventually(lambda: client.invalidate_key(name="late", key="k") or other.seen(INVALIDATE))
    equal({request.headers.get("prefer") for request in other.seen(STATUS) + node.seen(STATUS)[-2:]}, {"return=minimal"})


def end_election_at_search(node: ScriptedNode, other: ScriptedNode) -> None:
    node.on(STATUS, when(lambda request: request.needs_quorum, refuse("no_quorum"), status(False)))
    other.on(STATUS, lambda request: (set_quorum(node, True), status(True)(request)))


@rule(SECTION, "No stream closes and no call waits until another address is known to have a quorum", {
    "election": lambda node, other: node.on(STATUS, status(False)),
    "election ends": end_election_at_search,
    "no quorum": lambda node, other: (set_quorum(other, False), set_quorum(node, False)),
    "silent": lambda node, other: (other.on(STATUS, hold), set_quorum(node, False))}, slow=True, timing=True)
def no_known_majority(node: ScriptedNode, begin_fault: Callable[[ScriptedNode, ScriptedNode], object]) -> None:
    other = second_node(node)
    client = node.connect(other, sessions=False)
    messages = client.listen(name="c")
    equal(messages.take(), "first")
    begin_fault(node, other)
    node.wait(STATUS, count=len(node.seen(STATUS)) + 5)
    for one in (client, node.connect(other, sessions=False, timeout=5)):
        broadcast(one, "c")
    equal((received(node, "c"), node.wait(LISTEN).is_connected, messages.events.empty(), other.seen(LISTEN)), ([2, 2], True, True, []))


@rule(SECTION, "Whatever belongs to one node stays there", slow=True, timing=True)
def staying_streams(node: ScriptedNode) -> None:
    other, routes = second_node(node), ("POST work/questions", "POST work/journals", "POST work/jobs", "GET events")
    for route in routes:
        node.on(route, stream({"type": "ready", "ticket": "w.0"}))
    client, follower = node.connect(other, sessions=False), node.connect(other, follow_node=True)
    client.answer(name="stays", prefix="")
    client.process(name="stays", consumer="c", limit=1)
    client.runner(name="stays")  # Its stream also carries the node's local jobs.
    remote = client.listen(name="stays", remote=True)
    if node.driver.language == "Python":
        client.watch_events()
    follower.listen(name="stays")
    client.listen(name="moves")
    # The follower's session is not disturbed, because that would be an ordinary failover.
    node.on(STATUS, when(lambda request: request.needs_quorum, refuse("no_quorum"), status(False)))
    other.wait(LISTEN, name="moves")
    other.wait(STATUS, count=2, needs_quorum=True)
    broadcast(follower, "stays")
    client.publish(name="stays", message="m")  # From another node, it would reach the client's own subscription.
    client.answer(name="later", prefix="")
    equal(({request.route for request in other.requests}, other.distinct(LISTEN, "name")), ({STATUS, LISTEN}, ["moves"]))
    assert all(request.is_connected for route in routes for request in node.seen(route))
    client.publish(name="moves", message="m")
    equal(other.distinct(PUBLISH, "name"), ["moves"])
    remote.close()
    eventually(lambda: client.publish(name="stays", message="m") or other.seen(PUBLISH, name="stays"))


def wait_in_outage(node: ScriptedNode, operation: str, **arguments: Any) -> tuple[Remote, Inbox]:
    """Returns a client and its call, which the cluster had accepted before the session was lost. The name of the lock is that of the folder."""
    node.on(ACQUIRE, ok(fence=None))
    client = node.connect(timeout=5, asynchronous=True)
    [call] = client.together(operation, [{"name": node.folder.name, "label": "", **arguments}])
    node.publish(11, {node.wait(ACQUIRE).number: None})
    node.on(OPEN, refuse("no_quorum"))
    node.end_session("h1")
    return client, call


@rule("Locks and elections", "A campaign outlasts and logs an outage, and ends for any other reason",
      {end: end for end in ("elected", "passive", "not_allowed", "cancelled", "closed")}, slow=True, timing=True)
def lasting_campaign(node: ScriptedNode, end: str) -> None:
    client, call = wait_in_outage(node, "campaign")
    eventually(lambda: client.logged(containing=f"election {node.folder.name} continues"))
    assert call.empty()
    if end == "closed":
        client.close()
    elif end == "cancelled":
        client.abort(call=call.number)
    else:
        node.on(ACQUIRE, ok(fence="9") if end == "elected" else refuse(end, committed=10))
        node.on(OPEN, node.open)
    outcome = call.outcome()
    assert outcome.fence == "9" if end == "elected" else outcome in (CLOSED if end == "closed" else [end]), outcome


@rule("Locks and elections", "A lock, a limited campaign and one that the cluster has not accepted fail in an outage",
      {"lock": ("lock", None), "limited": ("campaign", 600)}, slow=True, timing=True)
def failing_wait(node: ScriptedNode, case: tuple[str, int | None]) -> None:
    client, call = wait_in_outage(node, case[0], wait=case[1])
    with fails(*NO_EFFECT):
        call.take()
    with fails(*NO_EFFECT):
        client.campaign(name="late", label="")


@rule("Locks and elections", "A campaign without a session outlasts an outage", slow=True, timing=True)
def sessionless_campaign(node: ScriptedNode) -> None:
    node.on(CAMPAIGN, stream(then=drop), refuse("closed"))
    client = node.connect(timeout=5, sessions=False)
    call = client.begin("campaign", name=node.folder.name, label="")
    eventually(lambda: client.logged(containing=f"election {node.folder.name} continues"))
    node.on(CAMPAIGN, stream({"type": "leading", "name": node.folder.name, "fence": "9", "valid_ms": FOREVER_MS, "at_ms": 0}))
    equal(call.take().fence, "9")


@rule("Close the session", "The loss of a session is logged, and its close is retried without delaying a new session or the exit", slow=True)
def lapsed_session(node: ScriptedNode) -> None:
    def is_lapsed(request: Request) -> bool:
        return request.handle == "h1"

    node.driver = Driver(*node.driver.arguments)
    node.cleanup.callback(node.driver.kill)
    node.on(CLOSE, when(is_lapsed, refuse("no_quorum"), ok()))
    client = node.driver.begin("connect", addresses=[node.address], timeout=600, session_ttl=600).take()
    client.put(key="k", value="", ephemeral=True)
    node.end_session("h1")
    client.begin("put", key="k", value="").outcome()
    first = node.wait(CLOSE)
    equal(first.json, {"started": [], "lapsed": True})
    client.put(key="k", value="")
    node.wait(CLOSE, lambda request: request.arrived > first.arrived + 5, handle="h1")  # The first attempts have ended by then.
    equal(len(eventually(lambda: client.logged(containing="session 1 has ended"))), 1)
    equal(node.driver.exit(), 0)


def unreachable_address(node: ScriptedNode) -> str:
    """Returns an address that drops connection attempts like a machine that is down, because its backlog is full."""
    listener = node.cleanup.enter_context(socket.create_server(("127.0.0.1", 0), backlog=0))
    node.cleanup.enter_context(socket.create_connection(listener.getsockname()))
    return f"http://127.0.0.1:{listener.getsockname()[1]}"


@rule("Close the session", "Background attempts to connect to an unreachable address do not hold up the exit", {"close": CLOSE, "check": STATUS},
      slow=True, timing=True)
def exit_while_connecting(node: ScriptedNode, route: str) -> None:
    node.driver = Driver(*node.driver.arguments)
    node.cleanup.callback(node.driver.kill)
    client = node.driver.begin("connect", addresses=[node.address, unreachable_address(node)], timeout=600, session_ttl=600).take()
    if route == CLOSE:
        node.on(CLOSE, when(lambda request: request.handle == "h1", refuse("no_quorum"), ok()))
        client.put(key="k", value="", ephemeral=True)
        node.end_session("h1")
        client.begin("put", key="k", value="").outcome()
        first = node.wait(CLOSE)
        node.wait(CLOSE, lambda request: request.arrived > first.arrived + 7)
        time.sleep(1.1)  # The next address follows after a second.
    else:
        set_quorum(node, False)
        client.publish(name="c", message="m")
        node.wait(STATUS, count=3, needs_quorum=True)
    began = time.monotonic()
    equal(node.driver.exit(), 0)
    assert time.monotonic() - began < 1.4
