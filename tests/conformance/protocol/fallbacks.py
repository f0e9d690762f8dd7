"""What a client does at older nodes, and after their upgrade. A slow scenario waits for the check that runs every 30 seconds."""

import datetime
import time

from expect import CLOSED, equal, equals, fails
from protocol.sessionless import LOCK, held_line, run_line, work_line
from protocol.streams import READY
from protocol.workers import CURSOR, READ, journal_entry, serve_journal
from rules import rule
from scripted_node import ACQUIRE, ADD, CLOSE, GET, OPEN, POLL, PUBLISH, PUT, REGISTER, delivery, entries_of
from waiting import eventually
from wire import drop, hold, lacking, ok, refuse, stream, when

START = datetime.datetime(2100, 1, 1, tzinfo=datetime.timezone.utc)
COMMIT, LISTEN = "POST transactions", "GET messages"
COMMITTED = ok(revision=1, result=0, enqueued=[1], appended=[], ids=[1])
LOW_LEVEL = "this operation is unavailable until all nodes run a version that supports it"
TOO_LOW = refuse("not_found", required_level=6, detail=LOW_LEVEL)


def start_without_sessions(node, route, operation, **arguments):
    """Returns a worker at a cluster without sessions, and its stream."""
    node.on(OPEN, refuse("not_found"))
    node.on(route, stream(READY))
    return node.connect(instance="one").begin(operation, **arguments).take(), node.wait(route, is_connected=True)


def upgrade(node):
    """Lets the client find sessions, and waits until it stops the deliveries of its stream."""
    node.on(OPEN, node.open)
    node.wait_result("w.0")


def finish(node, task, ticket):
    assert not task.stopped()
    task.finish(outcome="done")
    equal(node.wait_result(ticket), "done")


@rule("End a fallback", "Writes go without a session until a check finds sessions", slow=True)
def plain_writes(node):
    node.on(OPEN, refuse("not_found"))
    client = node.connect()
    client.put(key="k", value="")
    for call in (client.register, lambda: client.put(key="k", value="", ephemeral=True)):
        with fails("unavailable", naming="0.4.0"):
            call()
    equal((node.distinct(PUT, "sequence"), node.distinct(PUT, "handle")), ([None], [None]))
    node.on(OPEN, node.open)
    eventually(lambda: client.put(key="k", value="") and node.seen(PUT)[-1].handle, equals("h1"))
    assert len(node.seen(OPEN)) < 6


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


@rule("End a fallback", "A queue worker moves to a session without exceeding its concurrency", slow=True)
def queue_worker(node):
    worker, request = start_without_sessions(node, "POST work/queues", "work", name="q", concurrency=2)
    request.say(work_line(**delivery("w.1")))
    old = worker.take()
    upgrade(node)
    node.publish(11, work="ab"[:int(node.wait(REGISTER).concurrency)])
    new = worker.take()
    node.publish(12)
    assert worker.events.empty()
    finish(node, new, new.message)
    finish(node, old, "w.1")
    request.end()
    node.wait(REGISTER, concurrency="2")


@rule("End a fallback", "A runner moves to a session while its run continues", slow=True)
def runner(node):
    worker, request = start_without_sessions(node, "POST work/jobs", "runner", name="r")
    request.say(run_line("w.1"))
    run = worker.take()
    upgrade(node)
    equal(node.wait("PUT session/runners").name, "r")
    finish(node, run, "w.1")
    request.end()
    equal(node.wait("POST work/jobs", is_connected=True).local, "true")


@rule("End a fallback", "A consumer moves to its own cursor, and resumes at the first entry that it has missed", slow=True)
def consumer(node):
    def receive(number):
        request.say(work_line(ticket=f"w.{number}", entries=[journal_entry(number)]))
        return worker.take()

    serve_journal(node, 1, 5, 7, 9)
    worker, request = start_without_sessions(node, "POST work/journals", "process", name="j", consumer="c", limit=9)
    for number in (1, 5):
        receive(number).finish(outcome="done")
        node.wait_result(f"w.{number}")
    running = receive(9)
    upgrade(node)
    running.finish(outcome="done")
    equal((node.wait_result("w.9"), node.seen(CURSOR)), ("done", []))
    request.end()
    batch = worker.take()
    batch.finish(outcome="done")
    equal((batch.messages, request.needs_quorum, node.wait(READ, watch="true").needs_quorum), (["7", "9"], False, True))


@rule("End a fallback", "A lock waiter moves to a session, and a drain covers a lock from before it", slow=True)
def locks(node):
    node.on(OPEN, refuse("not_found"))
    node.on(LOCK, when(lambda request: request.name == "x", stream(held_line()), stream({"type": "waiting"})))
    client = node.connect()
    held, waiting = client.lock(name="x"), client.begin("lock", name="y")
    request = node.wait(LOCK, name="y")
    node.on(OPEN, node.open)
    equal((waiting.take().fence, held.held()), ("7", True))
    node.wait_closed(request)
    client.begin("passivate", drain=1)
    node.wait("PATCH session")
    node.set_state(11, {node.wait(ACQUIRE).number: "7"}, active=False)
    held.await_lost()
    equal(held.begin("release", strict=True).outcome(), "lock_lost")


@rule("End a fallback", "An instance that watches its state registers after the upgrade", slow=True)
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


@rule("Identify the client without a session", "A parameter that a node refuses is omitted until the next check", {
    "client": ("client", {"client", "instance"}), "instance": ("instance", {"instance"})}, slow=True, timing=True)
