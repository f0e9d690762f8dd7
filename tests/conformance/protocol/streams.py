"""Streams, and the calls that require a quorum."""

import itertools

from expect import equal, equals, fails
from protocol.workers import READ, READY, journal_entry
from rules import rule
from scripted_node import EPOCH, GET, INVALIDATE
from waiting import eventually
from wire import drop, hold, ok, problem, refuse, stream, when

ENTRY = "GET entry"


def entry_line(number):
    return {"type": "entry", "after": number, "entry": journal_entry(number)}


def put_line(key, revision, **fields):
    return {"type": "put", "key": key, "revision": revision, "value": "v", **fields}


def instances_line(session):
    instance = {"session": session, "application": "a", "instance": "i", "address": "", "tags": {}, "state": "active", "opened": EPOCH,
                "locks": [], "queues": [], "runners": []}
    return {"type": "instances", "items": [instance]}


def isolate(node, request):
    node.has_quorum = False
    request.end(problem("no_quorum"))


# Each stream has a route, an operation with its arguments, its Nth line, the number in its event, and whether it has a position.
REPLICATED = {
    "keys": (GET, "watch", {"prefix": ""}, lambda n: put_line(str(n), n, after=n), lambda event: event[1], True),
    "journal": (READ, "follow", {"name": "j", "after": 0}, entry_line, str, True),
    "election": ("GET elections", "watch_leader", {"name": "e"},
                 lambda n: {"type": "leader", "leader": {"name": "e", "node": "n", "label": str(n), "fence": str(n)}}, str, False),
    "instances": ("GET instances", "watch_instances", {"application": "a"}, instances_line, lambda event: event[0]["session"], False)}


@rule("Choose a node", "A stream leaves a node without a quorum, without an error or a repeated event", REPLICATED, timing=True)
def moved_stream(node, case):
    route, operation, arguments, line, number_in, has_position = case
    other = node.another()
    node.on(route, stream(line(1)))
    other.on(route, stream(*map(line, (2, 3) if has_position else (1, 2, 3))))
    events = node.connect(other).begin(operation, **arguments).take()
    equal(number_in(events.take()), "1")
    isolate(node, node.wait(route))
    equal([number_in(event) for event in events.take(2)], ["2", "3"])
    equal((node.wait(route).needs_quorum, other.wait(route).needs_quorum, other.wait(route).after), (True, True, "1" if has_position else None))


@rule("End a fallback", "A stream continues without a quorum, until an address has one again", slow=True, timing=True)
def local_stream(node):
    other = node.another()
    for one in (node, other):
        one.on(READ, lambda request: stream(entry_line(int(request.after or 0) + 1))(request))
    entries = node.connect(other).follow(name="j", after=0)
    other.has_quorum = False
    equal(entries.take(), "1")
    isolate(node, node.wait(READ))
    equal(entries.take(), "2")
    [local] = node.seen(READ, needs_quorum=False) + other.seen(READ, needs_quorum=False)
    recovered = node if local in other.requests else other
    recovered.has_quorum = True
    equal((entries.take(), recovered.seen(READ)[-1].needs_quorum, recovered.seen(READ)[-1].after), ("3", True, "2"))
    eventually(lambda: local.is_connected, equals(False))


@rule("Choose a node", "Messages, a node's cursors and invalidations that do not wait require no quorum", {
    "messages": ("GET messages", "listen", {"name": "c"}), "cursor": ("POST work/journals", "process", {"name": "j", "consumer": "c", "limit": 1}),
    "invalidation": (INVALIDATE, "invalidate_key", {"name": "c", "key": "k"})})
def local_requests(node, case):
    node.connect(sessions=False).begin(case[1], **case[2])
    equal(node.wait(case[0]).needs_quorum, False)


@rule("Choose a node", "A worker without a session leaves a node without a quorum", timing=True)
def moved_worker(node):
    other = node.another()
    node.on("POST work/queues", stream(READY))
    worker = node.connect(other, sessions=False).work(name="q", concurrency=1)
    isolate(node, node.wait("POST work/queues"))
    equal((other.wait("POST work/queues").needs_quorum, worker.events.empty()), (True, True))


@rule("Choose a node", "A wait for an entry prefers a node with a quorum, and polls again after a lost response", timing=True)
def entry_wait(node):
    def status(state):
        return ok(id=1, state=state, message="", created=EPOCH, attempt=1, worker=None, progress=None, error=None, stopping=False)

    other, node.has_quorum = node.another(), False
    other.on(ENTRY, drop, status("active"), status("dead"))
    equal((node.connect(other).wait(name="q", entry=1, timeout=600)["state"], other.seen(ENTRY)[0].needs_quorum), ("dead", True))


@rule("Choose a node", "A wait for an entry continues if no node has a quorum", unsupported=("Python",))
def local_entry_wait(node):
    node.has_quorum = False
    node.on(ENTRY, ok(id=1, state="completed", message="", created=EPOCH, attempt=1, worker=None, progress=None, error=None, stopping=False))
    equal(node.connect(sessions=False).wait(name="q", entry=1, timeout=600)["state"], "completed")


