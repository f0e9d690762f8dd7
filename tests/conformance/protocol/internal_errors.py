"""A request that has stopped its node is not repeated, and the outcome of such a write is unknown."""

from expect import equal, fails
from protocol.adds import combine, outcomes
from protocol.workers import CURSOR, READ, serve_journal
from protocol.writes import in_session
from rules import rule
from scripted_node import ACQUIRE, ADD, APPEND, CLOSE, PUT, REGISTER, RELEASE, RESULTS
from wire import drop, hold, ok, refuse, when

SECTION = "Handle an internal error"
STOPPED = refuse("internal_error")
PROGRESS = "PUT progress"


@rule(SECTION, "A write is abandoned, and its session keeps its locks")
def put(node):
    node.on(PUT, STOPPED)
    client = node.connect()
    held = client.lock(name="x")
    with fails("internal_error"):
        client.put(key="k", value="")
    held.release(strict=True)
    equal(node.distinct(RELEASE, "sequence"), ["3 2 2"])


@rule(SECTION, "An earlier ambiguous attempt does not hide the error", {
    "same session": (True, [drop, STOPPED]), "no session": (False, [drop, STOPPED]),
    "next session": (True, [in_session("h1", refuse("session_ended"), STOPPED)])})
def ambiguous(node, case):
    sessions, replies = case
    node.on(APPEND, *replies)
    with fails("internal_error"):
        node.connect(sessions=sessions).append(name="j", message="1")


@rule(SECTION, "Combined adds are not resent after an ambiguous attempt either")
def adds(node):
    _, calls = combine(node, [1, 2], drop, STOPPED)
    equal((outcomes(calls), node.distinct(ADD, "number")), (["internal_error"] * 2, [1, 2]))


@rule(SECTION, "A lock request is withdrawn")
def lock(node):
    node.on(ACQUIRE, STOPPED)
    with fails("internal_error"):
        node.connect().lock(name="x")
    equal((node.wait(RELEASE).query["request"], node.distinct(ACQUIRE, "number")), ("1", [1]))


@rule(SECTION, "A registration is withdrawn, or ends with its session")
def registration(node):
    node.on(REGISTER, when(lambda request: request.concurrency == "0", ok(), STOPPED))
    with fails("internal_error"):
        node.connect().work(name="q", concurrency=1)
    node.until(lambda: node.seen(REGISTER, concurrency="0") or node.seen(CLOSE), "the end of the registration")
    equal({(one.handle, one.number) for one in node.seen(REGISTER, concurrency="1")}, {("h1", 1)})


@rule(SECTION, "Results end their session, and are not resent in any form")
def results(node):
    node.on(RESULTS, hold)
    worker = node.connect().work(name="q", concurrency=4)
    node.set_state(11, work="abcd")
    for task in worker.take(4):
        task.finish(outcome="done")
    node.publish(12)
    node.on(RESULTS, STOPPED)
    node.wait(CLOSE)
    tickets = [result["ticket"] for request in {one.number: one for one in node.seen(RESULTS)}.values() for result in request.json["results"]]
    equal(sorted(tickets), sorted(set(tickets)))


@rule(SECTION, "A cursor that may have been taken is freed with its session")
def cursor(node):
    serve_journal(node, 4)
    node.on(CURSOR, STOPPED)
    with fails("internal_error"):
        node.connect(instance="one").process(name="j", consumer="c", limit=9).take()
    node.wait(CLOSE)
    equal(node.distinct(CURSOR, "handle"), ["h1"])


@rule(SECTION, "A running consumer fails instead of repeating its read")
def read(node):
    serve_journal(node, 4)
    worker = node.connect(instance="one").process(name="j", consumer="c", limit=9)
    batch = worker.take()
    node.on(READ, when(lambda request: request.watch, hold, STOPPED))
    batch.finish(outcome="retry", reason="again", delay=0)
    with fails("internal_error"):
        worker.take()


@rule(SECTION, "A progress report is not repeated", timing=True)
def progress(node):
    node.on(PROGRESS, when(lambda request: request.body == b"fatal", STOPPED, refuse("no_quorum")))
    worker = node.connect().work(name="q", concurrency=2)
    node.set_state(11, work="ab")
    tasks = worker.take(2)
    for task, text in zip(tasks, ("fatal", "retried")):
        task.progress(text=text)
    node.wait(PROGRESS, count=4, body=b"retried")
    for task in tasks:
        task.finish(outcome="done")
    equal(len(node.seen(PROGRESS, body=b"fatal")), 1)
