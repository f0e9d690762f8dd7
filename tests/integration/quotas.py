#!/usr/bin/env python3
"""Quotas through the CLI, the HTTP API and the metrics, and the store's quotas after a restore."""

from api import door, monitoring
from nodes import check, cluster, finish, free_ports, same, workspace


def quotas(document):
    return {q["name"]: (q["used"], q["max"]) for q in document}


def shown(c, port):
    for key in "xyz":
        c.must("a", "kv", "put", key, "12345")
    for queue, capacity, entries in [("large", 100, 3), ("small", 4, 2)]:
        c.must("a", "queue", "set", queue, "--max-entries", str(capacity))
        for _ in range(entries):
            c.must("a", "queue", "add", queue, "type", "message")
    listed = quotas(c.json("a", "cluster", "quotas"))
    same("the store has its usage and the default quotas", (listed["kv_keys"], listed["kv_bytes"]), ((3, 2_000_000), (15, 8 << 30)))
    same("the fullest queue is not the longest", (listed["queues"], listed["queue_entries"]), ((2, 1_000), (2, 4)))
    rows = [line.split()[:3] for line in c.must("a", "status", "--verbose").splitlines()]
    metrics = monitoring(port, "/metrics")[1].splitlines()
    values = {name: float(value) for name, value in (line.split() for line in metrics if line.startswith("coterie_quota_"))}
    for name, (used, most) in listed.items():
        check(f"status --verbose has {name}", [name, str(used), str(most)] in rows, rows)
        same(f"the metrics have {name}", [values.get(f'coterie_quota_{part}{{quota="{name}"}}') for part in ("used", "max")], [used, most])


def changed(c):
    for options, message in [(["--max-kv-keys", "10000001"], "between 1 and 10000000 keys"), (["--max-kv-keys", "0"], "between 1 and"),
                             (["--max-kv-bytes", "41GiB"], "between 1 and 42949672960 bytes"), (["--max-kv-keys", "2"], "already has 3 keys"),
                             (["--max-kv-keys", ""], "must not be empty"), (["--max-kv-bytes", ""], "--max-kv-bytes")]:
        status, _, errors = c.run("a", "cluster", "quotas", *options)
        check(f"{' '.join(options)} is refused", status != 0 and message in errors, (status, errors))
    listed = quotas(c.json("a", "cluster", "quotas", "--max-kv-keys", "10000000", "--max-kv-bytes", "40GiB"))
    same("both rise to five times the default", (listed["kv_keys"], listed["kv_bytes"]), ((3, 10_000_000), (15, 40 << 30)))
    api = door(c.folder / "a" / "api.sock")
    listed = quotas(api.must("PATCH", "cluster", {"max_kv_keys": 3}).body["quotas"])
    same("HTTP changes only the one that it names", (listed["kv_keys"], listed["kv_bytes"]), ((3, 3), (15, 40 << 30)))
    same("HTTP refuses 0", api("PATCH", "cluster", {"max_kv_bytes": 0}).code, "bad_argument")
    status, _, errors = c.run("a", "kv", "put", "fourth", "v")
    check("a key beyond the quota is refused with the remedy", status != 0 and "cluster quotas" in errors, (status, errors))


def permissions(c, port):
    def with_token(name, **order):
        return door(port, door(c.folder / "a" / "api.sock").must("POST", f"tokens/{name}", order).body["token"])

    writer = with_token("writer", role="write")
    same("only an operator sets a quota", writer("PATCH", "cluster", {"max_kv_keys": 9}).status, 403)
    same("any role sees them", quotas(writer.must("GET", "status").body["quotas"])["kv_keys"], (3, 3))
    same("a token with prefixes sees none", with_token("tenant", role="read", names=["shop"]).must("GET", "status").body["quotas"], [])


def restored(c):
    file = str(c.folder / "snapshot")
    c.must("a", "cluster", "snapshot", file)
    c.stop("a")
    c.ports["b"] = free_ports(1)[0]
    c.seeds = f"127.0.0.1:{c.ports['b']}"
    c.must("b", "cluster", "restore", file, "--data", str(c.folder / "b"), "--name", "b", "--bind", c.seeds)
    c.start("b")
    c.all_ready("b")
    listed = quotas(c.json("b", "cluster", "quotas"))
    same("a restore keeps the quotas", (listed["kv_keys"], listed["kv_bytes"]), ((3, 3), (15, 40 << 30)))


with workspace() as folder:
    nodes = cluster(folder, names="a")
    http_port, api_port = free_ports(2)
    try:
        nodes.start("a", "--bootstrap", "single", "--http", f"127.0.0.1:{http_port}", "--api", f"127.0.0.1:{api_port}")
        nodes.all_ready("a")
        shown(nodes, http_port)
        changed(nodes)
        permissions(nodes, api_port)
        restored(nodes)
    finally:
        nodes.end()
finish()
