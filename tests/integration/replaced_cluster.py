#!/usr/bin/env python3
"""A copy with a member's name and address does not start beside its origin, and stops that cluster if they meet later.

usage: COTERIE=path/to/coterie replaced_cluster.py
"""

import pathlib
import re
import subprocess

from managed_apps import run_parts
from nodes import COTERIE, TIMEOUT, check, cluster, eventually, same


def copy_onto(c: cluster, name: str, *how: object, host: str = "127.0.0.1") -> None:
    (c.folder / name).rename(c.folder / "old")
    subprocess.run([COTERIE, "cluster", *how, "--data", c.folder / name, "--name", name, "--bind", f"{host}:{c.ports[name]}"],
                   check=True, capture_output=True)


def condition(c: cluster, name: str, code: str) -> dict:
    return next((x for x in (c.json(name, "status") or {}).get("conditions", []) if x["code"] == code), {})


def drill(folder: pathlib.Path) -> None:
    folder.mkdir()
    c = cluster(folder, timers={"session-ttl": "2s"})
    try:
        for name in "abc":
            c.start(name)
        c.all_ready()
        c.must("a", "cluster", "snapshot", folder / "backup")
        c.stop("c")
        copy_onto(c, "c", "restore", folder / "backup")
        for attempt in ("first", "second"):
            c.start("c")
            same(f"the copy refuses its {attempt} start beside the old voters", c.nodes["c"].wait(TIMEOUT), 6)
        check("and names them", all(f"127.0.0.1:{c.ports[name]}" in (folder / "c.log").read_text() for name in "ab"))
        c.must("a", "kv", "put", "order", "17")
        same("production has not noticed it", c.json("a", "status")["other_clusters"], [])

        c.stop("b")
        eventually(lambda: not c.json("a", "status")["quorum"])
        c.start("c")
        check("the copy starts while only one old voter answers", c.all_ready("c"))
        c.start("b")
        remedy = eventually(lambda: condition(c, "a", "cluster_replaced"))["remedy"]
        same("the old cluster accepts no write", c.run("b", "kv", "put", "order", "18", "--timeout", "1s")[0] != 0, True)
        c.stop("c")
        c.must("a", *re.search(r"`coterie (cluster resume \S+)`", remedy)[1].split())
        check("the printed command resumes it on all nodes", c.all_ready("ab"))
        same("with its data", c.must("b", "kv", "get", "order").strip(), "17")
    finally:
        c.end()


def failover(folder: pathlib.Path) -> None:
    """The recovery names the survivor's address by a host name, which the old cluster does not know."""
    folder.mkdir()
    c = cluster(folder, "ab", timers={"session-ttl": "2s"})
    try:
        for name in "ab":
            c.start(name)
        c.all_ready("ab")
        voter = c.leader()
        survivor = "ab".replace(voter, "")
        c.stop(survivor)
        copy_onto(c, survivor, "recover", "--from", folder / "old", host="127.1")
        c.start(survivor)
        same("the copy does not start beside the only voter", c.nodes[survivor].wait(TIMEOUT), 6)
        c.kill(voter)
        c.start(survivor)
        c.all_ready(survivor)
        c.must(survivor, "kv", "put", "order", "17")
        c.start(voter)
        remedy = eventually(lambda: condition(c, voter, "cluster_replaced"))["remedy"]
        status, _, said = c.run(voter, "activate")
        check("activate does not resume it", status != 0 and "cluster resume" in said, said)
        c.stop(voter)
        c.start(voter, re.search(r"--rejoin=\S+", remedy)[0])
        check("the printed option moves the old voter", c.all_ready("ab"))
        same("which has the survivor's data", c.must(voter, "kv", "get", "order").strip(), "17")
    finally:
        c.end()


def outdated_snapshot(folder: pathlib.Path) -> None:
    """The snapshot knows neither the member nor the address."""
    folder.mkdir()
    c = cluster(folder, "a")
    try:
        c.start("a", "--bootstrap", "single")
        c.all_ready("a")
        c.must("a", "cluster", "snapshot", folder / "backup")
        c.start("late")
        c.all_ready(["late"])
        c.stop("late")
        copy_onto(c, "late", "restore", folder / "backup")
        c.start("late")
        same("a copy in the place of a later member refuses to start", c.nodes["late"].wait(TIMEOUT), 6)
        c.must("a", "kv", "put", "order", "17")
    finally:
        c.end()


run_parts(drill, failover, outdated_snapshot)
