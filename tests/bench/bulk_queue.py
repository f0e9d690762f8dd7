#!/usr/bin/env python3
"""Measures how long three nodes take to retry a queue's dead letters, and then to purge them.

usage: COTERIE=build/tools/coterie/coterie tests/bench/bulk_queue.py [COUNT]

COUNT defaults to a million entries of 100 bytes. Adding and rejecting them is not measured, and takes a few minutes. Each node has two bystanders,
one with a client session and one without. Each holds a lock with the default TTL and makes a fenced write every 100 ms. The exit status is 1 if a
count is wrong or a bystander loses its lock."""

import asyncio
import contextlib
import pathlib
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

sys.dont_write_bytecode = True
ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "tests/integration"), str(ROOT / "src/clients/python")]

import coterie  # noqa: E402
from nodes import check, cluster, finish, same  # noqa: E402

NODES, QUEUE, BATCH, TIMEOUT = "abc", "bulk", 1_000, 120


async def add_dead_letters(node: pathlib.Path, count: int) -> None:
    async with coterie.aio.connect(node, timeout=TIMEOUT, session_ttl=TIMEOUT) as client:
        queue = client.queue(QUEUE)
        await queue.configure(coterie.QueueOptions(most_entries=count))
        async with queue.work(BATCH) as worker:
            for first in range(0, count, BATCH):
                ids = await queue.add_all([f"{number:0100}" for number in range(first, min(first + BATCH, count))], key="")
                tasks = [await worker.take() for _ in ids]
                await asyncio.gather(*(task.reject("the database is down") for task in tasks if task))


def write_until(stop: threading.Event, client: coterie.Cluster, hold: coterie.Hold) -> float:
    """Returns the duration of the slowest fenced write. Raises LockLost if the cluster has taken the lock away."""
    slowest = 0.0
    while True:
        is_last, began = stop.wait(0.1), time.monotonic()
        client.values.put(hold.guard.lock, "", guard=hold.guard)
        slowest = max(slowest, time.monotonic() - began)
        if is_last:
            return slowest


def measure(name: str, change: Callable[[], int], count: int, bystanders: list[tuple[coterie.Cluster, coterie.Hold]]) -> None:
    stop = threading.Event()
    with ThreadPoolExecutor(len(bystanders)) as threads:
        writers = [threads.submit(write_until, stop, *bystander) for bystander in bystanders]
        began = time.monotonic()
        try:
            changed, took = change(), time.monotonic() - began
        finally:
            stop.set()
    print(f"{name}: {changed} entries in {took:.2f} s, {changed / took:.0f} per second")
    print(f"{name}: the slowest write of a bystander took {max(writer.result() for writer in writers) * 1000:.0f} ms")
    same(f"{name} changes every entry", changed, count)
    same(f"{name} costs no bystander its lock", [hold.guard.lock for _, hold in bystanders if hold.lost.is_set()], [])


def main(count: int) -> None:
    with tempfile.TemporaryDirectory(prefix="coterie-bulk-") as folder, contextlib.ExitStack() as cleanup:
        nodes = cluster(folder, NODES)
        cleanup.callback(nodes.end)
        for node in NODES:
            nodes.start(node)
        if not check("three nodes are ready", nodes.all_ready()):
            return
        follower = nodes.folder / NODES.replace(nodes.leader(), "")[0]
        asyncio.run(add_dead_letters(follower, count))
        queue = cleanup.enter_context(coterie.connect(follower, timeout=TIMEOUT)).queue(QUEUE)
        clients = [cleanup.enter_context(coterie.connect(nodes.folder / node, sessions=sessions)) for node in NODES for sessions in (True, False)]
        bystanders = [(client, client.lock(f"bystander-{number}")) for number, client in enumerate(clients)]
        for name, change, ready in (("retry", queue.retry_all, count), ("purge", queue.purge, 0)):
            measure(name, change, count, bystanders)
            info = queue.info()
            same(f"{ready} entries are ready, and none is dead", (info.due, info.aside), (ready, 0))


if __name__ == "__main__":
    main(int(sys.argv[1]) if len(sys.argv) > 1 else 1_000_000)
    finish()
