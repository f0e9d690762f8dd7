#!/usr/bin/env python3
"""Upgrades a cluster of the previous release under load, rolls it back while its level is held, and upgrades it again."""

import json
import os
import pathlib
import subprocess
from typing import Any

import nodes
from load import load
from nodes import TIMEOUT, check, cluster, eventually, finish, same, workspace
from released import COMMIT, released, version_of

NEW = nodes.COTERIE
LISTINGS = ["status", "members", "job list"]


def start(c: cluster, name: str, program: str, *options: str) -> None:
    """Starts a node with this program. The cluster keeps the program of its CLI."""
    cli, c.program = c.program, program
    c.start(name, *options)
    c.program = cli


def ask_new(c: cluster, name: str, *words: str) -> Any:
    """Returns the JSON output of this version's CLI."""
    return json.loads(subprocess.run([NEW, *c.command(name, *words, "--json")[1:]], stdout=subprocess.PIPE, timeout=TIMEOUT).stdout)


def keys_of(answer: Any) -> set[str]:
    return set(answer[0] if isinstance(answer, list) else answer)


def levels(c: cluster, names: str = "abc") -> list[int]:
    return [ask_new(c, n, "status")["level"] for n in names]


def compare_replicas(c: cluster, name: str) -> list[str]:
    c.wait(3, name)
    return [m["result"] for m in ask_new(c, name, "cluster", "verify")["members"]]


def lead(c: cluster, work: load, name: str) -> None:
    """Makes the node the leader, and waits until it has served the load."""
    eventually(lambda: c.run(name, "cluster", "transfer", name)[0] == 0)
    before = len(work.appended)
    eventually(lambda: len(work.appended) > before + 5)


def replace(c: cluster, work: load, name: str, program: str) -> None:
    work.avoid(name)
    same(f"{name} stops gracefully", c.stop(name), 0)
    start(c, name, program)
    check(f"{name} is ready with version {version_of(program)}", c.wait(3, name) and c.all_ready(name))
    work.away = None


def upgrade_with_hold(c: cluster, work: load, was: int) -> None:
    """Each node is the leader when it stops, and again when it is back."""
    keys = {what: keys_of(c.json("a", *what.split())) for what in LISTINGS}
    for n in "abc":
        lead(c, work, n)
        replace(c, work, n, NEW)
        lead(c, work, n)
        lost = {what: keys[what] - keys_of(ask_new(c, n, *what.split())) for what in LISTINGS}
        check("the released JSON keys stay", not any(lost.values()), lost)
        if n == "a":
            check("the level waits for the others", eventually(lambda: sorted(ask_new(c, "a", "status")["level_waits_for"]) == ["b", "c"]))
            c.must("a", "cluster", "level", "hold")
        if n == "b":
            same("only nodes of one version are compared", compare_replicas(c, "a"), ["equal", "equal", "not_compared"])
    check("the level waits for the hold alone", eventually(lambda: ask_new(c, "c", "status")["level_waits_for"] == ["a"]))
    same("all replicas are equal", compare_replicas(c, "a"), ["equal"] * 3)
    same("the hold keeps the level", levels(c), [was] * 3)


def roll_back(c: cluster, work: load, old: str) -> None:
    for n in "bac":
        replace(c, work, n, old)
    released_version = ".".join(map(str, version_of(old)))
    check("all nodes run the released version again", eventually(lambda: {m["version"] for m in c.json("a", "members")} == {released_version}))
    c.must("a", "cluster", "level", "release")


def upgrade_leader_last(c: cluster, work: load) -> None:
    """A passive node stays passive."""
    work.avoid("c")
    c.must("c", "passivate", "--drain", "0s")
    same("c stops gracefully", c.stop("c"), 0)
    start(c, "c", NEW)
    check("c stays passive", eventually(lambda: (c.json("c", "status") or {}).get("state") == "passive"))
    check("a released node sees that", eventually(lambda: c.json("a", "status")["passive"] == ["c"]))
    c.must("c", "activate")
    c.all_ready("c")
    work.away = None
    lead(c, work, "a")
    replace(c, work, "b", NEW)
    lead(c, work, "a")
    unread = {n: ask_new(c, n, "status")["counters"].get("frame.undecodable", 0) for n in "abc"}
    check("each version reads what the other sends", not any(unread.values()), unread)
    replace(c, work, "a", NEW)
    supported = ask_new(c, "a", "status")["level_supported"]
    check(f"after the last node, the cluster has level {supported}", eventually(lambda: levels(c) == [supported] * 3))
    same("all replicas are equal", compare_replicas(c, "a"), ["equal"] * 3)


