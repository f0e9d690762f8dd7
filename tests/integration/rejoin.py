#!/usr/bin/env python3
"""`--rejoin` keeps a node's data until a member has answered and the node has caught up, and never founds a cluster.

usage: COTERIE=path/to/coterie rejoin.py
"""

import pathlib
import shutil
import subprocess

from managed_apps import run_parts
from nodes import COTERIE, TIMEOUT, check, cluster, eventually, same


def damage(data: pathlib.Path) -> None:
    (data / "synced").write_bytes(b"\xff" * (data / "synced").stat().st_size)


def refusal(c: cluster, name: str, *options: str) -> str:
    (c.folder / f"{name}.log").write_text("")
    c.start(name, *options)
    same(f"{name} refuses to start", c.nodes[name].wait(TIMEOUT), 1)
    return (c.folder / f"{name}.log").read_text()


def recovers(data: pathlib.Path, into: pathlib.Path) -> bool:
    return subprocess.run([COTERIE, "cluster", "recover", "--from", data, "--data", into, "--name", "copy"], capture_output=True).returncode == 0


def last_copy(folder: pathlib.Path) -> None:
    folder.mkdir()
    c = cluster(folder, "a")
    try:
        c.start("a", "--bootstrap", "single")
        c.all_ready("a")
        c.must("a", "kv", "put", "order", "17")
        c.stop("a")
        damage(folder / "a")
        (folder / "a" / "rejoining").symlink_to("given-up/unknown")  # A rejoin has failed before it moved anything.
        said = refusal(c, "a", "--bootstrap", "single")
        check("a node without peers is not told to rejoin", "cluster recover" in said and "--rejoin" not in said, said)
        said = refusal(c, "a", "--bootstrap", "single", "--rejoin")
        check("--rejoin finds no member", "no member of a cluster named 'default' has answered" in said, said)
        (folder / "a").rename(folder / "old")
        check("the data can be recovered", recovers(folder / "old", folder / "a"))
        c.start("a")
        c.all_ready("a")
        same("and is complete", c.must("a", "kv", "get", "order").strip(), "17")
    finally:
        c.end()


def interrupted(folder: pathlib.Path) -> None:
    """The member that answers has no quorum, so the node cannot catch up."""
    folder.mkdir()
    c = cluster(folder, timers={"session-ttl": "2s"})
    try:
        for name in "abc":
            c.start(name)
        c.all_ready()
        kept = c.json("a", "status")["cluster_id"]
        c.must("a", "kv", "put", "order", "17")
        c.stop("b")
        c.stop("c")
        damage(folder / "c")
        check("a node with peers is told to rejoin", "--rejoin" in refusal(c, "c"))
        c.start("c", "--rejoin")
        eventually(lambda: (c.json("c", "status") or {}).get("cluster_id") == kept)
        check("status names the previous data", f"given-up/{kept}" in str(c.json("c", "status")["warnings"]))
        c.stop("c")
        c.stop("a")
        check("the incomplete store is not recovered", not recovers(folder / "c", folder / "empty"))
        check("the previous data can be recovered", recovers(folder / "c" / "given-up" / kept, folder / "copy"))

        shutil.rmtree(folder / "c" / "db")  # This is the state after a crash right behind the move.
        seeds, c.seeds = c.seeds, f"127.0.0.1:{c.ports['c']}"
        c.start("c", "--bootstrap", "single")
        check("a later start founds no cluster", eventually(lambda: "this node is rejoining" in str(c.json("c", "status"))))
        c.stop("c")
        c.seeds = seeds
        for name in "abc":
            c.start(name)
        c.all_ready()
        same("the node catches up without the option", c.must("c", "kv", "get", "order").strip(), "17")
        check("and deletes its previous data", eventually(lambda: not {"given-up", "rejoining"} & {p.name for p in (folder / "c").iterdir()}))
    finally:
        c.end()


def other_cluster(folder: pathlib.Path) -> None:
    folder.mkdir()
    c = cluster(folder, "ab")
    try:
        for name in "ab":
            c.seeds = f"127.0.0.1:{c.ports[name]}"
            c.start(name, "--bootstrap", "single")
        c.all_ready("ab")
        abandoned = c.json("a", "status")["cluster_id"]
        c.stop("a")
        damage(folder / "a")
        c.start("a", "--rejoin")
        check("a node moves to another cluster", eventually(lambda: "has caught up" in (folder / "a.log").read_text()))
        check("and keeps the abandoned data", recovers(folder / "a" / "given-up" / abandoned, folder / "copy"))
    finally:
        c.end()


run_parts(last_copy, interrupted, other_cluster)
