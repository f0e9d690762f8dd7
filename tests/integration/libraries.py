#!/usr/bin/env python3
"""Why the command starts in a moment: what only speaks to a node loads few libraries, and the others come when they are needed.

usage: COTERIE=path/to/coterie libraries.py
"""

import json
import os
import pathlib
import platform
import re
import shutil
import subprocess
import sys
import tempfile

from nodes import COTERIE, check, cluster, eventually, finish

ALWAYS = {"libc", "libm", "libgcc_s", "libstdc++", "libjemalloc", "libfmt", "libcapnp", "libkj", "libasan", "libubsan", "libtsan"}
OF_A_NODE = {"librocksdb", "libssl", "libcrypto", "libprometheus-cpp-core"}


def short(file):
    return re.sub(r"(-[\d.]+)?\.so.*", "", pathlib.Path(file).name)


def loaded_by(words):
    """Exit status, and the libraries beyond those that each command has."""
    done = subprocess.run(words, env={**os.environ, "LD_DEBUG": "files"}, capture_output=True, text=True, timeout=60)
    names = {short(file) for file in re.findall(r"file=(lib\S+) .*generating link map", done.stderr)}
    return done.returncode, names - ALWAYS if "libc" in names else {"the loader does not say"}


def speaking(c):
    for words in ("status", "members", "kv put k v", "kv get k", "journal append j t m", "job list", "queue list", "lock list", "--help"):
        seen = loaded_by(c.command("a", *words.split()))
        check(f"{words} loads no library of a node", seen == (0, set()), seen)
    seen = loaded_by([COTERIE, "key", "generate", c.folder / "key"])
    check("key generate loads OpenSSL, and no more", seen[0] == 0 and "libcrypto" in seen[1] and seen[1] <= {"libssl", "libcrypto"}, seen)


def files_of(process):
    return {line.split()[-1] for line in pathlib.Path(f"/proc/{process.pid}/maps").read_text().splitlines()}


def agents(c):
    for more, unused in ([], {"librocksdb"}), (["--data", c.folder / "agent", "--http", "127.0.0.1:0"], set()):
        agent = subprocess.Popen([COTERIE, "run", "--gossip-only", "--name", "agent", "--bind", "127.0.0.1:0", *more], stderr=subprocess.DEVNULL)
        try:
            socket = c.folder / "agent/control.sock" if more else c.folder / f"run/coterie/agent-{agent.pid}.sock"
            answers = eventually(lambda: subprocess.run([COTERIE, "--node", socket, "status"], capture_output=True).returncode == 0)
            lacks = OF_A_NODE - {short(f) for f in files_of(agent)}
            check(f"an agent of gossip {'with' if more else 'without'} data and pages has what it needs, and no more", answers and lacks == unused, lacks)
        finally:
            agent.terminate()
            agent.wait()


def without_rocksdb(c):
    """The loader finds a file of that name first, which is no library."""
    real = next(f for f in files_of(c.nodes["a"]) if short(f) == "librocksdb")
    soname = re.search(r"SONAME.*\[(.*)\]", subprocess.run(["readelf", "-d", real], capture_output=True, text=True).stdout)[1]
    (c.folder / "broken").mkdir()
    (c.folder / "broken" / soname).touch()

    def run(*words):
        return subprocess.run(words, env={**os.environ, "LD_LIBRARY_PATH": str(c.folder / "broken")}, capture_output=True, text=True, timeout=60)
    check("status does without RocksDB", run(*c.command("a", "status")).returncode == 0)
    done = run(COTERIE, "--json", "run", "--bootstrap", "single", "--bind", "127.0.0.1:0", "--data", c.folder / "b")
    said = json.loads(done.stderr)
    check("a node says what it misses", done.returncode == said["exit_status"] == 127 and soname in said["message"], done.stderr)
    check("before it has made anything", not (c.folder / "b").exists())


def main():
    if platform.machine() not in ("x86_64", "aarch64"):
        print("on this processor the command is linked with all libraries")
        sys.exit(77)
    with tempfile.TemporaryDirectory(prefix="coterie-libraries-") as folder:
        c = cluster(folder, "a")
        alone = shutil.copy(COTERIE, c.folder / "alone")
        c.inside = ["sh", "-c", f'exec "{alone}" "$@"']  # in place of the command, which is $0 then
        c.start("a", "--bootstrap", "single")
        try:
            check("a copy of the one file runs a node", c.wait(1) == [0])
            has = {short(f) for f in files_of(c.nodes["a"])}
            check("which has all libraries before it uses them", OF_A_NODE <= has, OF_A_NODE - has)
            speaking(c)
            agents(c)
            without_rocksdb(c)
        finally:
            c.end()
    finish()


if __name__ == "__main__":
    main()
