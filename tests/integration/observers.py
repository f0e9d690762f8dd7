#!/usr/bin/env python3
"""Nodes beyond voters and standbys, as real processes: what they are told, write, read, and how they come back."""

from nodes import check, cluster, eventually, finish, workspace

NAMES = "abcdefgh"  # five vote, two are ready to, one observes


def roles(c, at="a"):
    return {m["name"]: m["role"] for m in c.json(at, "cluster", "voters") or []}


def of(c, role):
    return sorted(n for n, r in roles(c).items() if r == role)


def retained(c, node):
    return (c.json(node, "journal", "count", "orders") or {}).get("retained", 0)


def listed_parent(c, observer):
    """Returns the observer's parent if its status and both forms of the list agree. It can change parents between the reads."""
    parent = c.json(observer, "status")["parent"]
    row = next(m for m in c.json(observer, "cluster", "voters") if m["name"] == observer)
    return (row["parent"], row["depth"]) == (parent, 1) and f"{parent} (1)" in c.run(observer, "cluster", "voters")[1] and parent


def main():
    with workspace() as folder:
        c = cluster(folder, NAMES)
        try:
            for n in NAMES:
                c.start(n)
            settled = lambda: len(of(c, "voter")) == 5 and len(of(c, "standby")) == 2 and len(of(c, "observer")) == 1
            check("five vote, two are ready to, one observes", eventually(settled))
            o = of(c, "observer")[0]
            status = eventually(lambda: (s := c.json(o, "status")) and s["ready"] and s["parent"] and s)
            check("the observer is ready, and says who feeds it", status.get("role") == "observer" and status.get("depth") == 1, status)
            parent = eventually(lambda: listed_parent(c, o))
            check("so does the list of voters, also for people", parent)
            check("it writes", all(c.run(o, "journal", "append", "orders", "t", f"m{i}")[0] == 0 for i in range(5)))
            check("and has what was written", eventually(lambda: retained(c, o) == 5))
            check("and takes a lock", c.run(o, "lock", "exec", "l", "--", "true")[0] == 0)
            other = next(n for n in of(c, "voter") if n != parent)
            c.kill(parent)
            check("without its parent it is fed by another one",
                  c.run(other, "journal", "append", "orders", "t", "m5")[0] == 0 and eventually(lambda: retained(c, o) == 6), retained(c, o))
            check("and says so", eventually(lambda: c.json(o, "status")["parent"] not in (None, parent)))
            c.kill(o)
            done = c.run(other, "journal", "append", "orders", "t", "m6")
            check("others go on writing", done[0] == 0, done)
            c.start(o)
            check("after a crash it catches up", eventually(lambda: retained(c, o) == 7))
            c.start(parent)
            check("it leaves", eventually(lambda: c.run(o, "leave")[0] == 0))
            check("and is gone", eventually(lambda: o not in roles(c, other)))
        finally:
            c.end()
    finish()


if __name__ == "__main__":
    main()
