"""The numbered writes of a session."""

from expect import equal, fails
from rules import rule
from scripted_node import ADD, APPEND, BATCH, CLOSE, PUT, RELEASE, accept_entries
from waiting import eventually
from wire import drop, hold, ok, proxy, refuse, stall, when

# Each of these writes has an idempotency key that the library generates.
KEYED = {"add": (ADD, "add", {"name": "q", "message": "1"}), "add_all": (ADD, "add_all", {"name": "q", "messages": ["1"]}),
         "append": (APPEND, "append", {"name": "j", "message": "1"})}


def puts(count, prefix="", value=""):
    return [{"key": f"{prefix}{number}", "value": value} for number in range(count)]


def burst(client, operation, count, prefix=""):
    """Starts concurrent calls with different keys, and returns them by key."""
    calls = puts(count, prefix)
    return dict(zip((call["key"] for call in calls), client.together(operation, calls)))


def in_session(handle, reply, otherwise):
    return when(lambda request: request.handle == handle, reply, otherwise)


@rule("Write exactly once", "A write that has stopped its node is not retried", {"put": (PUT, "put", {"key": "k", "value": ""}), **KEYED})
def internal_error(node, case):
    route, operation, arguments = case
    node.on(route, refuse("internal_error"), refuse("not_allowed"))
    with fails("internal_error"):
        getattr(node.connect(), operation)(**arguments)


@rule("Write exactly once", "A write keeps its number until its outcome is committed")
def ambiguous_write(node):
    node.on(PUT, drop, proxy(502), refuse("no_quorum"), refuse("indeterminate"), refuse("other_revision", 5))
    client = node.connect()
    with fails("other_revision"):
        client.put(key="k", value="", if_revision=1)
    client.add(name="q", message="1")
    equal((node.distinct(PUT, "sequence"), node.distinct(ADD, "sequence")), (["1 0 0"], ["2 1 0 automatic"]))


@rule("Write exactly once", "A permanent error without an index is indeterminate only after an ambiguous attempt", timing=True)
def abandoned_write(node):
    node.on(PUT, drop, refuse("not_allowed"))
    client = node.connect()
    equal([client.begin("put", key="k", value="").outcome() for _ in range(2)], ["indeterminate", "not_allowed"])
    equal(node.distinct(PUT, "sequence"), ["1 0 0", "2 1 1"])


@rule("Write exactly once", "A committed temporary limit is retried under a new number")
def committed_limit(node):
    node.on(PUT, when(lambda request: request.number == 1, refuse("limit", 5, retry_after=1), ok(revision=6)))
    equal((node.connect().put(key="k", value=""), node.distinct(PUT, "sequence")), (6, ["1 0 0", "2 1 0"]))


@rule("Write exactly once", "Only a key that the library has generated is automatic")
def automatic_keys(node):
    client = node.connect()
    for key in (None, "own"):
        client.add(name="q", message="1", key=key)
        client.append(name="j", message="1", key=key)
        client.append_all(name="j", messages=["1"], key=key)
    equal(node.distinct(ADD, "sequence"), ["1 0 0 automatic", "4 3 0"])
    equal(node.distinct(APPEND, "sequence"), ["2 1 0 automatic", "3 2 0 automatic", "5 4 0", "6 5 0"])


@rule("Write exactly once", "An indeterminate add offers the key with which it can be repeated", unsupported=("Java",))
def offered_key(node):
    node.on(ADD, drop, refuse("not_allowed"))
    with fails("indeterminate") as errors:
        node.connect().add(name="q", message="1")
    sent = node.seen(ADD)[0]
    equal(errors[0].key, sent.idempotency_key + ("/0" if sent.is_list else ""))


@rule("Renew the session", "Only unsent writes continue in the next session")
def unsent_write(node):
    node.grant["window"] = 1
    node.on(PUT, in_session("h1", hold, ok(revision=5)))
    calls = burst(node.connect(asynchronous=True), "put", 2)
    sent = node.wait(PUT).name  # If opening the session takes several attempts, either call can go first.
    [unsent] = calls.keys() - {sent}
    node.end_session("h1")
    equal((calls[sent].outcome(), calls[unsent].outcome()), ("indeterminate", 5))
    equal({(one.name, one.handle, one.sequence) for one in node.seen(PUT)}, {(sent, "h1", "1 0 0"), (unsent, "h2", "1 0 0")})
    equal(node.wait(CLOSE).sequence, "0 1 1")


@rule("Close the session", "Closing never acknowledges a write without an outcome as resolved")
def closing(node):
    node.on(PUT, hold)
    client = node.connect()
    writing = client.begin("put", key="k", value="")
    node.wait(PUT)
    client.close()
    equal(writing.outcome(), "indeterminate")
    assert node.wait(CLOSE).sequence in ("0 0 0", "0 1 1")


@rule("Resend a write in a later session", "A resend has the same key, and the index from before the first attempt", KEYED)
def resend(node, case):
    route, operation, arguments = case
    client = node.connect()
    client.register()
    client.put(key="k", value="")
    node.on(route, in_session("h3", ok(ids=[3]), hold))
    writing = client.begin(operation, **arguments)
    for handle in ("h1", "h2"):
        node.wait(route, handle=handle)
        node.publish(20)
        node.end_session(handle)
    assert writing.take() in (3, [3])
    equal({(one.handle, one.resent_after) for one in node.seen(route)}, {("h1", None), ("h2", "10"), ("h3", "10")})
    sequence = "1 0 0 automatic" if route == APPEND else "1 0 0"  # A journal keeps automatic keys apart from the application's.
    equal((node.distinct(route, "sequence", handle="h3"), len(node.distinct(route, "idempotency_key"))), ([sequence], 1))