def senders(node, case):
    def omitted():
        client.publish(name="c", message="m")
        return {"client", "instance"} - node.seen(PUBLISH)[-1].query.keys()

    node.on(PUBLISH, lacking(case[0], lacking("instance", ok())))
    client = node.connect(application="shop", instance="one")
    equal((omitted(), node.seen(PUBLISH)[0].instance), (case[1], "shop/one"))
    attempts = len(node.seen(PUBLISH))
    equal((omitted(), len(node.seen(PUBLISH))), (case[1], attempts + 1))
    node.on(PUBLISH, ok())
    eventually(omitted, equals(set()))


@rule("Identify the client without a session", "A stream that reconnects offers the client's id again")
def listener(node):
    node.on(LISTEN, lacking("client", stream({"type": "beat"})))
    node.connect().listen(name="c", remote=True)
    node.on(LISTEN, stream({"type": "beat"}))
    attempts = len(node.seen(LISTEN))
    drop(node.wait(LISTEN, client=None, is_connected=True))
    assert node.wait(LISTEN, count=attempts + 1).client


@rule("End a fallback", "A start time becomes a delay only while the cluster refuses it", {
    "add": (ADD, "add", {"name": "q", "message": "1"}, lacking("not_before", COMMITTED)),
    "add_all": (ADD, "add_all", {"name": "q", "messages": ["1"]}, when(lambda add: b"not_before" in add.body, TOO_LOW, COMMITTED)),
    "transaction": (COMMIT, "commit", {"puts": {}, "enqueue": [["q", "1"]]}, lacking("not_before", COMMITTED))}, slow=True, timing=True)
def start_time(node, case):
    def accepted_entry():
        client.begin(operation, not_before="2100-01-01T00:00:00Z", **arguments).take()
        return (entries_of(node.seen(route)[-1]) if route == ADD else node.seen(route)[-1].json["enqueue"])[0]

    route, operation, arguments, older_node = case
    node.on(route, older_node)
    client, began = node.connect(), time.time()
    entry = accepted_entry()
    assert "not_before" not in entry and began - 1 < START.timestamp() - int(entry["delay_ms"]) / 1000 < time.time() + 1, entry
    node.on(route, COMMITTED)
    eventually(lambda: accepted_entry().get("not_before", "").startswith("2100-01-01T00:00:00") and "delay_ms" not in accepted_entry())


@rule("End a fallback", "A feature without a fallback fails at once with unavailable, and names its version", {
    "attempts at an older node": (ADD, "add", {"name": "q", "message": "1", "attempts": 3}, lacking("attempts", ok()), "0.5.0"),
    "attempts at a low level": (ADD, "add", {"name": "q", "message": "1", "attempts": 3}, TOO_LOW, "0.5.0"),
    "attempts at a low level of 0.5.0": (ADD, "add_all", {"name": "q", "messages": ["1"], "attempts": 3}, refuse("not_found", detail=LOW_LEVEL), "0.5.0"),
    "exists at an older node": (COMMIT, "commit", {"puts": {"k": ""}, "if_exists": "k"}, lacking("exists", ok()), "0.5.0"),
    "exists at a low level": (COMMIT, "commit", {"puts": {"k": ""}, "if_exists": "k"}, TOO_LOW, "0.5.0"),
    "plugins": ("GET plugins", "plugins", {}, refuse("not_found", detail="there is no such route"), "0.5.0"),
    "entry": ("GET entry", "entry", {"name": "q", "entry": 1}, refuse("not_found", detail="there is no such route"), "0.4.0"),
    "wait": ("GET entry", "wait", {"name": "q", "entry": 1, "timeout": 600}, refuse("not_found", detail="there is no such route"), "0.4.0"),
    "pause": ("PATCH queues", "pause", {"name": "q"}, refuse("other_method"), "0.4.0"),
    "binary message": (ADD, "add", {"name": "q", "hex": "ff"}, refuse("bad_argument", detail="'binary' is not known here; these are: type"), "0.4.0"),
    "snapshot": (GET, "snapshot", {"prefix": ""}, lacking("view", ok()), "0.5.0")}, timing=True)
def missing_feature(node, case):
    route, operation, arguments, refusal, version = case
    node.on(route, refusal)
    with fails("unavailable", naming=version):
        node.connect().begin(operation, **arguments).take().next(count=1)  # A snapshot may send its request only for the first item.


@rule("Workers", "A run's result is sent again without its failure if the node refuses that", {
    "session": ("POST session/runs", []), "after a lost response": ("POST session/runs", [drop]), "stream": ("POST results", [])})
def failure_of_a_run(node, case):
    route, earlier = case
    node.on(route, *earlier, lacking("failure", ok()))
    if "session" in route:
        node.on("POST work/jobs", stream(READY))
        worker = node.connect().runner(name="r")
        node.work.append({"ticket": "t", "runner": "r", "run": run_line("t")["run"]})
        node.set_state(11)
    else:
        worker, request = start_without_sessions(node, "POST work/jobs", "runner", name="r")
        request.say(run_line("t"))
    worker.take().finish(outcome="throw", reason="broken", cause="worn")
    plain = node.wait(route, lambda result: "failure" not in result.json)
    equal((node.seen(route)[0].json["failure"]["causes"][0]["message"], plain.json["what"] in ("retry", "again")), ("worn", True))


@rule("End a fallback", "An add that must report a duplicate fails at a node that cannot", timing=True)
def unreported_duplicate(node):
    node.on("POST queue-batches", refuse("not_found", detail="there is no such route"))
    with fails("unavailable", naming="0.6.0"):
        node.connect().add_if_absent(name="q", message="1", key="k")
    equal(node.seen(ADD), [])
