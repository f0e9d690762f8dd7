#!/usr/bin/env python3
"""`--non-voter`: founders and restarted voters give up their votes, and can then crash without costing the quorum."""

import tempfile

from nodes import check, cluster, eventually, finish


def only_voter(c: cluster, name: str) -> bool:
    roles = {m["name"]: m["role"] for m in c.json(name, "members") or []}
    return roles == {n: "voter" if n == name else "observer" for n in "abc"}


with tempfile.TemporaryDirectory(prefix="coterie-non-voters-") as folder:
    nodes = cluster(folder)
    try:
        nodes.start("a")
        for worker in "bc":
            nodes.start(worker, "--non-voter")
        check("non-voters can be seeds of a new cluster", nodes.all_ready(seconds=60))
        check("they become observers", eventually(lambda: only_voter(nodes, "a"), 60), nodes.run("a", "members"))
        check("members marks them", nodes.run("a", "members")[1].count("coterie.non-voter=true") == 2)
        nodes.stop("a")
        nodes.start("a", "--non-voter")
        nodes.stop("b")
        nodes.start("b")
        check("a voter that restarts as a non-voter loses its vote", eventually(lambda: only_voter(nodes, "b"), 60), nodes.run("b", "members"))
        for worker in "ac":
            nodes.kill(worker)
        check("the voter works without them", eventually(lambda: nodes.run("b", "kv", "put", "k", "v")[0] == 0, 30))
    finally:
        nodes.end()
finish()
