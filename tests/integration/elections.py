#!/usr/bin/env python3
"""`coterie lead` on three nodes, while the leader's node is killed, paused, stopped and passivated: one command runs at a time.

All but the passivation can depend on the expiry of a session, so they run with --timing and a short TTL."""

import signal

from background import background
from nodes import TIMING, check, cluster, eventually, finish, workspace

# The kernel's lock on a file ends with the process: a second leader would not get it.
TERM = 'exec 9>>"$0"; flock -n 9 || echo overlap >&9; echo $COTERIE_FENCE $1 >&9; exec sleep 600'


def contest(c):
    file = c.folder / "terms"
    file.touch()

    def terms():
        return [(int(line.split()[0]), line.split()[1]) for line in file.read_text().splitlines() if line != "overlap"]

    def settled():
        """The leader, once its command runs and both others stand."""
        now = c.json("a", "leader", "e")
        return now and now["candidates"] == 2 and terms()[-1:] == [(int(now["fence"]), now["node"])] and now

    check("nobody leads at first", c.run("a", "leader", "e")[:2] == (1, "nobody leads e\n"))
    candidates = {n: background(c, n, "lead", "e", "--label", f"at {n}", "--", "sh", "-c", TERM, file, n) for n in "abc"}
    troubles = {
        "killed": (c.kill, lambda n: c.start(n, *OPTIONS)),
        "paused": (lambda n: c.signal(n, signal.SIGSTOP), lambda n: c.signal(n, signal.SIGCONT)),
        "stopped": (c.stop, lambda n: c.start(n, *OPTIONS)),
    } if TIMING else {
        "passivated": (lambda n: c.must(n, "passivate", "--drain", "0s"), lambda n: c.must(n, "activate")),
    }
    for what, (begin, end) in troubles.items():
        now = eventually(settled)
        check("one leads, and two stand", now["label"] == f"at {now['node']}", now)
        candidates[now["node"]].process.send_signal(signal.SIGTSTP)  # Ctrl-Z must not leave the command unwatched
        begin(now["node"])
        check(f"another leads when its node is {what}", eventually(lambda: terms()[-1][1] != now["node"]))
        late = c.run(terms()[-1][1], "kv", "put", "k", "late", "--lock", "e", "--fence", now["fence"])
        check("what the former one writes is refused", "is not held by fence" in late[2], late)
        end(now["node"])
    check("all stand again", eventually(settled))
    ends = [s.end() for s in candidates.values()]
    check("a signal ends each", ends == [143] * 3, ends)
    check("never two at a time, and fences rose", "overlap" not in file.read_text() and terms() == sorted(set(terms())), file.read_text())


def ends_of_commands(c):
    again = background(c, "a", "lead", "short", "--", "echo", "term")
    check("a command that ends is run again", eventually(lambda: again.out().count("term") >= 2))
    again.end()
    check("one that is not there is not", c.run("a", "lead", "none", "--", "/no/such/command")[0] == 127)
    check("the dashes are explained", "to run after --" in c.run("a", "lead", "e", "date")[2])


OPTIONS = ["--gate-delay", "0s", *(["--session-ttl", "3s"] if TIMING else [])]
with workspace("coterie-elections-") as folder:
    nodes = cluster(folder)
    try:
        for name in "abc":
            nodes.start(name, *OPTIONS)
        check("a cluster", nodes.wait(3))
        contest(nodes)
        if not TIMING:
            ends_of_commands(nodes)
    finally:
        nodes.end()
finish()
