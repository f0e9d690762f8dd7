"""The routes of docs/reference/session-protocol.md. api_routes.py runs these checks, alternating between two nodes."""

import secrets

from api import door
from nodes import check, eventually, same


class session:
    def __init__(self, node, **fields):
        self.opened = node.must("POST", "sessions", {"key": secrets.token_hex(16), "ttl_ms": 600_000, **fields}).body
        self.header, self.seq, self.state = {"Coterie-Session": self.opened["handle"]}, 0, {"index": 0, "tickets": []}

    def repeat(self, node, method, path, body=None, **options):
        return node(method, path, body, {**self.header, "Coterie-Sequence": f"{self.seq} {self.seq - 1} 0"}, **options)

    def write(self, *arguments, **options):
        self.seq += 1
        return self.repeat(*arguments, **options)

    def renew(self, node):
        return node.with_quorum("POST", "session/renew", {}, self.header)

    def poll(self, node):
        body = {"after": self.state["index"], "known": self.state["tickets"], "wait_ms": 1000}
        got = eventually(lambda: node("POST", "session/poll", body, self.header), lambda got: got.code not in ("no_quorum", "unavailable"))
        assert got.status == 200, got
        self.state = got.body
        return self.state

    def poll_until(self, node, condition):
        assert (renewal := self.renew(node)).status == 200, renewal
        return condition(eventually(lambda: self.poll(node), condition))

    def close(self, node):
        return node("POST", "session/close", {"started": []}, self.header)


def writes_and_locks(a, b):
    first, second = session(a), session(b)
    add = ("POST", "transactions", {"then": [{"op": "add", "key": "session/count"}]})
    responses = [first.write(a, *add), first.repeat(b, *add), first.write(b, *add)]
    same("a write that is retried at another node counts once", [r.body["result"] for r in responses], [1, 1, 2])
    fence = first.write(a, "POST", "session/locks/s.lock").body["fence"]
    same("any node renews, and lists the lock", first.renew(b).body["locks"], [{"request": first.seq, "fence": fence}])
    refused = second.write(b, "POST", "session/locks/s.lock", **{"try": True})
    same("a committed refusal has the index", [refused.code, "Coterie-Index" in refused.headers], ["held", True])
    same("a second request waits", second.write(b, "POST", "session/locks/s.lock").body, {"fence": None})
    same("the lock lists that waiter", [(w["node"], w["shared"]) for w in a("GET", "locks/s.lock").body["waiting"]], [("b", False)])
    same("the lock is released at another node", first.write(b, "DELETE", "session/locks/s.lock", request=first.seq).body, {"released": True})
    check("the waiter learns of its grant", int(second.poll_until(a, lambda s: s["locks"][0]["fence"])) > int(fence))
    second.write(a.must, "PUT", "values/session/alive", "1", ephemeral=True)
    same("an ephemeral key ends with its session", [b("GET", "values/session/alive").status, second.close(b).status, a("GET", "values/session/alive").status],
         [200, 204, 404])
    same("a closed session is not renewed", second.renew(a).code, "session_ended")
    guessed = {"Coterie-Session": f"{first.opened['id']}.{'0' * 32}"}
    same("the public id alone gives no access", a.with_quorum("POST", "session/renew", {}, guessed).code, "session_ended")
    same("a revoked session is not renewed", [b("DELETE", f"sessions/{first.opened['id']}").status, first.renew(b).code], [204, "session_ended"])


def deliveries(a, b):
    worker, large = session(a), "x" * 500_000
    b.must("POST", "queues/session-mail", large)
    worker.write(a.must, "PUT", "session/queues/session-mail", concurrency=1)
    delivery, = worker.poll_until(b, lambda s: s["work"])
    check("a large entry is delivered by another node", delivery["entry"]["message"] == large)
    worker.write(a.must, "POST", "session/entries/session-mail", {"results": [{"ticket": delivery["ticket"], "what": "done"}]})
    same("its result is committed", b("GET", "queues/session-mail").body["totals"]["done"], 1)

    worker.write(b.must, "PUT", "session/runners/s.runner")
    a.must("PUT", "jobs/s.job", {"runner": "s.runner", "at": "2099-01-01T00:00:00Z"})
    a.must("POST", "runs/s.job")
    delivery, = worker.poll_until(a, lambda s: s["work"])
    b.must("DELETE", "runs/s.job")
    same("a renewal reports a cancelled run", worker.renew(a).body["stop"], [delivery["ticket"]])
    worker.write(b.must, "POST", "session/runs", {"ticket": delivery["ticket"], "job": "s.job", "what": "reject", "stopped": True})
    same("the run is recorded", [r["outcome"] for r in a("GET", "runs/s.job").body["items"]], ["aborted"])
    worker.write(a.must, "DELETE", "session/runners/s.runner")
    same("the runner is unregistered", b("POST", "runs/s.job").code, "no_runner")
    worker.close(a.must)


