#!/usr/bin/env python3
"""All machines of a cluster of three are replaced, one by one, by nothing but the documents' words: the next one goes when
`coterie status --replaceable` says so. Work goes on meanwhile, and no call fails."""

import subprocess
import sys

from load import load
from nodes import LONG_TIMERS, check, cluster, eventually, finish, workspace
from ports import free_ports

NOT_FOUND = 1
NO_QUORUM = 4  # The exit status during an election, which a pause can cause.


def may_go(c, asked):
    """As an operator's script waits for it."""
    return c.run(asked, "status", "--replaceable", "--wait", "90s")[0] == 0


def replace(c, work, old, new):
    """`old` goes for good, and `new` comes, with an empty directory and the seeds of those that are there."""
    others = [n for n in work.names if n != old]
    check(f"{old} may go", may_go(c, others[0]), c.run(others[0], "status", "--replaceable"))
    work.avoid(old)
    check(f"{old} stops in order", c.stop(old) == 0, c.nodes[old].returncode)
    status, said, error = eventually(lambda: c.run(others[0], "status", "--replaceable", "--wait", "1s"), lambda done: done[0] != NO_QUORUM)
    check("then no other one may", status == 1 and "not now" in said, (status, said, error))
    c.seeds = ",".join(f"127.0.0.1:{c.ports[n]}" for n in others)
    c.start(new)
    check(f"{new} is ready", eventually(lambda: c.run(new, "status", "--ready")[0] == 0))
    work.names = [*others, new]
    work.away = None


def stop_without_successor() -> None:
    """A voter waits in vain for h to take its vote. Its long call timeout must not make it miss the end of its stop."""
    with workspace(prefix="coterie-replace-") as folder:
        c = cluster(folder)
        try:
            for n in "abc":
                c.start(n)
            c.all_ready()
            c.start("h", "--advertise", f"127.0.0.1:{free_ports(1)[0]}")
            c.all_ready("h")
            c.wait(4)
            c.must("a", "kv", "put", "--ephemeral", "alive", "yes")
            check("a stops gracefully", c.stop("a") == 0)
            status, _, error = c.run("b", "kv", "get", "alive")
            check("it has closed its session", status == NOT_FOUND, (status, error))
        finally:
            c.end()


def replace_all():
    with workspace(prefix="coterie-replace-") as folder:
        # A pause can use up the 5 s that a stop may take. No other node may then stop until the open session has expired.
        c = cluster(folder, timers=LONG_TIMERS | {"session-ttl": "10s"})
        work = load(c)
        try:
            for n in "abc":
                c.start(n)
            check("three machines form a cluster", c.wait(3))
            check("and all vote", eventually(lambda: c.json("a", "status")["voters"] == 3))
            wrong = f"127.0.0.1:{free_ports(1)[0]}"
            c.start("h", "--advertise", wrong)
            work.start()
            eventually(lambda: len(work.appended) > 20)
            for old, new in zip("abc", "xyz"):
                replace(c, work, old, new)
            # The warning about broken links also names that address, and can appear first.
            warned = eventually(lambda: any(f"h advertises {wrong}" in w for w in c.json("x", "status")["warnings"]))
            check("all say whose address nobody reaches", warned)
            check("any one may go again", may_go(c, "x"), c.run("x", "status", "--replaceable"))
            votes = {m["name"] for m in c.json("x", "members") if m["role"] == "voter"}
            check("only who is there has a vote", votes == set("xyz"), votes)
            # One more fails, without a word.
            work.avoid("y")
            c.kill("y")
            check("its death is known at once", c.run("x", "status", "--replaceable")[0] != 0)
            check("two of three go on", eventually(lambda: c.run("x", "kv", "put", "k", "v")[0] == 0))
            work.names = ["x", "z"]
            work.settle()
        except subprocess.TimeoutExpired as e:
            check("every command ends", False, e)
        finally:
            work.over.set()
            c.end()


if "--timing" in sys.argv:
    stop_without_successor()
else:
    replace_all()
finish()
