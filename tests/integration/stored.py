#!/usr/bin/env python3
"""Directories that released versions left open whole: jobs, histories, journals, cursors, identities, fences (docs/internals/storage.md, Formats).

Each archive `stored/format-*` holds the homes of three nodes, one stopped and two killed, and `facts.json`: what they answered before."""

import contextlib
import json
import pathlib
import sys
from collections.abc import Iterator

from archives import STORED, unpack
from facts import same, still_hold
from nodes import check, cluster, eventually, finish, workspace
from released import LEVELS, VERSION

LOWEST_SERVING_LEVEL = LEVELS[VERSION]


def without(record, *keys):
    return {k: v for k, v in record.items() if k not in keys}


def entries(c, name, journal):
    return c.json(name, "journal", "peek", journal, "--max", "10000")


def fence(c, name, lock, how):
    return int(c.must(name, "lock", "exec", lock, *how, "--", "sh", "-c", "echo $COTERIE_FENCE"))


def check_replicas(c, what):
    status, *printed = c.run("a", "cluster", "verify")
    check(f"{what}: the replicas are equal", status == 0, printed)
    level = c.json("a", "status")["level"]
    check(f"{what}: the feature level is at least {LOWEST_SERVING_LEVEL}, even after a hold", level >= LOWEST_SERVING_LEVEL, level)


@contextlib.contextmanager
def restored(what: str, home: pathlib.Path, *options: str) -> Iterator[cluster]:
    """Yields a new cluster of the node x, which is restored from the archive's snapshot."""
    (home / "new").mkdir()
    new = cluster(home / "new", names="x", config=home / "node.toml")
    at = f"127.0.0.1:{new.ports['x']}"
    status, _, err = new.run("x", "cluster", "restore", str(home / "state.snapshot"), "--data", str(home / "new" / "x"), "--name", "x", "--bind", at)
    check(f"{what}: its snapshot makes a new cluster", status == 0, err)
    try:
        new.start("x", *options)
        check(f"{what}: which is there", new.wait(1))
        yield new
    finally:
        new.end()


def opens(what, home, facts):
    """Data directories of format 6 or later, and a snapshot of their cluster."""
    key = ["--key", str(home / facts["key"])] if facts["key"] else []
    c = cluster(home, config=home / "node.toml")
    try:
        for n in "abc":
            c.start(n, "--cluster", "kept", *key)
        check(f"{what}: the nodes come back", c.wait(3))
        check(f"{what}: it is the same cluster", c.json("a", "status")["cluster_id"] == facts["cluster_id"])
        ids = {m["name"]: m["id"] for m in c.json("b", "members")}
        check(f"{what}: of the same nodes", ids == facts["ids"], ids)
        still_hold(c, what, facts["asked"])
        check_replicas(c, what)
        for lock, was in facts["fences"].items():
            now = fence(c, "a", lock, was["how"])
            check(f"{what}: fences of {lock} go on rising", now > was["fence"], (now, was))
    finally:
        c.end()
    with restored(what, home, *key) as new:
        still_hold(new, f"{what}, restored", [f for f in facts["asked"] if f.get("state")], "x")


def check_first_jobs(c: cluster, what: str, name: str, facts: dict) -> None:
    # What a running cluster goes on to change is its owners and the times of its jobs.
    moving = ("owner", "next", "last", "last_outcome", "runnable", "next_local", "last_local")
    jobs = [without(j, *moving) for j in eventually(lambda: c.json(name, "job", "list"))]
    check(f"{what}: all jobs are there", same(jobs, [without(j, *moving) for j in facts["jobs"]]), jobs)


def opens_first(what, home, facts):
    """Homes of format 5."""
    c = cluster(home, config=home / "node.toml" if (home / "node.toml").exists() else None)
    try:
        for n in "abc":
            c.start(n, "--cluster", facts["status"]["cluster"])
        check(f"{what}: the nodes come back", c.wait(3))
        check(f"{what}: it is the same cluster", c.json("a", "status")["cluster_id"] == facts["status"]["cluster_id"])
        ids = {m["name"]: m["id"] for m in c.json("b", "members")}
        check(f"{what}: of the same nodes", ids == {m["name"]: m["id"] for m in facts["members"]}, ids)
        check_first_jobs(c, what, "b", facts)
        for journal in [k for k, v in facts.items() if isinstance(v, list) and v and "journal" in v[0]]:
            name = facts[journal][0]["journal"]
            for n in "abc":
                done = facts.get("count_" + n, {}).get("cursor", 0)  # peek begins behind it
                expected = [e for e in facts[journal] if e["id"] > done]
                seen = eventually(lambda: entries(c, n, name), lambda found: found is not None and len(found) >= len(expected))
                check(f"{what}: {n} has the journal {name}", seen == expected, len(seen))
        if "history" in facts:
            lines = [without(line, "scheduled_local", "by_hand", "output_bytes") for line in c.json("c", "job", "history", "often", "--max", "1000")]
            lost = [line for line in facts["history"] if line not in lines]
            check(f"{what}: the history is there", not lost, lost)
        if "count_b" in facts:
            count = c.json("b", "journal", "count", "orders")
            check(f"{what}: cursors stand where they stood", same(count, facts["count_b"]), count)
        now = fence(c, "a", "deploy", [])
        check(f"{what}: fences go on rising", now > int(facts["fence"]), (now, facts["fence"]))
        check_replicas(c, what)
    finally:
        c.end()
    if (home / "state.snapshot").exists():
        with restored(what, home) as new:
            check_first_jobs(new, f"{what}, restored", "x", facts)
            seen = entries(new, "x", "orders")
            check(f"{what}, restored: the journal is there", seen == facts["orders"], seen)
            now = fence(new, "x", "deploy", [])
            check(f"{what}, restored: fences go on rising", now > int(facts["fence"]), (now, facts["fence"]))


def main():
    for archive in [pathlib.Path(a) for a in sys.argv[1:]] or sorted(STORED.glob("format-*.tar.xz")):
        with workspace(prefix="coterie-stored-") as folder:
            unpack(archive, pathlib.Path(folder))
            home = next(p for p in pathlib.Path(folder).iterdir() if (p / "facts.json").exists())
            facts = json.loads((home / "facts.json").read_text())
            (opens if "asked" in facts else opens_first)(archive.name.split(".")[0], home, facts)
    finish()


main()
