"""Queue workers and journal consumers in a session."""

from expect import equal, equals, fails
from rules import rule
from scripted_node import CLOSE, EPOCH, POLL, REGISTER, RESULTS, STATUS, ScriptedNode
from waiting import eventually
from wire import drop, hold, ok, proxy, refuse, stream, when

CURSOR, READ, CONSUME = "POST session/cursors", "GET journals", "POST work/journals"
READY = {"type": "ready", "ticket": "w.0"}


def journal_entry(number):
    return {"id": number, "type": "entry", "message": str(number), "created": EPOCH}


def serve_journal(node, *ids):
    """Serves a journal with these entries, and a cursor that starts before them."""
    def cursor(request):
        position[0] = int(request.position or position[0])
        ok(position=position[0], trimmed=0)(request)

    def page(request):
        items = [journal_entry(number) for number in ids if number > int(request.after or 0)]
        ok(items=items, gap=False, after=ids[-1], behind=0, next=None)(request)

    position = [0]
    for method in ("GET", "POST", "PUT"):
        node.on(f"{method} session/cursors", cursor)
    node.on(READ, when(lambda request: request.watch, stream({"type": "beat", "after": ids[-1]}), page))


@rule("Workers", "A registration is retried until its success has a log index")
def registration(node):
    node.on(REGISTER, proxy(204, b""), drop, ok())
    node.connect().work(name="q", concurrency=1)
    equal((len(node.seen(REGISTER)) >= 3, node.distinct(REGISTER, "sequence")), (True, ["1 0 0"]))


@rule("Workers", "The workers of one queue share a registration")
def shared_registration(node):
    client = node.connect()
    first, _ = (client.work(name="q", concurrency=concurrency) for concurrency in (2, 3))
    node.set_state(10)
    first.close()
    eventually(lambda: node.distinct(REGISTER, "concurrency"), equals(["2", "5", "3"]))


@rule("Receive grants and work", "A poll names the known deliveries, and each gets one result")
def deliveries(node):
    worker = node.connect().work(name="q", concurrency=3)
    equal(node.publish(11, work="abc").json["known"][:3], list("abc"))
    expected = {"a": "done", "b": "retry", "c": "reject"}
    for task in worker.take(3):
        task.finish(outcome=expected[task.message], reason="why")
    eventually(node.results, equals(expected))
    node.publish(12)
    equal(sum(len(results) for results in {one.number: one.json["results"] for one in node.seen(RESULTS)}.values()), 3)
    assert worker.events.empty()


@rule("Workers", "A delivery that is already in the newest stop list is requeued without starting")
def stopped_delivery(node):
    worker = node.connect().work(name="q", concurrency=1)
    node.publish(12, stop=["a"])
    node.publish(11, work="a")
    equal((node.wait_result("a"), worker.events.empty()), ("requeue", True))


# TypeScript requeues every delivery that finds no free slot.
@rule("Workers", "A stopped delivery that waits for a slot is requeued at once", unsupported=("TypeScript",))
def stopped_waiter(node):
    worker = node.connect().work(name="q", concurrency=1)
    node.publish(11, work="abc")
    running = worker.take()
    node.publish(12, stop=["c"])
    equal((node.wait_result("c"), list(node.results()), running.stopped()), ("requeue", ["c"], False))
    running.finish(outcome="done")
    worker.take().finish(outcome="done")


@rule("Workers", "A delivery that arrives after its worker has stopped is requeued")
def late_delivery(node):
    node.on(REGISTER, ok(20))
    worker = node.connect().work(name="q", concurrency=1)
    closing = worker.begin("close")
    node.wait(REGISTER, concurrency="0")
    node.publish(14)
    node.set_state(20, work="a")
    equal((node.wait_result("a"), closing.take(), worker.events.empty()), ("requeue", None, True))


@rule("Renew the session", "A lapse stops handlers, lists the started work, and registers the worker again")
def lapse(node):
    worker = node.connect().work(name="q", concurrency=1)
    node.publish(11, work="ab")
    task = worker.take()
    node.end_session("h1")
    task.await_stop()
    task.finish(outcome="done")
    equal(node.wait(CLOSE).json, {"started": ["a"], "lapsed": True})
    node.wait(REGISTER, handle="h2", concurrency="1")  # Until the handler has returned, the worker has no slot to offer.
    equal(("a" in node.results(), worker.events.empty()), (False, True))


