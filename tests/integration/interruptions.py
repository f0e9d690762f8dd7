#!/usr/bin/env python3
"""Signals for `queue work`, `journal process` and bulk adds: interrupted work is not acknowledged, and progress is reported."""

import contextlib
import fcntl
import json
import os
import pathlib
import select
import signal
import subprocess
import termios
from collections.abc import Iterator
from typing import Any

from background import background
from command_cell import read_proc
from nodes import COTERIE, TIMEOUT, alive, check, cluster, eventually, finish, same, workspace

# It has the common handler that exits with 0, and finishes its work when the file $0 exists.
COMMAND = """trap 'exit 0' TERM; read -r entry; eval "$1"; echo $$ $PPID; until [ -e "$0" ]; do sleep 0.02; done"""
WORKERS = {"queue": ("add", "work"), "journal": ("append", "process")}


class Worker(background):
    """Returns once its command is working on the first of `entries` new entries."""

    def __init__(self, c: cluster, service: str, name: str, drain: str, first_step: str = "", entries: int = 1) -> None:
        self.cluster, self.service, self.name, self.gate = c, service, name, c.folder / f"{service}.{name}"
        add, work = WORKERS[service]
        self.ids = c.must("a", service, add, name, "t", "-", text="m\n" * entries).split()
        options = ["--drain-timeout", drain] if drain else []
        super().__init__(c, "a", service, work, name, *options, "--", "sh", "-c", COMMAND, str(self.gate), first_step)
        self.command, self.keeper = map(int, eventually(self.out).splitlines()[-1].split())

    def begin_drain(self) -> None:
        self.process.terminate()
        eventually(lambda: "stopping" in self.errors())

    def left(self) -> int:
        """Returns the number of unacknowledged entries, none of which may have used an attempt."""
        if self.service == "journal":
            return int(self.cluster.must("a", "journal", "count", self.name))
        queue = eventually(lambda: self.cluster.json("a", "queue", "show", self.name), lambda q: q["taken"] == 0)
        assert queue["totals"]["failed"] == 0, queue
        return int(queue["length"])

    def expect(self, title: str, left: int) -> None:
        same(f"{self.service}: {title}", (self.process.wait(TIMEOUT), self.left()), (143, left))


def stopping(c: cluster, service: str) -> None:
    w = Worker(c, service, "finished", "1h")
    w.begin_drain()
    w.gate.touch()
    w.expect("a command that finishes during the drain acknowledges its work", 0)

    w = Worker(c, service, "late", "50ms")
    w.process.terminate()
    w.expect("after the drain, the status 0 acknowledges nothing", 1)
    check("and the worker says so", "exit status 0 does not" in w.errors(), w.errors())

    w = Worker(c, service, "default", "")
    w.begin_drain()
    check("the drain lasts 5 s by default", "5 s to finish" in w.errors(), w.errors())
    w.end()

    w = Worker(c, service, "impatient", "1h")
    w.begin_drain()
    w.process.terminate()
    w.expect("a second signal ends the drain", 1)

    w = Worker(c, service, "service", "1h")
    w.process.send_signal(signal.SIGSTOP)
    eventually(lambda: "State:\tT" in read_proc(w.process.pid, "status"))
    for pid in (w.process.pid, w.keeper, w.command):
        os.kill(pid, signal.SIGTERM)
    eventually(lambda: not alive(w.keeper))
    w.process.send_signal(signal.SIGCONT)
    w.expect("a signal for the whole service acknowledges nothing", 1)

    w = Worker(c, service, "early", "0s")
    for pid in (w.keeper, w.command):
        os.kill(pid, signal.SIGTERM)
    eventually(lambda: "exit status 0 does not" in w.errors())
    w.process.terminate()
    w.expect("nor does one that reaches the worker last", 1)

    w = Worker(c, service, "parent", "1h", "kill $PPID")
    w.gate.touch()
    w.expect("a command that stops its own worker was not signalled", 0)


def earlier_results(c: cluster) -> None:
    w = Worker(c, "journal", "partial", "0s", """echo "$entry" | sed 's/.*"id":\\([0-9]*\\).*/ok \\1/'""", entries=3)
    w.process.terminate()
    w.expect("the `ok` lines of a signalled command stand", 2)
    w = Worker(c, "queue", "committed", "0s", f"{COTERIE} kv txn --put paid yes --complete >/dev/null")
    w.process.terminate()
    w.expect("so does its transaction", 0)


def stop_requests(c: cluster) -> None:
    w = Worker(c, "queue", "stubborn", "1h", "trap 'echo asked' TERM")
    w.begin_drain()
    w.process.terminate()
    eventually(lambda: "asked" in w.out())
    w.process.terminate()
    w.expect("a third signal kills the command", 1)

    c.must("a", "queue", "set", "cancelled", "--result-ttl", "1h")
    w = Worker(c, "queue", "cancelled", "1h")
    w.begin_drain()
    c.must("a", "queue", "cancel", "cancelled", *w.ids)
    w.expect("a cancellation does not wait for the drain", 0)
    same("and its entry stays cancelled", c.json("a", "queue", "entry", "cancelled", *w.ids)["state"], "cancelled")

    w = Worker(c, "queue", "passive", "1h")
    c.must("a", "passivate", "--drain", "0s")
    same("a passivation requeues the entry of a command that exits with 0", w.left(), 1)
    w.end()
    c.must("a", "activate")