@rule("Choose a node", "Only a node with a quorum confirms a waiting invalidation", timing=True)
def waiting_invalidation(node):
    other, node.has_quorum = node.another(), False
    node.connect(other).invalidate_and_wait(name="c", key="k")
    other.on(INVALIDATE, drop)
    with fails("no_quorum"):
        node.connect(other, timeout=2, start_offline=True).invalidate_and_wait(name="c", key="k")
    equal(node.distinct(INVALIDATE, "needs_quorum") + other.distinct(INVALIDATE, "needs_quorum"), [True, True])


@rule("Choose a node", "A retry that the call's timeout cuts short does not hide no_quorum", timing=True)
def cut_retry(node):
    node.on(GET, refuse("no_quorum"), hold)
    with fails("no_quorum"):
        node.connect(timeout=1.5, start_offline=True).get(key="k")
    equal(len(node.seen(GET)), 2)


@rule("Resume a stream", "A watch holds back a revision that is cut in two, and forgets its position at a reset", timing=True)
def cut_revision(node):
    reset, half = {"type": "reset"}, put_line("a", 6)
    node.on(GET, stream(reset, {"type": "listed", "after": 5}, {"type": "unknown"}, half, then=drop),
            stream(half, {"type": "removed", "key": "b", "revision": 6, "after": 6}, reset, then=drop), stream(reset))
    equal(node.connect().watch(prefix="").take(6), [["reset"], ["listed"], ["put", "a", "v"], ["removed", "b"], ["reset"], ["reset"]])
    equal([after for after, _ in itertools.groupby(request.after for request in node.seen(GET))], [None, "5", None])


@rule("Resume a stream", "A stream that is silent for 15 seconds resumes from its position", slow=True)
def silent_stream(node):
    node.on(READ, when(lambda request: request.after == "1", stream({"type": "gap", "first": 2, "last": 6}, entry_line(7), then=hold), stream(entry_line(8))))
    equal((node.connect().follow(name="j", after=1).take(3), node.seen(READ)[-1].after), ([[2, 6], "7", "8"], "7"))


@rule("Resume a stream", "A line without an end is given up before it reaches 300 MiB")
def endless_line(node):
    node.on(READ, when(lambda request: request.after == "1", hold, stream(entry_line(1), then=hold)))
    node.connect().follow(name="j", after=0).take()
    request = node.seen(READ)[-1]
    for _ in range(300):
        if request.is_connected:
            request.connection.write_chunk(b"x" * (1 << 20))
    assert not request.is_connected


@rule("Resume a stream", "A stream is opened again after a temporary limit, but not if its request is too large", {"413": 413, "431": 431}, timing=True)
def refused_stream(node, status):
    node.on(READ, stream(entry_line(1), then=drop), refuse("limit", retry_after=1), refuse("limit", status=status, repeat="no", retry_after=1))
    entries = node.connect().follow(name="j", after=0)
    equal((entries.take(), entries.events.outcome(), len(node.seen(READ))), ("1", "limit", 3))


@rule("Resume a stream", "A listing continues after an empty page")
def empty_page(node):
    item = {"id": 7, "state": "ready", "message": "", "created": EPOCH}
    for route in ("GET entries", "POST entries"):
        node.on(route, when(lambda request: request.after, ok(count=1, items=[item], next=None), ok(count=0, items=[], next="5-9")))
    client = node.connect()
    equal((client.entries(name="q"), client.purge(name="q")), ([7], 1))


@rule("Resume a stream", "A bulk change that fails halfway is indeterminate", {"changed": (1, "indeterminate"), "unchanged": (0, "not_allowed")})
def partial_change(node, case):
    node.on("POST entries", when(lambda request: request.after, refuse("not_allowed"), ok(count=case[0], next="5-9")))
    with fails(case[1]):
        node.connect().purge(name="q")


@rule("Directories", "The shared directory must be mounted")
def shared_directory(node):
    node.on("GET directories", ok(data=None, shared=str(node.folder)))
    client = node.connect()
    with fails("unavailable"):
        client.shared_directory(folder="export")
    assert not (node.folder / "export").exists()
    (node.folder / ".coterie-home").touch()
    assert (node.folder / "export").samefile(client.shared_directory(folder="export"))


# Java's driver does not report gaps.
@rule("Identify the client without a session", "A missing message is a gap, but an omitted own message is not", unsupported=("Java",))
def omitted_messages(node):
    lines = [("message", 1), ("omitted", 2), ("message", 3), ("omitted", 5), ("message", 7)]
    node.on("GET messages", stream(*({"type": kind, "seq": seq, "sender": "a", "boot": "1", "name": "c", "body": str(seq)} for kind, seq in lines)))
    equal(node.connect().listen(name="c", remote=True).take(5), ["1", "3", None, None, "7"])
