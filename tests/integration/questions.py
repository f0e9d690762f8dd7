#!/usr/bin/env python3
"""`coterie ask` and `answer` on three nodes, and the limits of messages as settings."""

import json
import pathlib
import signal
import subprocess

from nodes import TIMEOUT, check, cluster, eventually, finish, workspace


def asked(c, node, *words):
    """Exit status, and what each node said."""
    status, out, _ = c.run(node, "ask", *words, "--json")
    return status, {a["node"]: (a["result"], a["body"]) for a in json.loads(out or "[]")}


def questions(c):
    commands = {"a": 'echo "$COTERIE_CHANNEL of $COTERIE_SENDER: $(cat)"', "b": "exit 3", "c": "sleep 100"}
    running = {n: subprocess.Popen(c.command(n, "answer", "load", "--", "sh", "-c", s)) for n, s in commands.items()}

    wanted = {"a": ("answered", "load of b: two\nlines"), "b": ("failed", "sh exited with 3"), "c": ("late", "no answer within 1000 ms")}
    try:
        # A node has another result until its command has registered, and whenever that command takes more than a second.
        check("of each node there is an answer, or why not", eventually(lambda: asked(c, "b", "load", "two\nlines", "--timeout", "1s") == (1, wanted)))
        check("one node's answer stands alone", c.run("b", "ask", "load", "x", "--of", "a")[:2] == (0, "load of b: x\n"))
        status, _, errors = c.run("b", "ask", "load", "x", "--of", "nobody")
        check("a node that is not there", status == 1 and "nobody" in errors, errors)
        check("a channel has one who answers", "already" in c.run("a", "answer", "load", "--", "true")[2])
        running["a"].send_signal(signal.SIGTERM)
        check("it ends by a signal", running["a"].wait(TIMEOUT) == 128 + signal.SIGTERM)
        check("and is gone", eventually(lambda: asked(c, "b", "load", "", "--of", "a")[1]["a"][0] == "nobody"))
    finally:
        for p in running.values():
            p.kill()
            p.wait()


def limits(c):
    status, _, errors = c.run("a", "send", "shop.hints", "x")
    check("a channel for the profile", status == 1 and "--message-profile jira" in errors, errors)
    check("a message for it", c.run("a", "send", "hints", "ä" * 200)[0] == 0)
    check("one that is too long", "not 201" in c.run("a", "send", "hints", "ä" * 201)[2])
    sent = [c.run("b", "send", "hints", "x") for _ in range(20)]
    refused = [errors for status, _, errors in sent if status != 0]
    check("so many a second", refused and all("at most 1 messages a second" in e for e in refused), sent)
    counted = c.json("b", "status")["counters"]
    check("those refused are counted", counted.get("message.refused", 0) == len(refused), counted)
    shown = {s["name"]: s["value"] for s in c.json("a", "config")}
    check("the settings are shown", (shown["message-profile"], shown["max-body"], shown["max-channel"]) == ("jira", 65536, 64), shown)


def main():
    with workspace() as d:
        c = cluster(pathlib.Path(d))
        config = c.folder / "rate.toml"
        config.write_text("messages-per-second = 1\n")
        try:
            c.start("a", "--message-profile", "jira")
            c.start("b", "--config", str(config))
            c.start("c")
            check("a cluster forms", c.wait(3))
            limits(c)
            assert c.stop("b") == 0
            c.start("b")
            check("b is back", c.wait(3))
            questions(c)
        finally:
            c.end()
    finish()


main()