@rule("Handler timeouts", "A retry keeps its backoff after a timeout")
def backoff_after_timeout(node):
    worker = node.connect().work(name="q", concurrency=1, ignore_stop=True)
    node.publish(11, work="a")
    task = worker.take()
    node.publish(12, stop=["a"], timed_out=["a"])
    task.await_stop()
    task.finish(outcome="retry", reason="later")
    equal(node.wait(RESULTS).json["results"], [{"ticket": "a", "what": "retry", "message": "later", "pause_ms": 1}])


@rule("Locks and elections", "A result that is refused permanently ends the session")
def refused_result(node):
    node.on(RESULTS, refuse("not_allowed"))
    worker = node.connect().work(name="q", concurrency=1)
    node.set_state(11, work="a")
    worker.take().finish(outcome="done")
    equal(node.wait(CLOSE).json, {"started": ["a"], "lapsed": True})


@rule("Workers", "A result is retried behind a failing proxy, and the recurring error is reported", slow=True, timing=True)
def intercepted_result(node):
    node.on(RESULTS, proxy(429), proxy(404))
    client = node.connect(on_error=True)
    worker = client.work(name="q", concurrency=1)
    node.set_state(11, work="a")
    worker.take().finish(outcome="done")
    assert "status 404" in client.take()
    node.wait(RESULTS, count=len(node.seen(RESULTS)) + 2)
    node.on(RESULTS, ok())
    node.set_state(12, work="b")
    worker.take().finish(outcome="done")
    equal((node.wait_result("b"), node.seen(CLOSE), client.events.empty()), ("done", [], True))


@rule("Workers", "Results that wait share requests, which stay below 4 MiB")
def large_results(node):
    tickets = [str(number) for number in range(20)]
    node.on(RESULTS, hold)
    worker = node.connect().work(name="q", concurrency=len(tickets))
    node.set_state(11, work=tickets)
    for task in worker.take(len(tickets)):
        task.finish(outcome="done", result="\0" * 65_536)
    node.publish(12)
    node.on(RESULTS, ok())
    eventually(node.results, equals(dict.fromkeys(tickets, "done")))
    assert max(len(request.body) for request in node.seen(RESULTS)) < 4 << 20


@rule("Workers", "Results that cannot be encoded still complete their entries, and share requests")
def unencodable_results(node):
    tickets = [str(number) for number in range(20)]
    node.on(RESULTS, hold)
    worker = node.connect().work(name="q", concurrency=len(tickets))
    node.set_state(11, work=tickets)
    for task in worker.take(len(tickets)):
        task.finish(outcome="done", result="\ud800")
    node.publish(12)
    node.on(RESULTS, ok())
    eventually(node.results, equals(dict.fromkeys(tickets, "done")))
    assert node.seen(RESULTS, lambda request: len(request.json["results"]) > 1)


@rule("Write exactly once", "After a proxy's 413 for combined results, they are sent separately", timing=True)
def too_large_results(node):
    tickets = [str(number) for number in range(20)]
    node.on(RESULTS, hold)
    worker = node.connect().work(name="q", concurrency=len(tickets))
    node.set_state(11, work=tickets)
    for task in worker.take(len(tickets)):
        task.finish(outcome="done", result="x" * 500)
    node.publish(12)
    accepted = {}
    node.on(RESULTS, when(lambda request: len(request.body) > 1500, proxy(413),
                          lambda request: (accepted.update({one["ticket"]: one["what"] for one in request.json["results"]}), ok()(request))))
    node.until(lambda: len(accepted) == len(tickets) or node.seen(CLOSE), "all results")
    equal(accepted, dict.fromkeys(tickets, "done"))


@rule("Workers", "Progress keeps the latest string, and does not delay the result")
def progress(node):
    worker = node.connect().work(name="q", concurrency=1)
    node.set_state(11, work="a")
    task = worker.take()
    task.progress(text="first")
    node.wait("PUT progress")
    for text in ("skipped", "last"):
        task.progress(text=text)
    node.on("PUT progress", when(lambda request: request.body == b"last", hold, ok()))
    last = node.wait("PUT progress", body=b"last")
    equal((last.id, last.fence, last.handle), ("1", "1", None))
    task.finish(outcome="done")
    equal(node.wait_result("a"), "done")


