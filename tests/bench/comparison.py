#!/usr/bin/env python3
"""Measures `coterie cluster verify` on three nodes with default settings, while each node takes writes and holds a lock.

usage: COTERIE=build/tools/coterie/coterie tests/bench/comparison.py [KEYS]

The same load then runs for as long without a comparison. Values have 200 bytes."""

import concurrent.futures
import pathlib
import random
import subprocess
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))
from api import door  # noqa: E402
from nodes import cluster, eventually, workspace  # noqa: E402

KEYS = int(sys.argv[1]) if len(sys.argv) > 1 else 2_000_000


def put(c, node, keys):
    changes = [{"op": "put", "key": f"key/{key:08}", "value": random.randbytes(100).hex()} for key in keys]
    door(c.folder / node / "api.sock").must("POST", "transactions", {"then": changes})


def write_until(over, c, node):
    latencies = []
    while not over.is_set():
        began = time.monotonic()
        put(c, node, random.sample(range(KEYS), 10))
        latencies.append(time.monotonic() - began)
    return latencies


def counts(c):
    statuses = [c.json(n, "status") for n in "abc"]
    return max(s["term"] for s in statuses), sum(s["counters"].get("loop.slow_turns", 0) for s in statuses)


def measure(what, c, holders, action):
    over, before, began = threading.Event(), counts(c), time.monotonic()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writers = [pool.submit(write_until, over, c, n) for n in "abc"]
        try:
            action()
        finally:
            over.set()
    seconds, after = time.monotonic() - began, counts(c)
    latencies = sorted(latency for writer in writers for latency in writer.result())
    print(f"{what}: {seconds:.0f} s, {10 * len(latencies) / seconds:.0f} keys written per second, p99 {1000 * latencies[len(latencies) * 99 // 100]:.1f} ms, "
          f"{after[1] - before[1]} turns of 20 ms or more, {after[0] - before[0]} elections, "
          f"{sum(h.poll() is not None for h in holders)} lost locks", flush=True)
    return seconds


with workspace() as folder:
    nodes = cluster(folder, timers={})
    try:
        for name in "abc":
            nodes.start(name)
        nodes.all_ready()
        for first in range(0, KEYS, 1_000):
            put(nodes, "a", range(first, min(first + 1_000, KEYS)))
        locks = [subprocess.Popen(nodes.command(n, "lock", "exec", n, "--", "cat"), stdin=subprocess.PIPE) for n in "abc"]
        eventually(lambda: len(nodes.json("a", "lock", "list")) == 3)
        took = measure("with a comparison", nodes, locks, lambda: subprocess.run(nodes.command("a", "cluster", "verify"), check=True))
        measure("without one", nodes, locks, lambda: time.sleep(took))
        for lock in locks:
            lock.communicate()
    finally:
        nodes.end()
