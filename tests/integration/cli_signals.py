#!/usr/bin/env python3
"""Deploys and reloads: a graceful stop waits for a program below a shell wrapper, and SIGHUP ends no candidate."""

import json
import pathlib
import signal
import subprocess
import sys

from nodes import check, cluster, eventually, finish, workspace

# After SIGTERM the handler outlives its wrapper, and works for a moment longer.
HANDLER = """
import os, pathlib, signal, sys, time
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM, signal.SIGINT])
mark, wrapper = pathlib.Path(sys.argv[1]), os.getppid()
mark.write_text("started")
signal.sigwait([signal.SIGTERM])
while os.getppid() == wrapper:
    time.sleep(0.01)
if mark.name == "interrupted":
    mark.write_text("orphaned")
    signal.sigwait([signal.SIGINT])
time.sleep(0.3)
mark.write_text("finished")
"""


def wrapped(mark):
    return ["sh", "-c", '"$@"; exit $?', "sh", sys.executable, "-c", HANDLER, str(mark)]


def has_started(mark):
    return eventually(lambda: mark.exists() and mark.read_text() == "started")


def wrappers(c):
    c.must("a", "queue", "add", "work", "t", "m")
    c.must("a", "journal", "append", "work", "t", "m")
    for words in ["queue work work --drain-timeout 0s", "journal process work --drain-timeout 0s", "lock exec work", "lead workers"]:
        mark = c.folder / words
        process = c.nodes[words] = subprocess.Popen(c.command("a", *words.split(), "--", *wrapped(mark)))
        has_started(mark)
        process.terminate()
        got = process.wait(60), mark.read_text()
        check(f"{words} waits for the wrapped program", got == (143, "finished"), got)
    c.must("a", "job", "add", "slow", "--every", "1h", "--runner", "wrapped")
    c.must("a", "job", "run", "slow")
    has_started(c.folder / "job")
    c.must("a", "job", "cancel", "slow")
    check("so does a runner", eventually(lambda: (c.folder / "job").read_text() == "finished"))


def second_signal(c):
    mark = c.folder / "interrupted"
    c.must("a", "journal", "append", "other", "t", "m")
    process = c.nodes["consumer"] = subprocess.Popen(c.command("a", "journal", "process", "other", "--drain-timeout", "0s", "--", *wrapped(mark)))
    has_started(mark)
    process.terminate()
    eventually(lambda: mark.read_text() == "orphaned")
    process.send_signal(signal.SIGINT)
    process.wait(60)
    check("journal process keeps waiting after a further signal", mark.read_text() == "finished", mark.read_text())


def reload(c):
    def lead(name):
        c.nodes[name] = subprocess.Popen(c.command("a", "lead", "indexer", "--", *wrapped(c.folder / name)))

    lead("first")
    has_started(c.folder / "first")
    lead("second")
    check("the second candidate waits", eventually(lambda: "1 waiting" in c.run("a", "leader", "indexer")[1]))
    c.signal("second", signal.SIGHUP)
    c.stop("first")
    check("it survives SIGHUP, and leads next", c.nodes["second"].poll() is None and has_started(c.folder / "second"))
    c.stop("second")


def stop_during_job(c):
    mark = c.folder / "job"
    c.must("a", "job", "add", "mask", "--every", "1h", "--runner", "mask")
    c.must("a", "job", "run", "mask")
    printed = eventually(lambda: c.run("a", "job", "log", "mask")[1].split())
    check("a job's command blocks no signal, although its node does", printed == ["SigBlk:", "0" * 16], printed)
    c.must("a", "job", "add", "last", "--every", "1h", "--runner", "wrapped")
    c.must("a", "job", "run", "last")
    has_started(mark)
    c.signal("a", signal.SIGTERM)
    status = c.nodes["a"].wait(60)
    check("a node stops gracefully on SIGTERM while a job runs", status == 0, status)


def main():
    with workspace("coterie-signals-") as folder:
        config = pathlib.Path(folder) / "node.toml"
        config.write_text(f'[runner.wrapped]\ngrace = "30s"\ncommand = {json.dumps(wrapped(config.with_name("job")))}\n'
                          '[runner.mask]\ncommand = ["grep", "SigBlk", "/proc/self/status"]\n')
        c = cluster(folder, "a", config)
        try:
            c.start("a", "--bootstrap", "single")
            check("the node is ready", c.all_ready("a"))
            wrappers(c)
            second_signal(c)
            reload(c)
            stop_during_job(c)
        finally:
            c.end()
    finish()


main()
