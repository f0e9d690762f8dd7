#!/usr/bin/env python3
"""`coterie cluster verify` finds a replica that is silently wrong or unreadable, changes nothing, and advises a repair that works."""

import json
import random
import urllib.request

from bit_rot import flip, tables
from nodes import check, cluster, eventually, finish, same, workspace
from ports import free_ports


def verify(c, node="a"):
    status, out, _ = c.run(node, "cluster", "verify", "--json")
    return status, {m["name"]: m["result"] for m in json.loads(out)["members"]}


def suspects(c, node):
    return [name for x in c.json(node, "status")["conditions"] if x["code"] == "replicas_differ" for name in x["subjects"]]


def rejoin(c, node):
    c.must(node, "leave")
    c.nodes[node].wait()
    c.start(node, "--rejoin")
    c.all_ready()
    eventually(lambda: c.json("a", "status")["may_fail"] == 1)


def run(c):
    http = f"127.0.0.1:{free_ports(1)[0]}"
    c.start("a", "--http", http)
    c.start("b")
    c.start("c")
    c.all_ready()
    draw = random.Random(1)
    c.must("a", "journal", "append", "orders", "t", "-", text="".join(draw.randbytes(1_000).hex() + "\n" for _ in range(300)))
    rejoin(c, "c")  # A node that has received a snapshot has its data in a table.
    all_equal = (0, dict.fromkeys("abc", "equal"))
    same("healthy replicas are equal", verify(c), all_equal)

    c.stop("c")
    same("a stopped member is not compared", verify(c), (1, {"a": "equal", "b": "equal", "c": "not_compared"}))
    same("which is no difference", suspects(c, "a"), [])

    table = tables(c.folder / "c")[-1]
    flip(table, table.stat().st_size // 2)
    c.start("c")
    c.all_ready()
    c.wait(3)
    status, out, _ = c.run("b", "cluster", "verify")
    check("a damaged replica is different", status == 1 and "2 equal, 1 different, 0 not compared" in out and "--rejoin" in out, out)
    check("every node has the condition", eventually(lambda: all(suspects(c, n) == ["c"] for n in "abc")))
    metrics = urllib.request.urlopen(f"http://{http}/metrics").read().decode()
    check("the metrics have it", 'coterie_conditions{code="replicas_differ",severity="critical"} 1\n' in metrics)
    check("its log names the file", eventually(lambda: table.name in (c.folder / "c.log").read_text()))
    c.must("c", "kv", "put", "still", "working")
    check("it still counts as a voter", eventually(lambda: c.json("a", "status")["may_fail"] == 1))
    same("others may still be replaced", c.run("b", "status", "--replaceable", "--wait", "60s")[0], 0)

    c.must("a", "cluster", "snapshot", "--stale", str(c.folder / "a.snapshot"))
    c.must("a", "cluster", "transfer", "a")
    rejoin(c, "c")
    same("the repair makes it equal", verify(c), all_equal)
    check("which ends the condition", eventually(lambda: not any(suspects(c, n) for n in "abc")))


with workspace() as folder:
    nodes = cluster(folder)
    try:
        run(nodes)
    finally:
        nodes.end()
finish()
