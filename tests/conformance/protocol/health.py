"""The first health check of a process, which cannot wait for the registration that it begins."""

import time
from typing import Any

from expect import equal, equals
from remote import Remote
from rules import rule
from scenarios.readiness import health
from scripted_node import GET, OPEN, POLL, RENEW, STATE, STATUS, ScriptedNode
from waiting import eventually
from wire import Reply, hold, ok, refuse

SECTION = "Report health"
HEALTHY, OUT_OF_SERVICE = (True, True), (False, False)
ACTIVE = ok(passive=False, node_active=True)
PREVIEWS = {
    "active": (ACTIVE, HEALTHY),
    "passive instance": (ok(passive=True, node_active=True), OUT_OF_SERVICE),
    "passive node": (ok(passive=False, node_active=False), OUT_OF_SERVICE),
    "no quorum": (refuse("no_quorum"), OUT_OF_SERVICE),
}
WITHOUT_STATE = {"unnamed": {}, "no sessions": {"instance": "one", "sessions": False}, "limited token": {"instance": "one"}}
STATUSES = {label: (ok(node="n", cluster="c", ready=is_ready, state=state, quorum=quorum), is_ready) for label, state, quorum, is_ready in [
    ("active", "active", True, True), ("passive node", "passive", True, False), ("no quorum", "active", False, False)]}


def reader(node: ScriptedNode, *others: ScriptedNode, **options: Any) -> Remote:
    """Returns a new client after its first read."""
    client = node.connect(*others, **options)
    client.get(key="k")
    return client


def await_preview(node: ScriptedNode, route: str, earlier: int = 0) -> None:
    """Returns once the client has processed a reply, which its next attempt shows."""
    node.wait(route, count=earlier + 2)


def change_preview(node: ScriptedNode, reply: Reply) -> None:
    with node.changed:
        node.on(STATE, reply)
        await_preview(node, STATE, len(node.seen(STATE)))


@rule(SECTION, "The first check is right once `start` has returned", PREVIEWS, timing=True)
def after_start(node: ScriptedNode, case: tuple[Reply, tuple[bool, bool]]) -> None:
    node.on(OPEN, refuse("unavailable"))
    node.on(STATE, case[0])
    client = node.start(application="shop")
    asked = node.wait(STATE)
    equal((asked.name, asked.needs_quorum, node.seen(OPEN)), ("shop/n", True, []))
    equal(health(client), case[1])


@rule(SECTION, "The first check reflects changes since `start`", {
    "quorum gained": (refuse("no_quorum"), ACTIVE, HEALTHY),
    "quorum lost": (ACTIVE, refuse("no_quorum"), (False, True)),
    "passivated": (ACTIVE, ok(passive=True, node_active=True), OUT_OF_SERVICE)}, slow=True, timing=True)
def later(node: ScriptedNode, case: tuple[Reply, Reply, tuple[bool, bool]]) -> None:
    node.on(OPEN, refuse("unavailable"))
    node.on(STATE, case[0])
    client = node.start()
    change_preview(node, case[1])
    equal(health(client), case[2])


@rule(SECTION, "The polls of the registered instance replace the preview", timing=True)
def replaced(node: ScriptedNode) -> None:
    client = node.start()
    equal(health(client), HEALTHY)
    node.wait(POLL)
    node.publish(2)
    node.on(POLL, refuse("no_quorum"))
    eventually(lambda: health(client), equals((False, True)))


@rule(SECTION, "The first check is right once a write has returned", {
    "active": ({"node_active": True}, True), "passive instance": ({"node_active": True, "active": False}, False),
    "passive node": ({"node_active": False}, False)})
def after_write(node: ScriptedNode, case: tuple[dict[str, bool], bool]) -> None:
    node.grant |= case[0]
    node.on(POLL, hold)
    client = node.connect(instance="one", drain_delay=0)
    client.put(key="k", value="")
    equal(client.ready(), case[1])
    assert client.accepting_requests() or not case[1]


@rule(SECTION, "The first check of a named instance is right once a read has returned", PREVIEWS, timing=True)
def after_read(node: ScriptedNode, case: tuple[Reply, tuple[bool, bool]]) -> None:
    node.on(OPEN, refuse("unavailable"))
    node.on(STATE, case[0])
    client = reader(node, application="shop", instance="one", start_offline=True)
    equal((node.distinct(STATE, "name", needs_quorum=True), node.seen(OPEN)), (["shop/one"], []))
    equal(health(client), case[1])


