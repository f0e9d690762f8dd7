#!/usr/bin/env python3
"""What an operator sees when nodes start, stop, crash, change their names or addresses, and are restored."""

import fcntl
import json
import os
import re
import signal
import socket
import subprocess

from background import background
from nodes import COTERIE, TIMEOUT, check, cluster, eventually, finish, same, skip, workspace
from ports import free_ports

CRASH, RESTORE = "starting after a crash", "from restored or recovered data"
LATIN_1 = "m\udcfcnchen"


def log(c: cluster, name: str) -> str:
    return (c.folder / f"{name}.log").read_text(errors="replace")


def start_alone(c: cluster, *options: str) -> None:
    c.start("a", "--bootstrap", "single", *options)
    c.all_ready("a")


def first_start_and_rename(c: cluster) -> None:
    start_alone(c)
    c.must("a", "kv", "put", "orders", "1")
    c.stop("a")
    check("a first start and a graceful stop log no error", " error " not in log(c, "a"), log(c, "a"))
    start_alone(c, "--cluster", "prod")
    for name in "bc":
        c.start(name, "--cluster", "prod", "--non-voter")
    check("a renamed cluster admits new nodes", c.all_ready())


def stop_and_crash(c: cluster) -> None:
    c.stop("b")
    c.kill("c")
    wanted = [("alive", False), ("unreachable", True), ("failed", False)]
    check("JSON tells a stop from a crash", eventually(lambda: [(m["state"], m["stopped"]) for m in c.json("a", "members")] == wanted))
    same("so does the table", [row.split()[3] for row in c.must("a", "members").splitlines()[1:4]], ["alive", "stopped", "failed"])
    check("and so does why", " is stopped" in c.must("a", "why", "b"))
    events = background(c, "a", "events")
    check("and so do the events", eventually(lambda: "b has stopped" in events.out() and "c is unreachable" in events.out()))
    events.end()
    for state in ("unreachable", "stopped"):
        same(f"--state {state} selects the stopped member", [m["name"] for m in c.json("a", "members", "--state", state)], ["b"])
    c.ports["b"] = free_ports(1)[0]
    for name in "bc":
        c.start(name, "--cluster", "prod", "--non-voter")
    check("a member that is back is not stopped", eventually(lambda: [(m["state"], m["stopped"]) for m in c.json("a", "members")] == [("alive", False)] * 3))
    check("a changed address is logged", eventually(lambda: "b is reachable at a new address" in log(c, "a")))
    for name in "bc":
        c.stop(name)
    same("only the killed node logs a crash", [log(c, name).count(CRASH) for name in "abc"], [0, 0, 1])


def filtered_events(c: cluster) -> None:
    c.must("a", "kv", "put", "orders", "2")
    c.must("a", "lock", "exec", "orders", "--", "true")
    c.must("a", "token", "add", "last")

    def kinds(wanted: str) -> set[str]:
        events = background(c, "a", "events", "--json", "--kind", f"{wanted},token.added")
        eventually(lambda: "token.added" in events.out())
        events.end()
        return {json.loads(line)["kind"] for line in events.out().splitlines()} - {"token.added"}

    same("--kind selects a kind", kinds("member.joined"), {"member.joined"})
    same("or its first part", kinds("session"), {"session.opened", "session.ended"})
    seen = kinds("cluster")
    check("or the cluster's events", {"member.failed", "leader.changed"} <= seen and not {"register.changed", "lock.granted"} & seen, seen)
    status, _, errors = c.run("a", "events", "--kind", "members")
    check("a mistyped kind is refused", status == 2 and "not a kind of event" in errors, errors)


