#!/usr/bin/env python3
"""Fills the key-value store of three nodes with default settings, and measures memory, a restart and a new node's catching up.

usage: COTERIE=build/tools/coterie/coterie tests/bench/many_keys.py [KEYS [VALUE_BYTES]]

The default is ten million keys of 20 bytes, with values of 16 bytes. That needs about 12 GiB of memory."""

import concurrent.futures
import pathlib
import random
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))
from api import door  # noqa: E402
from clients.cpu_clock import cpu_seconds  # noqa: E402
from nodes import cluster, eventually, workspace  # noqa: E402

KEYS = int(sys.argv[1]) if len(sys.argv) > 1 else 10_000_000
VALUE_BYTES = int(sys.argv[2]) if len(sys.argv) > 2 else 16
BATCH = min(1_000, max(1, 2_000_000 // VALUE_BYTES))
PATIENCE = 3_600


def put(c, first):
    # Multiplying by a prime scatters the keys, as an application's would be.
    changes = [{"op": "put", "key": f"issue/{key * 2_654_435_761 % 2**32:014}", "value": random.randbytes(VALUE_BYTES // 2).hex()}
               for key in range(first, min(first + BATCH, KEYS))]
    eventually(lambda: door(c.folder / "a" / "api.sock")("POST", "transactions", {"then": changes}).status == 200, within=PATIENCE)


def has_all_keys(c, name):
    status = c.json(name, "status")
    return status and status["ready"] and any(q["name"] == "kv_keys" and q["used"] == KEYS for q in status["quotas"])


def report(what, c, name, began):
    eventually(lambda: has_all_keys(c, name), within=PATIENCE)
    seconds, process = time.monotonic() - began, pathlib.Path(f"/proc/{c.nodes[name].pid}")
    memory = dict(line.split(":", 1) for line in (process / "status").read_text().splitlines())
    resident, peak = (int(memory[field].split()[0]) // 1024 for field in ("VmRSS", "VmHWM"))
    cpu = cpu_seconds(c.nodes[name].pid)
    disk = sum(file.stat().st_size for file in (c.folder / name).rglob("*") if file.is_file())
    status = c.json(name, "status")
    print(f"{what}: {seconds:.0f} s, {cpu:.0f} s of CPU time, {resident} MiB resident, peak {peak} MiB, {disk >> 20} MiB on disk, "
          f"term {status['term']}, longest turn {status['counters'].get('loop.longest_turn_us', 0) // 1000} ms", flush=True)


with workspace() as folder:
    nodes = cluster(folder, timers={})
    try:
        for name in "abc":
            nodes.start(name)
        nodes.all_ready()
        nodes.must("a", "cluster", "quotas", "--max-kv-keys", "10000000", "--max-kv-bytes", "40GiB")
        began = time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            list(pool.map(lambda first: put(nodes, first), range(0, KEYS, BATCH)))
        for name in "abc":
            report(f"filling {name}", nodes, name, began)
        follower = next(name for name in "cb" if name != nodes.leader())
        nodes.stop(follower)
        began = time.monotonic()
        nodes.start(follower)
        report("restart", nodes, follower, began)
        began = time.monotonic()
        nodes.start("d")
        report("new node", nodes, "d", began)
    finally:
        nodes.end()
