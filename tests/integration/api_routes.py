#!/usr/bin/env python3
"""Each route of the HTTP API does what the OpenAPI document says, on three nodes; and the reference is made from that."""

import json
import pathlib
import subprocess
import sys
import threading

import history_routes
import instance_routes
import session_routes
from api import door
from nodes import LONG_TIMERS, TIMING, check, cluster, eventually, finish, same, workspace
from ports import free_ports

ROOT = pathlib.Path(__file__).resolve().parents[2]
CHUNKED = {"Transfer-Encoding": "chunked"}


def some(line, *keys):
    return [line.get(k) for k in keys]


def renewal(a):
    """The node has the default TTL of 5 s."""
    held = a("POST", "locks/renewed")
    first, second = held.line(), held.line(beats=True)
    check("a lock is valid for a second less than the TTL", 0 < first["valid_ms"] <= 4000, first)
    check("it is renewed", second["at_ms"] + second["valid_ms"] > first["at_ms"] + first["valid_ms"], (first, second))


def locks(a, b):
    held = a("POST", "locks/shop/deploy", label="blue")
    first = held.line()
    check("a lock is owned with the first line", first["type"] == "held" and 0 < first["valid_ms"] <= 59_000, first)
    check("another node shows its owner",
          eventually(lambda: b("GET", "locks/shop/deploy").body["holders"] == [{"node": "a", "fence": first["fence"], "label": "blue"}]))
    same("trying it fails", b.with_quorum("POST", "locks/shop/deploy", wait_ms=0).code, "held")
    last = eventually(lambda: b.must("POST", "locks/shop/deploy", wait_ms=50, beats=True).line(), lambda line: line["error"]["code"] != "no_quorum")
    same("with beats that is the last line", last["error"]["code"], "held")
    guard = {"lock": "shop/deploy", "fence": first["fence"]}
    same("its fence guards a change", b("PUT", "values/guarded", "1", **guard).status, 200)
    waits = b("POST", "locks/shop/deploy", beats=True, label="green")
    check("a lock shows its waiters",
          eventually(lambda: a("GET", "locks/shop/deploy").body.get("waiting") == [{"node": "b", "label": "green", "shared": False}]))
    held.close()
    second = waits.line()
    check("closing gives it to the next", int(second["fence"]) > int(first["fence"]), second)
    same("the old fence guards nothing", b("PUT", "values/guarded", "2", **guard).code, "lock_lost")
    same("DELETE frees it, and ends its stream", [b("DELETE", "locks/shop/deploy", fence=second["fence"]).status, waits.line(), waits.line()],
         [204, {"type": "end", "error": None}, None])
    held = a.must("POST", "locks/shop/deploy", wait_ms=30_000)
    b.must("DELETE", "locks/shop/deploy", fence=held.line()["fence"])
    same("an operator takes it away from another node", held.line()["error"]["code"], "lock_lost")

    permits = [n("POST", "locks/slots", permits=2) for n in (a, b)]
    same("a semaphore has its permits", [p.line()["type"] for p in permits] + [a.with_quorum("POST", "locks/slots", permits=2, wait_ms=0).code],
         ["held", "held", "held"])
    odd = a("POST", "locks/", name="../a//b?c%", shared=True)
    page = a("GET", "locks", limit=1).body
    same("the query carries any name, and lists have pages", [page["items"][0]["name"], page["items"][0]["mode"], page["next"]],
         ["../a//b?c%", "shared", "../a//b?c%"])
    check("the next page goes on", "slots" in [x["name"] for x in a("GET", "locks", after=page["next"], stale=True).body["items"]])
    for x in (odd, *permits):
        x.close()

    delayed = a("POST", "locks/slow", delay_ms=60_000)
    delayed.line()
    delayed.close()
    same("a lock with a delay outlasts its request", b.with_quorum("POST", "locks/slow", wait_ms=300).code, "held")


