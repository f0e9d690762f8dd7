#!/usr/bin/env python3
"""Nodes and commands as other people's machines have them: another boot clock, a disk of its own, settings for all programs.

usage: COTERIE=path/to/coterie containers.py
"""

import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import time
import urllib.request

from nodes import COTERIE, TIMING, check, cluster, eventually, finish, workspace
from ports import free_ports

OTHER_CLOCKS = ["unshare", "--time", "--monotonic", "{}", "--boottime", "{}", "--fork"]


class alone(cluster):
    """A cluster of one, with more in its environment."""

    def __init__(self, folder, **more):
        folder.mkdir()
        super().__init__(folder, "a")
        self.more = more

    def environment(self, name):
        return {**os.environ, **self.more}

    def begin(self, *options):
        self.start("a", "--bootstrap", "single", *options)
        return eventually(lambda: self.nodes["a"].poll() is not None or self.run("a", "status", "--ready")[0] == 0) and self.nodes["a"].poll() is None

    def log(self):
        return (self.folder / "a.log").read_text()


def time_namespaces(folder):
    c = alone(folder)
    try:
        check("a node", c.begin("--session-ttl", "2s"), c.log())
        behind = -min(1000, int(time.monotonic()) - 1)  # no clock begins before zero
        holders = {}
        for ahead in (behind, 1000):  # Each command outlasts the TTL, so it depends on renewals.
            enter = [word.format(ahead) for word in OTHER_CLOCKS]
            holders[ahead] = subprocess.Popen([*enter, *c.command("a", "lock", "exec", f"l{ahead}", "--", "sleep", "2.5")], stderr=subprocess.PIPE, text=True)
        for ahead, holder in holders.items():
            said = holder.communicate(timeout=60)[1]
            check(f"a lock is held where clocks are {ahead} s off", holder.returncode == 0, (holder.returncode, said))
        begun = folder / "begun"
        enter = [word.format(behind) for word in OTHER_CLOCKS]
        work = subprocess.Popen([*enter, *c.command("a", "lock", "exec", "l", "--", "sh", "-c", f"touch {begun}; exec sleep 50")],
                                stderr=subprocess.PIPE, text=True)
        check("another one", eventually(begun.exists))
        c.kill("a")
        since = time.monotonic()
        said = work.communicate(timeout=60)[1]
        check("its command ends with the lease", time.monotonic() - since < 20 and "was lost" in said, said)
    finally:
        c.end()


def a_disk(folder):
    """As root of mount namespaces sees it: a mount with what mkfs left there."""
    c = alone(folder)
    (folder / "a").mkdir()
    c.inside = ["unshare", "--mount", "--propagation", "private", "sh", "-c",
                f'mount -t tmpfs -o size=300m none {folder}/a && mkdir -m 700 {folder}/a/lost+found && exec "$@"', "sh"]
    c.start("a", "--bootstrap", "single")
    socket = f"/proc/{c.nodes['a'].pid}/root{folder}/a/control.sock"
    try:
        check("a disk of its own is a node's directory", eventually(
            lambda: subprocess.run([COTERIE, "--node", socket, "status", "--ready"], check=False).returncode == 0))
    finally:
        c.end()


def read_only_tmp(folder):
    """A node that only gossips has no directory of its own for a control socket."""
    folder.mkdir()
    http = free_ports(1)[0]
    plain = {k: v for k, v in os.environ.items() if k not in ("XDG_RUNTIME_DIR", "TMPDIR")}
    closed = 'for d in /tmp /run; do mount --rbind $d $d && mount -o remount,bind,ro $d || exit; done; exec "$@"'
    words = [COTERIE, "run", "--gossip-only", "--bind", "127.0.0.1:0", "--http", f"127.0.0.1:{http}"]
    with open(folder / "log", "wb") as log, subprocess.Popen(["unshare", "--mount", "sh", "-c", closed, "sh", *words], env=plain, stderr=log) as node:
        def lives():
            with contextlib.suppress(OSError):
                return urllib.request.urlopen(f"http://127.0.0.1:{http}/health/live", timeout=10).status == 200
        try:
            check("a node runs where /tmp is read-only", eventually(lives))
        finally:
            node.terminate()


def settings_for_all(folder):
    folder.mkdir()
    settings = folder / "openssl.cnf"
    new = [COTERIE, "key", "generate", folder / "key"]
    settings.write_text("openssl_conf = c\n[c]\nalg_section = a\n[a]\ndefault_properties = fips=yes\n")
    here = {"OPENSSL_CONF": str(settings)}
    done = subprocess.run(new, capture_output=True, text=True, env={**os.environ, **here}, check=False)
    check("FIPS without its module: no key, and why", done.returncode == 1 and "fips=yes" in done.stderr, done)
    c = alone(folder / "fips", **here)
    try:
        check("no node either", not c.begin() and "fips=yes" in c.log() and c.nodes["a"].returncode > 0, c.log())
    finally:
        c.end()
    settings.write_text("openssl_conf = c\n[c]\nssl_conf = s\n[s]\nsystem_default = d\n[d]\nMaxProtocol = TLSv1.2\n")
    subprocess.run(new, check=True)
    (folder / "nodes").mkdir()
    pair = cluster(folder / "nodes", "ab")
    pair.environment = lambda name: {**os.environ, **here}
    try:
        for n in "ab":
            pair.start(n, "--key", str(folder / "key"))
        check("nodes connect where other programs may not speak TLS 1.3", pair.wait(2))
    finally:
        pair.end()


def main():
    if os.geteuid() != 0 or not shutil.which("unshare") or subprocess.run(["unshare", "--time", "--mount", "--fork", "true"], check=False).returncode:
        print("it needs root and namespaces")
        sys.exit(77)
    with workspace("coterie-containers-") as name:
        folder = pathlib.Path(name)
        for part in (time_namespaces,) if TIMING else (a_disk, read_only_tmp, settings_for_all):
            part(folder / part.__name__)
    finish()


if __name__ == "__main__":
    main()