@rule("Workers", "The latest progress is sent again if its request fails")
def failed_progress(node):
    node.on("PUT progress", refuse("no_quorum"))
    worker = node.connect().work(name="q", concurrency=1)
    node.set_state(11, work="a")
    task = worker.take()
    for text in ("first", "last"):
        task.progress(text=text)
    node.wait("PUT progress", count=2, body=b"last")
    task.finish(outcome="done")


@rule("Choose a node", "A session's poll leaves a node without a quorum")
def isolated_poll(node):
    other, node.has_quorum = node.another(), False
    other.set_state(1)
    node.connect(other).register()
    assert other.wait(POLL).needs_quorum


@rule("Journal cursors", "A named instance waits while another session has its cursor")
def taken_cursor(node):
    serve_journal(node, 4)
    node.on(CURSOR, when(lambda request: request.number == 1, refuse("held", 2), ok(position=0, trimmed=0)))
    batch = node.connect(instance="one").process(name="j", consumer="c", limit=9).take()
    batch.finish(outcome="done")
    equal((batch.messages, node.wait("PUT session/cursors").position, node.distinct(CURSOR, "number")[:2]), (["4"], "4", [1, 2]))


@rule("Journal cursors", "A gap at a node's cursor is handled once and then acknowledged, even on a later stream")
def acknowledged_gap(node: ScriptedNode) -> None:
    gap = {"type": "gap", "first": 2, "last": 5}
    node.on(CONSUME, stream(READY, gap | {"ticket": "w.1"}))
    worker = node.connect().process(name="j", consumer="c", limit=9, on_gap=True)
    handling = worker.take()
    equal((handling.gap, node.wait(CONSUME).headers.get("coterie-gaps"), node.results()), ([2, 5], "acknowledge", {}))
    node.on(CONSUME, stream(READY, gap | {"ticket": "w.2"}), stream(READY, gap | {"ticket": "w.3", "last": 7}))
    drop(node.wait(CONSUME))
    handling.finish(outcome="done")
    equal(node.wait_result("w.2"), "done")
    drop(node.wait(CONSUME, count=2))  # The node loses that result, and its gap grows.
    equal(node.wait("POST results", lambda result: result.json["ticket"] == "w.3").json["upto"], 5)
    node.seen(CONSUME)[-1].say(gap | {"ticket": "w.4", "first": 6, "last": 7})
    handling = worker.take()
    equal(handling.gap, [6, 7])
    handling.finish(outcome="done")


@rule("Journal cursors", "A gap without a ticket stops the consumer before its next batch")
def gap_without_ticket(node: ScriptedNode) -> None:
    node.on(CONSUME, stream(READY))
    worker = node.connect().process(name="j", consumer="c", limit=9, on_gap=True)
    node.wait(CONSUME).say({"type": "gap", "first": 2, "last": 5}, {"type": "work", "ticket": "w.1", "entries": [journal_entry(6)]}, {"type": "end"})
    with fails("retention_gap", naming="entries 2 to 5"):
        worker.take()


@rule("Wait until entries are visible", "Later reads name the last entry that was visible", timing=True)
def visible(node):
    page = ok(items=[journal_entry(9)], gap=False, after=9, next=None)
    node.on("GET cursors", ok(count=0, cursor=0, last=9), ok(count=0, cursor=0, last=5))
    node.on(READ, page)
    client = node.connect()
    equal([client.wait_visible(name="j", timeout=600) for _ in range(2)], [True, True])
    equal((client.read(name="j", after=0), node.distinct(READ, "visible")), (["9"], ["9"]))
    client.read(name="other", after=0)
    equal(node.distinct(READ, "visible", name="other"), [None])


@rule("Journal cursors", "A cursor from a node's own state is never below one that the client has seen", timing=True)
def stale_cursor(node):
    node.on("GET session/cursors", ok(position=7, trimmed=0))
    node.on("GET instance-cursors", ok(position=3, trimmed=0))
    node.on(READ, lambda request: ok(items=[], gap=False, after=10, behind=10 - int(request.after), next=None)(request))
    client = node.connect(instance="one")
    equal(client.count(name="j", consumer="seen"), 3)
    node.on("GET session/cursors", refuse("no_quorum"))
    node.on(STATUS, ok(node="n", cluster="c", ready=False, quorum=False, state="active"))
    equal([client.count(name="j", consumer=consumer) for consumer in ("seen", "other")], [3, 7])
