"""The first health check of a process, which cannot wait for the registration that it begins."""

from expect import becomes, equal
from remote import Remote
from rules import rule
from scripted_node import OPEN, POLL, RENEW, STATE, ScriptedNode
from wire import Reply, hold, ok, refuse

SECTION = "Report health"
HEALTHY, OUT_OF_SERVICE = (True, True), (False, False)
ACTIVE = ok(passive=False, node_active=True)
PREVIEWS = {
    "active": (ACTIVE, HEALTHY),
    "passive instance": (ok(passive=True, node_active=True), OUT_OF_SERVICE),
    "passive node": (ok(passive=False, node_active=False), OUT_OF_SERVICE),
    "no quorum": (refuse("no_quorum"), OUT_OF_SERVICE),
    "older node": (refuse("other_method"), OUT_OF_SERVICE),
}


def health(client: Remote) -> tuple[bool, bool]:
    return client.ready(), client.accepting_requests()


def change_preview(node: ScriptedNode, reply: Reply) -> None:
    """Returns once the client has processed the reply, which its next attempt shows."""
    with node.changed:
        node.on(STATE, reply)
        node.wait(STATE, count=len(node.seen(STATE)) + 2)


@rule(SECTION, "The first check is right once `start` has returned", PREVIEWS)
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
    "passivated": (ACTIVE, ok(passive=True, node_active=True), OUT_OF_SERVICE)}, slow=True)
def later(node: ScriptedNode, case: tuple[Reply, Reply, tuple[bool, bool]]) -> None:
    node.on(OPEN, refuse("unavailable"))
    node.on(STATE, case[0])
    client = node.start()
    change_preview(node, case[1])
    equal(health(client), case[2])


@rule(SECTION, "The polls of the registered instance replace the preview")
def replaced(node: ScriptedNode) -> None:
    client = node.start()
    equal(health(client), HEALTHY)
    node.wait(POLL)
    node.publish(2)
    node.on(POLL, refuse("no_quorum"))
    becomes(lambda: health(client), (False, True))


@rule(SECTION, "The first check is right once a write has returned", {
    "active": ({"node_active": True}, True), "passive instance": ({"node_active": True, "active": False}, False),
    "passive node": ({"node_active": False}, False), "older node": ({}, False)})
def after_write(node: ScriptedNode, case: tuple[dict[str, bool], bool]) -> None:
    node.grant |= case[0]
    node.on(POLL, hold)
    client = node.connect(instance="one", drain_delay=0)
    client.put(key="k", value="")
    equal(client.ready(), case[1])
    assert client.accepting_requests() or not case[1]


@rule(SECTION, "A session that does not poll is not ready after a failed renewal", slow=True)
def failed_renewal(node: ScriptedNode) -> None:
    node.grant |= {"node_active": True, "ttl_ms": 3_000}
    node.on(RENEW, refuse("no_quorum"))
    node.on(POLL, hold)
    client = node.connect(drain_delay=0)
    client.put(key="k", value="")
    node.wait(RENEW, count=2)
    equal(health(client), (False, True))
