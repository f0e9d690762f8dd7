"""A client that starts without a quorum."""

import time

from expect import NO_EFFECT, equal, equals, fails
from remote import Remote
from rules import rule
from scripted_node import OPEN, STATE, ScriptedNode
from waiting import eventually
from wire import Reply, Request, ok, refuse, when

SCHEDULE, TRIGGER, CONTROL = "PUT jobs", "POST runs", "PATCH queues"
START_TIME = 10
ACTIVE = ok(passive=False, node_active=True)
SECTION = "Start without a quorum"


def without_quorum(node: ScriptedNode, state: Reply, **options: object) -> Remote:
    node.on(OPEN, refuse("no_quorum"))
    node.on(STATE, when(lambda request: request.needs_quorum, refuse("no_quorum"), state))
    return node.connect(**{"application": "shop", "instance": "one", "start_offline": True, "drain_delay": 0, **options})


def health(client: Remote) -> tuple[bool, bool]:
    return client.accepting_requests(), client.ready()


def schedule(client: Remote, name: str) -> bool:
    return client.schedule(name=name, runner="runner", cron="0 0 0 * * ?")


@rule(SECTION, "An instance that was active starts alone after ten seconds, and then follows the quorum", {
    "active": True, "passive": False}, slow=True, timing=True)
def alone(node: ScriptedNode, stays_active: bool) -> None:
    began = time.monotonic()
    client = without_quorum(node, ACTIVE)
    equal(health(client), (False, False))
    states, job = client.on_state(), client.schedule_local(name="job", every=1)
    equal((job.take(), health(client)), ("job", (True, False)))
    asked = node.wait(STATE, needs_quorum=False)
    equal((asked.name, asked.arrived - began >= START_TIME), ("shop/one", True))
    node.grant["active"] = stays_active
    node.on(OPEN, node.open)
    if not stays_active:
        equal(states.take(2), ["passivating", "passive"])
    eventually(lambda: health(client), equals((stays_active, stays_active)))


@rule(SECTION, "An instance that is not known as active waits for a quorum", {
    "passive instance": ok(passive=True, node_active=True), "passive node": ok(passive=False, node_active=False),
    "never current": refuse("unavailable")}, slow=True)
def waits(node: ScriptedNode, state: Reply) -> None:
    client = without_quorum(node, state)
    job = client.schedule_local(name="job", every=1)
    health(client)
    due = node.wait(STATE, needs_quorum=False).arrived + 2
    node.wait(STATE, lambda request: request.arrived > due, needs_quorum=False)
    equal((job.events.empty(), health(client)), (True, (False, False)))
    node.on(OPEN, node.open)
    equal(job.take(), "job")


@rule(SECTION, "The instance of a managed node asks no other node for its last known state", slow=True)
def own_node(node: ScriptedNode) -> None:
    fallback = node.another()
    for one, state in ((node, refuse("unavailable")), (fallback, ACTIVE)):
        one.on(OPEN, refuse("no_quorum"))
        one.on(STATE, state)
        one.has_quorum = False
    client = node.start(fallback, start_offline=True)
    health(client)
    eventually(lambda: bool(fallback.seen(STATE) or node.seen(STATE, needs_quorum=False)[3:]))
    equal((fallback.seen(STATE), health(client)), ([], (False, False)))
    node.on(STATE, ACTIVE)
    eventually(lambda: health(client), equals((True, False)))


@rule(SECTION, "Without the option, an instance neither starts alone nor defers a write", slow=True)
def not_asked(node: ScriptedNode) -> None:
    client = without_quorum(node, ACTIVE, start_offline=False, timeout=START_TIME + 2)
    health(client)
    with fails(*NO_EFFECT):
        schedule(client, "job")
    equal((node.seen(STATE, needs_quorum=False), health(client)), ([], (False, False)))


@rule(SECTION, "Declarations are deferred until there is a quorum, and other calls fail", timing=True)
def deferred(node: ScriptedNode) -> None:
    def accept(request: Request) -> None:
        ok(id=request.name, version=1, changed=True, next=None)(request)

    client = without_quorum(node, ACTIVE, timeout=2, on_error=True)
    node.on(SCHEDULE, when(lambda request: request.name == "invalid", refuse("bad_argument", committed=10), accept))
    node.on(CONTROL, ok())
    equal([schedule(client, "invalid"), schedule(client, "job")], [False, False])
    client.set_controls(name="q", result_ttl=60)
    client.register()
    with fails(*NO_EFFECT):
        client.put(key="k", value="")
    node.on(OPEN, node.open)
    last = node.wait(CONTROL)
    equal((node.distinct(SCHEDULE, "name"), node.seen(SCHEDULE)[0].arrived < last.arrived), (["invalid", "job"], True))
    eventually(client.take, lambda error: "deferred" in error)
    equal(schedule(client, "later"), True)


@rule(SECTION, "Closing logs each declaration that it discards")
def discarded(node: ScriptedNode) -> None:
    client, names = without_quorum(node, ACTIVE, timeout=2), ("unsent.job", "unsent.queue")
    schedule(client, names[0])
    client.set_controls(name=names[1], result_ttl=60)
    client.close()
    eventually(lambda: [sum("discard" in line for line in client.logged(containing=name)) for name in names], equals([1, 1]))


@rule(SECTION, "A later call does not overtake a deferred write", slow=True)
def order(node: ScriptedNode) -> None:
    client = without_quorum(node, ACTIVE)
    node.on(TRIGGER, ok(count=1))
    node.on(SCHEDULE, refuse("no_quorum"))
    equal(schedule(client, "job"), False)
    triggering = client.begin("run_job", name="job")
    node.on(OPEN, node.open)
    node.wait(SCHEDULE, count=5)
    equal(node.seen(TRIGGER), [])
    node.on(SCHEDULE, ok(id="job", version=1, changed=True, next=None))
    triggering.take()
