#!/usr/bin/env python3
"""`coterie run` where people run it: under a service manager, as process 1 of a container, without a home, with files as they were
saved; and the command in scripts.

usage: COTERIE=path/to/coterie guest.py
"""

import os
import pathlib
import signal
import socket
import subprocess
import time

from nodes import CLI_TIMEOUT, COTERIE, TIMEOUT, alive, check, cluster, eventually, finish, skip, workspace


class single(cluster):
    """One node that is a cluster by itself."""

    def __init__(self, folder, name="a", config=None):
        folder.mkdir()
        super().__init__(folder, [name], config)
        self.name, self.more = name, {}

    def environment(self, name):
        return {k: v for k, v in {**os.environ, **self.more}.items() if v is not None}

    def up(self, *more):
        self.start(self.name, "--bootstrap", "single", *more)
        return eventually(lambda: self.run(self.name, "status", "--ready")[0] == 0)

    def log(self):
        return (self.folder / f"{self.name}.log").read_text()


def service(folder):
    """Under what systemd does: a notify socket, SIGHUP to reload, and an operator with another environment."""
    config = folder / "node.toml"
    config.write_text('[runner.say]\ncommand = ["sh", "-c", "echo before"]\n')
    n = single(folder / "service", f"service-{os.getpid()}", config)  # other tests have nodes beside it
    manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    manager.bind(str(folder / "notify"))
    manager.settimeout(TIMEOUT)
    n.more = {"NOTIFY_SOCKET": str(folder / "notify"), "XDG_RUNTIME_DIR": None}
    try:
        n.up()
        said = manager.recv(1000).decode()
        check("the service manager hears that the node listens", said.startswith("READY=1\n"), said)
        check("and that it is ready", eventually(lambda: manager.recv(1000).decode() == "STATUS=ready"))
        seen = subprocess.run([COTERIE, "--node", n.name, "--timeout", CLI_TIMEOUT, "status", "--ready"], env={**os.environ, "XDG_RUNTIME_DIR": str(folder)})
        check("an operator with another XDG_RUNTIME_DIR finds the node by its name", seen.returncode == 0)

        config.write_text('log = "warn"\nstandbys = 3\n[runner.say]\ncommand = ["sh", "-c", "echo after"]\n'
                          '[runner.more]\ncommand = ["true"]\n')
        n.signal(n.name, signal.SIGHUP)
        check("SIGHUP reads the file again, and names what needs a restart",
              eventually(lambda: "the runners; to change standbys, restart the node" in n.log()))
        check("the manager is told", "RELOADING=1" in manager.recv(1000).decode() and manager.recv(1000) == b"READY=1")
        n.must(n.name, "job", "add", "j", "--every", "100ms", "--runner", "say")
        check("runners are those of the new file", eventually(lambda: "after" in n.run(n.name, "job", "history", "j")[1]))
        n.must(n.name, "job", "add", "k", "--every", "1h", "--runner", "more")
        check("also new ones", eventually(lambda: n.json(n.name, "job", "show", "k")["owner"]))
        config.write_text("log = warn\n")
        n.signal(n.name, signal.SIGHUP)
        check("a file with an error changes nothing", eventually(lambda: "nothing has changed" in n.log()))
        check("the node goes on", n.run(n.name, "status", "--ready")[0] == 0)
        lines = [line for line in n.log().splitlines() if " info " in line or " warn " in line]
        check("log lines have date and time", all(time.strptime(line[:19], "%Y-%m-%d %H:%M:%S") for line in lines), lines[:2])
    finally:
        n.end()


def watchdog(folder):
    """The manager hears again and again that the node's loop answers, and how the node is."""
    n = single(folder / "watched")
    manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    manager.bind(str(folder / "watch"))
    manager.settimeout(TIMEOUT)
    n.more = {"NOTIFY_SOCKET": str(folder / "watch"), "WATCHDOG_USEC": "300000"}
    try:
        n.up()
        heard = [manager.recv(1000) for _ in range(10)]
        check("the watchdog is told that the node goes on", heard.count(b"WATCHDOG=1") > 5, heard)
        n.must("a", "passivate", "--drain", "0s")
        check("and the manager that it is passive", eventually(lambda: manager.recv(1000) == b"STATUS=passive"))
    finally:
        n.end()


def runners_end(folder):
    """What a runner has started goes with its node, however that ends."""
    pids = folder / "pids"
    config = folder / "runners.toml"
    config.write_text(f'[runner.tree]\ncommand = ["sh", "-c", "sh -c \'echo $$ >> {pids}; sleep 600; :\' & echo $$ >> {pids}; wait"]\n')
    n = single(folder / "tree", config=config)
    try:
        n.up()
        n.must("a", "job", "add", "t", "--every", "1h", "--runner", "tree")
        eventually(lambda: n.json("a", "job", "show", "t")["owner"])
        n.must("a", "job", "run", "t")
        found = eventually(lambda: pids.exists() and len(pids.read_text().split()) == 2 and pids.read_text().split())
        check("a runner's command has a child", found)
        n.kill("a")
        check("both end after kill -9", eventually(lambda: not any(alive(int(p)) for p in found)))
    finally:
        n.end()


