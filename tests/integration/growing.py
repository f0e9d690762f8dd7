#!/usr/bin/env python3
"""What docs/how-to/add-and-replace-nodes.md says: machines that began alone become one cluster, a founder gets a new disk, and a node leaves its
cluster for another one.

usage: COTERIE=path/to/coterie growing.py
"""

import pathlib
import re
import shutil
import subprocess

from api import door, monitoring
from nodes import COTERIE, check, cluster, eventually, finish, workspace
from ports import free_ports


class machines(cluster):
    """Each node has seeds of its own."""

    def begin(self, name, seeds, *more):
        self.seeds = ",".join(f"127.0.0.1:{self.ports[s]}" for s in seeds)
        self.start(name, "--session-ttl", "2s", *more)  # A node that loses its disk or changes its cluster waits for its old session to expire.

    def restart(self, name, seeds, *more):
        self.stop(name)
        self.begin(name, seeds, *more)

    def ready(self, name):
        return eventually(lambda: self.run(name, "status", "--ready")[0] == 0)

    def id(self, name):
        return (self.json(name, "status") or {}).get("cluster_id")


def one_by_one(folder):
    """The same seeds for all, one restart after the other; `bootstrap` stays as it was."""
    folder.mkdir()
    c = machines(folder)
    try:
        for name in "abc":
            c.begin(name, name, "--bootstrap", "single", "--job-places", "4")
        check("each is a cluster by itself", all(c.ready(n) for n in "abc") and len({c.id(n) for n in "abc"}) == 3)
        for name in "abc":
            c.restart(name, "abc", "--bootstrap", "single")
        check("they are one with the same seeds", c.wait(3))
        check("and each is ready", all(c.ready(n) for n in "abc") and len({c.id(n) for n in "abc"}) == 1)

        eventually(lambda: all(c.json(n, "status")["voters"] == 3 for n in "abc"))
        kept = c.id("b")
        c.kill("a")
        shutil.rmtree(folder / "a")
        c.begin("a", "a", "--bootstrap", "single")
        check("a founder with a new disk comes back", c.ready("a") and c.id("a") == kept, c.run("a", "status"))
        c.stop("b")
        log = open(folder / "b.log", "ab")
        c.nodes["b"] = subprocess.Popen([COTERIE, "run", "--name", "b", "--bind", f"127.0.0.1:{c.ports['b']}", "--data", str(folder / "b")],
                                        stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        check("who has a cluster needs no seeds", c.ready("b") and c.id("b") == kept, (folder / "b.log").read_text()[-300:])
    finally:
        c.end()


def two_in_use(folder):
    folder.mkdir()
    c = machines(folder, "ab")
    http = free_ports(1)[0]
    try:
        for name in "ab":
            c.begin(name, name, "--bootstrap", "single")
            c.ready(name)
            eventually(lambda: c.run(name, "kv", "put", "where", name)[0] == 0)
        ids = {name: c.id(name) for name in "ab"}
        c.restart("b", "a", "--http", f"127.0.0.1:{http}")
        for name, other in ("ab", "ba"):
            check(f"{name} says who is in another cluster", eventually(lambda: [o["id"] for o in c.json(name, "status")["other_clusters"]] == [ids[other]]))
        check("and warns", any("--rejoin" in w for w in c.json("a", "status")["warnings"]))
        check("one of them takes no locks", eventually(lambda: c.json("b", "status")["state"] == "passive"))
        status, out, _ = c.run("b", "doctor")
        check("doctor finds it", status == 1 and "clusters" in out, out)
        text = monitoring(http, "/health/ready")[1]
        check("so does who asks for its health", "another cluster" in text, text)
        page, metrics = str(door(folder / "b/api.sock").must("GET", "cluster").body), monitoring(http, "/metrics")[1]
        check("and the page, and a metric", "several clusters" in page and re.search(r"^coterie_other_clusters\S* 1$", metrics, re.M), page)

        c.restart("b", "a", "--rejoin=" + re.search(r"the cluster to abandon \((\S+) or", " ".join(c.json("b", "status")["warnings"]))[1])
        check("--rejoin brings it over", c.ready("b") and c.id("b") == ids["a"], c.run("b", "status"))
        check("where it sees the other's values", eventually(lambda: c.run("b", "kv", "get", "where")[1].strip() == "a"))
        check("nobody warns any more", eventually(lambda: not c.json("a", "status")["other_clusters"]))

        left = folder / "b" / "given-up" / ids["b"]
        done = subprocess.run([COTERIE, "cluster", "recover", "--from", str(left), "--data", str(folder / "copy"), "--name", "old", "--bind",
                               f"127.0.0.1:{c.ports['b']}"], capture_output=True, text=True, timeout=60)
        check("what it had can be recovered", done.returncode == 0, done.stdout + done.stderr)
    finally:
        c.end()


def main():
    with workspace() as folder:
        one_by_one(pathlib.Path(folder) / "one")
        two_in_use(pathlib.Path(folder) / "two")
    finish()


main()