def roll_back_one_machine(home: pathlib.Path, old: str) -> None:
    """The variable holds the level from the first moment."""
    c = cluster(home, "a", program=old)
    c.environment = lambda name: os.environ | {"COTERIE_NODE_HOLD_LEVEL": "true"}
    try:
        for step, program in enumerate((old, NEW, old)):
            start(c, "a", program, "--bootstrap", "single")
            c.all_ready("a")
            same("a single node keeps every write", c.must("a", "kv", "add", "starts").strip(), str(step + 1))
            if program == NEW:
                check("status notes the hold", "level_held" in [x["code"] for x in ask_new(c, "a", "status")["conditions"]])
            assert c.stop("a") == 0
    finally:
        c.end()


def refuse_released_nodes(c: cluster, old: str) -> None:
    assert c.stop("c") == 0
    start(c, "c", old)
    status, said = c.nodes["c"].wait(TIMEOUT), (c.folder / "c.log").read_text()
    check("the released version refuses the newer data, and says what to do", status != 0 and "run that version" in said, said[-300:])
    start(c, "d", old, "--session-ttl", "5s")  # An invalidation may have to wait until its session has expired.
    status, said = c.nodes["d"].wait(TIMEOUT), (c.folder / "d.log").read_text()
    check("a new node of the released version stops", status != 0 and "too old for this cluster" in said, said[-300:])
    check("it does not block invalidations", eventually(lambda: c.run("a", "cache", "invalidate", "prices")[0] == 0))


def upgrade(home: pathlib.Path, old: str) -> None:
    """The load uses the released CLI throughout."""
    c = cluster(home, program=old)
    work = load(c)
    try:
        for n in "abc":
            c.start(n)
        check("the released nodes form a cluster", c.wait(3) and c.all_ready())
        was = c.json("a", "status")["level_supported"]
        eventually(lambda: levels(c) == [was] * 3)
        c.must("a", "job", "add", "nightly", "--every", "10m", "--runner", "nobody")
        work.start()
        upgrade_with_hold(c, work, was)
        roll_back(c, work, old)
        upgrade_leader_last(c, work)
        work.settle()
        same("the job is there", [j["id"] for j in c.json("b", "job", "list")], ["nightly"])
        refuse_released_nodes(c, old)
    finally:
        work.over.set()
        c.end()


def found_together(home: pathlib.Path, old: str, released_node: str) -> None:
    """The two versions found a pair, whose released node then leaves."""
    c = cluster(home, "ab")
    other = "ab".replace(released_node, "")
    try:
        start(c, released_node, old)
        start(c, other, NEW)
        check(f"a released node {released_node} founds a cluster with this version", c.all_ready("ab"))
        c.must(other, "kv", "put", "k", "before")
        status, _, errors = c.run(released_node, "leave")
        check("the released node leaves", status == 0 and c.nodes[released_node].wait(TIMEOUT) == 0, errors)
        check("the other one serves the data", eventually(lambda: c.run(other, "kv", "get", "k")[1].strip() == "before"))
        check("and raises the level", eventually(lambda: (s := c.json(other, "status"))["level"] == s["level_supported"]))
    finally:
        c.end()


def main() -> None:
    with workspace(prefix="coterie-upgrade-") as folder:
        old, = released(folder, "coterie", only=COMMIT).values()
        os.environ.pop("LD_LIBRARY_PATH", None)  # Each program has its own library.
        homes = {name: pathlib.Path(folder) / f"nodes-{name}" for name in ["rolling", "single", "a", "b"]}
        for home in homes.values():
            home.mkdir()
        upgrade(homes["rolling"], old)
        roll_back_one_machine(homes["single"], old)
        for n in "ab":
            found_together(homes[n], old, n)
    finish()


main()
