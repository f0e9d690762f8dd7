#!/usr/bin/env python3
"""Nodes of this version and of 1.3.0, whose leaves have no farewell, receive each other's last invalidations before a stop or leave."""

from typing import Optional

from api import answer, door
from nodes import COTERIE, TIMEOUT, check, cluster, finish, same, workspace
from released import COMMITS, released


def discards(watch: answer, key: Optional[str]) -> bool:
    """Waits until the key, or the whole cache, is invalidated. A stream has a heartbeat at least every 10 s, which bounds the wait."""
    for _ in range(20):
        line = watch.line(beats=True)
        if line["type"] in ("reset", "verified") or (line["type"] == "invalidated" and line.get("key") in (None, key)):
            return True
    return False


def main() -> None:
    with workspace() as folder:
        [old] = released(folder, "coterie", only=COMMITS["1.3.0"]).values()
        nodes = cluster(folder)
        try:
            for name, nodes.program in zip("abc", (COTERIE, COTERIE, old)):
                nodes.start(name)
            check("the cluster forms", nodes.wait(3) and nodes.all_ready())
            for name, nodes.program, leaves in (("d", COTERIE, False), ("e", COTERIE, True), ("f", old, False), ("g", old, True)):
                nodes.start(name, "--non-voter")
                nodes.all_ready(name)
                nodes.wait(4, name)
                watches = [door(nodes.folder / peer / "api.sock")("GET", "caches/prices") for peer in "ac"]
                for watch in watches:
                    watch.line()
                door(nodes.folder / name / "api.sock").must("DELETE", "caches/prices", key=name)
                if leaves:
                    nodes.must(name, "leave")
                same(f"{name} exits", nodes.nodes[name].wait(TIMEOUT) if leaves else nodes.stop(name), 0)
                same("its last invalidation reaches both versions", [discards(watch, name) for watch in watches], [True, True])
                if leaves and nodes.program == old:
                    check("this version clears its cache at the leave of the older one", discards(watches[0], None))
                for watch in watches:
                    watch.close()
        finally:
            nodes.end()
    finish()


if __name__ == "__main__":
    main()
