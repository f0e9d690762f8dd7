#!/usr/bin/env python3
"""Runners that are commands: whose rights they have, where they start, and that they end with their node.

usage: COTERIE=path/to/coterie runners.py        (as root)
"""

import os
import pathlib
import signal
import subprocess
import sys

from nodes import COTERIE, TIMEOUT, alive, check, cluster, eventually, finish, never, workspace

NOBODY = 65534

SETTINGS = """
[runner.who]
command = ["sh", "-c", "echo $(id -un) $(id -gn) $(id -Gn) $HOME $USER $LOGNAME"]
user = "nobody"
[runner.variables]
command = ["sh", "-c", "echo ${SECRET-unset} ${LC_SECRET-unset} $TZ $LC_TIME $SHELL $OWN $COTERIE_JOB ${PATH##*:}"]
user = "nobody"
env = {OWN = "own"}
[runner.same-user]
command = ["sh", "-c", "echo $SECRET"]
user = "root"
[runner.where]
command = ["pwd"]
user = "nobody"
directory = "FOLDER/there"
[runner.home]
command = ["sh", "-c", "echo $HOME $(pwd)"]
directory = "~"
[runner.own-home]
command = ["sh", "-c", "echo $HOME"]
user = "nobody"
env = {HOME = "/srv"}
[runner.loud]
command = ["sh", "-c", "echo loud > /dev/stderr"]
user = "nobody"
[runner.signal]
command = ["python3", "-c", "import ctypes; s = ctypes.c_int(); ctypes.CDLL(None).prctl(2, ctypes.byref(s)); print(s.value)"]
user = "nobody"
[runner.gone]
command = ["true"]
directory = "FOLDER/gone"
[runner.closed]
command = ["true"]
user = "nobody"
directory = "FOLDER/closed"
[runner.late]
command = ["sleep", "600"]
user = "nobody"
timeout = "200ms"
[runner.long]
command = ["sh", "-c", "sleep 600 & echo $$ $! > FOLDER/there/long; wait"]
user = "nobody"
"""


def prepare(folder):
    folder.chmod(0o711)
    for name, mode in (("there", 0o777), ("closed", 0o700)):
        (folder / name).mkdir()
        (folder / name).chmod(mode)
    file = folder / "node.toml"
    file.write_text(SETTINGS.replace("FOLDER", str(folder)))
    return file


def result_of(c, runner):
    """Outcome and message of a job's first run."""
    c.must("a", "job", "add", runner, "--every", "100ms", "--runner", runner)
    ended = lambda: [r for r in c.json("a", "job", "history", runner, "--max", "1000") or [] if r["outcome"] in ("success", "failed", "unavailable")]
    runs = eventually(ended)
    c.must("a", "job", "remove", runner)
    return runs[-1]["outcome"], runs[-1]["message"]


def results(c, folder):
    groups = subprocess.run(["id", "-Gn", "nobody"], capture_output=True, text=True, check=True).stdout.strip()
    home = os.path.expanduser("~nobody")
    for runner, wanted in {
            "who": ("success", f"nobody {groups.split()[0]} {groups} {home} nobody nobody"),
            "variables": ("success", "unset unset Asia/Tokyo C /bin/sh own variables /of-the-node"),
            "same-user": ("success", "secret"),
            "where": ("success", f"{folder}/there"),
            "home": ("success", f"{os.environ['HOME']} {os.environ['HOME']}"),
            "own-home": ("success", "/srv"),
            "loud": ("success", "loud"),
            "signal": ("success", str(int(signal.SIGKILL))),  # The command gets this signal if its keeper is killed.
            "late": ("failed", "stopped after its timeout of 200 ms")}.items():
        seen = result_of(c, runner)
        check(f"{runner}: {wanted[1]}", seen == wanted, seen)
    for runner, why in {"gone": "No such file or directory", "closed": "Permission denied"}.items():
        seen = result_of(c, runner)
        check(f"a directory that is {runner} hands the run back, and is named",
              seen[0] == "unavailable" and f"{folder}/{runner} ({why})" in seen[1], seen)