def process_one(folder):
    inside = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]
    if subprocess.run([*inside, "true"], capture_output=True).returncode != 0:
        skip("a node as process 1", "this user may not make namespaces")
        return
    config = folder / "leave.toml"
    config.write_text('[runner.leave]\ncommand = ["sh", "-c", "setsid sleep 0.1 < /dev/null > /dev/null 2>&1 &"]\n')
    n = single(folder / "one", config=config)
    n.inside = inside
    try:
        check("a node as process 1", n.up())
        n.must("a", "job", "add", "leave", "--every", "100ms", "--runner", "leave")
        eventually(lambda: n.must("a", "job", "history", "leave", "--max", "1000").count("success") >= 10)
        n.must("a", "job", "remove", "leave")
        node = subprocess.run(["ps", "-o", "pid=", "--ppid", str(n.nodes["a"].pid)], capture_output=True, text=True).stdout.strip()

        def zombies():
            seen = subprocess.run(["ps", "-o", "stat=", "--ppid", node], capture_output=True, text=True).stdout.split()
            return sum(s.startswith("Z") for s in seen)
        check("reaps what its jobs leave", eventually(lambda: zombies() == 0))
        os.kill(int(node), signal.SIGTERM)
        check("and ends in order", n.nodes["a"].wait(TIMEOUT) == 0)
    finally:
        n.end()


def without_a_home(folder):
    """No HOME and no runtime directory; and `~`, which no shell has replaced, in a file."""
    n = single(folder / "homeless")
    n.more = {"HOME": None, "XDG_RUNTIME_DIR": None, "USER": None}
    try:
        check("a user without a home can run a node", n.up())
    finally:
        n.end()
    home = folder / "user"
    home.mkdir()
    config = folder / "tilde.toml"
    config.write_text('data = "~/node"\nbootstrap = "single"\nbind = "127.0.0.1:0"\n')
    p = subprocess.Popen([COTERIE, "run", "--config", str(config)], env={**os.environ, "HOME": str(home)}, stderr=subprocess.DEVNULL)
    check("~ is the user's directory", eventually(lambda: (home / "node" / "control.sock").exists()))
    p.terminate()
    p.wait(TIMEOUT)


def saved_files(folder):
    text = 'name = "käthe"\nbind = "127.0.0.1:0"\nbootstrap = "single"\nlog = "info"\n'
    kinds = {"with a byte-order mark": b"\xef\xbb\xbf" + text.encode(), "with CRLF": text.replace("\n", "\r\n").encode(),
             "in UTF-16": text.encode("utf-16"), "in big-endian UTF-16": ("\ufeff" + text).encode("utf-16-be")}
    for i, (kind, saved) in enumerate(kinds.items()):
        config = folder / f"saved-{i}.toml"
        config.write_bytes(saved)
        p = subprocess.Popen([COTERIE, "run", "--config", str(config), "--data", str(folder / f"saved-{i}")], stderr=subprocess.PIPE, text=True)
        line = next((s for s in p.stderr if "node käthe" in s), "")
        check(f"a file {kind} is read", line)
        p.terminate()
        p.communicate()
    config.write_bytes(text.encode("utf-16-le"))
    done = subprocess.run([COTERIE, "run", "--config", str(config)], capture_output=True, text=True, timeout=TIMEOUT)
    check("UTF-16 without a mark is refused", done.returncode == 2 and "without a byte order mark" in done.stderr, done.stderr)
    for wrong, said in {'log = "loud"': "line 2: log must be debug, info, warn or error",
                        "seds = []": "line 2: seds is not a known setting: did you mean seeds?",
                        'seeds = "a"': "line 2: seeds must be a list of strings", "name = 7": "line 2: name must be a string"}.items():
        config.write_text("# a comment\n" + wrong + "\n")
        done = subprocess.run([COTERIE, "run", "--config", str(config)], capture_output=True, text=True)
        check(f"{wrong} is named with its line", done.returncode == 2 and said in done.stderr, done.stderr)


def scripts(folder):
    n = single(folder / "scripts")
    try:
        check("status --ready before there is a node", n.run("a", "status", "--ready")[0] == 3)
        n.up()
        for i, saved in enumerate((b"one\ntwo", b"\xef\xbb\xbfone\r\ntwo\r\n", "one\ntwo\n".encode("utf-16"))):
            subprocess.run(n.command("a", "journal", "append", f"lines_{i}", "t", "-"), input=saved, stdout=subprocess.DEVNULL, check=True)
            entries = n.json("a", "journal", "peek", f"lines_{i}")
            check(f"lines as saved, {i}", [e["message"] for e in entries] == ["one", "two"], entries)
        status, out, errors = n.run("a", "job", "add", "--param", "a=1", "b=2", "j", "--every", "1h", "--runner", "r")
        check("an option does not take the next word", status == 0 and out.startswith("j: "), errors)
        for words, said in ((["statsu"], "did you mean status?"), (["job", "lst"], "did you mean list?"),
                            (["lock", "exec", "x", "true"], "lock exec NAME -- COMMAND"), (["lock", "show", "x" * 256], "more than 255 bytes")):
            status, _, errors = n.run("a", *words)
            check(f"{' '.join(words)[:30]}: what to do", status != 0 and said in errors, errors)
    finally:
        n.end()


with workspace() as place:
    for part in (service, watchdog, runners_end, process_one, without_a_home, saved_files, scripts):
        print(f"-- {part.__name__}", flush=True)
        part(pathlib.Path(place))
finish()
