"""What a client does at a node without sessions, such as a gossip-only one. A slow scenario waits for the check that runs every 30 seconds."""

from expect import CLOSED, equal, equals, fails
from protocol.workers import serve_journal
from rules import rule
from scripted_node import ACQUIRE, ADD, CLOSE, LEVEL, OPEN, POLL, PUT, REGISTER, ScriptedNode
from waiting import eventually
from wire import hold, ok, refuse


@rule("End a fallback", "A call that needs a session waits for one, even during the fallback", {
    "write": (PUT, "put", {"key": "k", "value": ""}),
    "lock": (ACQUIRE, "lock", {"name": "x"}),
    "queue worker": (REGISTER, "work", {"name": "q", "concurrency": 1}),
    "runner": ("PUT session/runners", "runner", {"name": "r"}),
    "consumer": ("POST session/cursors", "process", {"name": "j", "consumer": "c", "limit": 9})})
def needed_session(node: ScriptedNode, case: tuple[str, str, dict[str, object]]) -> None:
    route, operation, arguments = case
    serve_journal(node, 4)
    node.on(OPEN, refuse("not_found"))
    client = node.connect(instance="one")
    for call in (client.register, lambda: client.put(key="k", value="", ephemeral=True)):
        with fails("unavailable"):
            call()
    node.on(OPEN, *[refuse("not_found")] * 2, node.open)
    client.begin(operation, **arguments)
    equal(node.wait(route).handle, "h1")
    client.register()


@rule("End a fallback", "A write that waits for a session does not delay local jobs")
def waiting_write(node: ScriptedNode) -> None:
    node.on(OPEN, refuse("not_found"))
    client = node.connect(instance="one")
    write = client.begin("put", key="k", value="")
    node.wait(OPEN)
    equal(client.schedule_local(name="job", every=1).take(), "job")
    node.on(OPEN, node.open)
    write.take()
    equal(node.distinct(PUT, "handle"), ["h1"])


@rule("End a fallback", "A cluster that is still forming causes no fallback", {code: code for code in ("unavailable", "no_quorum")})
def forming_cluster(node, code):
    node.on(OPEN, *[refuse(code)] * 4, node.open)
    node.connect().put(key="k", value="")
    equal(node.distinct(PUT, "handle"), ["h1"])


@rule("End a fallback", "A client that has had a session never falls back", timing=True)
def no_return(node):
    node.on(PUT, refuse("session_ended"))
    client = node.connect(instance="one")
    with fails("indeterminate"):
        client.put(key="k", value="")
    node.on(OPEN, *[refuse("not_found")] * 3, node.open)
    serve_journal(node, 4)
    equal((client.peek(name="j", consumer="c"), node.distinct("GET session/cursors", "handle")), (["4"], ["h2"]))


@rule("End a fallback", "A client that is closing never continues without its session")
def closing_client(node):
    def calls():
        return [client.begin("put", key="k", value="").outcome(), client.begin("peek", name="j", consumer="c").outcome()]

    serve_journal(node, 4)
    node.on(CLOSE, hold)
    node.on("GET pending", ok(items=[]))  # A client without a session would read the cursor of its node.
    client = node.connect(instance="one")
    batch = client.process(name="j", consumer="c", limit=9).take()
    closing = client.begin("close", drain=600)
    calls()  # The handler is still running, so these may succeed, but only in the session.
    batch.finish(outcome="done")
    node.wait(CLOSE)
    refusals = calls()
    node.on(CLOSE, ok())
    closing.take()
    assert all(refusal in CLOSED for refusal in refusals), refusals
    equal(node.wait("PUT session/cursors", handle="h1").position, "4")
    equal((node.seen(PUT, handle=None), node.seen("GET pending"), node.seen("POST work/journals")), ([], [], []))


@rule("End a fallback", "An instance that watches its state registers once a check finds sessions", slow=True)
def instance(node):
    node.grant["active"] = False
    node.on(OPEN, refuse("not_found"))
    node.on("POST schedule", ok(times=["2100-01-01T00:00:00Z"]))
    client = node.connect(instance="one")
    client.schedule_local(name="job", every=3600)
    node.wait(OPEN)
    node.on(OPEN, node.open)
    node.wait(POLL)
    eventually(client.active, equals(False))


@rule("End a fallback", "A call that needs a higher feature level fails at once with unavailable", {
    "add": (ADD, "add", {"name": "q", "message": "1", "attempts": 3}),
    "transaction": ("POST transactions", "commit", {"puts": {"k": ""}, "if_exists": "k"})}, timing=True)
def low_level(node: ScriptedNode, case: tuple[str, str, dict[str, object]]) -> None:
    route, operation, arguments = case
    node.on(route, refuse("not_found", required_level=LEVEL + 1, detail="this operation is unavailable until all nodes run a version that supports it"))
    with fails("unavailable"):
        node.connect().begin(operation, **arguments).take()
