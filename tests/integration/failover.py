#!/usr/bin/env python3
"""Three nodes form a cluster from seeds, lose their leader, and keep their locks, jobs, journals and cache invalidations right.

usage: COTERIE=path/to/coterie failover.py
"""

import json
import pathlib

from background import background
from nodes import check, cluster, eventually, finish, same, workspace

PRINT_FENCE = ("--", "sh", "-c", "echo $COTERIE_FENCE")
RUNNER = '[runner.record]\ncommand = ["sh", "-c", "echo $COTERIE_SCHEDULED >>\\"$COTERIE_PARAM_file\\""]\n'


def process(c, name):
    return [json.loads(line)["message"] for line in c.must(name, "journal", "process", "orders", "--", "cat").splitlines()]


def is_leading(c, name):
    c.run("a", "cluster", "transfer", name)  # An election can interrupt the transfer.
    return c.leader() == name


def is_invalidated(c, key, events):
    c.must("a", "cache", "invalidate", "prices", key)
    return key in events.out()


def fail_over(c):
    runs = c.folder / "runs"
    runs.touch()
    for name in "ab":
        c.start(name)
    c.start("c", "--session-ttl", "2s", "--tag", "jobs=yes")  # Its job moves when this session expires.
    check("the nodes form a cluster from their seeds", c.wait(3) and c.all_ready())
    c.must("a", "job", "add", "tick", "--every", "200ms", "--runner", "record", "--param", f"file={runs}", "--tag", "jobs=yes")
    eventually(runs.read_text)
    c.must("a", "journal", "append", "orders", "created", "before")
    same("a processes the first entry", process(c, "a"), ["before"])
    holder = background(c, "a", "lock", "exec", "desk", "--", "sh", "-c", "echo $COTERIE_FENCE; exec sleep 600")
    fence = int(eventually(holder.out))
    events = background(c, "b", "events", "--json")
    eventually(lambda: is_invalidated(c, "early-key", events))  # The stream is now open.

    eventually(lambda: is_leading(c, "c"))
    c.kill("c")
    check("the others elect a leader", eventually(c.leader, lambda leader: leader in ("a", "b")))

    same("the lock still excludes others", c.run("b", "lock", "exec", "desk", "--wait", "0", *PRINT_FENCE)[:2], (106, ""))
    same("its holder can still write", c.run("b", "kv", "put", "till", "7", "--lock", "desk", "--fence", str(fence))[0], 0)
    holder.end()
    check("the next holder has a larger fencing token", int(c.must("b", "lock", "exec", "desk", *PRINT_FENCE)) > fence)

    c.must("b", "journal", "append", "orders", "created", "after")
    same("each node continues the journal at its own position", [process(c, name) for name in "ab"], [["after"], ["before", "after"]])

    c.must("a", "cache", "invalidate", "prices", "late-key")
    check("an invalidation reaches the other survivor", eventually(events.out, lambda text: "late-key" in text))
    events.end()

    c.must("b", "tag", "jobs=yes")
    check("the job moves to a survivor", eventually(lambda: c.json("a", "job", "history", "tick"),
                                                    lambda history: any((run["node"], run["outcome"]) == ("b", "success") for run in history)))
    c.start("c")
    c.all_ready()
    same("the former leader returns with the whole journal", process(c, "c"), ["before", "after"])
    times = runs.read_text().split()
    check("no scheduled time ran twice", len(times) == len(set(times)), times)


with workspace() as folder:
    config = pathlib.Path(folder, "nodes.toml")
    config.write_text(RUNNER)
    nodes = cluster(folder, config=config)
    try:
        fail_over(nodes)
    finally:
        nodes.end()
finish()
