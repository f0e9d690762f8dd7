#!/usr/bin/env python3
"""Others at their own pace: nobody reads the log of a node while a job prints into it, and a program waits for the id of
each line that it appends to a journal."""

import os
import pathlib
import select
import subprocess

from nodes import COTERIE, TIMEOUT, check, cluster, eventually, finish, workspace


def begin(c):
    """A node alone, whose log goes into a pipe."""
    (c.folder / "a.toml").write_text("""[runner.loud]\ncommand = ["sh", "-c", "yes 'a line of the job' | head -c 3000000"]\n""")
    ours, its = os.pipe()
    words = [COTERIE, "run", "--name", "a", "--bind", f"127.0.0.1:{c.ports['a']}", "--bootstrap", "single", "--data", str(c.folder / "a"),
             "--config", str(c.folder / "a.toml"), *(f"--{setting}={value}" for setting, value in c.timers.items())]
    c.nodes["a"] = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=its, stderr=its)
    os.close(its)
    return ours


def unread_log(c, log):
    c.must("a", "job", "add", "j", "--every", "1h", "--runner", "loud")
    c.must("a", "job", "run", "j")
    check("a job that prints more than is read comes to its end",
          eventually(lambda: (c.json("a", "job", "history", "j") or [{}])[0].get("outcome") == "success"))
    check("the node answers", c.run("a", "kv", "put", "x", "1")[0] == 0)
    check("and ends when it is told to", c.stop("a") == 0)
    said = b""
    while part := os.read(log, 65536):
        said += part
    check("lines of jobs say whose they are", b" info  job j: a line of the job\n" in said, said[:300])


def short_lines(c):
    late = []
    for line in ("ok", "a", "", "four"):
        p = subprocess.Popen(c.command("a", "journal", "append", "j", "t", "-"), stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        os.write(p.stdin.fileno(), f"{line}\n".encode())
        if not select.select([p.stdout], [], [], TIMEOUT)[0]:
            late.append(line)
        p.communicate()
    check("each line has its id before there are more", not late, late)


def main():
    with workspace(prefix="coterie-unread-") as folder:
        c = cluster(pathlib.Path(folder), "a")
        log = begin(c)
        try:
            check("a node is ready", eventually(lambda: c.run("a", "status", "--ready")[0] == 0))
            short_lines(c)
            unread_log(c, log)
        finally:
            c.end()
    finish()


if __name__ == "__main__":
    main()
