#!/usr/bin/env python3
"""What coterie reports when a command cannot start, is killed or leaves processes behind, and what a job inherits from its node.

usage: COTERIE=path/to/coterie command_records.py
"""

import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess

from nodes import COTERIE, TIMEOUT, check, cluster, eventually, finish, same, skip, workspace

SETTINGS = """
[runner]
shell = {command = ["sh", "-c", 'eval "$COTERIE_PARAM_script"']}
missing = {command = ["/no/such/program"]}
patient = {command = ["sleep", "0.2"], timeout = "999999d"}
"""
LEAVES = "sleep 600 & printf done"
NOTICE = r"coterie: killed the processes that the command left running: \w+ \(PID \d+\)\n"
KILLED = "echo loading; kill -9 $$"


def run_job(c: cluster, name: str, script: str, runner: str = "shell") -> tuple[str, str]:
    """Returns the outcome and the message."""
    c.must("a", "job", "add", name, "--every", "365d", "--runner", runner, "--param", f"script={script}")
    c.must("a", "job", "run", name)
    runs = eventually(lambda: [run for run in c.json("a", "job", "history", name) or [] if run["outcome"]])
    return runs[-1]["outcome"], runs[-1]["message"]


def job_log(c: cluster, name: str) -> str:
    return eventually(lambda: c.run("a", "job", "log", name)[1])


def run_entry(c: cluster, queue: str, script: str) -> tuple[dict[str, object], str]:
    """Returns the finished entry and the worker's standard error."""
    c.must("a", "queue", "set", queue, "--attempts", "1", "--result-ttl", "1h")
    entry = c.must("a", "queue", "add", queue, "type", "message").strip()
    errors = c.run("a", "queue", "work", queue, "--drain", "--result", "--", "sh", "-c", script)[2]
    return json.loads(c.must("a", "queue", "entry", queue, entry, "--json")), errors


def ask(c: cluster, channel: str, *command: str) -> tuple[str, str]:
    """Returns what the requester prints, and the standard error of `answer`."""
    with subprocess.Popen(c.command("a", "answer", channel, "--", *command), stderr=subprocess.PIPE, text=True) as answerer:
        try:
            reply = eventually(lambda: c.run("a", "ask", channel, "question", "--of", "a"), lambda r: r[0] == 0 or command[0] in r[2])
        finally:
            answerer.terminate()
        return reply[1] + reply[2], answerer.communicate(timeout=TIMEOUT)[1]


def failed_starts(c: cluster) -> None:
    why = "cannot run /no/such/program (No such file or directory): check the path and its permissions"
    same("a missing program makes a run unavailable", run_job(c, "missing", "true", "missing"), ("unavailable", why))
    c.must("a", "job", "remove", "missing")
    same("a program's own status 127 is a failure", run_job(c, "own", "exit 127"), ("failed", "exit status 127"))
    c.must("a", "journal", "append", "missing", "type", "message")
    for words in (["journal", "process", "missing", "--follow"], ["lock", "exec", "missing", "--delay", "30s"]):
        same(f"a missing program ends {words[0]} {words[1]}", c.run("a", *words, "--", "/no/such/program"), (127, "", f"coterie: {why}\n"))
    same("the lock is then free", c.run("a", "lock", "exec", "missing", "--wait", "0", "--", "true")[0], 0)
    same("answer replies with the reason", ask(c, "missing", "/no/such/program")[0], f"coterie: a: {why}\n")


def signals(c: cluster) -> None:
    same("a timeout of centuries kills nothing", run_job(c, "patient", "true", "patient")[0], "success")
    same("a killed job shows its signal", run_job(c, "killed", KILLED), ("failed", "exit status 137 (SIGKILL): loading"))
    same("so does its log", job_log(c, "killed"), "loading\ncoterie: the command was killed by SIGKILL\n")
    same("a long line does not displace the signal", run_job(c, "long", "printf %0999d 0; kill $$")[1], "exit status 143 (SIGTERM): ".ljust(255, "0"))
    same("another failure has only its last line", run_job(c, "fails", "echo loading; exit 3"), ("failed", "loading"))
    same("a killed entry shows its signal", run_entry(c, "killed", KILLED)[0]["error"], "exit status 137 (SIGKILL): loading")