def elections(a, b):
    news = b("GET", "elections/mail", watch=True)
    same("nobody leads", news.line()["leader"], {"name": "mail", "node": None})
    term = a("POST", "elections/mail", "http://a:8080\n")
    fence = term.line()["fence"]
    same("who watches hears who leads", some(news.line()["leader"], "node", "label", "fence"), ["a", "http://a:8080", fence])
    follower = b("POST", "elections/mail", beats=True)
    term.close()
    same("the next candidate follows", [follower.line()["type"], a("GET", "elections/mail").body["node"]], ["leading", "b"])
    follower.close()


def values(a, b):
    same("a key that is not there", [a("GET", "values/v/x").code, a("DELETE", "values/v/x").code], ["not_found"] * 2)
    revision = a("PUT", "values/v/x", b"\xff\x00", {"If-None-Match": "*"}).body["revision"]
    got = b("GET", "values/v/x")
    same("a value is its bytes", [got.body, got.headers["ETag"]], [b"\xff\x00", f'"{revision}"'])
    same("conditions that fail change nothing",
         [some(b(m, "values/v/x", "y" if m == "PUT" else None, h, **o).body, "code", "revision") for m, h, o in
          [("PUT", {"If-None-Match": "*"}, {}), ("PUT", {"If-Match": '"999"'}, {"ttl_ms": 5}), ("DELETE", {"If-Match": "999"}, {})]],
         [["other_revision", revision]] * 3)
    watch = b("GET", "values", prefix="v/", watch=True)
    same("a watch lists first", [watch.line() for _ in range(3)],
         [{"type": "reset"}, {"type": "value", "key": "v/x", "revision": revision, "value_hex": "ff00"}, {"type": "listed", "after": revision}])
    step = {"if": [{"key": "v/x", "revision": revision}],
            "then": [{"op": "put", "key": "v/ä", "value": "€"}, {"op": "remove", "key": "v/x"}, {"op": "add", "key": "v/n", "amount": -3}]}
    done = a("POST", "transactions", step).body
    same("a transaction has one revision", [done["result"], [some(watch.line(), "type", "key", "after") for _ in range(3)]],
         [-3, [["put", "v/n", None], ["removed", "v/x", None], ["put", "v/ä", done["revision"]]]])
    same("again its condition fails", some(a("POST", "transactions", step).body, "code", "key", "revision"), ["other_revision", "v/x", 0])
    put = '"then": [{"op": "put", "key": "v/twice", "value": "{\\"if\\": 1, \\"if\\": 2}"}]'
    unmet = '"if": [{"key": "v/x", "revision": 7}]'
    repeated = [unmet + ', "if": []', unmet + r', "\u0069f": null', '"if": [{"key": "v/x", "revision": 7, "revision": 0}]',
                '"delivery": {"queue": "q", "id": 1, "fence": "1"}, "delivery": null']
    same("a transaction with a repeated field is refused", [a("POST", "transactions", f"{{{part}, {put}}}").code for part in repeated], ["bad_argument"] * 4)
    two_locks = a.raw(b"POST /v1/transactions?lock=l&lock=m&fence=1 HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
    check("so is a repeated lock", "'lock' must be specified only once" in str(two_locks).replace("\\", ""), two_locks)
    same("a name may recur in other objects and in strings", a("POST", "transactions", f"{{{unmet}, {put}}}").code, "other_revision")
    check("bytes after a NUL do no harm", a("POST", "transactions", f"{{{unmet}, {put}}}\0}}}}:").code in ("other_revision", "bad_argument"))
    page = a("GET", "values", prefix="v/", limit=1).body
    same("lists have pages", [page["items"][0]["value"], a("GET", "values", prefix="v/", after=page["next"]).body["items"][0]["value"]], ["-3", "€"])
    a.must("PUT", "values/v/brief", "", ttl_ms=1)
    same("a value ends", [some(watch.line(), "type", "ended") for _ in range(2)], [["put", None], ["removed", True]])
    one = a("GET", "values/v/x", watch=True, after=revision)
    same("a watch goes on from a position, at another node", some(one.line(), "type", "revision"), ["removed", done["revision"]])
    same("from one that the cluster never had it begins anew", a("GET", "values/v/x", watch=True, after=10**12).line(), {"type": "reset"})
    same("DELETE removes", [a("DELETE", "values/v/n").status, a("GET", "values/v/n").code], [200, "not_found"])

    for first in range(0, 2500, 500):
        a.must("POST", "transactions", {"then": [{"op": "put", "key": f"many/{i:04}", "value": "x" * 2000} for i in range(first, first + 500)]})
    slow = b("GET", "values", prefix="many/", watch=True)
    for i in range(8):
        a.must("PUT", "values/many/big", str(i) * 1_000_000)
    seen, line = {}, {}
    while line.get("value", "")[:1] != "7":
        line = slow.line()
        seen = {} if line["type"] == "reset" else seen
        seen[line.get("key")] = None
    same("a reader that is megabytes behind gets all", len(set(seen) - {None}), 2501)


def queues(a, b):
    a.must("PUT", "queues/mail", {"attempts": 2, "pause_ms": 1})
    ids = [n("POST", "queues/mail", "one", {"Idempotency-Key": "k"}, type="letter", priority=9).body["ids"] for n in (a, b)]
    same("an entry with a key is added once", ids[0], ids[1])
    entries = [{"message": "two", "key": "2"}, {"message": "one", "key": "k"}, {"message": "two", "key": "2"}, {"message": "three", "priority": 0}]
    added = a("POST", "queue-batches/mail", {"entries": entries}, {"Content-Type": "application/json"}).body
    same("a list is plain JSON, and its duplicates are reported", [added["ids"][1:3], added["duplicates"]], [[ids[0][0], added["ids"][0]], [1, 2]])
    same("the queue is shown", [b("GET", "queues/mail").body["length"], [q["name"] for q in b("GET", "queues").body["items"]]], [3, ["mail"]])
    work = b("POST", "work/queues/mail")
    ready, job = work.line(), work.line()
    check("a worker gets the first, with a validity", some(job["entry"], "type", "message") == ["letter", "one"] and job["valid_ms"] > 0, job)
    same("another node takes no result", a("POST", "results", {"ticket": job["ticket"], "what": "done"}).code, "lock_lost")
    same("its own does, once", [b("POST", "results", {"ticket": job["ticket"], "what": "done"}).status for _ in range(2)], [204, 409])
    b.must("POST", "results", {"ticket": work.line()["ticket"], "what": "reject", "message": "no such street"})
    job = work.line()
    b.must("POST", "results", {"ticket": job["ticket"], "what": "retry", "pause_ms": 0})
    job = work.line()
    same("again is another attempt", some(job["entry"], "message", "attempt"), ["three", 2])
    b.must("POST", "results", {"ticket": ready["ticket"], "what": "done"})
    b.must("POST", "results", {"ticket": job["ticket"], "what": "done"})
    same("who wants no more ends with the last result", work.line(), {"type": "end", "error": None})
    aside = a("GET", "aside/mail").body["items"]
    same("what failed is aside", [some(e, "message", "error") for e in aside], [["two", "no such street"]])
    same("it is tried again", a("POST", "aside/mail", id=aside[0]["id"]).body, {"count": 1})
    work = b("POST", "work/queues/mail")
    work.line(), work.line()
    work.close()
    work = a("POST", "work/queues/mail", None, CHUNKED)
    work.line()
    job = work.line()
    same("closing gives back what is not done", job["entry"]["message"], "two")
    for _ in range(2):
        work.send({"ticket": job["ticket"], "what": "done"})
    same("results are lines of the request's body, too", some(work.line(), "type", "ticket"), ["refused", job["ticket"]])
    work.close()
    check("all is done", eventually(lambda: a("GET", "queues/mail").body["totals"]["done"] == 3))
    later = a("POST", "queues/mail", "x", delay_ms=600_000).body["ids"][0]
    same("an entry is removed", [a("DELETE", "aside/mail", id=later).body["count"] for _ in range(2)], [1, 0])
    check("and the queue", eventually(lambda: a("DELETE", "queues/mail").status == 204) and a("GET", "queues/mail").code == "not_found")


def journals(a, b):
    lines = b("GET", "journals/orders", watch=True, after="now")
    same("a journal's stream begins with its position", lines.line(beats=True), {"type": "beat", "after": 0})
    batch = {"entries": [{"message": "1", "type": "made"}, {"message": "2"}]}
    same("the route for one entry refuses batch=true", a("POST", "journals/orders", batch, batch=True).status, 400)
    ids = [n("POST", "journal-batches/orders", batch, {"Idempotency-Key": "k"}).body["ids"] for n in (a, b)]
    same("a batch with a key is appended once", ids[0], ids[1])
    a.must("POST", "journals/orders", "3", type="paid")
    same("its entries come", [some(lines.line()["entry"], "type", "message") for _ in range(3)], [["made", "1"], ["", "2"], ["paid", "3"]])
    page = b("GET", "journals/orders", limit=2).body
    same("pages", [page["next"], [e["message"] for e in b("GET", "journals/orders", after=page["next"]).body["items"]]], [ids[0][1], ["3"]])
    same("a position that the journal never had is a gap", b("GET", "journals/orders", watch=True, after=10**9).line()["type"], "gap")
    work = b("POST", "work/journals/orders", consumer="index", limit=2)
    work.line()
    seen = []
    for result in ({"what": "retry", "pause_ms": 1}, {"what": "done", "upto": ids[0][0]}, {"what": "done"}):
        job = work.line()
        seen.append("".join(e["message"] for e in job["entries"]))
        b.must("POST", "results", {"ticket": job["ticket"], **result})
    work.close()
    a.must("POST", "journals/orders", "4")
    work = b("POST", "work/journals/orders", consumer="index")
    work.line()
    same("a consumer goes on where it was", seen + [work.line()["entries"][0]["message"]], ["12", "12", "23", "4"])
    work.close()
    same("its pending entry is shown and counted",
         [b("GET", "pending/orders", consumer="index").body["items"][0]["message"], b("GET", "cursors/orders", consumer="index").body["count"]], ["4", 1])
    b.must("POST", "cursors/orders", consumer="index")
    same("a reset skips it", [some(c, "name", "count") for c in b("GET", "consumers/orders").body["items"]], [["index", 0]])
    check("the consumer is removed", eventually(lambda: b("DELETE", "consumers/orders", consumer="index").status == 204))
    end = b("GET", "index-feeds/orders").body["rebuild"]["position"]
    same("an index feed's wait ends without entries", b("GET", "index-feeds/orders", after=end, wait_ms=1).body,
         {"items": [], "after": end, "behind": 0, "history": a("GET", "cursors/orders").body["history"]})
    same("the retention is set", a("PATCH", "journals/orders", {"retention_ms": 3_600_000}).status, 204)


def queue_entries(a, b):
    trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
    a.must("PATCH", "queues/pay", {"paused": True, "result_ttl_ms": 3_600_000})
    a.must("PUT", "queues/pay", {"attempts": 2})
    same("options leave the controls alone", some(b("GET", "queues/pay").body["controls"], "paused", "result_ttl_ms"), [True, 3_600_000])
    first, = a("POST", "queues/pay", b"\xff\x00", {"Traceparent": trace, "Tracestate": "a=1"}, binary=True, handler_timeout_ms=600_000).body["ids"]
    second, = a("POST", "queues/pay", "two", {"Idempotency-Key": "k", "Traceparent": "invalid", "Tracestate": "b=2"}).body["ids"]
    page = b("GET", "entries/pay", state="ready", limit=1).body
    same("entries are listed in pages",
         [some(e, "id", "traceparent", "tracestate") for e in page["items"] + a("GET", "entries/pay", after=page["next"]).body["items"]],
         [[first, trace, "a=1"], [second, None, None]])
    same("an entry is cancelled", [a("POST", "entries/pay", action="cancel", id=second).body, b("GET", "entry/pay", id=second).body["state"]],
         [{"count": 1, "next": None}, "cancelled"])
    same("its key is released once", [n("DELETE", "queue-keys/pay", key="k").body["count"] for n in (a, b)], [1, 0])
    work = b("POST", "work/queues/pay")
    work.line()
    a.must("PATCH", "queues/pay", {"paused": False})
    job = work.line()
    same("a delivery has the entry's options", some(job["entry"], "message", "binary", "traceparent", "handler_timeout_ms"), ["ff00", True, trace, 600_000])
    same("the queue shows its worker", a("GET", "queues/pay").body["workers"], [{"name": "b", "concurrency": 1, "active": 1, "stopping": 0}])
    delivery = {"id": first, "fence": job["entry"]["fence"]}
    a.must("PUT", "progress/pay", "40%", **delivery)
    a.must("PUT", "deliveries/pay", handler_timeout_ms=900_000, attempts=7, **delivery)
    same("a worker replaces its entry's options", some(b("GET", "entry/pay", id=first).body, "handler_timeout_ms", "attempts"), [900_000, 7])
    same("a wait that expires returns the current state", some(b("GET", "entry/pay", id=first, wait_ms=1).body, "state", "worker", "progress"),
         ["active", "b", "40%"])
    step = {"then": [], "enqueue": [{"queue": "receipts", "message": "r"}], "append": [{"journal": "ledger", "message": "l"}],
            "delivery": {"queue": "pay", **delivery, "complete": True, "result_hex": "fe"}}
    done = a("POST", "transactions", step).body
    same("a completed delivery is fenced", [a("POST", "transactions", step).code, a("PUT", "progress/pay", "late", **delivery).code], ["lock_lost"] * 2)
    same("a transaction returns the IDs of its entries", [[e["id"] for e in b("GET", path).body["items"]] for path in ("entries/receipts", "journals/ledger")],
         some(done, "enqueued", "appended"))
    b.must("POST", "results", {"ticket": job["ticket"], "what": "reject"})
    same("the transaction decides the result", some(b("GET", "entry/pay", id=first, wait_ms=30_000).body, "state", "result_hex"), ["completed", "fe"])
    work.close()


def talk(a, b):
    here, there, others = a("GET", "messages/hints"), b("GET", "messages/hints"), a("GET", "messages/hints", remote=True)
    for x in (here, there, others):
        x.line(beats=True)
    a.must("POST", "messages/hints", b"\xfe")
    same("a message reaches listeners of all nodes", [some(x.line(), "sender", "body_hex") for x in (here, there)], [["a", "fe"]] * 2)
    b.must("POST", "messages/hints", "far")
    same("or only those of the others", others.line()["body"], "far")

    work = b("POST", "work/questions/ping")
    work.line()

    def reply():
        asked = work.line()
        b.must("POST", "results", {"ticket": asked["ticket"], "what": "done", "message": asked["question"]["body"].upper()})
    threading.Thread(target=reply).start()
    same("a question is answered", [some(x, "node", "result") + [x["body"] == "HEY"] for x in a("POST", "questions/ping", "hey").body["items"]],
         [["a", "nobody", False], ["b", "answered", True], ["c", "nobody", False]])

    cache = b("GET", "caches/pages")
    seen = [cache.line()]
    for options in ({"key": b"\xff"}, {"mark": "space"}, {}):
        a.must("DELETE", "caches/pages", wait=True, **options)
        seen.append(next(x for x in iter(cache.line, None) if x["type"] != "verified"))
    same("a cache is told what to forget", seen,
         [{"type": "reset"}, {"type": "invalidated", "key_hex": "ff"}, {"type": "invalidated", "mark": "space"}, {"type": "reset"}])


def jobs(a, b):
    order = {"runner": "report", "cron": "0 0 3 29 2 ?", "zone": "Europe/Berlin", "params": {"to": ["x", 2], "share": 0.5, "all": True}}
    same("a job is added, and is then there", [a("PUT", "jobs/leap", order).body["changed"] for _ in range(2)], [True, False])
    same("it is not replaced where that is said", a("PUT", "jobs/leap", {**order, "retries": 1}, {"If-None-Match": "*"}).body["changed"], False)
    same("five cron fields are stored in Quartz syntax",
         [a("PUT", "jobs/leap", {**order, "cron": cron}).body["changed"] for cron in ("0 3 29 2 *", "0 0 3 29 FEB ?")], [True, False])
    same("ambiguous fields are refused", some(a("PUT", "jobs/bad", {"runner": "r", "cron": "0 9 1 * 1"}).body, "code", "position"), ["bad_cron", 8])
    same("a wrong expression has its place", some(a("PUT", "jobs/bad", {"runner": "r", "cron": "0 0 25 * * ?"}).body, "code", "position"), ["bad_cron", 4])
    same("it is shown", [some(b("GET", "jobs/leap").body, "zone", "params"), [j["id"] for j in b("GET", "jobs").body["items"]]],
         [["Europe/Berlin", order["params"]], ["leap"]])
    same("it is paused", [a("PATCH", "jobs/leap", {"paused": True}).body["count"], b("GET", "jobs/leap").body["paused"]], [1, True])
    work = b("POST", "work/jobs/report")
    work.line()
    same("a node has one runner of a name", b("POST", "work/jobs/report").code, "exists")

    def run(result, before=None):
        eventually(lambda: a("POST", "runs/leap").status == 202)
        job = work.line()
        if before:
            before()
        b.must("POST", "results", {"ticket": job["ticket"], **result}) if result else work.close()
        eventually(lambda: some(a("GET", "runs/leap", limit=1).body["items"][0], "fence")[0] == job["run"]["fence"] and last()[0])
        return job["run"]["params"]

    def last():
        return some(a("GET", "runs/leap", limit=1).body["items"][0], "outcome", "message")
    same("a run has its parameters, and its result is kept", [run({"what": "done", "message": "3 pages"}), last()], [order["params"], ["success", "3 pages"]])
    same("it printed nothing", a("GET", "output/leap").body["output"], "")
    run({"what": "reject", "message": "asked to"},
        lambda: same("a cancelled run is told", [a("DELETE", "runs/leap").body["count"], work.line()["type"]], [1, "stop"]))
    same("and is aborted", last()[0], "aborted")
    run(None)
    same("one whose runner goes is lost", last(), ["lost", "the runner went away"])
    same("a job is removed", [a("DELETE", "jobs/leap").status, a("GET", "jobs/leap").code], [204, "not_found"])


def the_cluster(nodes, a, b):
    same("the check for rolling restarts has the command's keys", set(a.with_quorum("GET", "replaceable").body), {"replaceable", "may_fail", "why"})
    check("the status has the command's keys", eventually(lambda: set(a("GET", "status").body) == set(nodes.json("a", "status"))))
    same("the members are the command's", [m["name"] for m in a("GET", "members").body["items"]], [m["name"] for m in nodes.json("a", "members")])
    same("the page's document", a("GET", "cluster").body["node"], "a")
    events = a("GET", "events", watch=True, after=a("GET", "events").body["items"][-1]["index"])
    made = b("POST", "tokens/web", {"role": "read", "names": ["shop."], "ends": "2199-01-01T00:00:00Z"}).body
    check("a token is shown once", made.pop("token").startswith("cot_web_") and a("GET", "tokens").body["items"] == [made], made)
    check("events come", any(x["event"]["kind"] == "token.added" for x in iter(events.line, None)))
    same("it is removed", [a("DELETE", "tokens/web").status for _ in range(2)], [204, 404])
    members = a("GET", "members", watch=True)
    same("a watch of members starts with all of them", [m["name"] for m in members.line()["items"]], list("abc"))
    held, worker = b("POST", "locks/busy"), b("POST", "work/queues/idle")
    held.line(), worker.line()
    threading.Thread(target=lambda: (same("a hold hears that its node becomes passive", held.line()["type"], "ending"), held.close())).start()
    same("a node is passivated", b("PATCH", "node", {"active": False, "drain_ms": 0, "tags": {"zone": "x"}}).body["state"], "passive")
    same("it takes no locks, which is safe to repeat", some(b("POST", "locks/busy").body, "code", "repeat"), ["passive", "safe"])
    same("its workers are sent elsewhere", [worker.line()["error"]["code"], b("POST", "work/jobs/r").code], ["passive"] * 2)
    same("and is activated", b("PATCH", "node", {"active": True}).body["state"], "active")
    check("the lead is moved", eventually(lambda: a("PATCH", "cluster", {"leader": "b"}).status == 200 and nodes.leader() == "b"))
    nodes.stop("c")
    check("a member that is gone is removed", eventually(lambda: a("DELETE", "members/c").status == 204))
    for change, name in (("tags_changed", "b"), ("left", "c")):
        check(f"the watch reports {change}", any([x["change"], x["member"]["name"]] == [change, name] for x in iter(members.line, None)))
    members.close()
    same("a code is explained", a("GET", "errors/indeterminate").body["repeat"], "same_key")


def batches(a, b):
    def responses(node, items):
        rest, found = node("POST", "batch", items).body, {}
        while rest:
            head, _, rest = rest.partition(b"\n")
            index, status, size = map(int, head.split(b"\t")[0].split())
            found[index], rest = (status, rest[:size]), rest[size:]
        return [found[i] for i in range(len(found))]

    values = [bytes([i]) * (i * 10) for i in range(255)]
    puts = b"".join(b"PUT /v1/values/batch/%d %d\n%s" % (i, len(v), v) for i, v in enumerate(values))
    same("each write of a batch has its own outcome",
         [status for status, _ in responses(a, puts + b'PUT /v1/values/batch/x 0\tIf-Match: "7"\n')], [200] * 255 + [412])
    check("a batch reads them on another node",
          responses(b, b"".join(b"GET /v1/values/batch/%d 0\n" % i for i in range(255))) == [(200, v) for v in values])


def described(a):
    document = a("GET", "openapi.json").body
    same("each route was called", door.described.uncalled(), [])
    same("each shape was seen, except those that need a network fault",
         set(document["components"]["schemas"]) - door.described.shapes_seen - {"verified_line", "message_gap_line", "broken_link"}, set())
    schemas, paths = document["components"]["schemas"], document["paths"]
    same("revisions have 64 bits", schemas["value"]["properties"]["revision"], {"type": "integer", "format": "int64"})
    same("a job's parameters may have any keys", schemas["job_order"]["properties"]["params"]["additionalProperties"], True)
    after = next(p["schema"] for p in paths["/v1/journals/{name}"]["get"]["parameters"] if p["name"] == "after")
    check("a journal's position can be passed back", schemas["journal_page"]["properties"]["after"] in after["anyOf"], after)
    check("ETag is declared", all("ETag" in o["responses"]["200"]["headers"] for o in paths["/v1/values/{name}"].values()))
    same("the routes for lists take only plain JSON",
         [list(paths[f"/v1/{p}-batches/{{name}}"]["post"]["requestBody"]["content"]) for p in ("queue", "journal")], [["application/json"]] * 2)
    made = subprocess.run([sys.executable, ROOT / "tools/api_reference"], input=json.dumps(document), capture_output=True, text=True, check=True).stdout
    check("the reference is made from it", made == (ROOT / "docs/reference/http-api.md").read_text(), "see tools/api_reference")


def main():
    with workspace() as folder:
        nodes = cluster(folder, timers={} if TIMING else LONG_TIMERS)
        try:
            port, = free_ports(1)
            nodes.start("a", "--api", f"127.0.0.1:{port}")
            for name in "bc":
                nodes.start(name)
            nodes.wait(3)
            nodes.all_ready()
            check("the cluster has its level", eventually(lambda: all(nodes.json(n, "status")["level"] >= 6 for n in "abc")))
            a, b = (door(nodes.folder / n / "api.sock") for n in "ab")
            if TIMING:
                return renewal(a)
            for part in (locks, elections, values, queues, journals, queue_entries, talk, jobs, batches,
                         history_routes.existence, history_routes.views, instance_routes.caches):
                part(a, b)
            session_routes.check_all(a, b, port)
            for part in (history_routes.attempts, instance_routes.reports):
                part(a, b, lambda *words: nodes.must("b", *words))
            the_cluster(nodes, a, b)
            described(a)
        finally:
            nodes.end()


if __name__ == "__main__":
    main()
    finish()
