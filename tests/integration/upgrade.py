#!/usr/bin/env python3
"""A rolling upgrade under load, from each released version to this one: nodes are replaced one at a time, and nothing is lost."""

import os
import pathlib
import subprocess
import tempfile

import nodes
from api import door
from load import load
from nodes import check, cluster, eventually, finish
from released import released


def check_existence(told, at, level):
    """Old nodes do not know the condition that a key exists."""
    if level < 5:
        return
    at("PUT", "values/existing", "1")
    statuses = [at("PUT", f"values/{key}", "2", {"If-Match": "*"}).status for key in ("existing", "missing")]
    told("If-Match: * works before the level rises", statuses == [200, 412], statuses)
    refused = at("POST", "transactions", {"if": [{"key": "existing", "exists": True}], "then": [{"op": "remove", "key": "existing"}]})
    told("a transaction with that condition is refused", refused.code == "not_found" and "level" in refused.body["detail"], refused.body)


def upgrade(name, old, new, home):
    def told(what, good, seen=""):
        return check(f"{name}: {what}", good, seen)

    nodes.COTERIE = old
    c = cluster(home)
    work = load(c)
    try:
        for n in "abc":
            c.start(n)
        told("the released nodes form a cluster", c.wait(3) == [0, 0, 0])
        c.run("a", "job", "add", "nightly", "--every", "10m", "--runner", "nobody")
        keys = {what: set(first(c.json("a", *what.split()))) for what in ["status", "members", "job list"]}
        was = c.json("a", "status").get("level", 1)
        has_cut_backoff = was == 5 and c.run("a", "queue", "set", "slow", "--backoff", "2h", "--max-backoff", "1h")[0] == 0
        rests = c.run("c", "passivate", "--drain", "0s")[0] == 0  # the first version knows no passive nodes
        work.passive = "c" if rests else None
        work.start()
        eventually(lambda: len(work.appended) > 20)
        for n in "abc":
            work.avoid(n)
            told(f"{n} stops in order", c.stop(n) == 0, c.nodes[n].returncode)
            nodes.COTERIE = new
            c.start(n)
            nodes.COTERIE = old  # clients of the released version, for now
            told(f"{n} is back with this version", c.wait(3, n, "60s") == [0], c.run(n, "status"))
            if n == "c" and was >= 4:  # Since 0.3.0 a node stores that it is passive.
                told("c stays passive", eventually(lambda: c.json(n, "status")["state"] == "passive", 30), c.run(n, "status"))
                c.run(n, "activate")
            ready = eventually(lambda: (c.json(n, "status") or {}).get("ready"), 30)
            told(f"{n} is ready", ready, c.run(n, "status"))
            work.away = None
            nodes.COTERIE = new
            now = {what: first(c.json(n, *what.split())) for what in keys}
            passive = eventually(lambda: c.json(n, "status")["passive"] == (["c"] if rests and n != "c" else []), 10)
            told(f"{n} sees who is passive", passive, c.json(n, "status")["passive"])
            nodes.COTERIE = old
            lost = {what: keys[what] - set(now[what]) for what in keys}
            told("released keys stay", not any(lost.values()), lost)
            if n != "c":
                s = now["status"]
                told("the level waits for the others", s["level"] == was and "c" in s["level_waits_for"], s)
                check_existence(told, door(c.folder / n / "api.sock"), was)
                # Each version leads the other.
                for leader in [n, "c"]:
                    status, _, err = c.run(n, "cluster", "transfer", leader, "--timeout", "20s")
                    told(f"{leader} leads both versions", status == 0, err)
                    before = len(work.appended)
                    told("and takes appends", eventually(lambda: len(work.appended) > before + 10, 30), work.refused[-3:])
        nodes.COTERIE = new
        unread = {n: c.json(n, "status")["counters"].get("frame.undecodable", 0) for n in "abc"}
        told("each version reads what the other says", not any(unread.values()), unread)
        level = eventually(lambda: all((c.json(n, "status") or {}).get("level", 0) > was for n in "abc"), 30)
        told("with the last one the next level holds", level, c.json("a", "status"))
        work.settle()
        told("the job is there", [j["id"] for j in c.json("b", "job", "list")] == ["nightly"])
        if has_cut_backoff:
            told("a queue whose backoff exceeds its maximum can still be changed", c.run("a", "queue", "set", "slow", "--attempts", "3")[0] == 0)
        # The way back ends with the next level.
        c.stop("c")
        nodes.COTERIE = old
        c.start("c")
        told("the released version refuses what is newer", c.nodes["c"].wait(20) != 0)
        said = (home / "c.log").read_text()
        told("and says what to do", "run that version" in said, said[-300:])
    except subprocess.TimeoutExpired as e:
        told("every command ends", False, e)
    finally:
        work.over.set()
        c.end()


def first(answer):
    return answer[0] if isinstance(answer, list) else answer


def main():
    new = nodes.COTERIE
    with tempfile.TemporaryDirectory(prefix="coterie-upgrade-") as folder:
        versions = released(folder, "coterie")
        os.environ.pop("LD_LIBRARY_PATH", None)  # each command has its own library
        for name, old in versions.items():
            home = pathlib.Path(folder) / f"nodes-{name}"
            home.mkdir()
            upgrade(name, old, new, home)
    finish()


main()