@rule(SECTION, "The node's status stands in for an instance that cannot be passive", {
    f"{kind}, {label}": (options, *status) for kind, options in WITHOUT_STATE.items() for label, status in STATUSES.items()}, timing=True)
def by_status(node: ScriptedNode, case: tuple[dict[str, Any], Reply, bool]) -> None:
    node.on(OPEN, refuse("unavailable"))
    node.on(STATE, refuse("not_allowed"))
    node.on(STATUS, case[1])
    node.on(GET, refuse("not_found"))
    client = reader(node, start_offline=True, drain_delay=0, **case[0])
    equal((node.seen(OPEN), client.ready()), ([], case[2]))


@rule(SECTION, "The preview asks the node that answered, and moves on without the calls", slow=True, timing=True)
def other_nodes(node: ScriptedNode) -> None:
    second, third = node.another(), node.another()
    node.stop()
    client = reader(node, second, third, sessions=False, start_offline=True, drain_delay=0)
    equal(client.ready(), True)
    second.on(STATUS, refuse("unavailable"))
    await_preview(third, STATUS)
    client.get(key="k")
    equal((client.ready(), third.seen(GET)), (True, []))


@rule(SECTION, "A reader learns of changes before its first check", slow=True, timing=True)
def idle_reader(node: ScriptedNode) -> None:
    node.on(OPEN, refuse("unavailable"))
    client = reader(node, instance="one", session_ttl=4)
    change_preview(node, refuse("no_quorum"))
    equal(health(client), (False, True))


@rule(SECTION, "A preview without a response does not fail the call", timing=True)
def silent_preview(node: ScriptedNode) -> None:
    node.on(STATE, hold)
    equal(node.connect(instance="one", start_offline=True, timeout=3).get(key="k"), "k")
    node.wait(STATE)


@rule(SECTION, "An activation during the drain delay cancels the passivation")
def activated_in_delay(node: ScriptedNode) -> None:
    client = node.connect(drain_delay=600)
    states = client.on_state()
    node.publish(10)
    eventually(client.ready)
    node.publish(11, active=False)
    bound = client.begin("run_bound")
    equal(health(client), (False, True))
    client.take().finish(outcome="done")
    bound.take()
    node.publish(12)
    eventually(client.ready)
    assert states.events.empty()


@rule(SECTION, "A session overrides an earlier preview")
def overridden(node: ScriptedNode) -> None:
    node.grant["node_active"] = False
    node.on(POLL, hold)
    client = node.connect(drain_delay=0)
    client.get(key="k")
    client.put(key="k", value="")
    equal(client.ready(), False)


@rule(SECTION, "A client that has a session sends no preview")
def with_session(node: ScriptedNode) -> None:
    client = node.connect(instance="one", start_offline=True)
    client.put(key="k", value="")
    client.get(key="k")
    equal(node.seen(STATE), [])


@rule(SECTION, "A session that does not poll is not ready after a failed renewal", slow=True)
def failed_renewal(node: ScriptedNode) -> None:
    node.grant |= {"node_active": True, "ttl_ms": 3_000}
    node.on(RENEW, refuse("no_quorum"))
    node.on(POLL, hold)
    client = node.connect(drain_delay=0)
    client.put(key="k", value="")
    node.wait(RENEW, count=2)
    equal(health(client), (False, True))


@rule(SECTION, "An operator's passivation ends readiness a drain delay before the drain begins")
def passivated_by_operator(node: ScriptedNode) -> None:
    client = node.connect(drain_delay=1)
    states = client.on_state()
    node.publish(10)
    eventually(client.ready)
    began = time.monotonic()
    node.publish(12, active=False)
    equal(client.ready(), False)
    eventually(states.take, equals("passivating"))
    equal((states.events.arrived - began >= 1, health(client)), (True, OUT_OF_SERVICE))


@rule(SECTION, "Without a session, readiness follows the node", slow=True)
def sessionless(node: ScriptedNode) -> None:
    client = node.connect(sessions=False, drain_delay=0)
    eventually(client.ready)
    node.on(STATUS, STATUSES["no quorum"][0])
    eventually(lambda: health(client), equals((False, True)))
