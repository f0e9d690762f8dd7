"""Calls, locks and workers of a client that has no session."""

import threading

from expect import CLOSED, equal, fails
from protocol.streams import READY
from rules import rule
from scripted_node import ADD, APPEND, EPOCH, GET, INVALIDATE, PUT, ScriptedNode, delivery, echo
from wire import FOREVER_MS, drop, hold, ok, problem, proxy, refuse, stream

LOCK, FENCE = "POST locks", str(2**63 + 1)
CALLS = {PUT: ("put", {"key": "k", "value": ""}), GET: ("get", {"key": "k"}), ADD: ("add", {"name": "q", "message": "1"}),
         APPEND: ("append", {"name": "j", "message": "m"}), INVALIDATE: ("invalidate_key", {"name": "c", "key": "k"})}


def held_line(fence=FENCE, valid_ms=FOREVER_MS):
    return {"type": "held", "name": "x", "fence": fence, "valid_ms": valid_ms, "at_ms": 0}


def work_line(valid_ms=FOREVER_MS, **fields):
    return {"type": "work", "valid_ms": valid_ms, "at_ms": 0, **fields}


def run_line(ticket):
    return work_line(ticket=ticket, run={"job": "j", "scheduled": EPOCH, "attempt": 1, "fence": "1", "params": {}})


@rule("Work without a session", "A call is retried only if that is safe", {
    "lost write": (PUT, [drop], "indeterminate"), "write at a failing proxy": (PUT, [proxy(504)], "indeterminate"),
    "indeterminate write": (PUT, [refuse("indeterminate")], "indeterminate"),
    "refused write": (PUT, [refuse("no_quorum"), refuse("limit", retry_after=1), ok(revision=3)], 3),
    "lasting limit": (PUT, [refuse("limit")], "limit"),
    "413": (PUT, [refuse("limit", status=413, repeat="no", retry_after=1)], "limit"),
    "431": (PUT, [refuse("limit", status=431, repeat="no", retry_after=1)], "limit"),
    "read": (GET, [drop, echo], "k"), "invalidation": (INVALIDATE, [drop, ok()], None),
    "add": (ADD, [drop, refuse("indeterminate"), ok(ids=[7])], 7),
    "append refused after a loss": (APPEND, [drop, refuse("lock_lost")], "indeterminate")}, timing=True)
def retries(node, case):
    route, replies, expected = case
    node.on(route, *replies)
    equal(node.connect(sessions=False).begin(CALLS[route][0], **CALLS[route][1]).outcome(), expected)
    equal((len(node.seen(route)), len(node.distinct(route, "idempotency_key"))), (len(replies), 1))


@rule("Work without a session", "A wait for a lock that ends with a temporary limit is retried")
def limited_wait(node):
    node.on(LOCK, stream(then=lambda request: request.end(problem("limit", retry_after=1))), refuse("held"))
    with fails("held"):
        node.connect(sessions=False).lock(name="x")


@rule("Work without a session", "A lock that does not wait is not retried until the timeout", slow=True, timing=True)
def no_wait(node):
    node.on(LOCK, refuse("no_quorum", retry_after=3))
    with fails("no_quorum"):
        node.connect(sessions=False).lock(name="x", wait=0)


@rule("Work without a session", "A hold reports the validity that is left from its latest line")
def time_left(node: ScriptedNode) -> None:
    node.on(LOCK, stream(held_line(valid_ms=300_000), valid_ms=300_000))
    assert 200_000 < node.connect(sessions=False).lock(name="x").valid_ms() <= 300_000


@rule("Work without a session", "Closing the client ends a wait for a lock")
def closed_wait(node):
    node.on(LOCK, stream({"type": "waiting"}))
    client = node.connect(sessions=False)
    locking = client.begin("lock", name="x")
    node.wait(LOCK)
    client.close()
    assert locking.outcome() in CLOSED


@rule("Work without a session", "A grant counts from the time at which the node wrote it", {"expired": 0, "delayed": 0.3})
def late_grant(node, delay):
    late = stream(held_line("1", int(delay * 500)))
    node.on(LOCK, lambda request: threading.Timer(delay, late, [request]).start(), stream({"type": "unknown"}, held_line()))
    equal((node.connect(sessions=False).lock(name="x").fence, node.seen(LOCK)[0].beats), (FENCE, "true"))


@rule("Work without a session", "A lock is lost for good when its validity ends or its stream is silent", {
    "expired": stream(held_line(valid_ms=2000), valid_ms=2000), "silent": stream(held_line(), then=hold)}, slow=True, timing=True)
def lost_lock(node, grant):
    node.on(LOCK, grant)
    client = node.connect(sessions=False)
    held = client.lock(name="x")
    held.await_lost()
    node.seen(LOCK)[-1].say({"type": "beat", "valid_ms": FOREVER_MS, "at_ms": 1})
    client.get(key="k")  # By now, the library has read that line.
    equal((held.held(), held.begin("release", strict=True).outcome()), (False, "lock_lost"))
    node.wait_closed(node.seen(LOCK)[-1])


@rule("Work without a session", "Work stops when its validity ends, and does not start after that", slow=True, timing=True)
def expired_work(node):
    valid = work_line(10_000, **delivery("w.2"))
    node.on("POST work/queues", stream(READY, work_line(0, **delivery("w.1")), valid, valid_ms=10_000), stream(READY, valid, valid_ms=10_000))
    task = node.connect(sessions=False).work(name="q", concurrency=2).take()
    task.await_stop()
    task.finish(outcome="done")
    equal(task.message, "w.2")


# TypeScript first retries the result on up to 30 connections.
@rule("Work without a session", "A worker closes its stream if its last ticket reaches another node", unsupported=("TypeScript",))
def foreign_ticket(node):
    node.on("POST work/jobs", stream(READY))
    node.on("POST results", refuse("lock_lost"))
    node.connect(sessions=False).runner(name="r").close()
    node.wait_closed(node.wait("POST work/jobs"))
    equal(list(node.results()), ["w.0"])