def job(c: cluster) -> None:
    c.must("a", "job", "add", "report", "--every", "365d", "--runner", "quits")
    c.must("a", "job", "run", "report")
    file = c.folder / "job"
    for pid in eventually(lambda: file.exists() and file.read_text().split()):
        os.kill(int(pid), signal.SIGTERM)
    outcomes = eventually(lambda: [run["outcome"] for run in c.json("a", "job", "history", "report") if run["outcome"]])
    same("a job's command does not succeed after a signal for the whole service", outcomes, ["aborted"])


@contextlib.contextmanager
def adding(c: cluster, *words: str, **streams: Any) -> Iterator["subprocess.Popen[str]"]:
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    with subprocess.Popen(["env", "--default-signal", *c.command("a", *words)], text=True, **{**pipes, **streams}) as process:
        try:
            yield process
        finally:
            process.kill()


def feed(process: "subprocess.Popen[str]", text: str) -> None:
    process.stdin.write(text)
    process.stdin.flush()


def awaits_node(process: "subprocess.Popen[str]") -> bool:
    """Returns whether the process has read its input, and sleeps with its signals deferred."""
    if not process.stdin.closed and fcntl.ioctl(process.stdin, termios.FIONREAD, bytes(4)) != bytes(4):
        return False
    status = read_proc(process.pid, "status")
    return "State:\tS" in status and f"SigBlk:\t{0:016}" not in status


def expect_end(title: str, process: "subprocess.Popen[str]", status: int, message: str) -> None:
    got = process.wait(TIMEOUT), process.stderr.read()
    check(title, got[0] == status and message in got[1], got)


def bulk_adds(c: cluster, service: str) -> None:
    def await_total(total: int) -> None:
        show, key = ("show", "length") if service == "queue" else ("count", "count")
        eventually(lambda: c.json("a", service, show, "bulk")[key] == total)

    words = service, WORKERS[service][0], "bulk", "t", "-"
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        with adding(c, *words) as p:
            feed(p, "a\nb\nhalf a li")
            p.stdout.readline()
            p.send_signal(number)
            p.stdin.close()
            expect_end(f"{service}: {number.name} reports the progress", p, -number, "lines 1 to 2 were added, so continue with line 3")
    with adding(c, *words, "--json") as p:
        feed(p, "a\nb\n")
        await_total(8)
        p.terminate()
        expect_end("also as JSON", p, -signal.SIGTERM, '"exit_status":143')
        same("with the ids", len(json.load(p.stdout)["ids"]), 2)
    for total, rest, status, message in [(9, "b\n", 1, "lines 1 to 1 were added"), (10, "", 0, "")]:
        with adding(c, *words) as p:
            p.stdout.close()
            feed(p, "a\n")
            await_total(total)
            feed(p, rest)
            p.stdin.close()
            expect_end(f"a reader that has gone, with the rest {rest!r}", p, status, message)
    with open("/dev/full", "w") as full, adding(c, *words, stdout=full) as p:
        feed(p, "a\n")
        expect_end("a write error reports the progress", p, 1, "lines 1 to 1 were added")


def blocked_adds(c: cluster) -> None:
    reader, writer = os.pipe()
    fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)
    with adding(c, "queue", "add", "unread", "t", "-", stdout=writer) as p:
        feed(p, "m\n" * 3000)
        eventually(lambda: not select.select([], [writer], [], 0)[1])
        p.terminate()
        p.wait(TIMEOUT)
        expect_end("a signal ends the wait for a reader", p, -signal.SIGTERM, f"lines 1 to {c.json('a', 'queue', 'show', 'unread')['length']} were added")
    os.close(reader)
    os.close(writer)
    with adding(c, "--timeout", "1h", "queue", "add", "frozen", "t", "-") as p, adding(c, "--timeout", "1h", "job", "import", "-") as crontab:
        feed(p, "a\n")
        p.stdout.readline()
        c.signal("a", signal.SIGSTOP)
        eventually(lambda: "State:\tT" in read_proc(c.nodes["a"].pid, "status"))
        feed(p, "b\n")
        feed(crontab, "0 3 * * * true\n")
        crontab.stdin.close()
        for process in (p, crontab):
            eventually(lambda: awaits_node(process))
            process.terminate()
        expect_end("and the wait for a node", p, -signal.SIGTERM, "line 2: interrupted by signal 15 before the node responded, so the outcome is unknown; "
                   "before that, lines 1 to 1 were added\n")
        expect_end("job import reports its progress too", crontab, -signal.SIGTERM, "0 of 1 jobs are known to be imported")
        c.signal("a", signal.SIGCONT)


def main() -> None:
    with workspace() as folder:
        config = pathlib.Path(folder, "node.toml")
        script = f"trap 'exit 0' TERM; echo $PPID $$ >{folder}/job; while :; do sleep 0.02; done"
        config.write_text(f"[runner.quits]\ncommand = {json.dumps(['sh', '-c', script])}\n")
        c = cluster(folder, "a", config)
        try:
            c.start("a", "--bootstrap", "single", "--drain-delay", "0s")
            check("the node is ready", c.all_ready("a"))
            for service in WORKERS:
                stopping(c, service)
                bulk_adds(c, service)
            for case in (earlier_results, stop_requests, job, blocked_adds):
                case(c)
        finally:
            c.end()
    finish()


main()
