#!/usr/bin/env python3
"""Commands that run until a signal go on when their node is killed or stopped and comes back, and say what they may have missed."""

import shutil
import signal

from background import background
from nodes import check, cluster, eventually, finish, workspace

STREAMS = {
    "watch": ["kv", "watch", "--after", "0"],
    "listen": ["listen", "news"],
    "answer": ["answer", "echo", "--", "cat"],
    "events": ["events"],
    "process": ["journal", "process", "orders", "--follow", "--", "cat"],
    "follow": ["journal", "follow", "orders", "--all"],
}


def write(c, word):
    for words in (["kv", "put", word, "v"], ["journal", "append", "orders", "t", word]):
        c.must("b", *words)


def all_hear(c, streams, word):
    def deaf_streams():
        write(c, word)
        c.must("b", "send", "news", word)
        c.must("b", "cache", "invalidate", "prices", word)
        answer = c.run("b", "ask", "echo", word, "--of", "a")[1]
        return [(n, s.errors()) for n, s in streams.items() if word not in (answer if n == "answer" else s.out())]

    check(f"all hear {word}", eventually(lambda: not deaf_streams()))


def restarts(c):
    streams = {name: background(c, "a", *words) for name, words in STREAMS.items()}
    all_hear(c, streams, "at-first")
    for how, end in {"kill": c.kill, "stop": c.stop}.items():
        end("a")
        write(c, f"during-{how}")
        c.start("a")
        all_hear(c, streams, f"after-{how}")
        check("nothing of a journal is missed", all(f"during-{how}" in streams[n].out() for n in ("process", "follow")))
        check("nor a value, unless that is said", any(w in streams["watch"].out() for w in (f"during-{how}", "missed")), streams["watch"].out())
    for name, said in {"listen": "were missed", "answer": "got no reply", "events": "may have been missed", "process": "may be delivered again"}.items():
        check(f"{name} says it at each restart", streams[name].errors().count(said) == 2, streams[name].errors())

    c.signal("a", signal.SIGSTOP)
    eventually(lambda: all(any(m["name"] == "a" and m["state"] in ("unreachable", "failed") for m in c.json(n, "members")) for n in "bc"))
    c.signal("a", signal.SIGCONT)
    check("listen reports a gap after its node was given up", eventually(lambda: "messages may have been missed" in streams["listen"].errors()))
    all_hear(c, streams, "after-pause")

    assert c.stop("a") == 0
    shutil.rmtree(c.folder / "a")
    write(c, "new-disk")
    c.start("a")
    check("a watch tells what a new disk can't know", eventually(lambda: "missed" in streams["watch"].out()))
    all_hear(c, streams, "at-last")
    revisions = [int(line.split()[0]) for line in streams["watch"].out().splitlines()]
    check("no change came twice", revisions == sorted(set(revisions)), revisions)
    c.kill("a")
    ends = {name: s.end() for name, s in streams.items()}
    check("a signal ends each while it waits", set(ends.values()) == {143}, ends)
    check("none begins without a node", all(c.run("a", *words)[0] == 3 for words in STREAMS.values()))

    c.signal("b", signal.SIGSTOP)
    commands = [*STREAMS.values(), ["queue", "work", "tasks", "--", "true"], ["lead", "chief", "--", "true"]]
    statuses = [c.run("b", "--timeout", "100ms", *words)[0] for words in commands]
    c.signal("b", signal.SIGCONT)
    check("each times out if its node is frozen from the start", set(statuses) == {5}, statuses)


with workspace(prefix="coterie-streams-") as folder:
    nodes = cluster(folder)
    try:
        for n in "abc":
            nodes.start(n)
        check("a cluster", nodes.wait(3) and eventually(lambda: nodes.run("a", "kv", "list")[0] == 0))
        restarts(nodes)
    finally:
        nodes.end()
finish()
