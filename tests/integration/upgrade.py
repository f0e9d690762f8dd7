#!/usr/bin/env python3
"""Upgrades a cluster of each released version under load, one node at a time, and checks that nothing is lost.

If this version has the same feature level, the cluster is then rolled back. Otherwise the released version must refuse the data.
"""

import argparse
import json
import os
import pathlib
import subprocess
from collections.abc import Callable

import nodes
from api import door
from load import load
from nodes import LONG_TIMERS, TIMEOUT, check, cluster, eventually, finish, skip, workspace
from released import released, version_of


def check_existence(told, at, level):
    """Transactions have the condition that a key exists since level 6."""
    if level < 5:
        return
    at.must("PUT", "values/existing", "1")
    statuses = [at("PUT", f"values/{key}", "2", {"If-Match": "*"}).status for key in ("existing", "missing")]
    told("If-Match: * works beside the released version", statuses == [200, 412], statuses)
    answer = at("POST", "transactions", {"if": [{"key": "existing", "exists": True}], "then": [{"op": "remove", "key": "existing"}]})
    if level == 5:
        told("a transaction with that condition is refused", answer.code == "not_found" and answer.body["required_level"] == 6, answer.body)
    else:
        told("a transaction with that condition is applied", [answer.status, at("GET", "values/existing").status] == [200, 404], answer.body)


def compare_replicas(c, program):
    """Returns the result of each member, as the first upgraded node reports it."""
    c.wait(3, "a")
    done = subprocess.run([program, *c.command("a", "cluster", "verify", "--json")[1:]], stdout=subprocess.PIPE, timeout=TIMEOUT)
    return [m["result"] for m in json.loads(done.stdout)["members"]]


def roll_back(told: Callable[..., bool], c: cluster, work: load, old: str) -> None:
    """Returns each node to the released version, while the load continues."""
    nodes.COTERIE = old
    for n in "abc":
        work.avoid(n)
        told(f"{n} stops gracefully for the rollback", c.stop(n) == 0, c.nodes[n].returncode)
        c.start(n)
        told(f"{n} is ready with the released version", c.wait(3, n) and c.all_ready(n))
        work.away = None
        before = len(work.appended)
        told("and appends continue", eventually(lambda: len(work.appended) > before + 10))
    versions = [m["version"] for m in c.json("a", "members")]
    told("all nodes run the released version again", versions == [".".join(map(str, version_of(old)))] * 3, versions)


def refuse_newcomer(told: Callable[..., bool], c: cluster, new: str) -> None:
    """Starts a new node of the released version after the cluster has raised its level."""
    c.start("d", "--session-ttl", "5s")  # An invalidation may have to wait until its session has expired.
    status = c.nodes["d"].wait(TIMEOUT)
    said = (c.folder / "d.log").read_text()
    told("a new node of the released version stops", status != 0 and "too old for this cluster" in said, said[-300:])
    nodes.COTERIE = new
    told("it does not block invalidations", eventually(lambda: c.run("a", "cache", "invalidate", "prices")[0] == 0))