def restore(c: cluster) -> None:
    """Like another user's pipe, a socket cannot be opened through /dev/stdin, and it needs no root."""
    c.must("a", "kv", "put", "large", "x" * 60_000)
    c.must("a", "kv", "put", "larger", "x" * 61_000)
    snapshot = subprocess.check_output(c.command("a", "cluster", "snapshot", "-"))
    c.stop("a")
    (c.folder / "a").rename(c.folder / "old")
    refused = subprocess.run([COTERIE, "cluster", "restore", "-", "--data", c.folder / "a", "--name", LATIN_1, "--bind", c.seeds],
                             input=snapshot, capture_output=True, timeout=TIMEOUT)
    check("a restore refuses a name that is not UTF-8", refused.returncode == 1 and b"not printable UTF-8" in refused.stderr, refused)
    for what, data, status in (("truncated", snapshot[:-1], 1), ("complete", snapshot, 0)):
        ours, theirs = socket.socketpair()
        with ours, theirs:
            command = subprocess.Popen([COTERIE, "cluster", "restore", "-", "--data", c.folder / "a", "--name", "a", "--bind", c.seeds], stdin=theirs)
            theirs.close()
            ours.sendall(data)
        same(f"restoring a {what} snapshot from a descriptor exits with {status}", command.wait(TIMEOUT), status)
    c.ports["d"] = c.ports["a"]
    c.start("d", "--bootstrap", "single")
    c.all_ready("d")
    c.kill("d")
    (c.folder / "d/.running").rename(c.folder / "a/.running")  # `rm a/*` would have left such a file.
    check("no earlier start has logged a restore", RESTORE not in log(c, "a"))
    for start in ("first", "second"):
        start_alone(c)
        same("the data is there", c.must("a", "kv", "get", "orders").strip(), "2")
        c.stop("a")
        same(f"the log names the restore once after the {start} start", log(c, "a").count(RESTORE), 1)
    check("another node's crash is not logged", CRASH not in log(c, "a"))


def doctor_beside_a_start(c: cluster) -> None:
    """A file lease holds up the trial start's copy. Meanwhile, the test locks the directory and changes it, as a starting node does."""
    data = c.folder / "a"
    signal.signal(signal.SIGIO, signal.SIG_IGN)
    with open(data / "synced") as leased, open(data / "lock") as lock:
        try:
            fcntl.fcntl(leased, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        except OSError as error:
            return skip("doctor beside a start", f"no file leases: {error}")
        doctor = subprocess.Popen([COTERIE, "doctor", "--json", "--data", data, "--bind", c.seeds, "--bootstrap", "single"], stdout=subprocess.PIPE)
        eventually(lambda: fcntl.fcntl(leased, fcntl.F_GETLEASE) != fcntl.F_WRLCK)
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        manifest = data / "db" / (data / "db/CURRENT").read_text().strip()
        moved = [(path, path.rename(c.folder / path.name)) for path in (manifest, *data.glob("db/wal/*.log"))]
        leased.close()
        found = json.loads(doctor.communicate(timeout=TIMEOUT)[0])[-1]
    for path, aside in moved:
        aside.rename(path)
    check("doctor calls a directory that changes in use, not damaged", found["check"] == "start" and "is in use" in found["value"], found)


def refused_name(c: cluster) -> None:
    words = [COTERIE, "run", "--name", LATIN_1, "--bind", c.seeds, "--bootstrap", "single", "--data"]
    for what, is_journal, log_format, form in (("a file", False, "text", "coterie: "), ("systemd's journal", True, "text", r"<3>\S+ \S+ error "),
                                               ("the journal as plain JSON", True, "json", r"\{.*")):
        with open(c.folder / "refused.log", "w") as errors:
            stat = os.fstat(errors.fileno())
            stream = f"{stat.st_dev}:{stat.st_ino if is_journal else 0}"
            done = subprocess.run([*words, c.folder / "new", "--log-format", log_format], stderr=errors,
                                  env={**os.environ, "JOURNAL_STREAM": stream}, timeout=TIMEOUT)
        check(f"a first start refuses a name that is not UTF-8, and says so in {what}",
              done.returncode == 1 and re.fullmatch(form + "the node name is not printable UTF-8.*\n", log(c, "refused")), log(c, "refused"))
    with open(c.folder / "later.log", "w") as errors:
        stat = os.fstat(errors.fileno())
        c.nodes["a"] = subprocess.Popen([*words, c.folder / "a"], stderr=errors, env={**os.environ, "JOURNAL_STREAM": f"{stat.st_dev}:{stat.st_ino}"})
    eventually(lambda: "belongs to the cluster" in log(c, "later"))
    check("a later start only warns, with that priority", re.search(r"^<4>.* warn  the node name is not", log(c, "later"), re.M), log(c, "later"))


if __name__ == "__main__":
    with workspace() as folder:
        nodes = cluster(folder, "a")
        try:
            for part in (first_start_and_rename, stop_and_crash, filtered_events, restore, doctor_beside_a_start, refused_name):
                part(nodes)
        finally:
            nodes.end()
    finish()