def killed(c, folder):
    c.must("a", "job", "add", "long", "--every", "100ms", "--runner", "long")
    file = folder / "there/long"
    check("a long run begins", eventually(lambda: file.exists() and len(file.read_text().split()) == 2))
    pids = [int(p) for p in file.read_text().split()]
    check("as its user", all(pathlib.Path(f"/proc/{p}").stat().st_uid == NOBODY for p in pids))
    c.kill("a")
    check("it ends with a killed node, and so does what it started", eventually(lambda: not any(map(alive, pids))))


def unreachable(folder):
    """Root without CAP_KILL cannot signal the commands of another user."""
    c, file = cluster(folder, "a", prepare(folder)), folder / "there/long"
    c.inside = ["setpriv", "--bounding-set", "-kill"]
    c.start("a", "--bootstrap", "single", "--gate-delay", "0s")

    def active():
        return {run["scheduled"] for run in c.json("a", "job", "history", "long", "--max", "1000") if run["outcome"] is None}

    try:
        c.all_ready("a")
        c.must("a", "job", "add", "long", "--every", "1s", "--runner", "long", "--overlap", "cancel_running")
        pids = eventually(lambda: file.exists() and file.read_text().split())
        check("the next run waits for a command that cannot be signalled", never(lambda: file.read_text().split() != pids, 2))
        first = min(active())
        c.must("a", "job", "pause", "long")
        c.must("a", "job", "cancel", "long")
        check("job cancel waits for it too", never(lambda: first not in active(), 1))
        c.must("a", "job", "cancel", "--abandon", "long")
        check("--abandon does not", first not in active() and alive(pids[1]))
    finally:
        c.end()
    for group in {pids[0], *file.read_text().split()[:1]}:
        os.killpg(int(group), signal.SIGKILL)


def refusals(folder):
    file = folder / "other.toml"

    def run(name, **more):
        file.write_text(f'bootstrap = "single"\nbind = "127.0.0.1:0"\ndata = "{folder}/there/data"\n'
                        f'[runner.x]\ncommand = ["true"]\nuser = "{name}"\n')
        file.chmod(0o644)
        return subprocess.run([COTERIE, "config", "--config", file], capture_output=True, text=True, timeout=TIMEOUT, **more), \
            subprocess.Popen([COTERIE, "run", "--config", file], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **more)

    def refused(what, said, name, **more):
        shown, node = run(name, **more)
        try:
            out = node.communicate(timeout=TIMEOUT)[0]
        except subprocess.TimeoutExpired:
            node.kill()
            out = node.communicate()[0]
        check(what, shown.returncode == node.returncode == 2 and said in out and shown.stderr == out, (shown, node.returncode, out))

    as_nobody = {"user": NOBODY, "group": NOBODY, "extra_groups": []}
    refused("an unknown user is named at the start", f"{file}: line 6: runner.x.user: this machine has no user frodo", "frodo")
    refused("as is one that only root can have", "runner.x.user: only root can start commands as root", "root", **as_nobody)
    shown, node = run("nobody", **as_nobody)
    for line in node.stdout:
        if " node " in line:
            break
    node.terminate()
    check("but the node's own user is fine", shown.returncode == 0 and node.wait(TIMEOUT) == 0, shown)
    node.stdout.close()


def main():
    if os.geteuid() != 0:
        print("only root can start commands as another user")
        sys.exit(77)
    with workspace(prefix="coterie-runners-") as folder:
        folder = pathlib.Path(folder)
        c = cluster(folder, "a", prepare(folder))
        c.inside = ["env", "SECRET=secret", "LC_SECRET=secret", "TZ=Asia/Tokyo", "LC_TIME=C", f"PATH={os.environ['PATH']}:/of-the-node"]
        c.start("a", "--bootstrap", "single")
        try:
            check("a node", eventually(lambda: c.run("a", "status", "--ready")[0] == 0))
            results(c, folder)
            file = folder / "node.toml"
            file.write_text(file.read_text() + '[runner.new]\ncommand = ["true"]\nuser = "frodo"\n')
            c.signal("a", signal.SIGHUP)
            check("SIGHUP takes no runner of an unknown user",
                  eventually(lambda: "nothing has changed: " in (log := (folder / "a.log").read_text()) and "no user frodo" in log))
            killed(c, folder)
            refusals(folder)
        finally:
            c.end()
    with workspace(prefix="coterie-runners-") as folder:
        unreachable(pathlib.Path(folder))
    finish()


if __name__ == "__main__":
    main()