def instances(a, b):
    watch = b("GET", "instances", application="wiki", watch=True)
    same("a watch starts with the current list", watch.line()["items"], [])
    names = {"application": "wiki", "instance": "one", "named": True}
    one = session(a, address="10.0.0.1:80", **names)
    same("it reports a new instance", [(i["instance"], i["address"]) for i in watch.line()["items"]], [("one", "10.0.0.1:80")])
    last, = a("POST", "journals/s.pages", "page").body["ids"]
    same("a new cursor starts at 0", one.write(a, "POST", "session/cursors/s.pages").body["position"], 0)
    one.write(b.must, "PUT", "session/cursors/s.pages", position="now")
    b.must("PATCH", "instances/wiki/one", {"passive": True})
    one.close(a.must)
    again = session(b, **names)
    same("the cursor and the passive state outlive the session",
         [a("GET", "session/cursors/s.pages", None, again.header).body["position"], again.write(a, "POST", "session/locks/s.x").code], [last, "passive"])
    again.write(a.must, "PATCH", "session", {"passive": False})
    same("an instance activates itself", [i["state"] for i in b("GET", "instances", application="wiki").body["items"]], ["active"])
    again.close(b.must)
    watch.close()


def without_a_session(a, b):
    listener = a("GET", "messages/s.news", client="me", remote=True)
    listener.line(beats=True)
    for sender in ("me", "neighbour"):
        a.must("POST", "messages/s.news", sender, client=sender)
    same("only the client's own message is omitted", [listener.line()["type"], listener.line()["body"]], ["omitted", "neighbour"])
    listener.close()

    def invalidations(cache, held, change, **options):
        got = a.with_quorum("POST", f"leases/caches/{cache}", {"leases": held, **options}).body
        held[:] = [{"lease": got["lease"], "position": got["position"]}] if got["lease"] else []
        if not got["invalidated"]:
            change()
        return got["invalidated"]

    leases, near = [], []
    removed = eventually(lambda: invalidations("s.users", leases, lambda: b.must("DELETE", "caches/s.users", key="ann")))
    same("a cache lease brings invalidations", removed[0], {"key": "ann"})
    written = eventually(lambda: invalidations("s.near", near, lambda: b.must("PUT", "values/s.near/code", "2"), prefix="s.near/"))
    same("with a prefix, it brings the keys that have changed", written[0], {"key": "s.near/code"})
    polls = [{"name": "s.idle"}, {"name": ""}, {"name": "s.users", "leases": leases, "release": True}]
    idle, invalid, released = a("POST", "leases/caches", {"caches": polls}).body["items"]
    same("one poll serves several caches", [idle["reset"], invalid["error"]["code"], released["lease"]], [True, "bad_name", None])

    held = {"s.idle": [], "s.busy": []}

    def poll(continuation, *names):
        body = a("POST", "leases/caches", {"caches": [{"name": name, "leases": held.get(name, [])} for name in names]},
                 {"Coterie-Continuation": continuation}).body
        for name, item in zip([item["name"] for item in body["items"] if "name" in item] or names, body["items"]):
            held[name] = [{"lease": item["lease"], "position": item["position"]}] if item.get("lease") else []
        return body

    def partial_response():
        b.must("DELETE", "caches/s.busy", key="k")
        body = poll("0", "s.idle", "", "s.busy")
        return "continuation" in body and [item["name"] for item in body["items"]] == ["", "s.busy"] and body

    def rest():
        return [item["name"] for item in poll(eventually(partial_response)["continuation"])["items"]]

    check("news is sent for its cache alone, and the node keeps the other polls", eventually(rest, ["s.idle"].__eq__))
    unknown = poll("12345", "s.busy")
    same("an unknown continuation keeps nothing", [[item["name"] for item in unknown["items"]], "continuation" in unknown], [["s.busy"], False])
    same("a malformed one is refused", a("POST", "leases/caches", {"caches": []}, {"Coterie-Continuation": "next"}).code, "bad_argument")
    same("the node names its directories", a("GET", "directories").body, {"data": str(a.at.parent), "shared": None})
    same("it computes a schedule", a("POST", "schedule", {"cron": "30 2 * * *", "from": "2030-01-01T03:00:00Z", "count": 2}).body["times"],
         ["2030-01-02T02:30:00Z", "2030-01-03T02:30:00Z"])
    for cron, warns in (("0 0 9 ? * 2", True), ("0 0 9 ? * MON", False), ("0 9 * * 1", False)):
        times = a("POST", "schedule", {"cron": cron, "from": "2030-01-01T03:00:00Z"}).body
        job = a("PUT", "jobs/s.weekly", {"runner": "s.runner", "cron": cron}).body
        same(f"'{cron}' means Monday, and warns only of a number beside ?", [times["times"], "warning" in times, job.get("warning")],
             [["2030-01-07T09:00:00Z"], warns, times.get("warning")])
    a.must("DELETE", "jobs/s.weekly")


