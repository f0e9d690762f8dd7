#!/usr/bin/env python3
"""Nodes of both architectures form one cluster with equal replicas, run the README's program, and open each other's data directories.

usage: NATIVE_BUILD=DIRECTORY EMULATOR=PROGRAM mixed_cluster.py ARM64_COTERIE ARM64_LIBCOTERIE COMPILER...
"""

import json
import os
import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/integration"))
os.environ["COTERIE"] = os.environ["NATIVE_BUILD"] + "/tools/coterie/coterie"
from nodes import TIMEOUT, cluster, eventually, finish, same, workspace  # noqa: E402
from ports import free_ports  # noqa: E402

EMULATOR, PROGRAM, LIBRARY, COMPILER = os.environ["EMULATOR"], os.path.abspath(sys.argv[1]), pathlib.Path(sys.argv[2]).resolve(), sys.argv[3:]
# `char` is signed only on x86-64, which would change the order of these names.
NAMES = ["a", "z", "é", "日本"]


def start(c, emulated):
    for name in "abc":
        c.inside, c.program = ([EMULATOR], PROGRAM) if name in emulated else ([], None)
        c.start(name, "--insecure")  # Under qemu, a node cannot check the owners of sockets.
    c.inside, c.program = [], None
    c.all_ready()
    c.wait(3)


def write(c, node, prefix):
    for number, name in enumerate(NAMES):
        c.must(node, "kv", "put", f"{prefix}/{name}", name)
        c.must(node, "journal", "append", "orders", "created", name)
        c.must(node, "queue", "add", "mail", "welcome", name, "--group", name)
        c.must(node, "job", "add", f"{prefix}-{number}", "--runner", "report", "--cron", "0 0 3 * * ?")


def verify(c, when):
    results = eventually(lambda: [m["result"] for m in json.loads(c.run("a", "cluster", "verify", "--json")[1])["members"]],
                         lambda found: "not_compared" not in found)
    same(f"the replicas are equal {when}", results, ["equal"] * 3)


def run_readme_program(c):
    source = re.search(r"^```cpp\n(.*?)^```", (ROOT / "README.md").read_text(), re.M | re.S)[1]
    source = source.replace('.set("name", "shop")', '.set("name", "shop").set("insecure", true)')
    ports = dict(zip("1234", [*c.ports.values(), *free_ports(1)]))
    (c.folder / "shop.cpp").write_text(re.sub(r":745(\d)", lambda found: f":{ports[found[1]]}", source))
    subprocess.run([*COMPILER, "shop.cpp", "-o", "order", f"-I{ROOT}/include", LIBRARY, f"-Wl,-rpath,{LIBRARY.parent}",
                    f"-Wl,-rpath-link,{LIBRARY.parent}"], cwd=c.folder, check=True)
    output = subprocess.check_output([EMULATOR, "./order"], cwd=c.folder, text=True, timeout=2 * TIMEOUT)
    same("the README's program runs on ARM64", output, "order 1 is confirmed\n")


def run(c):
    start(c, emulated="a")
    write(c, "a", "arm")
    write(c, "b", "x86")
    verify(c, "after writes through both architectures")
    for ending, end, emulated in [("stop", c.stop, "bc"), ("crash", c.kill, "a")]:
        write(c, "c", ending)
        keys = c.json("a", "kv", "list")
        for name in "abc":
            end(name)
        start(c, emulated)
        when = f"after a {ending} and a change of every node's architecture"
        verify(c, when)
        same(f"all keys remain {when}", [json.loads(c.must(name, "kv", "list", "--json")) for name in "abc"], [keys] * 3)
    run_readme_program(c)


with workspace() as folder:
    nodes = cluster(folder)
    try:
        run(nodes)
    finally:
        nodes.end()
finish()