def upgrade(name, old, new, home):
    def told(what, good, seen=""):
        return check(f"{name}: {what}", good, seen)

    nodes.COTERIE = old
    is_first_version = version_of(old) < [0, 2]  # It has neither --call-timeout nor passive nodes.
    c = cluster(home, timers={"session-ttl": LONG_TIMERS["session-ttl"]} if is_first_version else LONG_TIMERS)
    work = load(c)
    try:
        for n in "abc":
            c.start(n)
        told("the released nodes form a cluster", c.wait(3))
        c.must("a", "job", "add", "nightly", "--every", "10m", "--runner", "nobody")
        keys = {what: set(first(c.json("a", *what.split()))) for what in ["status", "members", "job list"]}
        was = c.json("a", "status").get("level", 1)
        has_cut_backoff = was == 5 and c.run("a", "queue", "set", "slow", "--backoff", "2h", "--max-backoff", "1h")[0] == 0
        if not is_first_version:
            c.must("c", "passivate", "--drain", "0s")
            work.passive = "c"
        work.start()
        eventually(lambda: len(work.appended) > 20)
        for n in "abc":
            work.avoid(n)
            told(f"{n} stops in order", c.stop(n) == 0, c.nodes[n].returncode)
            nodes.COTERIE = new
            c.start(n)
            nodes.COTERIE = old  # clients of the released version, for now
            told(f"{n} is back with this version", c.wait(3, n))
            if n == "c" and was >= 4:  # Since 0.3.0 a node stores that it is passive.
                told("c stays passive", eventually(lambda: c.json(n, "status")["state"] == "passive"))
                c.must(n, "activate")
            told(f"{n} is ready", c.all_ready(n))
            work.away = None
            nodes.COTERIE = new
            now = {what: first(c.json(n, *what.split())) for what in keys}
            passive = eventually(lambda: c.json(n, "status")["passive"] == (["c"] if work.passive and n != "c" else []))
            told(f"{n} sees who is passive", passive)
            nodes.COTERIE = old
            lost = {what: keys[what] - set(now[what]) for what in keys}
            told("released keys stay", not any(lost.values()), lost)
            if n != "c":
                s = now["status"]
                if s["level_supported"] > was:
                    told("the level waits for the others", s["level"] == was and "c" in s["level_waits_for"], s)
                else:
                    told("the level waits for no node", s["level"] == was and not s["level_waits_for"], s)
                check_existence(told, door(c.folder / n / "api.sock"), was)
                # Each version leads the other.
                for leader in [n, "c"]:
                    status, _, err = c.run(n, "cluster", "transfer", leader)
                    told(f"{leader} leads both versions", status == 0, err)
                    before = len(work.appended)
                    told("and takes appends", eventually(lambda: len(work.appended) > before + 10))
                wanted = ["equal", "equal", "not_compared"] if n == "b" else ["not_compared"] * 3
                told("only nodes of one version are compared", (found := compare_replicas(c, new)) == wanted, found)
        nodes.COTERIE = new
        unread = {n: c.json(n, "status")["counters"].get("frame.undecodable", 0) for n in "abc"}
        told("each version reads what the other says", not any(unread.values()), unread)
        supported = c.json("a", "status")["level_supported"]
        level = eventually(lambda: all((c.json(n, "status") or {}).get("level") == supported for n in "abc"))
        told(f"after the last node, the cluster has level {supported}", level)
        told("all replicas are equal", (found := compare_replicas(c, new)) == ["equal"] * 3, found)
        if supported == was:
            roll_back(told, c, work, old)
        work.settle()
        told("the job is there", [j["id"] for j in c.json("b", "job", "list")] == ["nightly"])
        if has_cut_backoff:
            told("a queue whose backoff exceeds its maximum can still be changed", c.run("a", "queue", "set", "slow", "--attempts", "3")[0] == 0)
        if supported > was:
            assert c.stop("c") == 0
            nodes.COTERIE = old
            c.start("c")
            told("the released version refuses what is newer", c.nodes["c"].wait(TIMEOUT) != 0)
            said = (home / "c.log").read_text()
            told("and says what to do", "run that version" in said, said[-300:])
            refuse_newcomer(told, c, new)
    except subprocess.TimeoutExpired as e:
        told("every command ends", False, e)
    finally:
        work.over.set()
        c.end()


def leave_as_sole_voter(name: str, old: str, new: str, home: pathlib.Path) -> None:
    """The released leader would raise the level as soon as it has removed itself, and stop with the only vote."""
    c = cluster(home, "a", program=old)
    try:
        c.start("a", "--bootstrap", "single")
        c.wait(1)
        c.must("a", "kv", "put", "k", "before")
        c.program = new
        c.start("b")
        c.all_ready("b")
        status, _, errors = c.run("a", "leave")
        check(f"{name}: its sole voter leaves beside a node of this version", status == 0 and c.nodes["a"].wait(TIMEOUT) == 0, errors)
        check(f"{name}: that node takes over", eventually(lambda: c.run("b", "kv", "get", "k")[1].strip() == "before"))
        check(f"{name}: and raises the level", eventually(lambda: (s := c.json("b", "status"))["level"] == s["level_supported"]))
    finally:
        c.end()


def first(answer):
    return answer[0] if isinstance(answer, list) else answer


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("releases", nargs="?", choices=["all", "newest", "older"], default="all")
    releases = parser.parse_args().releases
    new = nodes.COTERIE
    with workspace(prefix="coterie-upgrade-") as folder:
        versions = released(folder, "coterie")
        os.environ.pop("LD_LIBRARY_PATH", None)  # each command has its own library
        *older, newest = sorted(versions.items(), key=lambda version: version_of(version[1]))
        if releases == "older" and not older:
            skip("upgrades from older releases", "COTERIE_RELEASED names only one version")
        for name, old in {"all": [*older, newest], "newest": [newest], "older": older}[releases]:
            home = pathlib.Path(folder) / f"nodes-{name}"
            home.mkdir()
            upgrade(name, old, new, home)
            if version_of(old) >= [1, 0]:
                (home / "pair").mkdir()
                leave_as_sole_voter(name, old, new, home / "pair")
    finish()


main()
