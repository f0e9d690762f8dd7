#!/usr/bin/env python3
"""A node that has used more cache names than gossip can track still invalidates on a node of 0.6.0, the last release without the shared stream."""

import contextlib
import signal

from api import door, over_socket
from nodes import COTERIE, check, cluster, eventually, finish, same, workspace
from released import COMMITS, released


def use_names(node, prefix):
    """Invalidates 1,280 caches, and returns the statuses that occurred."""
    statuses = set()
    with contextlib.closing(over_socket(node.at)) as connection:
        for i in range(1280):
            connection.request("DELETE", f"/v1/caches/{prefix}{i}")
            response = connection.getresponse()
            response.read()
            statuses.add(response.status)
    return statuses


def receives(watch, key, or_reset=False):
    """A stream has a heartbeat at least every 10 s, which bounds the wait."""
    for _ in range(20):
        line = watch.line(beats=True)
        if line.get("key") == key or (or_reset and line["type"] == "reset"):
            return True
    return False


def main():
    with workspace() as folder:
        [old] = released(folder, "coterie", only=COMMITS["0.6.0"]).values()
        nodes = cluster(folder)
        try:
            for name, nodes.program in zip("abc", (COTERIE, COTERIE, old)):
                nodes.start(name)
            check("the cluster forms", nodes.wait(3) and nodes.all_ready())
            nodes.program = COTERIE
            a, b, c = (door(nodes.folder / name / "api.sock") for name in "abc")
            a.must("GET", "status")
            caches = ["first", "late", "x" * 255]
            watches = {cache: [peer("GET", f"caches/{cache}") for peer in (b, c)] for cache in caches}
            for watch in sum(watches.values(), []):
                watch.line()
            a.must("DELETE", "caches/first", key="0")
            for key in "12":
                same("new names are not refused", use_names(a, f"round{key}."), {204})
                for cache in caches:
                    same(f"all nodes confirm an invalidation of {cache:.5}", a("DELETE", f"caches/{cache}", key=key, wait=True).status, 204)
                    same("its key reaches both versions", [receives(watch, key) for watch in watches[cache]], [True, True])

            nodes.signal("c", signal.SIGSTOP)
            check("the released node becomes unreachable",
                  eventually(lambda: any(m["name"] == "c" and m["state"] in ("unreachable", "failed") for m in nodes.json("a", "members"))))
            a.must("DELETE", "caches/late", key="missed")
            same("new names are not refused meanwhile", use_names(a, "away."), {204})
            nodes.signal("c", signal.SIGCONT)
            check("it learns what it has missed", receives(watches["late"][1], "missed", or_reset=True))
        finally:
            nodes.end()
    finish()


if __name__ == "__main__":
    main()