@rule("Resend a write in a later session", "A refused resend is indeterminate", {
    "lost lock": refuse("lock_lost", 5), "forgotten key": refuse("indeterminate", 5), "narrowed token": refuse("not_allowed")})
def refused_resend(node, refusal):
    node.on(APPEND, in_session("h1", refuse("session_ended"), refusal))
    with fails("indeterminate"):
        node.connect().append(name="j", message="m")
    equal({(one.handle, one.number, one.resent_after) for one in node.seen(APPEND)}, {("h1", 1, None), ("h2", 1, "1")})


@rule("Resend a write in a later session", "A write is resent only after its session is closed", {
    "closed": (KEYED["append"], ok()), "ended": (KEYED["add"], refuse("session_ended"))})
def resend_after_close(node, case):
    (route, operation, arguments), last_reply = case
    node.on(route, in_session("h1", refuse("session_ended"), ok(ids=[1])))
    node.on(CLOSE, drop, refuse("no_quorum"))
    writing = node.connect().begin(operation, **arguments)
    node.wait(CLOSE, count=5)  # A client gives up sooner on a session that no write waits for.
    equal(node.distinct(route, "handle"), ["h1"])
    node.on(CLOSE, last_reply)
    equal((writing.outcome(), node.distinct(route, "handle")), (1, ["h1", "h2"]))


@rule("Resend a write in a later session", "A write whose session cannot be closed is indeterminate", timing=True)
def refused_close(node):
    node.on(ADD, refuse("session_ended"))
    node.on(CLOSE, refuse("bad_argument"), refuse("not_allowed"))
    with fails("indeterminate"):
        node.connect(timeout=3, start_offline=True).add(name="q", message="1")
    equal(node.distinct(ADD, "resent_after"), [None])


@rule("Write exactly once", "The last eighth of the window is kept for releases", timing=True)
def window_reserve(node):
    node.grant["window"] = 32
    node.on(PUT, when(lambda request: request.name == "slow", stall, ok(revision=1)))
    client = node.connect(asynchronous=True)
    held = client.lock(name="x")
    client.begin("put", key="slow", value="")
    node.wait(PUT)
    calls = client.together("put", puts(100))
    equal([call.take() for call in calls[:27]], [1] * 27)
    held.release()
    equal((node.distinct(RELEASE, "sequence"), max(node.distinct(PUT, "number"))), (["30 1 0"], 29))


@rule("Write exactly once", "A write that keeps failing alone is abandoned when the window is full")
def failing_write(node):
    node.grant["window"] = 16
    node.on(PUT, when(lambda request: request.name == "failing", proxy(502), ok(revision=1)))
    client = node.connect()
    failing = client.begin("put", key="failing", value="")
    node.wait(PUT)
    equal([client.put(**put) for put in puts(40)], [1] * 40)
    equal((failing.outcome(), node.seen(PUT, name="39")[0].sequence), ("indeterminate", "41 40 1"))
    assert len(node.seen(PUT, name="failing")) >= 3


@rule("Write exactly once", "A release is never abandoned")
def failing_release(node):
    node.grant["window"] = 16
    node.on(RELEASE, proxy(502))
    client = node.connect(asynchronous=True)
    releasing = client.lock(name="x").begin("release")
    node.wait(RELEASE)
    calls = client.together("put", puts(40))
    eventually(lambda: sum(not call.empty() for call in calls) >= 13)
    node.wait(RELEASE, count=len(node.seen(RELEASE)) + 4)
    node.on(RELEASE, ok(released=True))
    equal((releasing.take(), [call.take() for call in calls]), (None, [1] * 40))
    equal((node.distinct(RELEASE, "number"), {sequence.split()[2] for sequence in node.distinct(PUT, "sequence")}), ([2], {"0"}))


@rule("Write exactly once", "After a proxy's 413, a write tries each address once", {
    "all refuse": ([proxy(413)], [proxy(413)], "limit"), "one accepts": ([proxy(413)], [ok(revision=1)], 1),
    "an attempt was lost": ([drop, proxy(413)], [proxy(413)], "indeterminate")}, timing=True)
def too_large(node, case):
    other = node.another()
    node.on(PUT, *case[0])
    other.on(PUT, *case[1])
    client = node.connect(other)
    equal(client.begin("put", key="large", value="x" * 100_000).outcome(), case[2])
    equal([len(one.seen(PUT)) for one in (node, other)], [len(case[0]), 1])
    client.append(name="j", message="m")
    equal((node.seen(APPEND) + other.seen(APPEND))[0].sequence.split()[:3], ["2", "1", "1" if case[2] == "indeterminate" else "0"])


@rule("Write exactly once", "After a proxy's 413 for a batch, its calls are sent separately", {"session": True, "no session": False}, timing=True)
def too_large_batch(node, sessions):
    node.on(BATCH, when(lambda batch: len(batch.body) > 1500, proxy(413), node.unpack))
    client = node.connect(asynchronous=True, sessions=sessions)
    for _ in range(20):
        equal([call.outcome() for call in client.together("put", puts(50, value="x" * 1000))], [1] * 50)
        if node.seen(BATCH, lambda batch: len(batch.body) > 1500):
            return
    raise AssertionError("the client formed no batch")


@rule("Write exactly once", "After a proxy's 413 for combined adds, only the add that is too large fails", timing=True)
def too_large_add(node):
    node.on(ADD, when(lambda add: len(add.body) > 1500, proxy(413), accept_entries))
    calls = node.connect(asynchronous=True).together("add", [{"name": "q", "message": text} for text in ("1", "2", " " * 2000 + "3", "4")])
    equal([call.outcome() for call in calls], [1, 2, "limit", 4])
