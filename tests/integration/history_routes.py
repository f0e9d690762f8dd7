"""The routes for an entry's attempts and history, and for consistent key listings. api_routes.py runs these checks on two nodes."""

from nodes import check, same
from session_routes import session


def attempts(a, b, cli):
    entry, = a("POST", "queues/flaky", "m", attempts=2).body["ids"]
    same("an entry has no history at first", [b("GET", "entry/flaky", id=entry).body[k] for k in ("attempts", "history", "failure")], [2, [], None])
    same("it needs at least one attempt", a("POST", "queues/flaky", "m", attempts=0).code, "bad_argument")
    failure = {"type": "TypeError", "message": "fetch failed", "stack": "at send\n\x1b[2Jat main",
               "causes": [{"type": "Error", "message": "ECONNREFUSED", "stack": ""}]}
    worker, seen = session(a, application="shop", instance="w1"), []
    worker.write(a.must, "PUT", "session/queues/flaky", concurrency=1)
    for outcome in ({"what": "postpone"}, {"what": "retry", "failure": {"stack": "€" * 9000}}, {"what": "retry", "failure": failure}):
        delivery, = worker.poll_until(b, lambda s: s["work"])
        seen.append([delivery["entry"][k] for k in ("attempt", "postponements")])
        worker.write(a.must, "POST", "session/entries/flaky", {"results": [{"ticket": delivery["ticket"], "message": "no", "pause_ms": 0, **outcome}]})
    worker.close(a.must)
    same("a postponement uses no attempt", seen, [[1, 0], [1, 1], [2, 1]])
    dead = b("GET", "entry/flaky", id=entry).body
    same("the dead letter has its failure", [dead["state"], dead["error"], dead["failure"]], ["dead", "no", failure])
    same("its history names each attempt", [[h["attempt"], h["outcome"], h["worker"]] for h in dead["history"]],
         [[1, "failed", "shop/w1"], [2, "failed", "shop/w1"]])
    same("a long stack is cut at a character", dead["history"][0]["failure"]["stack"], "€" * (8192 // 3))
    text = cli("queue", "entry", "flaky", str(entry))
    check("the CLI shows both, harmlessly",
          all(part in text for part in ("shop/w1", "attempt 2 raised TypeError: fetch failed\nat send\n", "caused by Error: ECONNREFUSED"))
          and "\x1b" not in text, text)
    a.must("DELETE", "queues/flaky")


def existence(a, b):
    increment = {"if": [{"key": "exists/n", "exists": True}], "then": [{"op": "add", "key": "exists/n"}]}
    same("a missing key fails the condition", [a("POST", "transactions", increment).body[k] for k in ("code", "revision")], ["other_revision", 0])
    a.must("PUT", "values/exists/n", "4")
    same("any revision meets it", [n("POST", "transactions", increment).body["result"] for n in (a, b)], [5, 6])
    same("its opposite requires a missing key", a("POST", "transactions", {**increment, "if": [{"key": "exists/n", "exists": False}]}).code, "other_revision")


def views(a, b):
    def write(value):
        a.must("POST", "transactions", {"then": [{"op": "put", "key": f"view/{i}", "value": value} for i in range(3)]})

    write("old")
    first = b("GET", "values", prefix="view/", view="new", limit=2).body
    write("new")
    rest = {"prefix": "view/", "view": first["view"], "after": first["next"]}
    same("a view belongs to its node", a("GET", "values", **rest).code, "retention_gap")
    last = b("GET", "values", **rest).body
    same("its pages show one revision", [[v["value"] for v in first["items"] + last["items"]], last["revision"], "view" in last],
         [["old"] * 3, first["revision"], False])
    for _ in range(40):
        rest["view"] = b("GET", "values", prefix="view/", view="new", limit=1).body["view"]
        b.must("DELETE", "views", view=rest["view"])
    same("a closed view is gone, and frees its place", b("GET", "values", **rest).code, "retention_gap")