def tokens(a, port):
    mine, other = (door(port, a("POST", f"tokens/{name}", {"role": "write", "names": ["shop"]}).body["token"]) for name in ("mine", "other"))
    own = session(mine, application="shop")
    same("only the opening token can use a session", [own.renew(mine).status, own.renew(other).code], [200, "session_ended"])
    same("a token's prefixes limit the application name", mine("POST", "sessions", {"key": "a" * 32, "application": "wiki"}).code, "not_allowed")
    outside = {"name": "shop.near", "prefix": "wiki"}
    same("and what a cache may follow", [mine("POST", "leases/caches/shop.near", {"prefix": ""}).code,
                                         mine("POST", "leases/caches", {"caches": [outside]}).body["items"][0]["error"]["code"]], ["not_allowed"] * 2)
    victim, namesake = session(a, instance="web", named=True), session(other, instance="web")
    namesake.write(other.must, "PATCH", "session", {"passive": True})
    same("an unnamed session passivates only itself", [victim.renew(a).body["active"], namesake.renew(other).body["active"]], [True, False])
    same("a token cannot pose as an instance of the default application",
         sorted(i["instance"] for i in a("GET", "instances", application="default").body["items"] if i["instance"].endswith("web")), ["other:web", "web"])
    same("nor advertise an address there", other("POST", "sessions", {"key": "b" * 32, "address": "evil:80"}).code, "not_allowed")
    a.must("PUT", "jobs/payroll", {"runner": "payroll", "every_ms": 3_600_000})
    refusals = [own.write(mine, "POST", "session/runs", {"ticket": "0.1", "job": job, "what": "done"}).body for job in ("payroll", "absent")]
    check("a run's report does not reveal which jobs exist", refusals[0] == refusals[1] and refusals[0]["code"] == "not_found", refusals)
    a.must("DELETE", "jobs/payroll")
    for name in ("mine", "other"):
        a.must("DELETE", f"tokens/{name}")
    same("removing the token revokes its sessions", [i["state"] for i in a("GET", "instances", application="shop").body["items"]], ["revoked"])


def required_inputs(a, b):
    same("a node with a quorum admits a request that requires one", b.with_quorum("GET", "status", None, {"Coterie-Require-Quorum": "true"}).status, 200)
    own, accepted = session(a), []
    for path, methods in door.described.document["paths"].items():
        for method, operation in methods.items():
            names = {p["name"] for p in operation["parameters"] if p.get("required")} - {"name"}
            if names - {"Coterie-Session", "Coterie-Sequence"} or operation.get("requestBody", {}).get("required"):
                request = (a, method.upper(), path.removeprefix("/v1/").replace("{name}", "x/y" if "instances" in path else "x"))
                if (own.write(*request) if "Coterie-Session" in names else a(*request[1:])).code != "bad_argument":
                    accepted.append(operation["operationId"])
    same("the inputs that OpenAPI marks as required are required", accepted, [])
    own.close(a.must)


def check_all(a, b, port_of_a):
    for part in (writes_and_locks, deliveries, instances, without_a_session, required_inputs):
        part(a, b)
    tokens(a, port_of_a)
