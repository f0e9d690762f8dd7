#!/usr/bin/env python3
"""`--non-voter`: founders and restarted voters give up their votes, and can then crash without costing the quorum."""

from nodes import check, cluster, eventually, finish, workspace


def only_voter(c: cluster, name: str) -> bool:
    roles = {m["name"]: m["role"] for m in c.json(name, "members") or []}
    return roles == {n: "voter" if n == name else "observer" for n in "abc"}


with workspace(prefix="coterie-non-voters-") as folder:
    nodes = cluster(folder)
    try:
        nodes.start("a")
        for worker in "bc":
            nodes.start(worker, "--non-voter")
        check("non-voters can be seeds of a new cluster", nodes.all_ready())
        check("they become observers", eventually(lambda: only_voter(nodes, "a")))
        check("members marks them", nodes.run("a", "members")[1].count("coterie.non-voter=true") == 2)
        assert nodes.stop("a") == 0
        nodes.start("a", "--non-voter")
        assert nodes.stop("b") == 0
        nodes.start("b")
        check("a voter that restarts as a non-voter loses its vote", eventually(lambda: only_voter(nodes, "b")))
        for worker in "ac":
            nodes.kill(worker)
        check("the voter works without them", eventually(lambda: nodes.run("b", "kv", "put", "k", "v")[0] == 0))
    finally:
        nodes.end()
finish()