def leftovers(c: cluster) -> None:
    same("leftovers do not change a job's message", run_job(c, "leaves", LEAVES), ("success", "done"))
    check("its log names them", re.fullmatch("done\n" + NOTICE, log := job_log(c, "leaves")), log)
    entry, errors = run_entry(c, "leaves", LEAVES)
    check("queue work names them, and keeps the result", entry["result"] == "done" and re.search(NOTICE, errors), (entry, errors))
    reply, errors = ask(c, "leaves", "/bin/sh", "-c", LEAVES)
    check("answer names them, and keeps the reply", reply == "done\n" and re.search(NOTICE, errors), (reply, errors))
    c.must("a", "journal", "append", "leaves", "type", "message")
    for subcommand in ("lock exec", "journal process"):
        seen = c.run("a", *subcommand.split(), "leaves", "--", "sh", "-c", LEAVES)
        check(f"{subcommand} names them", seen[:2] == (0, "done") and re.fullmatch(NOTICE, seen[2]), seen)
    for name, options in (("text", []), ("json", ["--json"])):
        nested = shlex.join(c.command("a", *options, "lock", "exec", "nested", "--", "sh", "-c", LEAVES))
        same(f"a nested notice in {name} is not a job's message", run_job(c, name, nested), ("success", "done"))
        same(f"a nested notice in {name} is not an entry's error", run_entry(c, name, nested + "; exit 1")[0]["error"], "done")
    for script in ("true", "true & wait", "sleep 600 & kill -9 $!", "sleep 600 & sleep 600 & kill -9 0"):
        same(f"there is no notice after `{script}`", c.run("a", "lock", "exec", "tidy", "--", "sh", "-c", script)[2], "")


def inheritance(c: cluster) -> None:
    def inspect(name: str) -> str:
        same(f"with a {name} keeper, a job has the node's original limit and descriptors",
             run_job(c, name, "ls /proc/self/fd | xargs echo $(ulimit -n)"), ("success", "500 0 1 2 3 9"))
        return run_job(c, name + "-parent", "xargs -0 </proc/$PPID/cmdline")[1]

    ignored = run_job(c, "ignored", "grep SigIgn /proc/self/status")[1]
    check("a job ignores no signal, except SIGHUP under nohup", int(ignored.split()[1], 16) <= 1, ignored)
    with open(c.program, "rb") as program:
        os.unlink(c.program)
        c.program = None
        same("a node does not fork, even after its program was deleted", inspect("spawned"), "coterie-keeper __keep")
        os.fchmod(program.fileno(), 0o600)
        check("it forks if its program cannot be executed", " run " in (parent := inspect("forked")), parent)


def orphans(c: cluster) -> None:
    container = ["unshare", "--pid", "--fork", "--kill-child"]
    if subprocess.run([*container, "true"], capture_output=True).returncode != 0 or not os.path.exists("/proc/thread-self/children"):
        skip("process 1 reaps orphans", "it needs a PID namespace, and lists of children in /proc")
        return

    def children(pid: int | str) -> list[str]:
        return pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()

    for words in ("queue work first -- true", "lead first -- sleep 600", "lock exec other -- sleep 600", "answer first -- true",
                  "journal process first --follow -- true", "events"):
        with subprocess.Popen([*container, *c.command("a", *words.split())], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL) as outer:
            try:
                enter = ["nsenter", "--pid", "--target", eventually(lambda: children(outer.pid))[0], "sh", "-c"]
                orphan = subprocess.check_output([*enter, "sleep 600 >/dev/null & echo $!"], text=True)
                # A zombie still accepts signals.
                eventually(lambda kill=[*enter, f"kill -9 {orphan}"]: subprocess.run(kill, capture_output=True).returncode != 0)
                same(f"as process 1, `{words}` reaps an orphan", outer.poll(), None)
            finally:
                outer.kill()
    c.must("a", "journal", "append", "status", "type", "message")
    for subcommand in ("lock exec", "journal process"):
        done = subprocess.run([*container, *c.command("a", *subcommand.split(), "status", "--", "sh", "-c", "exit 7")], timeout=TIMEOUT)
        same(f"as process 1, {subcommand} returns its command's status", done.returncode, 7)


def main() -> None:
    with workspace() as folder:
        config = pathlib.Path(folder, "node.toml")
        config.write_text(SETTINGS)
        c = cluster(folder, "a", config, program=shutil.copy(COTERIE, folder))
        c.inside = ["sh", "-c", 'ulimit -Sn 500; exec "$@" 9</dev/null', "sh"]
        try:
            c.start("a", "--bootstrap", "single", "--gate-delay", "0s")
            c.all_ready("a")
            for part in (failed_starts, signals, leftovers, inheritance, orphans):
                part(c)
        finally:
            c.end()
    finish()


if __name__ == "__main__":
    main()
