#!/usr/bin/env python3
"""The state of a cluster as a file, and new clusters: from that file, and from one member's directory when the others are lost."""

import gzip
import os
import pathlib
import shutil
import signal
import subprocess

from api import door
from background import background
from nodes import COTERIE, check, cluster, eventually, finish, same, workspace
from session_routes import session


def fence_of(c, name):
    return int(eventually(lambda: c.run(name, "lock", "exec", "deploy", "--", "sh", "-c", "echo $COTERIE_FENCE")[1]))


def messages(c, name):
    entries = c.json(name, "journal", "peek", "orders", "--max", "1000")
    return [e["message"] for e in entries or []]


def found(c, name, *how):
    """A home made by `how`, and its node with another one that joins it."""
    at = f"127.0.0.1:{c.ports[name]}"
    status, out, err = c.run(name, *how, "--data", str(c.folder / name), "--name", name, "--bind", at)
    if not check(f"{' '.join(how[:2])} makes a home", status == 0 and "coterie run" in out, (status, out, err)):
        return
    c.seeds = at
    c.start(name)
    check("its node is a cluster by itself", c.wait(1, name))


def restore(c: cluster, home: str, snapshot: bytes) -> int:
    """Restores from standard input, and returns the exit status."""
    words = [COTERIE, "cluster", "restore", "-", "--data", str(c.folder / home), "--name", home]
    return subprocess.run(words, input=snapshot, capture_output=True, timeout=60).returncode


def overlapping(c: cluster) -> None:
    folder = c.folder / "backups"
    folder.mkdir()
    file = folder / "nightly"
    c.signal("c", signal.SIGSTOP)
    backups = [background(c, "c", "cluster", "snapshot", str(file)) for _ in range(3)]
    check("each backup has its own temporary file", eventually(lambda: len(list(folder.iterdir())) == 3))
    same("an interrupted backup removes its file", (backups.pop().end(), len(list(folder.iterdir()))), (143, 2))
    c.signal("c", signal.SIGCONT)
    same("one of two overlapping backups succeeds", sorted(b.process.wait(90) for b in backups), [0, 1])
    check("the other finds the name taken", any("already exists" in b.errors() for b in backups), [b.errors() for b in backups])
    same("only the snapshot remains", list(folder.iterdir()), [file])
    same("it can be restored", restore(c, "from-file", file.read_bytes()), 0)


def piped(c: cluster) -> None:
    command = c.command("a", "cluster", "snapshot", "-")
    done = subprocess.run(command, capture_output=True, cwd=c.folder, timeout=90)
    same("- writes to standard output", (done.returncode, (c.folder / "-").exists(), restore(c, "from-pipe", done.stdout)), (0, False, 0))
    reader, writer = os.pipe()
    os.close(reader)
    same("a backup that nobody reads fails", subprocess.run(command, stdout=writer, stderr=subprocess.DEVNULL, timeout=90).returncode, 1)
    os.close(writer)
    terminal, its_input = os.openpty()
    same("a terminal is refused", subprocess.run(command, stdout=its_input, stderr=subprocess.DEVNULL, timeout=90).returncode, 2)
    os.close(terminal)
    os.close(its_input)


