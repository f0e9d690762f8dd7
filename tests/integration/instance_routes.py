"""The routes that name application instances, and their caches. api_routes.py runs these checks on two nodes."""

from nodes import check, eventually, same
from session_routes import session


def reports(a, b, cli):
    me = session(a, application="shop", instance="web-7", named=True)
    me.write(a.must, "POST", "session/locks/i.lead", permits=1)
    same("a leader is an instance", b("GET", "elections/i.lead").body.get("instance"), "shop/web-7")
    for where, locks in (("list", b("GET", "locks").body["items"]), ("overview", b("GET", "cluster").body["locks"]["shown"])):
        same(f"the {where} names the holder", [x["holders"][0].get("instance") for x in locks if x["name"] == "i.lead"], ["shop/web-7"])
    check("so does the CLI", "shop/web-7" in cli("lock", "list"))

    me.write(a.must, "PUT", "session/runners/i.runner")
    a.must("PUT", "jobs/i.job", {"runner": "i.runner", "at": "2099-01-01T00:00:00Z"})
    a.must("POST", "runs/i.job")
    run, = me.poll_until(a, lambda s: s["work"])
    same("a job names its running instance", b("GET", "jobs/i.job").body.get("instance"), "shop/web-7")
    me.write(a.must, "POST", "session/runs", {"ticket": run["ticket"], "job": "i.job", "what": "done"})

    last, = a("POST", "journals/i.log", "x").body["ids"]
    me.write(a.must, "POST", "session/cursors/i.log")
    me.write(a.must, "PUT", "session/cursors/i.log", position=last)
    me.close(a.must)
    same("the history outlives the session", [r.get("instance") for r in b("GET", "runs/i.job").body["items"]], ["shop/web-7"])
    check("the CLI shows it", "shop/web-7" in cli("job", "history", "i.job"))
    same("a cursor can be read without a session", b("GET", "instance-cursors/i.log", instance="shop/web-7").body["position"], last)
    same("and so can the instance's state", b("GET", "instances/shop/web-7").body, {"passive": False, "node_active": True})
    a.must("DELETE", "jobs/i.job")

    heard = b("GET", "messages/i.news")
    heard.line(beats=True)
    a.must("POST", "messages/i.news", "hello", instance="shop/web-7")
    line = heard.line()
    same("a message names its instance beside its node", [line["sender"], line.get("instance")], ["a", "shop/web-7"])
    heard.close()
    same("an instance needs its application", a("POST", "messages/i.news", "", instance="web-7").code, "bad_name")
    same("a node without plugins has an empty set", a("GET", "plugins").body["sets"][0], {"plugins": {}, "nodes": ["a"]})


def caches(a, b):
    def poll(node, max_entries, lease=None):
        leases = [{k: lease[k] for k in ("lease", "position")}] if lease and lease.get("lease") else []
        return node("POST", "leases/caches", {"caches": [{"name": "i.cache", "leases": leases, "settings": {"max_entries": max_entries}}]}).body["items"][0]

    def differences(node):
        return [e["node"] for e in node("GET", "events").body["items"] if e["kind"] == "cache.settings_differ"]

    held = {}

    def renew(*clients):
        for client in clients:
            held[client] = poll(*client, held.get(client))
        return True

    check("clients of two nodes with other settings cause an event", eventually(lambda: renew((a, 5), (b, 9)) and "b" in differences(a)))
    check("so do two clients of one node", eventually(lambda: renew((a, 5), (a, 6)) and "a" in differences(a)))

    def copied():
        renew((b, 9))
        a.must("PUT", "caches/i.cache", b"\xff", key="k", schema=3)
        return renew((b, 9)) and {"key": "k", "schema": 3, "value_hex": "ff"} in held[b, 9]["invalidated"]

    check("a copy reaches the client of another node", eventually(copied))