def main():
    with workspace("coterie-backup-") as folder:
        home = pathlib.Path(folder) / "old"
        home.mkdir()
        old = cluster(home)
        for n in "ab":
            old.start(n)
        old.start("c", "--session-ttl", "2s")  # It takes the lock, and a new cluster waits for the old holder's session to expire.
        try:
            old.wait(3)
            said = [f"m{i}" for i in range(20)]
            for m in said:
                old.must("a", "journal", "append", "orders", "t", m)
            old.must("b", "job", "add", "nightly", "--every", "10m", "--runner", "nobody")
            fence = fence_of(old, "c")
            old_id = old.json("a", "status")["cluster_id"]
            client = session(door(home / "a" / "api.sock"))
            file = pathlib.Path(folder) / "state.snapshot"
            taken = old.json("b", "cluster", "snapshot", str(file))
            check("a snapshot is a file", taken and file.exists() and taken["bytes"] == file.stat().st_size, taken)
            check("for its user alone", file.stat().st_mode & 0o777 == 0o600, oct(file.stat().st_mode))
            status, _, err = old.run("b", "cluster", "snapshot", str(file))
            check("a file that is there stays as it is", status == 1 and "already exists" in err, (status, err))
            old.must("a", "journal", "append", "orders", "t", "after the snapshot")
            overlapping(old)
            piped(old)

            new_home = pathlib.Path(folder) / "new"
            new_home.mkdir()
            new = cluster(new_home, names="x")
            at = f"127.0.0.1:{new.ports['x']}"
            data = file.read_bytes()
            bad = pathlib.Path(folder) / "bad.snapshot"
            for what, content in {"cut off": data[:-100], "damaged": data[:200] + bytes([data[200] ^ 1]) + data[201:],
                                  "longer": data + b"x", "no snapshot": b"hello\n" * 100, "empty": b""}.items():
                bad.write_bytes(content)
                status, _, err = new.run("x", "cluster", "restore", str(bad), "--data", str(new_home / "x"), "--name", "x", "--bind", at)
                check(f"one that is {what} is refused", status == 1 and "bad.snapshot" in err, (status, err))
            bad.write_bytes(gzip.compress(data, 1))
            status, _, err = new.run("x", "cluster", "restore", str(bad), "--data", str(new_home / "x"), "--name", "x", "--bind", at)
            check("a compressed one is refused with the remedy", status == 1 and "decompress" in err and "peer" not in err, (status, err))
            status, _, err = new.run("x", "cluster", "restore", str(file), "--data", str(new_home / "x"), "--name", "x" * 256, "--bind", at)
            check("a name that could not be read back is refused", status != 0 and "more than 255 bytes" in err, (status, err))
            try:
                found(new, "x", "cluster", "restore", str(file))
                status, _, err = new.run("x", "cluster", "restore", str(file), "--data", str(home / "a"), "--name", "x", "--bind", at)
                check("the home of a running node is refused", status == 1, (status, err))
                check("the journal is there", messages(new, "x") == said, messages(new, "x"))
                check("the job is there", [j["id"] for j in new.json("x", "job", "list") or []] == ["nightly"], new.json("x", "job", "list"))
                check("fences go on rising", fence_of(new, "x") > fence, (fence_of(new, "x"), fence))
                check("client sessions are revoked", client.renew(door(new_home / "x" / "api.sock")).code == "session_ended")
                check("it has an id of its own", new.json("x", "status")["cluster_id"] != old_id)
                new.start("y")
                check("others join", new.wait(2))
                check("and have the journal", eventually(lambda: messages(new, "y") == said))
            finally:
                new.end()
            check("the old cluster went on", messages(old, "a") == said + ["after the snapshot"], messages(old, "a"))

            # Two of three are lost for good.
            status, _, err = old.run("c", "cluster", "recover", "--from", str(home / "c"), "--data", folder + "/z", "--name", "z", "--bind", at)
            check("a running node's directory is not taken", status == 1 and "another" in err, (status, err))
            last = fence_of(old, "c")
            eventually(lambda: len(messages(old, "c")) > len(said))
            for n in "ab":
                old.kill(n)
                shutil.rmtree(home / n)
            old.kill("c")
            rest_home = pathlib.Path(folder) / "rest"
            rest_home.mkdir()
            rest = cluster(rest_home, names="z")
            try:
                found(rest, "z", "cluster", "recover", "--from", str(home / "c"))
                check("all that the survivor had is there", messages(rest, "z") == said + ["after the snapshot"], messages(rest, "z"))
                check("fences go on rising", fence_of(rest, "z") > last)
            finally:
                rest.end()
        finally:
            old.end()
    finish()


main()
